#!/bin/bash
# The release has the promised files, and for each processor they all contain the same program, without http-parser.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
install_packages jq busybox
cd "$work" || exit 1
name=concordfs-$VERSION
is "the files" "$(cd "$release" && echo *)" "SHA256SUMS $name-libraries.txt $name-library-sources.tar \
$name-linux-aarch64.debug.xz $name-linux-aarch64.tar.gz $name-linux-x86_64.debug.xz $name-linux-x86_64.tar.gz \
$name-linux.oci.tar $name.tar.xz \
concordfs-static-$VERSION-1.aarch64.rpm concordfs-static-$VERSION-1.x86_64.rpm \
concordfs-static_${VERSION}_amd64.deb concordfs-static_${VERSION}_arm64.deb"
is "the good checksums" "$(cd "$release" && sha256sum --check SHA256SUMS | grep -c ': OK$')" 12
for library in glibc 'gcc-[0-9]*' fuse3 openssl leveldb snappy libuv1 nghttp2 jansson protobuf-c libxcrypt zlib node-undici busybox; do
    is "the versions of $library" "$(sed '/^Built with/q' "$release/$name-libraries.txt" | grep -c "^    $library [0-9]")" 2
done
is "http-parser in the list" "$(grep http-parser "$release/$name-libraries.txt")" ""

mkdir image && tar -C image -xf "$release/$name-linux.oci.tar"
blob() { echo "image/blobs/sha256/$(jq -r "$2.digest" "$1" | cut -d : -f 2)"; } # FILE DESCRIPTOR
files_in() { (cd "$1" && find . ! -type d | sort); }

check_processor() { # ARCHITECTURE MACHINE ELF_NAME
    local deb=$release/concordfs-static_${VERSION}_$1.deb rpm=$release/concordfs-static-$VERSION-1.$2.rpm manifest copy documents texts
    local original=$1/archive/usr/local/bin/concordfs
    say "$1"
    mkdir -p "$1"/{archive,deb,rpm,image}
    tar -C "$1/archive" --strip-components=1 -xf "$release/$name-linux-$2.tar.gz"
    dpkg-deb -x "$deb" "$1/deb"
    rpm2cpio "$rpm" | (cd "$1/rpm" && busybox cpio -id 2>/dev/null)
    manifest=$(blob "$(blob image/index.json '.manifests[0]')" "(.manifests[] | select(.platform.architecture == \"$1\"))")
    tar -C "$1/image" -xf "$(blob "$manifest" '.layers[0]')"

    holds "the processor" "$(readelf -h "$original")" "$3"
    is "shared libraries" "$(readelf -d "$original" | grep NEEDED)" ""
    xz -dc "$release/$name-linux-$2.debug.xz" >"$1/symbols"
    holds "the debug symbols" "$(readelf -n "$1/symbols" 2>/dev/null)" "Build ID: $(readelf -n "$original" | sed -n 's/.*Build ID: //p')"
    is "the HTTP parser" "$(nm "$1/symbols" | grep -owE '(llhttp|http_parser)_execute')" llhttp_execute
    is "this host's paths in them" "$(grep -acF "$BUILDDIR" "$1/symbols")" 0
    for copy in deb/usr rpm/usr image; do silent "the program in $copy" cmp "$original" "$1/$copy/bin/concordfs"; done
    is "the image's processor" "$(jq -r .architecture "$(blob "$manifest" .config)")" "$1"
    is "the image's shell" "$("qemu-$2" -L "$1/image" -E "LD_LIBRARY_PATH=$1/image/lib/$2-linux-gnu" "$1/image/bin/sh" -c 'echo ok')" ok

    for copy in archive/usr/local deb/usr rpm/usr image/usr; do
        documents=$1/$copy/share/doc/concordfs texts="Apache-2.0 GPL-3 LGPL-2.1"
        [ $copy != image/usr ] || texts="Apache-2.0 GPL-2 GPL-3 LGPL-2.1"
        is "the copyright in $copy" "$(head -n 1 "$documents/copyright")" "Copyright The concordfs authors"
        is "http-parser in the licences of $copy" "$(grep -rl http-parser "$documents/licences")" ""
        is "the licences in $copy" "$(cd "$documents/licences/common-licenses" && echo *)" "$texts"
    done
    is "the libraries of the image" "$(sed -nE 's/^    ([^ ]*)=([^ ]*) .*/\1 \2/p' "$1/image/usr/share/doc/concordfs/licences/README")" \
        "$(sed -n "/ for $1;/,/^\$/p" "$release/$name-libraries.txt" | awk '/^ / { print $1, $2 }')"

    is "the relations of the .deb" "$(dpkg-deb -f "$deb" Architecture Depends Pre-Depends Provides Replaces Conflicts | xargs)" \
        "Architecture: $1 Conflicts: concordfs"
    is "the relations of the .rpm" "$(rpm -qp --qf '%{ARCH} [%{PROVIDENAME} ][%{OBSOLETENAME} ][%{CONFLICTNAME}]' "$rpm" |
        sed 's/ concordfs-static([^ ]*//')" "$2 concordfs-static concordfs"
    is "what the .rpm requires" "$(rpm -qp --requires "$rpm" | grep -v '^rpmlib(' | sort -u)" /bin/sh

    MAKEFLAGS='' make -s -C "$BUILDDIR/release-build/$1" install-data DESTDIR="$work/$1/installed" >/dev/null
    for copy in archive/usr/local deb/usr rpm/usr; do
        is "files of \"make install\" that $copy lacks" "$(comm -23 <(files_in "$1/installed/usr/local") \
            <(files_in "$1/$copy" | sed 's/\.gz$//; s/vendor-completions/site-functions/' | sort))" ""
    done
}
check_processor amd64 x86_64 X86-64
check_processor arm64 aarch64 AArch64
finish
