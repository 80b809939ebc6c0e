#!/bin/sh
# Under the real Yama, a user's mount saves whole files, and tries nothing that Yama refuses and logs. It still reads the system
# calls that Yama allows. This runs only in a guest, and as its last test: nothing but a reboot ends scope 3.
# shellcheck disable=SC2016,SC2317
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../mount/lib.sh"
[ -n "${CONCORDFS_TEST_GUEST-}" ] || skip 'this changes the kernel for good; run "make kernel-check YAMA=1"'
need_command bash dash dmesg fusermount3 python3 setpriv unshare
rounds=10

cp "$program" "$work/concordfs" # the build folder may be private
cat >"$work/rewrite.py" <<'END'
import os, sys
reader = os.open(sys.argv[1], os.O_RDONLY)
os.read(reader, 10)
writer = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
os.write(writer, b"7 bytes")
print(os.fstat(writer).st_size, os.fstat(reader).st_size)
END
cat >"$work/hook" <<END
cd '$work'
grep -qx hooked && [ ! -e sizes ] || exit 0
python3 -S rewrite.py mnt/hooked >sizes
timeout $WAIT_S sh -c 'until [ -e released ]; do sleep 0.2; done'
END
chown -R 65534:65534 "$work"
cd "$work"

as_user() { setpriv --reuid=65534 --regid=65534 --clear-groups env HOME="$work" "$@"; }
mount_as_user() { as_user ./concordfs mount --data "$data" "$@" "$mnt" || die "the user's mount ended with status $?"; }
unmount_as_user() { ends 0 as_user ./concordfs umount "$mnt"; }

# Prints the refusals since the last call.
take_refusals() { dmesg --read-clear | grep 'ptrace attach' || true; }
check_log() { # WHAT
    take_refusals >refusals
    is "scope $scope, $1: lines in the kernel's log" "$(wc -l <refusals)" 0
    head -n 1 refusals
}

# Each redirection must add one version, with what it writes to a local disk.
check_redirections() { # SHELL FOLDER ROUNDS
    set -- "$@" 'mkdir "$0"; cd "$0"; echo old >f; cksum <f
        for round in $(seq "$1"); do
            seq "$round" 30000 >g
            date -d "@$round" >f; cksum <f
            cat g >f; cksum <f
        done'
    as_user "$1" -ec "$4" "$2" "$3" >wanted
    as_user "$1" -ec "$4" "mnt/$2" "$3" >contents
    as_user sh -ec 'for version in "$0"/.snapshot/@history/f/*; do cksum <"$version"; done' "mnt/$2" >versions
    silent "$2: the content after each redirection" diff wanted contents
    silent "$2: the versions" diff wanted versions
}

# fstat gives each descriptor of rewrite.py its own size only if the daemon reads the system call.
check_sizes() { # WHAT SIZES LAST-SCOPE
    if [ "$scope" -le "$3" ]; then
        is "scope $scope, $1: the sizes of writer and reader" "$2" "7 81"
    else
        is "scope $scope, $1: the number of sizes" "$(echo "$2" | wc -w)" 2
    fi
    check_log "$1"
}

# One child of a shell reads the system call of another. The log has a rate limit, so this may have to be repeated.
logs_refusal() {
    as_user sh -c 'sleep 60 & cat "/proc/$!/syscall"; kill $!' 2>&1 | grep -q 'not permitted' &&
        take_refusals | grep -q 'was attempted by "cat /proc/[0-9]*/syscall"'
}

is "the scope with which the guest has started" "$(cat /proc/sys/kernel/yama/ptrace_scope)" "${YAMA:-0}"
for scope in 1 2 3; do
    say "scope $scope on Linux $(uname -r)"
    echo "$scope" >/proc/sys/kernel/yama/ptrace_scope
    dmesg --clear

    mount_as_user
    check_log "the start"
    for shell in bash dash; do
        check_redirections "$shell" "$shell-$scope" "$rounds"
        check_log "the redirections of $shell"
    done
    as_user sh -c 'seq 30 >mnt/rootless'
    check_sizes "a user namespace" "$(as_user unshare --map-root-user python3 -S rewrite.py mnt/rootless)" 2
    unmount_as_user

    rm -f sizes released
    mount_as_user --on-change "sh '$work/hook'"
    as_user sh -c 'seq 30 >mnt/hooked'
    until_true "the hook rewrites its file" test -s sizes
    check_sizes "a hook" "$(cat sizes)" 1
    # Only while the daemon has children does it look for itself among the ancestors of a caller.
    check_redirections bash "beside-hook-$scope" 2
    : >released
    unmount_as_user
    check_log "redirections beside the hook, and the end"

    until_true "scope $scope: Yama refuses a sibling, and logs that" logs_refusal
done
finish
