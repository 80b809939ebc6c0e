#!/bin/sh
# Hosts and etcd clients get finished files: gaps, the mark of unfinished files, and client_folders.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
need_command inotifywait
plain=$work/plain checked=$work/checked strict=$work/strict
export work
start_source
applied() { ends 0 concordfs wait --timeout "${WAIT_S}s"; }
echo old >"$app/site"
mount_client "$plain" --join "$invitation" -o times=cluster --on-change 'cat >>"$work/plain.runs"'
mount_client "$checked" --join "$invitation" -o times=cluster --check true --on-change 'cat >>"$work/checked.runs"'
mount_client "$strict" --join "$invitation" -o reads=strict
applied

# The revisions between the removal of a file and the end of its replacement are a gap
# (cluster/fleet/gaps.h). In it, hosts keep showing the old file, unless their reads are strict. set -C
# makes the shell use O_EXCL, so that the new file is saved before it is closed.
set -C
rm "$app/site" && exec 3>"$app/site"
set +C
head -c 1500000 /dev/zero >&3
until_true "a strict mount shows the unfinished file" test -s "$strict/site"
is "the sizes during a gap" "$(stat -c %s "$plain/site" "$checked/site" | xargs)" "4 4"
between=$(revision)
echo end >&3
exec 3>&-
applied
for host in "$plain" "$checked"; do same "$app" "$host"; done
is "history in the gap" "$(stat -c %s "$plain/.snapshot/$between/site")" 1500000

# A new file becomes readable, but only its close or a put causes close_write and --on-change.
# This empties both files. Each count below is for two files on two mounts.
: >"$work/plain.runs" 2>"$work/checked.runs"
timeout "$WAIT_S" inotifywait -m -e create,close_write --format '%e %w%f' "$plain" "$checked" \
    >"$work/events" 2>"$work/watching" &
watcher=$!
until_true "the watches" grep -q established "$work/watching"
has_events() { [ "$(grep -c "$1" "$work/events")" = "$2" ]; }
runs() { sort "$work/plain.runs" "$work/checked.runs" | xargs; }
set -C
exec 3>"$app/closed" 4>"$app/put"
set +C
echo half >&3
until_true "the unfinished file is readable" test -s "$plain/closed"
ends 0 sync "$plain/closed" "$app/.snapshot/$(revision)/closed" # read-only, so no save
applied
until_true "the creations" has_events CREATE 4
is "runs before the close" "$(runs)" ""
has_events CLOSE_WRITE 0 || wrong "close_write before the close"
exec 3>&-
ends 0 concordfs put /app/put whole
applied
until_true "close_write" has_events CLOSE_WRITE 4
is "runs afterwards" "$(runs)" "closed closed put put"
exec 4>&-
kill "$watcher"

# The output of a killed writer stays unfinished if it replaces a file, here with its folder.
mkdir "$mnt/gen"
echo whole >"$mnt/gen/out"
mv "$mnt/gen" "$mnt/gen.old"
mkdir "$mnt/gen"
# shellcheck disable=SC2016
ends 137 sh -c 'exec >"$1"; echo half; kill -9 $$' - "$mnt/gen/out"
until_true "the status names it" grep -q '^unfinished: .*/gen/out' "$mnt/.fs/status"
ends 0 sync "$mnt/gen/out"
is "unfinished files after a sync" "$(grep -c '^unfinished: .*/gen/out' "$mnt/.fs/status")" 0

# The setting client_folders names folders in which a mount may change content, but no names.
setting=.concordfs/config/client_folders
mkdir -p "$mnt/top/my db/empty" "$mnt/top/my db2"
echo 1 | tee "$mnt/top/my db/key" >"$mnt/outside"
for invalid in /top "/a /b/" /a/,b "$(printf '/%01100d/' 0)"; do
    ends 1 concordfs put $setting "$invalid"
    says client_folders
done
ends 0 concordfs put $setting "/other/, /top/my db/"
before=$(revision)
for command in ': >new' 'cp key new' 'rm key' 'mkdir new' 'rmdir empty' 'mkfifo new' 'ln -s key new' \
    'ln key ../new' 'ln ../../outside new' 'mv key ..' 'mv ../../outside key' 'sed -i s/1/2/ key' \
    'mv "../my db" ../new' 'mv ../../top ../../new' 'mv "../my db2" ../../other'; do
    holds "$command" "$(cd "$mnt/top/my db" && sh -c "$command" 2>&1)" "Permission denied"
done
echo 2 >"$mnt/top/my db/key"
is "revisions" "$(revision)" $((before + 1))
holds "the log" "$(cat "$log")" '"concordfs put"'
mkdir "$mnt/top/my db/.snapshot/pin" "$mnt/top/my db2/new" "$mnt/other"
ends 0 concordfs del $setting
rm "$mnt/top/my db/key"
finish
