# The fixture of tests through a real mount. It adds to tests/lib.sh, and is sourced first:
#
#     . "$(dirname "$0")/lib.sh"
#
# It gives the test a folder of its own, $work, with $mnt mounted from the data in $data, and takes all
# of that away at the end, however it ends. It sets -e, and needs root and /dev/fuse. FULL=1 asks for the
# long forms.
#
#   start_mount OPTION..    mounts $mnt, in the foreground of a background job; $daemon is its pid
#   stop_mount              unmounts, and wants the daemon to end with status 0
#   kill_mount              kill -9
#   same A B [TEXT]         two folders hold the same: names, types, modes, owners, times, links, bytes
#   concordfs COMMAND ARG.. a command of the program; the mount names the member
#   ctl ARGUMENT..          etcdctl, connected to the port of pick_port
#   compiled NAME           the path of tests/mount/NAME
#   revision                the mount's revision
#   status_of WORD          the number behind that word in the mount's status
#   mount_image KIND        a new filesystem in $work/image, at $work/disk; fails if this host cannot
#   has_shared_maps DIR     tests whether the kernel allows shared mappings on the mount at DIR
#   keep_and_die TEXT       like die, and keeps $work
#
# The test ends with "finish", which also stops the mount.
set -e
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
umask 022
: "${FULL:=}"
daemon=

has_tsan() { grep -q __tsan_init "$program"; }  # several times slower, and several times larger

if [ -z "${MOUNT_TEST_LIMITED-}" ]; then    # a test that hangs ends, and its mount goes away
    MOUNT_TEST_LIMITED=1
    export MOUNT_TEST_LIMITED SRCDIR BUILDDIR FULL CI
    limit=800
    [ -z "$FULL" ] || limit=3600
    exec timeout -k 20 "${MOUNT_TEST_SECONDS:-$limit}" "${SHELL_OF_TEST:-/bin/sh}" "$0" "$@"
fi

keep_and_die() {
    KEEP=1
    die "$*"
}
mount_image() {
    rm -f "$work/image"
    truncate -s 700M "$work/image"
    { "mkfs.$1" -q "$work/image" && mount -o loop "$work/image" "$work/disk"; } >/dev/null 2>&1 && return
    figure "$1: cannot be made here"
    return 1
}
has_shared_maps() {
    can_map=$(python3 "$SRCDIR/tests/mount/shared_maps.py" "$1") || die "the probe for shared mappings"
    [ "$can_map" = yes ] || { say "this kernel has no shared mappings" && return 1; }
}

need_fuse
need_root
need_program

make_work mount
data=$work/data
mnt=$work/mnt
log=$work/log
: >"$log"
mkdir "$data" "$mnt"
trap 'clean_up $?' EXIT

clean_up() {
    status=$1
    trap - EXIT TERM INT
    set +e
    cd /
    umount -l "$mnt" 2>/dev/null
    [ -z "$daemon" ] || kill -9 "$daemon" 2>/dev/null
    end_work "$status"
    exit "$status"
}

on_finish() { [ -z "$daemon" ] || stop_mount; }

waits_for_mount() { grep -qs "request_wait_answer\|fuse" "/proc/$1/wchan" "/proc/$1/stack"; } # PID
is_mounted() { awk -v at="$mnt" '$5 == at { found = 1 } END { exit !found }' /proc/self/mountinfo; }

# Has later mounts record in the folder IMAGE what of their data is durable (tests/lossy).
use_lossy_disk() { # IMAGE
    "$BUILDDIR/tests/lossy/lossy-restore" init "$data" "$1"
    MOUNT_ENV="LOSSY_DIR=$data LOSSY_IMAGE=$1 LD_PRELOAD=$BUILDDIR/tests/lossy/liblossy.so"
    MOUNT_ENV="$MOUNT_ENV UV_USE_IO_URING=0 ASAN_OPTIONS=verify_asan_link_order=0"
}

# MOUNT_ENV: words NAME=VALUE for the daemon alone.
start_mount() {
    # shellcheck disable=SC2086
    env ${MOUNT_ENV-} "$program" mount -f --data "$data" "$@" "$mnt" >>"$log" 2>&1 &
    daemon=$!
    is_serving=
    until_true "the mount serves" serves_or_has_ended || exit 1
    [ -z "$is_serving" ] || return 0
    status=0
    wait "$daemon" || status=$?
    daemon=
    die "the mount ended with status $status: $(tail -n 3 "$log")"
}
# A mount whose daemon was killed is still in the table, and stat may be answered from what the kernel
# remembers: only one that answers an open counts.
serves_or_has_ended() {
    if [ -e "$mnt/.fs/revision" ] && is_mounted && cat "$mnt/.fs/revision"; then
        is_serving=yes
    else
        has_ended "$daemon"
    fi
}

stop_mount() {
    cd /
    status=0
    "$program" umount "$mnt" || wrong "umount ended with status $?"
    wait "$daemon" || status=$?
    daemon=
    [ "$status" = 0 ] || wrong "the daemon ended with status $status"
    ! is_mounted || die "still mounted"
}

kill_mount() {
    kill -9 "$daemon" 2>/dev/null || true
    wait "$daemon" 2>/dev/null || true
    daemon=
}

# As a power failure does. The keeper is stopped first, so that neither sees the other end.
kill_with_keeper() { # DATA
    victim=$(cat "$1/lock")
    parent=$(awk '$1 == "PPid:" { print $2 }' "/proc/$victim/status")
    [ "$(readlink "/proc/$parent/exe")" = "$(readlink "/proc/$victim/exe")" ] || parent=
    [ -z "$parent" ] || kill -STOP "$parent"
    kill -9 "$victim" $parent
}

: "${ETCDCTL:=etcdctl}"
ctl() { "$ETCDCTL" --endpoints "127.0.0.1:$port" "$@"; }

compiled() { printf '%s\n' "$BUILDDIR/tests/mount/$1"; }
revision() { cat "$mnt/.fs/revision"; }
concordfs() {
    command=$1
    shift
    "$program" "$command" --data "$mnt" "$@"
}
status_of() { awk -v word="$1:" '$1 == word { print $2; found = 1 } END { exit !found }' "$mnt/.fs/status"; }

# One line for each name below a folder; sizes of folders are each filesystem's own affair.
describe() {
    (cd "$1" && find . -mindepth 1 \( -type d -printf '%P d %m %U %G %T@\n' \
        -o -type f -printf '%P f %m %U %G %T@ %s\n' \
        -o -printf '%P %y %m %U %G %T@ %l\n' \) | sort)
}
same() {
    describe "$1" >"$work/describe.1"
    describe "$2" >"$work/describe.2"
    diff "$work/describe.1" "$work/describe.2" >"$work/describe.diff" ||
        wrong "${3-$1 and $2} differ: $(head -n 6 "$work/describe.diff")"
    diff -r --no-dereference "$1" "$2" >"$work/describe.diff" 2>&1 ||
        wrong "${3-$1 and $2} differ in content: $(head -n 6 "$work/describe.diff")"
}


