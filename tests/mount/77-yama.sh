#!/bin/sh
# The daemon reads the system call of a caller exactly where Yama allows it (fs/tree/intent.h). The kernel logs each
# refusal, and waits for the caller's memory lock to do so. tests/differ/yama.c stands in for Yama.
# shellcheck disable=SC2016,SC2086,SC2317
. "$(dirname "$0")/lib.sh"
need_command python3 setpriv unshare

real_scope=$(cat /proc/sys/kernel/yama/ptrace_scope 2>/dev/null || echo 0)
# The kernel hides a caller that has more capabilities than the daemon before it asks Yama.
limited="setpriv --bounding-set=-sys_ptrace --inh-caps=-sys_ptrace"
yama="YAMA_SCOPE=$work/scope YAMA_LOG=$work/refusals LD_PRELOAD=$BUILDDIR/tests/differ/yama.so"
yama="$yama ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0"

# Only its system call shows which of the two descriptors this program means.
cat >"$work/rewrite.py" <<'END'
import os, sys
os.read(os.open(sys.argv[1], os.O_RDONLY), 1)
writer = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
os.write(writer, b"new")
print(os.fstat(writer).st_size)
END
rewrite="python3 $work/rewrite.py $mnt/file"
hook="! rm $work/armed 2>/dev/null || { $rewrite >$work/size.new; mv $work/size.new $work/size; }"

# Each of these rewrites the file, and leaves the size that fstat has shown in $work/size.
by_program() { $limited $rewrite >"$work/size"; }
by_container() { $limited unshare --map-root-user $rewrite >"$work/size"; }
by_hook() {
    rm -f "$work/size"
    : >"$work/armed"
    echo "$checks" >"$mnt/trigger"
    until_true "the hook runs" test -e "$work/size"
}

check() { # SCOPE WRITER allowed|refused
    echo "$1" 1<>"$work/scope" # without a truncation, the file is never empty
    $limited sh -c 'env echo old version >"$0"' "$mnt/file"
    "by_$2"
    [ "$3" = refused ] || [ "$real_scope" -gt "$1" ] || is "scope $1, $2: fstat" "$(cat "$work/size")" 3
    is "scope $1, $2: the file" "$(cat "$mnt/file")" new
    is "scope $1, $2: refused reads" "$(wc -l <"$work/refusals")" 0
    : >"$work/refusals"
}

echo 1 >"$work/scope"
: >"$work/refusals"

say "without CAP_SYS_PTRACE"
MOUNT_ENV="$yama $limited"
start_mount --on-change "$hook"
check 1 program refused
check 1 hook allowed
check 1 container allowed
check 0 program allowed
check 2 program refused
check 2 hook refused
check 2 container allowed
check 3 container refused
stop_mount

say "with it"
MOUNT_ENV=$yama
start_mount
check 3 program refused
check 2 program allowed
check 1 program allowed
finish
