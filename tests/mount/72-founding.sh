#!/bin/sh
# A new cluster is reported, and none is founded by accident. Runs in a mount table of its own, with a copy of /etc.
[ -n "${IS_APART-}" ] || ! unshare -m true 2>/dev/null || IS_APART=yes exec unshare -m sh "$0"
. "$(dirname "$0")/lib.sh"
[ -n "${IS_APART-}" ] || die "no namespaces can be made"
# shellcheck disable=SC2154
trap 'status=$?; umount -l /etc "$work/late disk" 2>/dev/null || true; clean_up $status' EXIT
cp -a /etc "$work/etc"
rm -rf "$work/etc/concordfs" "$work/etc/fstab"
mkdir "$work/etc/concordfs"
mount --bind "$work/etc" /etc

founds() { # DATA
    ends 0 "$program" mount --data "$1" "$mnt"
    is "concordfs: created a new cluster of one member, data in \"$1\"" "$(cat "$work/err")" "the report"
    is 1 "$(grep -c 'created a new cluster' "$1/log")" "reports in the log"
    ends 0 "$program" umount "$mnt"
}
starts_again() { # DATA
    silent "a later start" "$program" mount --data "$1" "$mnt"
    ends 0 "$program" umount "$mnt"
}
is_refused() { # TEXT DATA OPTION..
    text=$1 folder=$2
    shift 2
    refuses "$text" "$program" mount --data "$folder" "$@" "$mnt"
    [ ! -e "$folder/identity" ] || wrong "$folder has become a member"
    ! is_mounted || die "mounted in spite of: $text"
}

founds "$data"
starts_again "$data"
ends 0 "$program" serve --data "$work/served"
grep -q 'created a new cluster' "$work/err" || wrong "serve does not report a new cluster"
ends 0 "$program" snapshot save --data "$work/served" "$work/backup"
ends 0 "$program" stop --data "$work/served"

# The disk of the data folder is not mounted yet. Either path may have a symbolic link.
mkdir "$work/late disk"
ln -s "late disk" "$work/link"
for place in "$work/late\\040disk/" "$work/link"; do
    printf '%s\n' "/dev/root / ext4 defaults 0 1" "/dev/swap none swap sw 0 0" "tmpfs $place tmpfs nofail 0 0" >/etc/fstab
    is_refused "not mounted" "$work/late disk/a/b"
    is_refused "not mounted" "$work/link/a" --name a --cluster a=127.0.0.1:1,b=127.0.0.1:2
    is_refused "not mounted" "$work/link" --listen 127.0.0.1:1 --join 127.0.0.1:2
    refuses "not mounted" "$program" snapshot restore --data "$work/link/a" "$work/backup"
    silent "the bare mount point" ls -A "$work/late disk"
    mount -t tmpfs tmpfs "$work/late disk"
    founds "$work/link/a"
    umount "$work/late disk"
done
founds "$work/late disk beside"

# A restore fails, or is killed.
head -c 100 "$work/backup" >"$work/cut"
ends 1 "$program" snapshot restore --data "$work/failed" "$work/cut"
mkfifo "$work/pipe"
"$program" snapshot restore --data "$work/killed" "$work/pipe" &
restore=$!
exec 7>"$work/pipe"
until [ -d "$work/killed/store" ]; do sleep 0.01; done
kill -9 "$restore"
wait "$restore" 2>/dev/null || true
exec 7>&-
for remains in "$work/failed" "$work/killed"; do
    is_refused "restore.*did not finish" "$remains"
    refuses "restore.*did not finish" "$program" serve --data "$remains"
    ends 0 "$program" snapshot restore --data "$remains" "$work/backup"
    starts_again "$remains"
done

# The mount point is configured with another data folder.
ln -s mnt "$work/mnt-link"
echo "concordfs:/ $mnt/ concordfs data=$work/by-fstab 0 0" >/etc/fstab
is_refused "/etc/fstab.*--data $work/by-fstab" "$work/stray"
founds "$work/by-fstab"
: >/etc/fstab
printf '%s\n' "MOUNTPOINT=$work/mnt-link" "OPTIONS=--data $work/by-unit" >/etc/concordfs/a.conf
is_refused "/etc/concordfs/a.conf.*--data $work/by-unit" "$work/stray"
founds "$work/by-unit"
starts_again "$data"
finish
