#!/bin/sh
# usage: tests/portable/new-mount.sh [RELEASE..]
#
# Runs the test of fstab and remounts with the mount(8) of several Debian releases. From util-linux 2.39 on, that passes other
# options to the helper, but the owners and flags must be the same.
# shellcheck source=tests/portable/build.sh
. "$(dirname "$0")/build.sh"
[ $# -gt 0 ] || set -- bookworm trixie sid
for release in "$@"; do
    root=$BUILDDIR/portable/new-mount/$release
    unpack "$release" "$root" mount
    # Only mount(8) gets the libraries of that release: the helper would inherit LD_LIBRARY_PATH.
    loader=$(find "$root" -type f -name 'ld-linux*') real=$(find "$root" -type f -path '*/bin/mount')
    mkdir -p "$root/path"
    printf '#!/bin/sh\nexec "%s" --library-path "%s" "%s" "$@"\n' \
        "$loader" "$root/usr/lib/$triplet:$root/lib/$triplet" "$real" >"$root/path/mount"
    chmod +x "$root/path/mount"
    version=$("$root/path/mount" --version)
    PATH=$root/path:$PATH CI=true CONCORDFS_TEST_SMALL_SEGMENTS=yes \
        "$SRCDIR/tests/isolate" --network sh "$SRCDIR/tests/mount/68-remount.sh" >"$root.log" 2>&1 ||
        fail_with "$root.log" "68-remount.sh failed with the mount(8) of $release"
    echo "passed: $release, ${version%% (*}: $(tail -n 1 "$root.log")"
done
