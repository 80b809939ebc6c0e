#!/bin/sh
# mkdir .snapshot/NAME keeps a folder beyond the history, for root and the member's user.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command setpriv script
chmod 755 "$work"
plain() { setpriv --reuid 1000 --regid 1000 --clear-groups "$@"; }
files() { # Folders in the past have their own times.
    (cd "$1" && find . -mindepth 1 \( -type d -printf '%P %m %U\n' \
        -o -printf '%P %y %m %U %G %T@ %s %n %l\n' \) | sort)
}
assert_pin() {
    is "the pin $1" "$(files "$pin")" "$(files "$work/tree")"
    diff -r --no-dereference "$work/tree" "$pin" || wrong "the content of the pin $1"
    is "hard links in the pin $1" "$(stat -c %i "$pin/sub/hard")" "$(stat -c %i "$pin/small")"
}

mkdir -p "$work/tree/sub/empty"
echo small >"$work/tree/small"
ln "$work/tree/small" "$work/tree/sub/hard"
ln -s small "$work/tree/link"
head -c 5000 /dev/urandom >"$work/tree/sub/medium"
head -c 5000000 /dev/urandom >"$work/tree/large"
chown 1000 "$work/tree" "$work/tree/sub/medium"
start_mount -o allow_other
cp -a "$work/tree" "$mnt/d"
pin=$mnt/d/.snapshot/kept
mkdir "$pin"
fails_with exists mkdir "$pin"
exec 3<"$pin/large"
rm -r "$mnt"/d/*
concordfs compact "$(revision)" >/dev/null
cmp "$work/tree/large" - <&3 || wrong "a pinned file that was open during a compaction"
exec 3<&-
assert_pin "after a compaction"
kill_mount
start_mount -o allow_other
assert_pin "after a kill"
concordfs snapshot save "$work/backup" >/dev/null
stop_mount
data=$work/restored
ends 0 "$program" snapshot restore --data "$data" "$work/backup"
start_mount -o allow_other
assert_pin "in a restored backup"
is "the listed pin" "$(cd "$mnt/d/.snapshot" && echo k*)" kept

# Spellings of other commands are refused.
fails_with 'write --delete or --data' "$program" pin kept -d "$mnt/d"
fails_with 'is not an action' "$program" pin list "$mnt/d"
is "the pins after both" "$("$program" pin --list "$mnt/d" | cut -f 1)" kept

# Not even for the owner of the folder.
is "the listing of another user" "$(cd "$mnt/d/.snapshot" && plain sh -c 'echo k*')" 'k*'
fails_with 'no such file' plain cat "$pin/small"
fails_with 'permission denied' plain mkdir "$mnt/d/.snapshot/mine"
fails_with 'no such file' plain rmdir "$pin"
cd "$pin"
ls sub >/dev/null
fails_with 'permission denied' plain cat small
fails_with 'permission denied' plain ls
fails_with 'permission denied' plain stat --cached=always sub
cd /

# A pin cannot have a name that could mean a revision or a time, nor a hidden one.
for name in 99999999999999 2200-01-01 15m .hidden; do
    fails_with invalid mkdir "$mnt/d/.snapshot/$name"
done
fails_with read-only rmdir "$mnt/d/.snapshot/$(revision)"
fails_with read-only mv "$pin" "$pin.new"
echo live >"$mnt/d/small"
fails_with read-only rm -rf "$pin"
assert_pin "after rm -r"
is "the live file after rm -r of a pin" "$(cat "$mnt/d/small")" live
rmdir "$pin"
fails_with 'no such file' cat "$pin/small"

# Backups from one pin to the next have only what has changed, even with the old size and time.
cp -a "$work/tree" "$mnt/n"
mkdir "$mnt/n/.snapshot/other"
archived() {
    mkdir "$mnt/n/.snapshot/nightly"
    sleep 0.02 # the clock of tar is coarse
    tar -C "$mnt/n/.snapshot/nightly" --listed-incremental="$work/state" -cvf /dev/null . 2>/dev/null | grep -v '/$' | sort | xargs
    (cd "$mnt/n/.snapshot/nightly" && stat -c '%n %i %y %z' large link small sub sub/hard) >"$work/$1"
    rmdir "$mnt/n/.snapshot/nightly"
    sleep 0.02
}
is "the first archive" "$(archived first)" "./large ./link ./small ./sub/hard ./sub/medium"
head -c 5000 /dev/urandom >"$mnt/n/sub/medium"
touch -r "$work/tree/sub/medium" "$mnt/n/sub/medium"
is "the second archive" "$(archived second)" ./sub/medium
silent "inode numbers and times in two pins" diff "$work/first" "$work/second"
chmod 600 "$mnt/n/large"
is "the third archive" "$(archived third)" ./large
mkdir "$mnt/n/.snapshot/nightly" "$work/both"
ends 1 diff -rq "$mnt/n/.snapshot/other" "$mnt/n/.snapshot/nightly"
ends 0 cp -a "$mnt/n" "$mnt/n/.snapshot/other" "$mnt/n/.snapshot/nightly" "$work/both"
silent "the copy of the older pin" diff -r "$work/tree" "$work/both/other"
silent "the copy of the newer pin" diff -r "$mnt/n" "$work/both/nightly"
is "links of a copy of the live file" "$(stat -c %h "$work/both/n/small")" 2

# One cp or tar of two pins must not link files whose attributes differ.
attributes_of() { (cd "$1" && stat -c '%n %a %u %g %y' small sub/hard large && getfattr -d small sub/hard large); }
for change in "chmod 640" "chown 7" "chgrp 8" "touch -d 2020-01-01" "setfattr -n user.note -v new"; do
    rm -r "$work/both"
    mkdir "$mnt/n/.snapshot/before" "$work/both" "$work/both/cp" "$work/both/tar"
    $change "$mnt/n/small" "$mnt/n/large"
    mkdir "$mnt/n/.snapshot/after"
    (cd "$mnt/n/.snapshot" && cp -a before after "$work/both/cp" &&
        tar --xattrs -c before after | tar --xattrs -C "$work/both/tar" -x) || wrong "$change: the copy has failed"
    for copy in cp/before cp/after tar/before tar/after; do
        is "$change: $copy" "$(attributes_of "$work/both/$copy")" "$(attributes_of "$mnt/n/.snapshot/${copy#*/}")"
    done
    is "$change: links within a pin" "$(stat -c %h "$work/both/cp/after/small")" 2
    rmdir "$mnt/n/.snapshot/before" "$mnt/n/.snapshot/after"
