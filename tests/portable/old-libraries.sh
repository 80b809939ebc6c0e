#!/bin/sh
# The oldest libraries that configure accepts are those of Debian 11. It has no OpenSSL 3, so the compiler and the other
# libraries are this machine's. char is unsigned in this build, as on arm64.
# shellcheck source=tests/portable/build.sh
. "$(dirname "$0")/build.sh"
root=$BUILDDIR/portable/old-libraries/root
lib=$root/usr/lib/$triplet

unpack --no-depends bullseye "$root" libfuse3-dev libfuse3-3 libprotobuf-c-dev libprotobuf-c1 protobuf-c-compiler libprotobuf23 \
    libprotoc23 libuv1-dev libuv1 libnghttp2-dev libnghttp2-14 libjansson-dev libjansson4
ln -sf "$root/lib/$triplet/libfuse3.so.3" "$lib/libfuse3.so"
ln -sf "$root/lib/$triplet/libfuse3.so.3" "$lib/libfuse3.so.3"
sed -i "s|=/usr|=$root/usr|" "$lib"/pkgconfig/*.pc

build_and_test "$BUILDDIR/portable/old-libraries/build" CFLAGS="-O0 -pipe -funsigned-char" CPPFLAGS="-I$root/usr/include" \
    LDFLAGS="-L$lib -Wl,-rpath,$lib" PKG_CONFIG_PATH="$lib/pkgconfig" \
    ac_cv_path_PROTOC_C="env LD_LIBRARY_PATH=$lib $root/usr/bin/protoc-c"
loads_from "$root" libfuse3.so.3 libprotobuf-c.so.1 libuv.so.1 libnghttp2.so.14 libjansson.so.4
