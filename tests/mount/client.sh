# Client mounts of the member on $mnt, whose folder app is their prefix. Sourced after lib.sh. The test runs in a network
# and a mount table of its own, where /var/lib is empty, so that the default data folders are its own too.
#
#   start_source OPTION..      starts the member, and at first makes $app and $invitation
#   mount_client DIR OPTION..  mounts in the background, with the default data folder
#   field DIR NAME             a value of the mount's status
#   caught_up DIR              waits until DIR has the member's revision
#   kill_client DIR            kill -9, for its keeper too
# shellcheck shell=sh disable=SC2154
[ -n "${IS_APART-}" ] || skip "no namespaces can be made"
need_command ip python3
ip link set lo up
mount -t tmpfs tmpfs /var/lib
chmod 755 "$work"
app=$mnt/app invitation=$work/web.inv clients=$work/clients
: >"$clients"

end_clients() {
    set +e
    sort -u "$clients" | while IFS= read -r folder; do
        flock -n "$folder/lock" true 2>/dev/null || kill_with_keeper "$folder" 2>/dev/null
        keep_logs "$folder"
    done
    keep_logs /var/lib
    awk -v top="$work/" 'index($5, top) == 1 { print $5 }' /proc/self/mountinfo | sort -r | xargs -r umount -l 2>/dev/null
    clean_up "$1"
}
trap 'end_clients $?' EXIT

start_source() {
    start_mount --listen-hosts 127.0.0.1:2390 "$@"
    [ ! -e "$invitation" ] || return 0
    mkdir "$app"
    until_true "an invitation" invite
}
invite() { "$program" host invite web --prefix /app/ --uses 100 --data "$mnt" >"$invitation"; }
field() { sed -n "s/^$2: //p" "$1/.fs/status"; }
note_client() { field "$1" data >>"$clients"; }
mount_client() {
    folder=$1
    shift
    mkdir -p "$folder" 2>/dev/null || true
    # shellcheck disable=SC2086
    env ${MOUNT_ENV-} "$program" mount "$@" "$folder" || die "a client mount has failed: $*"
    note_client "$folder"
}
has_reached() { [ "$(field "$1" "$2")" -ge "$3" ]; }
shows_revision() { [ "$(cat "$1/.fs/revision")" -ge "$2" ]; }
caught_up() { until_true "$1 catches up" shows_revision "$1" "$(revision)"; }
kill_client() {
    folder=$(field "$1" data)
    kill_with_keeper "$folder"
    flock "$folder/lock" true
}
says() { grep -q "$1" "$work/out" "$work/err" || wrong "no \"$1\" in: $(cat "$work/out" "$work/err")"; }
