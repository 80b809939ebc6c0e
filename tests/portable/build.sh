# shellcheck shell=sh
# What the parts that compile the sources share. Sourced first.
#
#   $triplet                the name of this machine's library folders
#   $libraries              Debian's development packages of the libraries, except for the HTTP parser
#   unpack ARGUMENT..       tests/portable/debian
#   inside COMMAND..        runs a command of the build; a part may redefine it
#   build_and_test FOLDER ARGUMENT..
#                           configures with ARGUMENT.., builds without a warning, and runs tests of the result:
#                           mounts, saves, HTTP, crashes and upgrades. An interrupted build continues
set -eu
: "${SRCDIR:=$(cd "$(dirname "$0")/../.." && pwd)}" "${BUILDDIR:=$PWD}"
unset MAKEFLAGS MAKELEVEL MFLAGS
triplet=$(gcc -print-multiarch)
libraries="libfuse3-dev libuv1-dev libnghttp2-dev libssl-dev libjansson-dev libcrypt-dev libleveldb-dev libprotobuf-c-dev zlib1g-dev"
export SRCDIR BUILDDIR triplet libraries

unpack() { "$SRCDIR/tests/portable/debian" "$@"; }
inside() { "$@"; }

fail_with() { # LOG TEXT
    grep -vE '^  [A-Z]+ +[^ ]+$' "$1" | tail -n 40
    echo "$2; the output is in $1"
    exit 1
}

build_and_test() {
    folder=$1 unit=tests/unit/rpc/test_rpc_http1 preloaded="tests/mount/older.so tests/mount/stall.so tests/mount/withhold.so"
    shift
    mkdir -p "$folder"
    cd "$folder"
    if [ "$(cat configured 2>/dev/null)" != "$*" ]; then
        [ ! -f Makefile ] || inside make clean >/dev/null
        inside "$SRCDIR/configure" --enable-werror "$@" >configure.out 2>&1 || fail_with "$PWD/configure.out" "configure failed"
        echo "$*" >configured
    fi
    echo "building in $folder"
    # shellcheck disable=SC2086
    { inside make -k -j"$(nproc)" all && inside make -j"$(nproc)" $unit $preloaded; } >make.out 2>&1 ||
        fail_with "$PWD/make.out" "the build failed"
    ! grep -iwE 'warning|deprecated' make.out || exit 1
    for test in $unit 01-mount.sh 56-algorithms.sh 97-keeper.sh 98-old-kernel.sh; do
        log=$PWD/${test##*/}.log
        set -- sh "$SRCDIR/tests/mount/$test"
        [ "$test" != $unit ] || set -- "./$unit"
        env SRCDIR="$SRCDIR" BUILDDIR="$folder" CI=true CONCORDFS_TEST_SMALL_SEGMENTS=yes \
            timeout -k 5 900 "$SRCDIR/tests/isolate" --network "$@" >"$log" 2>&1 || fail_with "$log" "${test##*/} failed"
        echo "passed: ${test##*/}"
    done
}

# Fails unless the program of the current folder loads each LIBRARY from below ROOT.
loads_from() { # ROOT LIBRARY..
    from=$1
    shift
    for library in "$@"; do
        LD_TRACE_LOADED_OBJECTS=1 ./concordfs | grep -qF "$library => $from/" || { echo "$library is not that of $from" && exit 1; }
    done
}
