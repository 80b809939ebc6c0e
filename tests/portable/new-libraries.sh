#!/bin/sh
# A build in Debian 13, with its compiler and libraries. The programs name the loader and libraries of that system, so that the
# tests can run outside it.
# shellcheck source=tests/portable/build.sh
. "$(dirname "$0")/build.sh"
root=$BUILDDIR/portable/new-libraries/root
lib=$root/usr/lib/$triplet

# shellcheck disable=SC2086
unpack trixie "$root" base-files dash coreutils diffutils findutils grep sed mawk make gcc libc6-dev pkgconf $libraries \
    libllhttp-dev libcmocka-dev protobuf-c-compiler protobuf-compiler
ln -sf mawk "$root/usr/bin/awk"
mkdir -p "$root$SRCDIR" "$root$BUILDDIR"

inside() {
    # shellcheck disable=SC2016
    unshare --mount sh -ec 'for folder in /dev /proc "$1" "$2"; do mount --bind "$folder" "$0$folder"; done
        shift 2
        exec chroot "$0" env -i -C "$PWD" PATH=/usr/bin "$@"' "$root" "$SRCDIR" "$BUILDDIR" "$@"
}

build_and_test "$BUILDDIR/portable/new-libraries/build" CFLAGS="-O2 -pipe" \
    LDFLAGS="-Wl,--dynamic-linker=$(echo "$lib"/ld-linux*),--disable-new-dtags,-rpath,$lib"
loads_from "$root" libc.so.6 libfuse3.so.4 libllhttp.so.9.2 libssl.so.3
