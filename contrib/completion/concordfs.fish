# fish completion for concordfs. The program supplies commands, actions and options
# (cluster/command/completion.h). Keys and pins come from the member that the command would ask.
#
# Other users choose these names, so nothing is evaluated. The functions with --no-scope-shadowing
# share the local variables of __concordfs_complete.

# Prints the folder, in which only a leading "~" or variable is expanded.
function __concordfs_expand --argument-names folder
    set -l parts (string split --max 1 / -- $folder)
    if test "$parts[1]" = '~'
        set parts[1] $HOME
    else if set -l name (string replace --filter --regex '^\$(\w+)$' '$1' -- $parts[1])
        set parts[1] "$$name"
    end
    string join / -- $parts
end

# Prints the output of a command that may wait for a member. After one timeout it runs no other.
function __concordfs_ask --no-scope-shadowing
    test -z "$has_timed_out"; or return
    set -l output (timeout -k 1 2 $argv 2>/dev/null </dev/null)
    if test $status -lt 124
        string join \n -- $output
    else
        set has_timed_out yes
    end
end

# Prints the first column of each argument, except names that the program has escaped.
function __concordfs_column
    string split --fields 1 \t -- $argv | string match --invert --regex '\\\\x[0-9a-f]{2}'
end

# Prints the files for the current word, as fish offers them for a command that it does not know.
function __concordfs_files
    complete --do-complete "__concordfs_unknown "(commandline --current-token --cut-at-cursor)
end

# Prints the offers of one kind.
function __concordfs_names --no-scope-shadowing --argument-names kind
    set -l names
    switch $kind
        case DIR DATA
            __concordfs_files | string match --regex '^[^\t]*/(?=\t|$)'
        case FILE
            __concordfs_files
        case KEY
            set -l folder (string match --regex '.*/' -- "$start")
            set names "$folder"(__concordfs_ask concordfs ls $data --for-completion -- "$folder")
        case PATH
            __concordfs_names (set -q data[1]; and echo KEY; or echo FILE)
        case PIN
            set -l root /
            set -q data[1]; or set root (__concordfs_ask findmnt -fno TARGET -T .)
            set names (__concordfs_column (__concordfs_ask concordfs pin $data --list "$root"))
        case WHEN
            set names now today yesterday
            __concordfs_names PIN
        case CONFLICT
            set names (__concordfs_column (__concordfs_ask concordfs conflicts $data list))
    end
    # fish also matches the middle of a name, and must not turn a word into an option that way.
    string join \n -- "$kept"(string match --invert -- '-*' $names)
end

function __concordfs_complete
    set -l words (commandline --tokenize --current-process --cut-at-cursor)
    set -l word (commandline --tokenize --current-token)
    set -l lines (concordfs __complete $words[2..-1] "$word" 2>/dev/null)
    set -l kept "$lines[3]"
    set -l start (string sub --start (math 1 + (string length -- "$kept")) -- "$word")
    set -l has_timed_out
    set -l data
    test -z "$lines[2]"; or set data --data (__concordfs_expand $lines[2])
    string join \n -- $lines[4..-1]
    for kind in (string split , -- "$lines[1]")
        __concordfs_names $kind
    end
end

complete --command concordfs --no-files --arguments '(__concordfs_complete)'
