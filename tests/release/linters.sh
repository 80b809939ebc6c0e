#!/bin/bash
# lintian and rpmlint find no errors in the packages, except those for which contrib/debian/lintian-overrides and
# contrib/release/rpmlintrc give a reason.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
install_packages lintian rpmlint
isolate
(cd "$BUILDDIR/release-build/amd64" && DEBFULLNAME='A Tester' DEBEMAIL=test@example.org ../source/contrib/debian/build "$VERSION" "$work") ||
    die "no package concordfs"
ends 0 lintian --allow-root --fail-on error "$release"/*.deb "$work"/*.deb
cat "$work/out"
ends 0 rpmlint --rpmlintrc "$SRCDIR/contrib/release/rpmlintrc" "$release"/*.rpm
cat "$work/out"
holds "rpmlint's summary" "$(cat "$work/out")" "; 0 errors"
finish
