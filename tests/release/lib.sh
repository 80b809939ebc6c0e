# shellcheck shell=bash
# What the parts of "make release-check" share. They try the files in $release, on an x86-64 host. Sourced first.
#
#   install_packages PACKAGE..   installs Debian's packages on this host
#   isolate                      starts the part again in namespaces of its own, without a network; downloads precede this
#   add_files PATTERN..          copies these files of the release to /root of $root, with SHA256SUMS and three-uses
#   from_page PATTERN            runs the one command of install.md that matches, in that folder
#   try_program PATH             the three uses, and a mount through mount(8), with the program at PATH in the root
#   try_package INSTALL REMOVE NEXT
#                                installs, upgrades and removes a package. The first two are patterns for from_page, and NEXT is
#                                the file of a later version
#   try_over_local INSTALL REMOVE
#                                installs a package over "make install" and over the archive, follows its advice, and removes it
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
need_root
need_fuse
[ "$(uname -m)" = x86_64 ] || die "these checks need an x86-64 host"
release=$BUILDDIR/release
: "${VERSION:?}"
make_work release
# shellcheck source=tests/portable/root.sh
. "$SRCDIR/tests/portable/root.sh"

install_packages() { sh -c '. "$0" && need "$@"' "$SRCDIR/contrib/lib.sh" "$@" || exit 1; }

isolate() {
    [ -z "${IS_ISOLATED-}" ] || return 0
    IS_ISOLATED=yes "$SRCDIR/tests/isolate" --network "$0"
    exit
}

add_files() {
    local pattern
    create_folders
    echo root:x:0:0::/root:/bin/sh | write /etc/passwd
    echo root:x:0: | write /etc/group
    # shellcheck disable=SC2086
    for pattern in "$@" SHA256SUMS; do cp "$release"/$pattern "$root/root" || exit 1; done
    (cd "$SRCDIR" && cp --parents tests/lib.sh tests/release/three-uses "$root/root")
}

from_page() {
    local command
    command=$(grep -- "$1" "$SRCDIR/contrib/doc/install.md")
    [ "$(grep -c . <<<"$command")" = 1 ] || die "install.md does not have exactly one line with \"$1\""
    yes | inside sh -c "cd /root && $command"
}

try_program() {
    local script
    inside /root/tests/release/three-uses "$1" || wrong "the three uses"
    for script in "$SRCDIR"/contrib/scripts/*; do ends 0 inside "${1%/*}/${script##*/}" --help; done
    ends 0 inside mkdir -p /mnt/cfg
    ends 0 inside mount -t concordfs -o data=/var/lib/concordfs concordfs:/ /mnt/cfg
    ends 0 inside sh -c 'echo 8080 >/mnt/cfg/port'
}

installed_files() { (cd "$root" && find usr sbin/ -path '*concordfs*' | sort | xargs); }

# rpm only warns if a script of the package fails.
change_package() { # PATTERN
    ends 0 from_page "$1"
    is "errors of the package's scripts" "$(grep -E 'not found|scriptlet' "$work/err")" ""
}

run_make() { MAKEFLAGS='' make -s -C "$BUILDDIR/release-build/amd64" "$@"; }
messages() { cat "$work/out" "$work/err"; }

try_over_local() {
    say 'over "make install"'
    ends 0 run_make install DESTDIR="$root"
    change_package "$1"
    holds "the warning" "$(messages)" 'run "make uninstall"'
    ends 0 run_make uninstall DESTDIR="$root"
    is "the program" "$(output_of sh -c 'command -v concordfs')" /usr/bin/concordfs
    change_package "$2"

    say "over the archive, with a mount from fstab"
    ends 0 from_page '^tar -xzf'
    echo 'concordfs:/ /mnt/local concordfs data=/var/lib/local-data 0 0' | write /etc/fstab
    ends 0 inside sh -c 'mkdir -p /mnt/local && mount /mnt/local && echo 8080 >/mnt/local/port'
    change_package "$1"
    holds "the warning" "$(messages)" 'run "./install --remove"'
    holds "the advice" "$(messages)" 'run "concordfs upgrade DIR"'
    ends 0 inside sh -c 'cd /root/concordfs-*/ && ./install --remove && concordfs upgrade /mnt/local'
    is "the daemon" "$(output_of readlink "/proc/$(cat "$root/var/lib/local-data/lock")/exe")" /usr/bin/concordfs
    ends 0 inside sh -c 'concordfs umount /mnt/local && mount /mnt/local'
    is "the file" "$(output_of cat /mnt/local/port)" 8080
    ends 0 inside concordfs umount /mnt/local
    change_package "$2"
    rm "$root/etc/fstab"
}

try_package() {
    say "installing"
    change_package "$1"
    is "advice on a new host" "$(messages | grep '^concordfs:')" ""
    is "the mode of the folder for backups" "$(stat -c %a "$root/var/backups/concordfs")" 700
    local programs
    mapfile -t programs < <(grep -h '^Exec' "$root"/usr/lib/systemd/system/concordfs*.service | grep -o '/usr/[^ ]*' | sort -u)
    is "the programs that the units run" "$(inside ls "${programs[@]}" | wc -l)" 3
    silent "the licences" test -s "$root/usr/share/doc/concordfs/licences/glibc"
    try_program /usr/bin/concordfs
    echo MOUNTPOINT=/mnt/other | write /etc/concordfs/other.conf
    echo backup | write /var/backups/concordfs/kept

    say "an upgrade keeps the mount and its open files"
    rm "$root"/root/concordfs-static* && cp "$3" "$root/root"
    exec 3<"/proc/$holder/root/mnt/cfg/port"
    change_package "$1"
    is "the open file" "$(cat <&3)" 8080
    exec 3<&-
    holds "the status" "$(output_of concordfs status /mnt/cfg)" 'upgrades: 1'
    silent "the helper of mount" inside test -x /sbin/mount.concordfs

    say "a removal keeps the mount, the data and the configuration"
    change_package "$2"
    holds "its message" "$(cat "$work/out")" "the data in /var/lib/concordfs is kept"
    is "what is left of the package" "$(installed_files)" ""
    is "the files" "$(output_of cat /mnt/cfg/port /etc/concordfs/other.conf /var/backups/concordfs/kept | xargs)" \
        "8080 MOUNTPOINT=/mnt/other backup"
    ends 0 inside umount /mnt/cfg
    until_true "the daemon ends" flock -n "$root/var/lib/concordfs/lock" true
    change_package "$1"
    ends 0 inside concordfs mount /mnt/cfg
    is "the file after a new installation" "$(output_of cat /mnt/cfg/port)" 8080
    ends 0 inside concordfs umount /mnt/cfg

    say "the archive does not mix with the package"
    fails_with 'concordfs-static is installed' from_page '^tar -xzf'
}