done

concordfs put .concordfs/config/rename_keys 100 >/dev/null
(cd "$mnt/d" && seq 110 | xargs touch)
fails_with 'too large' mkdir "$pin"
grep -q 'pin "kept".*rename_keys' "$log" || wrong "the log does not name the setting"
stop_mount
start_mount -o ro
fails_with read-only mkdir "$pin"
stop_mount

# The member's user need not be root, or own the folder. The capabilities replace fusermount3.
member="setpriv --reuid 1234 --regid 1234 --clear-groups"
chown -R 1234 "$data"
MOUNT_ENV="$member --inh-caps +sys_admin,+dac_override --ambient-caps +sys_admin,+dac_override"
start_mount -o allow_other
mkdir "$mnt/e"
echo pinned >"$mnt/e/f"
$member mkdir "$mnt/e/.snapshot/own"
is "a pin of the member's user" "$($member cat "$mnt/e/.snapshot/own/f")" pinned
fails_with 'no such file' plain ls "$mnt/e/.snapshot/own"
$member rmdir "$mnt/e/.snapshot/own"
stop_mount

# Another host replaces a pin that this kernel has read.
# shellcheck source=tests/mount/three.sh
. "$SRCDIR/tests/mount/three.sh"
form
mkdir "$(at a)/d"
for content in first second; do
    echo "$content" >"$(at a)/d/f"
    mkdir "$(at a)/d/.snapshot/kept"
    is "a pin of another host" "$(cat "$(at b)/d/.snapshot/kept/f")" "$content"
    rmdir "$(at c)/d/.snapshot/kept"
done
fails_with 'no such file' ls "$(at b)/d/.snapshot/kept"
between=$(date +%s.%N)
is "the present time on other members" "$(cat "$(at b)/d/.snapshot/@$between/f" "$(at c)/d/.snapshot/@$between/f" | uniq)" \
    second

# A member that returns after a scrub receives a whole store.
kill_hosts c
cp -a "$work/tree" "$(at a)/t"
mkdir "$(at a)/t/.snapshot/kept"
rm -r "$(at a)"/t/*
# The command fails because it cannot reach c, but the other two have scrubbed.
ends 1 "$program" compact --data "$(at a)" --scrub --yes
start c
until_serves c "$(now_ms)"
# A data folder has this file only after its store was replaced.
[ -f "$(data_of c)/current" ] || wrong "c has received no store"
pin=$(at c)/t/.snapshot/kept
assert_pin "after a state transfer"
finish
