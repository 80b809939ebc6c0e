#!/bin/sh
# A snapshot checks every folder from the root of the mount down, wherever .snapshot is entered.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command setpriv setfacl
chmod 755 "$work"

as() {
    user=$1
    shift
    setpriv --reuid "$user" --regid "$user" --clear-groups "$@"
}
denied() { refuses 'permission denied' as 1000 "$@"; }

check_folders() {
    cd "$mnt"
    mkdir -m 1777 top
    cd top
    for name in opened moved acl public closed_later; do
        mkdir -p "$name/a/b"
        echo "$name" >"$name/a/b/key"
    done
    chmod 700 opened moved acl
    setfacl -m u:1001:x acl
    old=$(revision)
    setfacl -b acl
    chmod 755 opened acl
    mv moved elsewhere
    as 1000 mkdir -p moved/a/b
    chmod 700 closed_later

    for name in opened moved acl; do
        denied cat "$mnt/.snapshot/$old/top/$name/a/b/key"
        denied cat "$name/a/.snapshot/$old/b/key"
        denied cat "$name/a/b/.snapshot/$old/key"
        denied ls "$name/a/b/.snapshot/$old"
    done
    denied stat "opened/a/.snapshot/$old"
    is acl "$(as 1001 cat "acl/a/b/.snapshot/$old/key")" "a user whom the old ACL names"
    is public "$(as 1000 cat "public/a/b/.snapshot/$old/key")" "a path that was always open"
    is opened "$(cat "opened/a/b/.snapshot/$old/key")" "a closed path, for root"

    # The kernel does not walk the folders above a working directory or a descriptor.
    cd "$mnt/.snapshot/$old/top/opened/a/b"
    denied cat key
    denied ls
    cd "$mnt/top/closed_later/a/b"
    is closed_later "$(as 1000 cat key)" "the live file"
    denied cat ".snapshot/$old/key"
    cd /
    denied cat /proc/self/fd/3/key 3<"$mnt/top/opened/a/b/.snapshot/$old"

    # The root of the mount counts too.
    chmod 700 "$mnt"
    old=$(revision)
    chmod 755 "$mnt"
    denied cat "$mnt/top/public/a/b/.snapshot/$old/key"
}

start_mount -o allow_other
check_folders
mkdir -m 700 "$mnt/outer"
mkdir "$mnt/outer/inner"
stop_mount

# A closed folder above the prefix is not part of the mount.
start_mount -o allow_other,prefix=/outer/inner/
check_folders
finish
