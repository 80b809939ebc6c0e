#!/bin/sh
# The recipe that the FAQ and concordfs(7) give for replacing a file notices a save that fails only
# at the close, because the quota has run out or the quorum is lost.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"

recipe=$(grep '^generate >' "$SRCDIR/contrib/doc/faq.md")
is "the recipe of concordfs(7)" "$(sed -n '/^generate >/s/\\(ti/~/gp' "$SRCDIR/fs/concordfs.7")" "$recipe"
form
a=$(at a)
head -c 200000 /dev/urandom >"$work/content"

# Runs the recipe in a new folder, with the given body of "generate".
follow_recipe() { # FOLDER BODY
    rm -f "$work/new"
    (cd "$a/$1" && HOME=$work sh -c "generate() { $2; }; $recipe")
}
# shellcheck disable=SC2317
has_written() { # PID_FILE: cp has copied the content, and waits for more
    [ "$(awk '$1 == "wchar:" { print $2 }' "/proc/$(pgrep -x -P "$(cat "$1")" cp)/io")" -ge 200000 ]
}
# Runs COMMAND between the last write of cp and its close. For that, the local file becomes a FIFO.
# "new" is left from an earlier run, because a pause would save a new file before its close.
fail_at_close() { # FOLDER ERROR COMMAND..
    folder=$1 error=$2
    shift 2
    rm -f "$work/pipe"
    mkfifo "$work/pipe"
    # shellcheck disable=SC2016
    follow_recipe "$folder" 'echo $$ >~/pid; ln -f ~/pipe ~/new' 2>"$work/said" &
    script=$!
    exec 3>"$work/pipe"
    cat "$work/content" >&3
    until_true "cp has written everything" has_written "$work/pid"
    "$@"
    exec 3>&-
    ends 1 wait "$script"
    holds "the error" "$(cat "$work/said")" "failed to close 'new': $error"
}
# shellcheck disable=SC2317
use_up_quota() {
    head -c 2M /dev/urandom >"$(at b)/filler"
    "$program" config --data "$(data_of a)" set --force quota 1M >/dev/null
}

for folder in works quota quorum; do
    mkdir "$a/$folder"
    echo old >"$a/$folder/app.conf"
    [ $folder = works ] || echo left >"$a/$folder/new"
done
ends 1 follow_recipe works 'echo half; false'
is "the file after a failed command" "$(cat "$a/works/app.conf")" old
ends 0 follow_recipe works 'cat ~/content'
ends 0 cmp "$work/content" "$(at b)/works/app.conf"

fail_at_close quota "No space" use_up_quota
is "the file after a lack of space" "$(cat "$a/quota/app.conf")" old
ends 0 cmp "$work/content" "$a"/.fs/conflicts/*-new
ends 0 "$program" config --data "$(data_of a)" set quota 1G
until_true "there is space again" cp "$work/content" "$a/fits"

fail_at_close quorum "" kill_hosts b c
start b
until_serves a "$(now_ms)"
is "the file after a lack of quorum" "$(cat "$a/quorum/app.conf")" old
finish
