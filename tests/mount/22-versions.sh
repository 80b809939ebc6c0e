#!/bin/sh
# .snapshot/@history/FILE has each version of a file, with the permissions of snapshots.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command setpriv
chmod 755 "$work"
plain() { setpriv --reuid 1000 --regid 1000 --clear-groups "$@"; }
denied() { fails_with 'permission denied' plain "$@"; }

start_mount -o allow_other
mkdir -p "$mnt/d/sub"
cd "$mnt/d"
history=$mnt/d/.snapshot/@history
echo one >f
echo two >f
floor=$(revision)
echo three >f.new
mv f.new f
rm f
is "the versions of a deleted file" "$(cat "$history"/f/* | xargs)" "one two three"
# The name of a version ends with _r and its revision, which has leading zeros.
for version in "$history"/f/*; do
    at=$(echo "${version##*_r}" | sed 's/^0*//')
    is "the attributes of $version" \
        "$(plain stat -c '%F %a %u %s %y %i' "$version")" "$(stat -c '%F %a %u %s %y %i' ".snapshot/$at/f")"
done
cp -a "$version" f
is "a version that was copied back" "$(plain cat f)" three
fails_with read-only rm "$version"
fails_with read-only sh -c "echo x >>'$version'"
fails_with 'no such file' ls "$history/never"

for count in $(seq 300); do echo "$count" >sub/many; done
is "versions on several pages" "$(plain sh -c "cat '$history'/sub/many/*")" "$(seq 300)"
is "the names in @history" "$(cd "$history" && echo *)" "f sub"
is "find in @history" "$(find "$history/sub" -type f | wc -l)" 300
head -c 3000000 /dev/urandom >"$work/large"
cat "$work/large" >large
rm large
set -- "$history"/large/*
shift $(($# - 1))
cmp "$work/large" "$1" || wrong "a version of a large file"

# A user needs permission both at a version's revision and now; a deleted file keeps its last mode.
# Root looks at each name first ("set --"), so that the kernel has cached it when the user tries.
echo secret >closed
set -- "$history"/closed/*
chmod 600 closed
denied ls "$history/closed"
denied cat "$1"
rm closed
denied cat "$1"
(umask 077 && echo secret >opened)
set -- "$history"/opened/*
echo public >opened
chmod 644 opened
denied cat "$1"
chmod 700 sub
echo secret >sub/hidden
set -- "$history"/sub/hidden/*
rm sub/hidden
denied ls "$history/sub"
denied stat "$1"
(cd "$history/sub/hidden" && ! plain ls 2>/dev/null) || wrong "a working directory in @history"
chmod 755 sub
is "a version in a closed folder, for root" "$(cat "$1")" secret
fails_with 'no such file' plain stat "$history/sub/hidden"

# "two" was current at the compacted revision, so it stays. The second "three" is the copy.
concordfs compact "$((floor + 1))" >/dev/null
is "the versions after a compaction" "$(cat "$history"/f/* | grep . | xargs)" "two three three"
finish
