#!/bin/sh
# Runs tests of members and client mounts under qemu, with the kernels of Debian 11 (5.10) and 12 (6.1). RELEASES and GUEST_TESTS
# select others. What has passed with this program is not repeated.
# shellcheck source=contrib/lib.sh
. "$(dirname "$0")/../../contrib/lib.sh"
here=$(cd "$(dirname "$0")" && pwd)
need qemu-system-x86
for release in ${RELEASES:-bullseye bookworm}; do
    for test in ${GUEST_TESTS:-portable/writers mount/98-old-kernel.sh}; do
        mark=$BUILDDIR/portable/kernel-$release-$(basename "$test" .sh).passed
        state=$(cat "$BUILDDIR/concordfs" "$here/../$test" | cksum)
        [ "$(cat "$mark" 2>/dev/null)" != "$state" ] || continue
        say "$test with the kernel of $release"
        "$here/guest" "$release" env IS_OLD_KERNEL=yes CI=true BUILDDIR="$BUILDDIR" MOUNT_TEST_SECONDS=1700 \
            "$here/../$test"
        echo "$state" >"$mark"
    done
done
