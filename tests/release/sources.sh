#!/bin/bash
# The release has the sources that the licences of its libraries require, and no others.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1
name=concordfs-$VERSION-library-sources builds=$BUILDDIR/release-build
tar -xf "$release/$name.tar" || die "the release has no sources of its libraries"

say "the sources are those in the list of libraries"
listed=$(sed '/^Built with/q' "$release"/*-libraries.txt | awk '$1 ~ /^(busybox|fuse3|glibc|libxcrypt)$/ { print $1, $2 }' | sort -u)
is "the versions" "$(for file in "$name"/*.dsc; do grep -m 2 -E '^(Source|Version): ' "$file" | cut -d ' ' -f 2 | xargs; done | sort)" "$listed"
is "the files" "$(cd "$name" && sha256sum -- * | grep -v '\.dsc$' | sort)" \
    "$(awk '/^[^ ]/ { field = $1 } /^ / && field == "Checksums-Sha256:" { print $1 "  " $3 }' "$name"/*.dsc | sort -u)"
ends 0 dpkg-source -x "$name"/fuse3_*.dsc

pack() { mkdir "$1" && "$builds/source/contrib/release/sources" "$VERSION" "$1" "$builds/downloads/sources"; } # FOLDER
say "neither the order of the libraries nor the time of their download changes the archive"
touch "$builds"/downloads/sources/packages/*
SOURCE_DATE_EPOCH=$(stat -c %Y "$builds/source/NEWS") pack again < <(sort -r "$builds"/*/packages)
silent "the second archive" cmp "again/$name.tar" "$release/$name.tar"

say "no other version takes the place of a missing one"
ends 0 pack missing < <(cat "$builds/amd64/packages" && echo 'libc6 glibc 2.0-0 LGPL-2.1-or-later')
is "the files" "$(ls missing)" "concordfs-$VERSION-DO-NOT-PASS-ON.txt"
holds "the notice" "$(cat missing/*.txt)" "must not be passed on"
fails_with 'licence of new is not known' pack unknown <<<'libnew-dev new 1 unknown'
finish
