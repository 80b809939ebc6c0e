#!/bin/sh
# The sources compile without a warning for musl and for arm64, with the headers of this machine's Debian release. No code is
# generated.
# shellcheck source=tests/portable/build.sh
. "$(dirname "$0")/build.sh"
command -v clang >/dev/null || { echo "clang is missing" && exit 1; }
release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
parser=libhttp-parser-dev
! grep -q '^#define HAVE_LLHTTP' "$BUILDDIR/config.h" || parser=libllhttp-dev
warnings=$(sed -n 's/^WARN_CFLAGS = //p' "$BUILDDIR/Makefile")

compile_for() { # TARGET ROOT FLAG..
    target=$1 include=$2/usr/include
    shift 2
    echo "compiling for $target"
    cd "$SRCDIR"
    # shellcheck disable=SC2086
    find proto wal mvcc cluster fs -name '*.c' -print0 | xargs -0 -P "$(nproc)" -n 20 clang --target="$target" -fsyntax-only -std=c11 \
        $warnings -Wtype-limits -Werror -D_GNU_SOURCE -DHAVE_CONFIG_H -I. -I"$BUILDDIR" -nostdlibinc "$@" \
        -idirafter "$include" -idirafter "$include/fuse3"
}

root=$BUILDDIR/portable/musl status=0
# shellcheck disable=SC2086
unpack --no-depends "$release" "$root" musl-dev linux-libc-dev $libraries $parser
# Debian's musl has no crypt.h, and that of libxcrypt needs these macros of glibc.
mkdir -p "$root/usr/include/sys"
printf '#define %s\n' __BEGIN_DECLS __END_DECLS __THROW '__nonnull(x)' >"$root/usr/include/sys/cdefs.h"
compile_for "${triplet%-gnu}-musl" "$root" -isystem "$root/usr/include/${triplet%-gnu}-musl" -idirafter "$root/usr/include/$triplet" ||
    status=1

root=$BUILDDIR/portable/arm64
# shellcheck disable=SC2086
unpack --no-depends "$release:arm64" "$root" libc6-dev linux-libc-dev $libraries $parser
compile_for aarch64-linux-gnu "$root" -idirafter "$root/usr/include/aarch64-linux-gnu" || status=1
exit $status
