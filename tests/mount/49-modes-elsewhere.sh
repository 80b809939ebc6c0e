#!/bin/sh
# The mode and owner that a program gave a file do not depend on the defaults of the mount that
# made it or shows it. The defaults apply to keys without metadata.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command setpriv
chmod 755 "$work"
private=allow_other,fmask=077,dmask=077,uid=1000,gid=1000

make_files() { # FOLDER UMASK USER
    mkdir -m 777 "$mnt/$1"
    setpriv --reuid "$3" --regid "$3" --clear-groups sh -ec "cd '$mnt/$1'; umask $2
        echo x >file; mkdir folder; mkfifo fifo; (set -C; echo x >exclusive)
        cp file copy; cp -p file preserved; echo x >temporary; mv temporary renamed; ln file link"
}
check_files() { # FOLDER FILE_MODE FOLDER_MODE USER
    for name in file fifo exclusive copy preserved renamed link; do
        is "$1/$name" "$(stat -c '%a %u %g' "$mnt/$1/$name")" "$2 $4 $4"
    done
    is "$1/folder" "$(stat -c '%a %u %g' "$mnt/$1/folder")" "$3 $4 $4"
}

start_mount -o "$private"
make_files private 077 1000
concordfs put /client/key value >"$work/out"
concordfs put /client/changed value >"$work/out"
chmod 600 "$mnt/client/changed"
is "a key without metadata" "$(stat -c '%a %u' "$mnt/client/key")" "600 1000"
stop_mount

start_mount -o allow_other
check_files private 600 700 1000
is "that key with other defaults" "$(stat -c '%a %u' "$mnt/client/key")" "644 0"
is "a key after chmod to the default mode" "$(stat -c %a "$mnt/client/changed")" 600
make_files public 022 0
stop_mount

start_mount -o "$private"
check_files public 644 755 0
finish
