#!/bin/bash
# lintian and rpmlint find no errors in the packages, except those for which contrib/debian/lintian-overrides and
# contrib/release/rpmlintrc give a reason.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
install_packages lintian rpmlint
isolate
# The package concordfs needs a program with this host's libraries, which are not all those of the release.
(cd "$BUILDDIR" && DEBFULLNAME='A Tester' DEBEMAIL=test@example.org "$SRCDIR/contrib/debian/build" "$VERSION" "$work") ||
    die "no package concordfs"
ends 0 lintian --allow-root --fail-on error "$release"/*.deb "$work"/*.deb
cat "$work/out"
ends 0 rpmlint --rpmlintrc "$SRCDIR/contrib/release/rpmlintrc" "$release"/*.rpm
cat "$work/out"
holds "rpmlint's summary" "$(cat "$work/out")" "; 0 errors"
finish
