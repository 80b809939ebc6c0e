#!/bin/sh
# Debian's etcdctl, as it is, and programs of the mount: what one writes the other reads, under any name, and watches,
# leases and locks of etcd work on files. Nobody is shown the keys of the filesystem itself.
# shellcheck disable=SC2317  # until_true calls the conditions
. "$(dirname "$0")/lib.sh"
need_command "$ETCDCTL"
pick_port
value() { ctl get --print-value-only -- "$1"; }
start_mount --listen-client "127.0.0.1:$port" --open-clients

# Both ways, with names that are hard on quoting, and with metadata, which are keys of the filesystem.
newline=$(printf 'a\nb')
# shellcheck disable=SC2016
for name in plain 'with  spaces' '*' '$HOME' "it's \"quoted\"" -dash 100% é "$newline" "$(printf '\377\001')" .hidden; do
    mkdir -p "$mnt/ours/$name" "$mnt/theirs"
    echo "$name" >"$mnt/ours/$name/$name"
    chmod 600 "$mnt/ours/$name/$name"
    is "what the client reads of $name" "$(value "/ours/$name/$name")" "$name"
    is "the put of $name" "$(ctl put -- "/theirs/$name" "of $name")" OK
    is "what the mount reads of $name" "$(cat "$mnt/theirs/$name")" "of $name"
    is "the deletion of $name" "$(ctl del -- "/theirs/$name")" 1
    [ ! -e "$mnt/theirs/$name" ] || wrong "$name is still there"
done

# The keys of the filesystem itself: metadata, folders, settings.
mkdir -m 700 "$mnt/empty"
ctl get '' --from-key --keys-only >"$work/keys"
# There is one key for each of the 11 names above.
is "the keys that a client is shown" "$(grep -c ^/ours/ "$work/keys")" 11
! grep -q concordfs "$work/keys" || wrong "a client is shown keys of the filesystem: $(grep concordfs "$work/keys")"
ends 1 ctl get .concordfs/ --prefix
ends 1 ctl put .concordfs/config/history 1
ends 1 ctl del .concordfs/ --prefix

# A watch from a revision on: what programs save, move and remove.
from=$(($(revision) + 1))
echo 1 >"$mnt/watched"
mv "$mnt/watched" "$mnt/moved"
rm "$mnt/moved"
: >"$work/events"
# Not through ctl: kill would end only the subshell of that function.
"$ETCDCTL" --endpoints "127.0.0.1:$port" watch / --prefix --rev "$from" >"$work/events" &
watcher=$!
has_four_events() { [ "$(grep -c ^/ "$work/events")" -ge 4 ]; }
until_true "four events" has_four_events
kill "$watcher"
is "the events" \
    "$(grep -E '^(/|PUT|DELETE)' "$work/events" | xargs)" "PUT /watched DELETE /watched PUT /moved DELETE /moved"

# A file that lives as long as a lease.
lease=$(ctl lease grant 600 | awk '{ print $2 }')
silent "a put with a lease" test "$(ctl put /leased 1 --lease "$lease")" = OK
is "the file with a lease" "$(cat "$mnt/leased")" 1
ctl lease revoke "$lease" >"$work/out"
[ ! -e "$mnt/leased" ] || wrong "the file outlives its lease"
is "a command under a lock" "$(ctl lock /locks/one echo held)" held

# An exchange that depends on what a program wrote.
echo old >"$mnt/compared"
printf 'value("/compared") = "old\\n"\n\nput /compared new\n\nget /compared\n\n' | ctl txn >"$work/out"
is "the txn: $(cat "$work/out")" "$(cat "$mnt/compared")" new
finish
