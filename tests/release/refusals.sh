#!/bin/bash
# What must not become a release is refused with a reason.
# shellcheck disable=SC2317
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
builds=$BUILDDIR/release-build
cd "$work" || exit 1
export DEBFULLNAME=test DEBEMAIL=test@example.org
make_release() { env "$@" checkout/contrib/release/build made; }

say "the maintainer and the checkout"
mkdir checkout && tar -C checkout --strip-components=1 -xf "$release"/*.tar.xz
fails_with 'need a maintainer' make_release DEBFULLNAME=
fails_with 'need a maintainer' make_release -u DEBEMAIL
fails_with 'only an email address' make_release DEBEMAIL='A <a@example.org>'
fails_with 'only a name' make_release DEBFULLNAME=$'A\nDepends: b'
fails_with 'not a git checkout' make_release
git -C checkout init -q && git -C checkout add NEWS && git -C checkout -c user.name=test -c user.email=$DEBEMAIL commit -qm test
echo change >>checkout/NEWS
fails_with 'M NEWS' make_release
git -C checkout checkout -q NEWS

say "the folders"
mkdir -p made/release made/release-build && echo mine >made/release/notes
fails_with 'move them away' make_release
is "the other file" "$(cat made/release/notes)" mine
fails_with 'another release is being made' flock made/release-build/lock checkout/contrib/release/build made

# Runs in a copy of a build folder, with the settings that it was configured with.
setting() { sed -n "s/^$1 = //p" Makefile; }
for architecture in amd64 arm64; do
    say "$architecture"
    mkdir -p $architecture && cp -as "$builds/$architecture" . && ln -sfn "$builds/source" source && cd $architecture || exit 1
    rm -r sysroot concordfs-static* config.* && ln -s "$builds/$architecture/sysroot" .
    relink() { MAKEFLAGS='' make -s -o all -o Makefile -o libstatic_link.a static "$@"; }

    # A definition that is not weak takes the place of the program's.
    echo 'int fdatasync(int fd) { return fd < 0; }' >other.c && $(setting CC) -c other.c
    ends 0 relink LIBS=other.o
    fails_with 'the address of fdatasync' env BUILDDIR=. CONCORDFS=./concordfs-static "$SRCDIR/tests/portable/overrides"
    fails_with 'other.o is not known' ../source/contrib/static/list-packages

    mkdir -p old/leveldb
    sed 's/leveldb_options_set_max_file_size/absent_before_1_21/' sysroot/usr/include/leveldb/c.h >old/leveldb/c.h
    settings=(CC="$(setting CC)" CPPFLAGS="-Iold $(setting CPPFLAGS)" LDFLAGS="$(setting LDFLAGS)" --host="$(setting host_alias)"
        PKG_CONFIG_LIBDIR="$(setting PKG_CONFIG_LIBDIR)")
    fails_with 'install version 1.21' ../source/configure --no-create cross_compiling=yes PKG_CONFIG=pkg-config "${settings[@]}"
    cd ..
done
finish
