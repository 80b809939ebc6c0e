#!/bin/sh
# A client mount warns of an invitation for another prefix, also after its keeper has restarted it.
# shellcheck disable=SC2317 source-path=SCRIPTDIR
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
web=$work/web ignored="--join is ignored: the invitation is for another prefix"
start_with() { # invitation, options
    ends 0 "$program" mount --name web --join "$@" "$web"
}
change_warns() { # content
    concordfs put /app/conf "$1" >/dev/null
    ends 0 concordfs wait
    says "warning: web: $ignored"
    is "the file" "$(cat "$web/conf")" "$1"
}
start_source
mount_client "$web" --name web --join "$invitation"
"$program" umount "$web"
"$program" host invite prod --prefix /prod/ --data "$mnt" >"$work/prod.inv" 2>/dev/null

# With a new --check, the host fetches a second copy, and so looks like a new host.
for check in "" --check=true; do
    start_with "$work/prod.inv" $check
    says "warning: $ignored, and this host still follows \"/app/\""
    holds "the status" "$(field "$web" "join warning")" "$ignored"
    change_warns "with '$check'"
    ends 0 "$program" health "$web"
    "$program" umount "$web"
done

say "the daemon's successor cannot read the invitation again"
start_with - <"$work/prod.inv"
kill -9 "$(cat "$(field "$web" data)/lock")"
is "the restarts" "$(field "$web" restarts)" 1
change_warns restarted
"$program" umount "$web"

say "a renewed invitation"
invite 2>/dev/null
start_with "$invitation"
is "the warnings" "$(grep -c -e --join "$work/err" || :)$(field "$web" "join warning")" 0
"$program" umount "$web"

say "a new invitation does not keep a host without a network from starting"
ip link set lo down
start_with "$work/prod.inv"
is "the file" "$(cat "$web/conf")" restarted
ip link set lo up
until_true "the warning" grep -q -e "$ignored" "$web/.fs/status"
"$program" umount "$web"
finish
