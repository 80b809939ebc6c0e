#!/bin/sh
# A scrub erases a secret from the data folders of client mounts, and names those that keep it.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
plain=$work/plain checked=$work/checked away=$work/away
export work
start_source
applied() { ends 0 concordfs wait --timeout "${WAIT_S}s"; }
scrub() { ends "$1" concordfs compact --scrub --yes; }
find_secret() { python3 "$(dirname "$0")/../script/find_secret.py" "$@"; }
has_secret() { [ -n "$(find_secret "$secret" "$work/$1.data" 2>/dev/null)" ]; }
is_clean() { ! has_secret "$1"; }
assert_clean() { for name; do is "files of $name with $secret" "$(find_secret "$secret" "$work/$name.data")" ""; done; }
seeds() { cat "$work"/*.data/log | grep -c 'a new copy at revision'; }
join() {
    name=$1
    shift
    mount_client "$work/$name" --join "$invitation" --data "$work/$name.data" --name "$name" "$@"
}
# leak stores a secret in a small file and in the middle of a large one. remove deletes the first, and overwrites the secret
# in the second.
leak() {
    secret=$1
    echo "$secret" >"$app/small"
    { head -c 20000 /dev/urandom && echo "$secret" && head -c 20000 /dev/urandom; } >"$app/large"
    applied
    for name in plain checked; do has_secret "$name" || wrong "$name has not stored $secret"; done
}
remove() {
    rm "$app/small"
    dd if=/dev/zero of="$app/large" bs=100 seek=200 count=1 conv=notrunc status=none
}

echo kept >"$app/conf"
join plain
join checked --check 'echo >>"$work/runs"; ! cat "$CONCORDFS_CANDIDATE/bad"'
join away

# A host that is away is named, and cleans itself. So does one that has only stayed in history.
leak first-secret
remove
applied
ends 0 "$program" umount "$away"
runs=$(wc -l <"$work/runs")
exec 3<"$plain/conf"
scrub 1
says "scrubbed revision .* on every member"
says "cleaned 2 of 3 client mounts"
! grep -q "pins keep older" "$work/err" || wrong "a scrub without pins names some"
says "NOT cleaned (not reachable.*): away$"
assert_clean plain checked
is "a file that was open" "$(cat <&3)" kept
exec 3<&-
is "runs of the check" "$(wc -l <"$work/runs")" "$runs"
ends 0 concordfs compact --scrub --yes --ignore-absent
has_secret away || wrong "the host that is away has lost its copy"
join away
until_true "the host that returns cleans itself" is_clean away
for host in "$plain" "$checked" "$away"; do same "$app" "$host"; done

# Hosts that are clean fetch nothing.
count=$(seeds)
ends 0 concordfs compact --scrub --yes 1
says "cleaned 3 of 3 client mounts"
is "copies that were fetched" "$(seeds)" "$count"
ends 0 "$program" umount "$away"
ends 0 concordfs host revoke away

# A host keeps the state that its check has last accepted.
leak second-secret
echo quoted >"$app/bad"
ends 1 concordfs wait --timeout "${WAIT_S}s"
alarm_for() { (cd "$checked" && setpriv --reuid "$1" sed -n 's/^alarm: the --check .* revision [0-9]*/failed/p' .fs/status); }
is "the alarm for root" "$(alarm_for 0)" "failed: quoted"
is "the alarm for another user" "$(alarm_for 33)" failed
remove
scrub 1
says "NOT cleaned (--check keeps.*): checked$"
assert_clean plain
is "the accepted state" "$(cat "$checked/small")" "$secret"
rm "$app/bad"
until_true "the host that accepts cleans itself" is_clean checked
applied

# A rollout holds its hosts, also through a scrub.
leak third-secret
ends 0 "$program" rollout set --steps nobody --bake 0 "$app"
remove
scrub 1
says "NOT cleaned (a rollout holds.*): checked, plain$"
says "these pins keep older data"
says "scrub again after its release"
is "the confirmed state" "$(cat "$plain/small")" "$secret"
ends 0 "$program" rollout promote "$app"
applied
for name in plain checked; do
    until_true "$name cleans itself after the rollout" is_clean "$name"
    same "$app" "$work/$name"
done
has_only_current_pin() { [ "$(concordfs pin --list | wc -l)" = 1 ] && [ ! -e "$(echo "$app"/.snapshot/rollout-*/small)" ]; }
until_true "the rollout releases its old pin" has_only_current_pin
scrub 0
! grep -q "pins keep older" "$work/err" || wrong "a pin without old data is named: $(cat "$work/err")"
finish
