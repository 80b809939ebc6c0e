#!/bin/sh
# Client mounts that a rollout has held get several revisions in one jump, with and without --check.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
need_command inotifywait
plain=$work/plain checked=$work/checked
export work
start_source
rollout() { ends 0 "$program" rollout "$@" "$app"; }
# The step is a group that has no hosts, so all hosts stay at the confirmed files until a promote or abort.
hold() { rollout set --steps nobody --bake 0; }
applied() { ends 0 concordfs wait --timeout "${WAIT_S}s"; }
seeds() { grep -c 'a new copy at revision' "$(field "$1" data)/log"; }
# Each rollout checks the confirmed files again, so checks count once for each state.
runs() { sort -u "$work/checks" | cat - "$work/runs" | wc -l; }
has_no_problem() { is "the last error of $1" "$(field "$1" 'last error')" none; }

mkdir "$app/local" "$app/folder"
echo 1 | tee "$app/edited" "$app/moved" >"$app/folder/removed"
head -c 3000000 /dev/urandom >"$app/large"
mount_client "$plain" --join "$invitation"
mount_client "$checked" --join "$invitation" -o times=cluster --on-change 'echo >>"$work/runs"' \
    --check '! grep -s rejected "$work/checked/key" || exit 1
        stat -c %y "$work/checked/edited" >>"$work/checks" 2>&1; test ! -e "$work/broken"'
applied
for host in "$plain" "$checked"; do mount -t tmpfs tmpfs "$host/local" && touch "$host/local/own"; done
first_seeds="$(seeds "$plain") $(seeds "$checked")"

for host in "$plain" "$checked"; do
    is "the size of $host for df" "$(stat -f -c '%b %c' "$host")" "0 0"
    folder=listed-${host##*/}
    mkdir "$app/$folder"
    silent "listings on $host" python3 "$SRCDIR/tests/mount/cut_listing.py" "$host/$folder" "$app/$folder"
    rm -r "${app:?}/$folder"
done
applied

say "a watcher hears that a folder was replaced in one revision"
mkdir -p "$app/watched/current" "$app/watched/next"
applied
ls "$checked/watched/current"
inotifywait -t "$WAIT_S" -e create --format %f "$checked/watched" >"$work/heard" 2>"$work/watching" &
watcher=$!
until_true "the watch" grep -q established "$work/watching"
mv -T "$app/watched/next" "$app/watched/current"
wait "$watcher" || :
is "the new name" "$(cat "$work/heard")" current
rm -r "$app/watched"
applied

# An undone change runs no command, and keeps inner mounts.
hold
count=$(runs)
rm -r "${app:?}"/*
rollout abort
applied
for host in "$plain" "$checked"; do
    is "the inner mount of $host" "$(ls "$host/local")" own
    umount "$host/local"
done
is "runs after an undo" "$(runs)" "$count"

# Modes, links and times count only for the revisions that they were stored with.
exec 3<"$plain/large"
cp "$app/large" "$work/large"
(umask 077 && echo secret >"$app/key")
ln -s key "$app/link"
echo 2 >"$app/edited"
between=$(revision)
touch -d 2020-01-01 "$app/edited"
mv "$app/moved" "$app/folder/moved"
printf changed | dd of="$app/large" bs=1 seek=2000000 conv=notrunc status=none
echo 1 >"$app/folder/added"
rm "$app/folder/removed"
echo 2 >>"$app/folder/added"
chmod 640 "$app/key"
rollout promote
applied
for host in "$plain" "$checked"; do
    same "$app" "$host"
    is "an inode number" "$(stat -c %i "$host/key")" "$(stat -c %i "$app/key")"
    [ ! -e "$host/.snapshot/$between" ] || wrong "$host shows a revision that it has skipped"
done
silent "a large file that is open" cmp "$work/large" - <&3
exec 3<&-
is "copies that were fetched" "$(seeds "$plain") $(seeds "$checked")" "$first_seeds"

# A rollout that runs no command succeeds on the hosts.
rollout set --steps 1
count=$(runs)
touch "$app/edited"
applied
says "confirmed; applied on 2 of 2"
is "runs after a new time" "$(runs)" "$count"

# Hosts return from a change that stays in the folder, also if only a pin has the confirmed files.
rollout set --steps 100% --bake 1h
old_time=$(stat -c %y "$plain/key")
echo unwanted >"$app/key"
for host in "$plain" "$checked"; do until_true "the change on $host" grep -q unwanted "$host/key"; done
chmod 600 "$app/key"
concordfs compact "$(revision)" >"$work/out"
ends 1 "$program" rollout abort "$app"
for host in "$plain" "$checked"; do
    until_true "the return of $host" grep -q secret "$host/link"
    is "a mode after the return" "$(stat -c %a "$host/key")" 640
    [ "$(stat -c %y "$host/key")" != "$old_time" ] || wrong "a returned file has its old time"
    silent "a large file after the return" cmp "$app/large" "$host/large"
done

# A return changes nothing on a host that has rejected the change.
old_time=$(stat -c %y "$checked/key")
echo rejected >"$app/key"
rejected=$(revision)
has_passed() { [ "$(field "$checked" revision)" -ge "$rejected" ]; }
until_true "the return after a rejection" has_passed
is "a time after that return" "$(stat -c %y "$checked/key")" "$old_time"
echo secret >"$app/key"
chmod 640 "$app/key"
rollout promote --force
rollout set --steps 1 --bake 0
applied

# A check that fails for a local reason stops neither an undo nor the next change.
status_has() { "$program" rollout status "$app" | grep -q "$1"; }
bake() { # content, number of hosts
    rollout set --steps 100% --bake 1h
    echo "$1" >"$app/edited"
    until_true "the bake of $1" status_has "applied on $2 of $2 .*baking"
}
bake aborted 2
touch "$work/broken"
rollout abort
until_true "the undo is not checked" grep -qx 2 "$checked/edited"
bake good 1
rm "$work/broken"
ends 0 "$program" host retry "$checked"
until_true "the repaired host is admitted" grep -qx good "$checked/edited"

# A host that stops cleanly gives no verdict.
ends 0 "$program" umount "$plain"
rollout set --steps 1 --bake 0
until_true "the change is confirmed" status_has "confirmed; applied on 1 of 1"

# A copy that has jumped accepts a seed, and so does one that was read from the pin of a rollout.
echo 3 >"$app/edited"
applied
hold
echo 4 >"$app/edited"
concordfs compact "$(revision)" >"$work/out"
mount_client "$plain"
until_true "the confirmed state arrives" grep -q 3 "$plain/edited"
is "a mode from the pin" "$(stat -c %a "$plain/key")" 640
rollout promote
caught_up "$plain"
caught_up "$checked"
for host in "$plain" "$checked"; do
    same "$app" "$host"
    has_no_problem "$host"
    ends 0 "$program" umount "$host"
done
finish
