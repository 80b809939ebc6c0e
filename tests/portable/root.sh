# shellcheck shell=bash disable=SC2016
# The root folder of another system, $root, in which commands run. Source tests/lib.sh and call make_work first.
#
#   create_folders         creates $root with the folders that every system has
#   add_program FILE PATH  copies a program of this host to PATH in the root, with its libraries
#   add_busybox FILE       the same for a busybox, with links for its commands
#   write PATH             writes standard input to a file of the root
#   enter_root             starts the process $holder, whose root it is, with /proc and /dev/fuse
#   inside COMMAND..       runs a command there; output_of adds its errors to its output
: "${work:?}"
root=$work/root holder=''
inside() { timeout "$WAIT_S" nsenter --mount --target "$holder" env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin HOME=/root "$@"; }
output_of() { inside "$@" 2>&1; }
write() { install -D -m 644 /dev/stdin "$root$1"; }

create_folders() { mkdir -p "$root"/{dev,etc,proc,old,root,run,tmp,var/lib}; }

add_program() {
    install -D "$1" "$root$2"
    ldd "$1" 2>/dev/null | grep -o '/[^ ]*' | xargs -r cp -L --parents -t "$root"
}

add_busybox() {
    add_program "$1" /bin/busybox
    chroot "$root" /bin/busybox --install -s /bin
}

# The root is that of a mount namespace, as in a container. With chroot, --check could not make its own.
enter_root() {
    unshare --mount sh -ec 'mount --bind "$0" "$0"; cd "$0"; mount -t proc proc proc; mount -t tmpfs -o mode=755 dev dev
        cp -a /dev/null /dev/zero /dev/urandom /dev/fuse dev; chmod 666 dev/fuse
        pivot_root . old; /bin/umount -l /old; : >/run/entered; exec /bin/sleep 900' "$root" &
    holder=$!
    until_true "the root is entered" test -e "$root/run/entered" || exit 1
}
