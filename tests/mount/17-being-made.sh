#!/bin/sh
# A file that a program is still writing, while others rename it, list its folder, remove it or move it.
. "$(dirname "$0")/lib.sh"
start_mount

# A shell that writes and then waits, with the file open, until it is told to end. (A redirection of its
# own would close a copy of the descriptor, which saves; so another program tells that it has written.)
begin() { # its file, and what is written
    rm -f "$work/go" "$work/written"
    (
        exec >"$1"
        printf '%s\n' "$2"
        touch "$work/written"
        while [ ! -e "$work/go" ]; do sleep 0.1; done
        echo end
    ) 2>"$work/writer" &
    writer=$!
    while [ ! -e "$work/written" ]; do sleep 0.1; done
}
end() {
    : >"$work/go"
    wait "$writer" || wrong "the writer ended with $?: $(cat "$work/writer")"
}

echo old >"$mnt/name"
begin "$mnt/new" whole
mv "$mnt/new" "$mnt/name"
is "a file that was renamed while it was written" "$(cat "$mnt/name")" whole
end
is "that file once it was closed" "$(tr '\n' ' ' <"$mnt/name" | sed 's/ $//')" "whole end"

mkdir "$mnt/d" "$mnt/empty"
begin "$mnt/d/f" content
is "a name that is being made, listed" "$(ls "$mnt/d")" f
fails_with "not empty" rmdir "$mnt/d"
fails_with "not empty" mv -T "$mnt/empty" "$mnt/d"
mv "$mnt/d" "$mnt/moved"
end
is "a file made in a folder that was moved" "$(tr '\n' ' ' <"$mnt/moved/f" | sed 's/ $//')" "content end"

begin "$mnt/moved/g" gone
rm -r "$mnt/moved"
end
is "names at the end" "$(ls "$mnt" | tr '\n' ' ' | sed 's/ $//')" "empty name"
finish
