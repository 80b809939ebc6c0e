#!/bin/bash
# The Debian package for x86-64, in Debian 11 without systemd. There, /sbin is not /usr/sbin. tests/systemd/switch.sh has the rest.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
system=$BUILDDIR/portable/root-bullseye-apt
"$SRCDIR/tests/portable/debian" bullseye "$system" '?essential' apt mawk mount || exit 1
isolate
cp -a "$system" "$root"
add_files '*_amd64.deb' '*-x86_64.tar.gz'
ln -s mawk "$root/usr/bin/awk"
: >"$root/var/lib/dpkg/status"
enter_root
(cd "$BUILDDIR/release-build/amd64" && ../source/contrib/debian/build --static 99 "$work" >/dev/null) || die "no later version"

holds "the checksums" "$(from_page '^sha256sum')" "_amd64.deb: OK"
try_over_local '^apt install' '^apt remove'
try_package '^apt install' '^apt remove' "$work"/*.deb
finish
