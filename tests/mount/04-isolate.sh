#!/bin/sh
# tests/isolate hides the host's members and clients wherever the program looks for one. This test plays the host.
# shellcheck disable=SC2016
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
mkdir -p "$work/etc/concordfs" "$work/tmp" "$work/bin" /var/lib/other
: >"$work/etc/fstab"
mount -t overlay -o "lowerdir=$work/etc:/etc" overlay /etc
mount -t tmpfs tmpfs /etc/concordfs
mount --bind "$work/etc/fstab" /etc/fstab
export TMPDIR="$work/tmp" HOME="$work/home"

isolated() { "$SRCDIR/tests/isolate" "$@"; }
is_hidden() { # [ARGUMENT]: the command "status" finds a member only outside
    ends 0 "$program" status "$@"
    ends 1 isolated "$program" status "$@"
}
printf '#!/bin/sh\nexit 1\n' | install /dev/stdin "$work/bin/unshare"
without_namespaces() { # STATUS OUTPUT: of a test of the program
    ends "$1" env PATH="$work/bin:$PATH" CI= "$SRCDIR/tests/isolate" --network sh -c '. "$0"; need_program' "$SRCDIR/tests/lib.sh"
    holds "its output" "$(cat "$work/out")" "$2"
}
without_namespaces 0 ''

say "the only mount, also if it is covered, frozen, or has an odd name"
start_mount
is_hidden
mkdir "$work/é \\"
mount --bind "$mnt" "$work/é \\"
mount -t tmpfs tmpfs "$work/é \\"
kill -STOP "$daemon"
is "the mounts inside" "$(isolated grep -c fuse.concordfs /proc/self/mountinfo)" 0
kill -CONT "$daemon"
is "the mounts outside" "$(grep -c fuse.concordfs /proc/self/mountinfo)" 2
umount "$work/é \\" "$work/é \\"
without_namespaces 77 "$mnt"
stop_mount

say "variables and ports"
ends 0 "$program" serve --data "$data" --listen-client 127.0.0.1:2379 --open-clients
export CONCORDFS_ENDPOINTS=127.0.0.1:2379
ends 0 "$program" put /key value
fails_with "no member" isolated "$program" put /key value
unset CONCORDFS_ENDPOINTS
ends 0 "$program" put --endpoints 127.0.0.1:2379 /key value
fails_with refused isolated --network "$program" put --endpoints 127.0.0.1:2379 --dial-timeout 200ms /key value
is "the variables that stay" "$(ETCDCTL_ENDPOINTS=set NOTIFY_SOCKET=set XDG_STATE_HOME=set CONCORDFS_TEST_GUEST=set \
    isolated env | grep '=set$')" CONCORDFS_TEST_GUEST=set

say "the members of units and of fstab"
echo "OPTIONS=--data $data" >/etc/concordfs/a.conf
is_hidden
without_namespaces 77 /etc/concordfs/a.conf
rm /etc/concordfs/a.conf
echo "concordfs:/ $mnt concordfs data=$data 0 0" >/etc/fstab
is_hidden
without_namespaces 77 /etc/fstab
: >/etc/fstab
ends 0 "$program" stop "$data"

say "the default data folders"
ends 0 isolated "$program" serve
is "the folders outside" "$(ls /var/lib)" other
ends 0 "$program" serve
is_hidden
without_namespaces 77 /var/lib/concordfs
mkdir -p /var/lib/concordfs-clients /var/lib/concordfs-members "$HOME/.local/state/concordfs/sock"
is "the folders inside" "$(isolated ls /var/lib)" other
silent "a user's folder" isolated ls -A "$HOME/.local/state/concordfs"
ends 0 isolated "$SRCDIR/tests/isolate" touch /var/lib/other/file
ends 0 test -e /var/lib/other/file
ends 0 "$program" stop
finish
