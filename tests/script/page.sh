# shellcheck shell=bash
# run_page, as guide.sh describes it, for any fixture that has $work and "on HOST COMMAND".
: "${work:?}"
guide_user=$(id -un) guide_values=(-f "$SRCDIR/tests/script/guide-values.sed")
command_count=0 guide_runner=without_terminal
declare -A guide_variables=()

# These commands depend on a state that is reached asynchronously, and are safe to repeat. They are repeated until
# their output is that of the page.
is_repeatable() {
    case $1 in
    *' dig '* | 'diff <('* | 'concordfs status'* | 'concordfs health'* | 'concordfs member list'*) return 0 ;;
    'concordfs rollout status'* | 'concordfs host list') return 0 ;;
    'concordfs member encryption require' | *' member invite --replace '*) return 0 ;;
    'curl '*/health | 'curl '*/readyz* | 'curl '*/metrics* | 'curl '*/version | 'curl '*:8080) return 0 ;;
    esac
    return 1
}
# Escapes the pattern characters of EXPECTED, so that only "..." is a wildcard.
text_matches() { # EXPECTED ACTUAL
    local pattern=${1//\\/\\\\}
    pattern=${pattern//\*/\\*}
    pattern=${pattern//\?/\\?}
    pattern=${pattern//\[/\\[}
    pattern=${pattern//\(/\\(}
    pattern=${pattern//.../*}
    # shellcheck disable=SC2053
    [[ $2 == $pattern ]]
}
mask_values() {
    sed -E -e "s|$work(/hosts/[^/]+/home)?|/root|g; s/\b$guide_user@/root@/g" "${guide_values[@]}" <<<"$1"
}
# Which steps of a rollout "--wait" reports depends on when it polls.
drop_progress() { # COMMAND
    if [[ $1 == *' --wait'* ]]; then grep -v '^revision <n>: step [0-9]* of '; else cat; fi
}
# Compares exactly, and then with the varying values masked. The output of cat is never masked, except for files in .fs.
output_matches() { # COMMAND EXPECTED
    local actual
    actual=$(<"$work/out")
    text_matches "$2" "$actual" && return
    [[ $1 != 'cat '* || $1 == *.fs/* ]] &&
        text_matches "$(mask_values "$2" | drop_progress "$1")" "$(mask_values "$actual" | drop_progress "$1")"
}
# Each command has a new shell on its host. So one that only sets a variable is recorded, for the commands after it.
run_on_host() { # HOST COMMAND
    if [[ $2 =~ ^([a-z]+)=\$\([^\)]*\)$ ]]; then
        guide_variables[$1]+=$(on "$1" "$2 && declare -p ${BASH_REMATCH[1]}")$'\n'
    else
        on "$1" "${guide_variables[$1]-}$2"
    fi
}
without_terminal() { if [ -n "$1" ]; then run_on_host "$1" "$2"; else eval "$2"; fi; } # HOST COMMAND
# Prints what the command leaves on the screen. It must run in this shell, to keep its folder and variables, so screen.py only
# holds the terminal open. Nothing is typed there: a question fails when screen.py gives up.
with_terminal() { # HOST COMMAND
    local guide_fifo=$work/terminal guide_screen guide_tty guide_result
    [ -p "$guide_fifo" ] || mkfifo "$guide_fifo"
    # shellcheck disable=SC2016
    python3 "$SRCDIR/tests/script/screen.py" --columns 200 sh -c 'tty >"$0"; cat "$0"' "$guide_fifo" &
    guide_screen=$!
    guide_tty=$(<"$guide_fifo")
    TERM=xterm without_terminal "$@" <>"$guide_tty" >&0 2>&0
    guide_result=$?
    ! kill -0 "$guide_screen" || : >"$guide_fifo"
    wait "$guide_screen"
    return "$guide_result"
}
# The variables have a prefix because the commands of the page run in this shell and set their own.
run_command() { # HOST COMMAND EXPECTED
    local guide_status guide_expected guide_deadline=$((SECONDS + WAIT_S))
    guide_expected=$(printf %s "$3")
    command_count=$((command_count + 1))
    printf '[%2d s] %s$ %s\n' "$SECONDS" "$1" "$2"
    [[ $2 != *'fleet down' ]] || keep_logs "$FLEET"
    while :; do
        # A new file: a background process of an earlier command may still write to the old one.
        rm -f "$work/out"
        "$guide_runner" "$1" "$2" >"$work/out" 2>&1 </dev/null 3<&-
        guide_status=$?
        if output_matches "$2" "$guide_expected" && [[ -n $guide_expected || $guide_status = 0 ]]; then return; fi
        if ! is_repeatable "$2" || [ "$SECONDS" -ge "$guide_deadline" ]; then break; fi
        sleep 0.1
    done
    die "$(printf 'exit status %s\n--- the page has:\n%s\n--- it printed:\n%s' "$guide_status" "$guide_expected" \
        "$(<"$work/out")")"
}
page_lines() { # FILE [SECTION]: prints the commands and their output
    awk -v section="${2-}" 'BEGIN { inside = section == "" }
        /^## / && section != "" { inside = $0 == "## " section }
        /^ *```/ { fence = inside && $1 == "```console"; indent = index($0, "`"); next }
        fence { print substr($0, indent) }' "$SRCDIR/$1"
}
page_command() { # FILE PATTERN: prints the commands that match, each on one line and without its prompt
    page_lines "$1" | sed -e :join -e '/\\$/{N; s/\\\n//; b join}' | sed -n 's/^[a-z0-9]*\$ //p' | grep -- "$2" || echo false
}
# Prints the commands of the first fence that matches the extended PATTERN, without prompts and output. It also reads fences of
# the kinds that run_page skips.
page_block() { # FILE PATTERN
    awk -v pattern="$2" '/^ *```/ {
            if (kind != "" && text ~ pattern) { printf "%s", text; exit }
            kind = kind == "" ? $1 : ""; text = ""; next
        }
        kind !~ /console|session/ || is_continued || sub(/^ *[a-z0-9]*\$ /, "") { text = text $0 "\n"; is_continued = /\\$/ }
    ' "$SRCDIR/$1" | grep . || echo "echo 'the page has no such block' >&2; exit 99"
}
page_span() { # FILE PATTERN: prints the first `code` in the text that matches
    grep -o "\`[^\`]*\`" "$SRCDIR/$1" | tr -d '`' | grep -m 1 -- "$2" || echo false
}
run_page() {
    local guide_line guide_host='' guide_command='' guide_output=''
    page_lines "$@" >"$work/lines"
    while IFS= read -r guide_line <&3; do
        if [[ $guide_command == *\\ ]]; then
            guide_command+=$'\n'$guide_line
        elif [[ $guide_line =~ ^[a-z0-9]*\$\  ]]; then
            [ -z "$guide_command" ] || run_command "$guide_host" "$guide_command" "$guide_output"
            guide_host=${guide_line%%\$*} guide_command=${guide_line#*\$ } guide_output=''
        else
            guide_output+=$guide_line$'\n'
        fi
    done 3<"$work/lines"
    [ -n "$guide_command" ] || die "$1 has no commands${2:+ in the section \"$2\"}"
    run_command "$guide_host" "$guide_command" "$guide_output"
}
