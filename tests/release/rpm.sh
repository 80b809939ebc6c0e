#!/bin/bash
# The RPM package for x86-64, in a root that has only busybox, findmnt and Debian's rpm.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
install_packages busybox
isolate
add_files '*.x86_64.rpm' '*-x86_64.tar.gz'
add_busybox /bin/busybox
add_program /usr/bin/rpm /usr/bin/rpm
add_program /usr/bin/findmnt /usr/bin/findmnt
install -D -t "$root/usr/lib/rpm" /usr/lib/rpm/{macros,rpmrc}
echo '%_dbpath /var/lib/rpm' | write /root/.rpmmacros # as on RHEL
mkdir "$root/sbin" "$root/var/tmp"
enter_root
(cd "$BUILDDIR/release-build/amd64" && DEBFULLNAME=test DEBEMAIL=test@example.org ../source/contrib/release/rpm 99 "$work" >/dev/null) ||
    die "no later version"

# Writes /NAME.rpm, which has no files.
add_empty_package() { # NAME FIELD
    printf '%s\n' "Name: $1" 'Version: 0.1' 'Release: 1' 'Summary: empty' 'License: none' 'BuildArch: noarch' "${2-}" \
        %description %files >"$work/spec"
    ends 0 rpmbuild -bb --define "_topdir $work/rpm" "$work/spec"
    mv "$work"/rpm/RPMS/noarch/*.rpm "$root/$1.rpm"
}
add_empty_package busybox 'Provides: /bin/sh'
add_empty_package concordfs
ends 0 inside rpm --install /busybox.rpm

say "it does not replace the package concordfs"
ends 0 inside rpm --install /concordfs.rpm
fails_with 'concordfs conflicts' from_page '^rpm --upgrade'
ends 0 inside rpm --erase concordfs

try_over_local '^rpm --upgrade' '^rpm --erase'
try_package '^rpm --upgrade' '^rpm --erase' "$work"/*.rpm
silent "the installed files" inside rpm --verify concordfs-static

say "nor is it replaced by that package"
fails_with 'concordfs conflicts' inside rpm --upgrade /concordfs.rpm

say '"make install" warns of the package'
# The root has no make, so the package's folder is shown on this host, in the mount namespace of the test.
mount --bind "$root/usr/libexec" /usr/libexec
holds "the warning" "$(run_make install prefix="$work/prefix" 2>&1)" 'Run "make uninstall", or remove the package'
is "warnings with DESTDIR" "$(run_make install DESTDIR="$work/staged" 2>&1 | grep '^warning')" ""
umount /usr/libexec

say "without findmnt, an upgrade names what it cannot do"
rm "$root/usr/bin/findmnt"
ends 0 inside concordfs mount /mnt/cfg
holds "the upgrade" "$(output_of sh -c 'rpm --reinstall /root/*.rpm')" 'until you run "concordfs upgrade DIR"'
ends 0 inside concordfs umount /mnt/cfg
finish
