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
common=data=$data,listen=me.test:2380,listen_client=192.0.2.1:2379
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
warnings_of() { # SOURCE OPTION
    echo "$1 $mnt concordfs data=$data,$2 0 0" >"$work/fstab"
    ends 0 from_fstab "$mnt"
    warnings=$(grep 'warning: the source' "$work/err" || true)
    ends 0 "$program" umount "$mnt"
}
for source in concordfs:/app/ concordfs:app; do
    warnings_of $source nofail
    holds "the warning of $source" "$warnings" "add the option prefix=/app/ "
done
warnings_of concordfs:/app/ prefix=/app/
is "warnings with the option" "$warnings" ""
warnings_of concordfs:/ nofail
is "warnings of the usual source" "$warnings" ""
finish
