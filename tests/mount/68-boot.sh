#!/bin/sh
# A boot: mount(8) reads an fstab line before the host has its address and its name. Runs in a network and a mount table of
# its own.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
[ -n "${IS_APART-}" ] || die "no namespaces can be made"
need_command ip
ip link set lo up
ip=$(realpath "$(command -v ip)")
mkdir "$work/sbin"
cp "$ip" "$work/sbin/ip"
ln -s "$program" "$work/sbin/mount.concordfs"
mount --bind "$work/sbin" /sbin
echo 'hosts: files' >"$work/nsswitch"
: >"$work/hosts"
mount --bind "$work/nsswitch" /etc/nsswitch.conf
mount --bind "$work/hosts" /etc/hosts
common=data=$data,listen=me.test:2380,listen_client=192.0.2.1:2379,open_clients
echo "concordfs:/ $mnt concordfs $common,user,relatime,nodiratime,sync,nofail,_netdev,x-systemd.automount 0 0" >"$work/fstab"
# shellcheck disable=SC2317
from_fstab() { mount -n -T "$work/fstab" "$@"; }
network_up() {
    echo '192.0.2.1 me.test' >"$work/hosts"
    ip address add 192.0.2.1/32 dev lo
}

ends 0 from_fstab -f -v "$mnt"
[ ! -e "$data/identity" ] || wrong "mount -f has started a member"
fails_with "unknown mount option" from_fstab -o odd "$mnt"
fails_with "does not resolve" from_fstab "$mnt"
network_up
ends 0 from_fstab -s -o odd "$mnt"
ends 0 from_fstab -a
cp /bin/true "$mnt/program"
fails_with "denied" env "$mnt/program"
findmnt -no OPTIONS "$mnt" | grep -qw sync || wrong "the mount is not synchronous"
kill -HUP "$(cat "$data/lock")"
ends 0 "$program" health --timeout 1m "$mnt"
ends 0 "$program" umount "$mnt"

: >"$work/hosts"
ip address del 192.0.2.1/32 dev lo
ends 0 from_fstab -a
silent "a file without the network" cmp /bin/true "$mnt/program"
is "what is waited for" "$(grep -c "waiting for this host's address" "$data/log")" 2
network_up
until [ "$(grep -c 'this host has the address' "$data/log")" = 2 ]; do sleep 0.1; done
ends 0 "$program" health --timeout 1m --endpoints 192.0.2.1:2379
ends 0 "$program" umount "$mnt"

say "a source that names a folder does not select it"
source_ends() { # STATUS SOURCE OPTION
    echo "$2 $mnt concordfs data=$data,$3 0 0" >"$work/fstab"
    ends "$1" from_fstab "$mnt"
    [ "$1" != 0 ] || ends 0 "$program" umount "$mnt"
}
for source in concordfs:/app/ concordfs:app; do
    source_ends 1 $source nofail
    holds "the refusal of $source" "$(cat "$work/err")" "add the option prefix=/app/ "
done
source_ends 0 concordfs:/app/ prefix=/app/
source_ends 0 concordfs:app prefix=/
source_ends 0 concordfs:/ nofail
finish
