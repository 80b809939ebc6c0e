#!/bin/sh
# A disk that is nearly full: who saves is told by the call that writes, not by close alone, which few look at;
# reading and deleting go on; and when there is room again so does everything.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/restarts.sh"
unset CONCORDFS_TEST_SMALL_SEGMENTS
trap 'status=$?; flock -n "$data/lock" true || kill_with_keeper "$data" 2>/dev/null
    umount -l "$data" 2>/dev/null; clean_up "$status"' EXIT

mkdir -p "$data"
mount -t tmpfs -o size=700m,mode=700 tmpfs "$data" || skip "no tmpfs can be mounted"
start_mount
ballast=$data/ballast
is_alarmed() { grep -q '^alarm: disk nearly full' "$mnt/.fs/status"; }
is_calm() { ! is_alarmed; }
# What the daemon sets aside may still be growing: then there is less room than there was.
nearly_fill() {
    head -c "$(($(df -m --output=avail "$data" | tail -n 1) - 60))M" /dev/zero >"$ballast" || {
        rm "$ballast"
        false
    }
}
writes() { echo text | tee "$1" >"$work/tee"; }
adds() { echo text | tee -a "$1" >"$work/tee"; }
overwrites() { echo after | dd of="$1" conv=notrunc status=none; }
makes() { sh -c ': >"$1"' sh "$1"; }

echo before >"$mnt/file"
echo before >"$mnt/more"
mkdir "$mnt/folder"
until_true "the reserve exists" test -e "$data/reserve"
sleep 2                 # the member is idle then
until_true "the disk is nearly full" nearly_fill
until_true "the alarm is raised" is_alarmed
before=$(revision)
fails_with "no space left" writes "$mnt/new"
fails_with "no space left" makes "$mnt/new"
fails_with "no space left" writes "$mnt/file"
fails_with "no space left" adds "$mnt/file"
fails_with "no space left" overwrites "$mnt/file"
fails_with "failed to truncate.*no space left" truncate -s 2 "$mnt/file"
fails_with "no space left" mkdir "$mnt/other"
fails_with "no space left" mv "$mnt/file" "$mnt/moved"
fails_with "no space left" cp "$mnt/file" "$mnt/copy"
is "what was there" "$(cat "$mnt/file")" before
is "names" "$(echo $(ls "$mnt"))" "file folder more"
is "nothing was changed" "$(revision)" "$before"
silent "rm" rm "$mnt/more"
silent "rmdir" rmdir "$mnt/folder"
"$program" compact --data "$mnt" "$(revision)" >"$work/out" || wrong "compact ended with $?"

rm "$ballast"
until_true "the alarm ends" is_calm
silent "a save" writes "$mnt/new"
silent "an addition" adds "$mnt/file"
is "what was added" "$(tr '\n' ' ' <"$mnt/file" | sed 's/ $//')" "before text"

# Each save that the shell was not warned of is there, although the alarm comes between two of them.
until_true "the disk is nearly full" nearly_fill &
count=0
while sh -c 'echo "$1" >"$2"' sh "$((count + 1))" "$mnt/count" 2>/dev/null; do
    count=$((count + 1))
    is "a save before the alarm" "$(cat "$mnt/count")" "$count"
    [ "$count" -lt 20000 ] || die "no save is refused"
done
wait $!
is "conflicts" "$(ls "$mnt/.fs/conflicts")" ""
rm "$ballast"

# Saves just after another program has taken the space. The shell must get the error.
refuses_after_filling() { # KIB-LEFT BYTES COMMAND: it may use $text of so many bytes, and $file
    until_true "the alarm ends" is_calm
    until_true "the reserve exists" test -e "$data/reserve"
    sleep 2             # the member is idle then
    fails_with "no space left" bash -c 'printf -v text "%$2s"; file=$5
        for _ in 1 2 3 4 5; do
            fallocate -l "$(($(df -k --output=avail "$3" | tail -n 1) - $1))K" "$4" 2>/dev/null && break
        done
        '"$3" bash "$1" "$2" "$data" "$ballast" "$mnt/new"
    rm "$ballast"
}
refuses_after_filling 1000 3000000 'echo "$text" >"$file"'
refuses_after_filling 0 100000 'echo "$text" >>"$file"'
refuses_after_filling 0 0 'true >"$file"'
refuses_after_filling 0 0 'truncate -s 100 "$file"'
grep -q "failed to truncate" "$work/failure" || wrong "only close refuses a larger size"
stop_mount
start_mount -o restart=on,restart_limit=3
is "after a restart" "$(cat "$mnt/new")" text

# No daemon can start after a crash. The keeper waits, and that counts as no further crash.
crash_on_full_disk() {
    crash_and_fill_disk
    until_true "the keeper waits, time $1" has_waited "$1"
}
has_waited() { [ "$(grep -c "the mount waits until" "$log")" = "$1" ]; }
if [ "$(field restart)" = on ]; then
    await_keeper
    crash_on_full_disk 1
    cat "$mnt/new" >"$work/read" &
    reader=$!
    rm "$ballast"
    wait "$reader" || wrong "a read has failed while the keeper waited"
    is "what it has read" "$(cat "$work/read")" text
    until_true "the reserve exists" test -e "$data/reserve"
    crash_on_full_disk 2
    kill -TERM "$daemon"
    ends_with 0 "of a keeper that waits"
    ! is_mounted || die "it is still mounted"
    rm "$ballast"
    start_mount
fi
stop_mount
finish
