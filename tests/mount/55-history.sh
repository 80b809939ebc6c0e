#!/bin/sh
# History makes room by itself: a small quota takes many times its size through one file, the newest revisions stay
# readable, and the status says how far back they reach and why.
. "$(dirname "$0")/lib.sh"
start_mount

line() { sed -n "s/^$1: //p" "$mnt/.fs/status"; }

is "the history of a new store" "$(line history)" complete

# Neither refused writes nor deletions cost history.
concordfs put .concordfs/config/quota 8M >"$work/out"
mkdir "$mnt/app" "$mnt/many" "$work/build"
echo good >"$mnt/app/conf"
good=$(revision)
echo bad >"$mnt/app/conf"
yes | head -c 9000000 >"$work/build/dump"
for _ in 1 2 3; do
    ends 1 cp "$work/build/dump" "$mnt/dump"
done
newest=$(revision)
ends 1 "$program" publish --dry-run "$work/build" "$mnt/app"
ends 1 "$program" publish --force "$work/build" "$mnt/app"
truncate -s 5000000 "$work/build/dump"
for limit in max_file_size rename_keys rename_bytes; do
    concordfs put ".concordfs/config/$limit" "1$([ $limit = rename_keys ] || echo B)" >"$work/out"
    "$program" publish "$work/build" "$mnt/app" 2>&1 | grep -q "$limit" || wrong "$limit was not checked"
    concordfs del ".concordfs/config/$limit" >"$work/out"
done
# Each of the three settings was put and deleted. The publishes have made no revision.
is "revisions of refused publishes, with those of the settings" "$(($(revision) - newest))" 6
cp "$work/build/dump" "$mnt/many/dump"
cmp "$work/build/dump" "$mnt/many/dump" || wrong "a file that was sent at its close differs"
head -c 1000000 "$work/build/dump" >"$mnt/many/second"
rm -r "$mnt/many"
ends 0 "$program" restore "$good" "$mnt/app"
is "the history after refusals and a deletion" "$(line history)" complete
# A publish that fits gets the space. The third one exceeds twice the quota.
for _ in 1 2 3; do
    ends 0 "$program" publish "$work/build" "$mnt/app"
    rm -r "$mnt/app"
done
holds "the history after the publishes" "$(line history)" shortened

concordfs put .concordfs/config/quota 1048576 >"$work/out"
echo kept >"$mnt/kept"
dd if=/dev/urandom of="$work/source" bs=1000 count=100 status=none
round=0
while [ "$round" -lt 60 ]; do           # 6 MB
    round=$((round + 1))
    cp "$work/source" "$mnt/file" || die "save $round was refused"
done
cmp "$work/source" "$mnt/file" || wrong "the file differs"
is "a file that was not written again" "$(cat "$mnt/kept")" kept
case $(line history) in
*"shortened: quota for history nearly full") ;;
*) wrong "the status says of the history: $(line history)" ;;
esac
newest=$(revision)
echo changed >"$mnt/kept"
is "the past that fits" "$(cat "$mnt/.snapshot/$newest/kept")" kept
[ ! -e "$mnt/.snapshot/3/kept" ] || wrong "the oldest history is still there"

# Live data that does not fit is refused.
cp "$work/source" "$mnt/more" || wrong "a second file was refused"
round=0
while [ "$round" -lt 12 ] && cp "$work/source" "$mnt/more$round" 2>"$work/err"; do
    round=$((round + 1))
done
# The quota of 1 MiB holds ten files of 100 kB.
is "files that fit beside the first two" "$round" 8
grep -qi "no space left" "$work/err" || wrong "the refusal: $(cat "$work/err")"

# A shell notices errors of write, not of close.
round=0
for size in 10000 1000 100 10; do
    while head -c "$size" "$work/source" 2>"$work/err" >"$mnt/more-$round"; do round=$((round + 1)); done
done 2>"$work/err"
if (echo 9090 >"$mnt/kept") 2>"$work/err"; then
    is "a line that echo has written without an error" "$(cat "$mnt/kept")" 9090
else
    is "a file after a refused echo" "$(cat "$mnt/kept")" changed
fi

# The command waits until the space is free, and its output is what scripts know.
rm "$mnt"/more*
before=$(line history_bytes)
newest=$(revision)
is "the output of compact" "$(concordfs compact "$newest")" "compacted revision $newest"
[ "$before" -gt "$(line history_bytes)" ] || wrong "compact returned before the space was free"
echo more >"$mnt/kept"
newest=$(revision)
concordfs compact -v "$newest" | grep -q '^freed [0-9][0-9]* bytes$' || wrong "compact -v does not say what it freed"

# The time is what people type, and stored as seconds.
concordfs put .concordfs/config/history "12 h" >"$work/out"
is "12 hours" "$(concordfs get --print-value-only .concordfs/config/history)" 43200
if concordfs put .concordfs/config/history soon >"$work/out" 2>&1; then wrong "\"soon\" was accepted"; fi
grep -q 'for example 30d' "$work/out" || wrong "the refusal: $(cat "$work/out")"
fails_with 'needs a unit' concordfs put .concordfs/config/history 90
is "a short time with a unit" "$(concordfs put .concordfs/config/history 90s 2>&1)" OK
stop_mount
finish
