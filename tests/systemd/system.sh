# shellcheck shell=bash
# The files of a system under test, whose root folder is $root. Source tests/script/lib.sh first.
#
#   make_system            builds $package, and $archive: Debian with systemd and some services
#   write PATH             writes standard input to a file of the system
#   from_guide PATH        prints the block of the guides that has the comment "# PATH"
#   copy_from_guide PATH   writes that block to PATH
make_system() {
    local base=$BUILDDIR/systemd-root.tar tools=$SRCDIR/tests/systemd
    (cd "$BUILDDIR" && "$SRCDIR/contrib/debian/build" 1.0 "${work:?}" >/dev/null) || exit 1
    package=$(echo "$work"/concordfs_1.0_*.deb) archive=$BUILDDIR/systemd-services.tar
    "$tools/make-root" "$base" "$package" || exit 1
    "$tools/extend-root" "$base" "$archive" nginx curl openssh-server nftables iproute2 procps make sudo rpm || exit 1
}

write() { install -D -m 644 /dev/stdin "${root:?}$1"; }

from_guide() {
    awk -v path="$1" '
        /^```/ { if (found) { printf "%s", block; exit } block = ""; next }
        $1 == "#" && ($2 == path || $2 == path ";") { found = 1; next }
        { block = block $0 "\n" }' "$SRCDIR"/contrib/doc/{deploy,services,fleet,distribute,sync}.md | grep .
}
copy_from_guide() { from_guide "$1" | write "$1"; }

# bind_to_mount SERVICE MOUNT: writes the guide's drop-in.
bind_to_mount() {
    from_guide /etc/systemd/system/app.service.d/concordfs.conf | sed "s/@cfg/@$2/" |
        write "/etc/systemd/system/$1.service.d/concordfs.conf"
}

# Configures concordfs-mount@nginx as in fleet.md, and disables nginx's default site as in distribute.md.
configure_nginx() {
    local disable
    # shellcheck disable=SC2016
    disable=$(sed -n 's/^a\$ for .* do ssh $host \(.*sites-enabled.*\); done$/\1/p' "$SRCDIR/contrib/doc/distribute.md")
    chroot "$root" sh -c "${disable:-false}" || wrong "the guide does not disable the default site"
    copy_from_guide /etc/concordfs/nginx.conf
}
