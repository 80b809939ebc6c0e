#!/bin/sh
# Root of a user namespace has the rights that it has on ext4, and no others. SEED selects the cases.
# shellcheck disable=SC2016
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command python3 setpriv unshare setfattr getfattr

seed=${SEED:-1}
count=1
[ -z "$FULL" ] || count=10
# An id map: the ids 0 to 999 of the container are 100000 to 100999 outside.
container='0 100000 1000'

# The source and build folders may be private.
chmod 755 "$work"
cp "$SRCDIR/tests/mount/namespaces.py" "$program" "$work"
copy=$work/$(basename "$program")

in_container() { python3 "$work/namespaces.py" run "$container" "$@"; }
in_own_namespace() { setpriv --reuid 1000 --regid 1000 --clear-groups unshare -Ur "$@"; }
denied() { fails_with 'permission denied\|not permitted' "$@"; }

compare() { # NAME COUNT [PREFIX..]: runs the cases on ext4 and on the mount
    name=$1 cases=$2
    shift 2
    mkdir -m 777 "$work/disk/$name"
    silent "$name, seed $seed" "$@" python3 "$work/namespaces.py" compare "$seed" "$cases" \
        "$work/disk/$name" "$mnt"
    seed=$((seed + 1))
}

check_no_gain() {
    mkdir "$mnt/top" "$mnt/top/closed"
    cd "$mnt/top"
    echo secret | tee key closed/key own >/dev/null
    chown 1000:1000 own
    setfattr -n trusted.note -v secret own
    past=$mnt/.snapshot/$(revision)/top
    mkdir .snapshot/pin
    chmod 600 key own
    chmod 700 closed
    for root in in_own_namespace in_container; do
        denied $root cat key
        # The old modes allow these reads, so only the daemon refuses them.
        denied $root cat "$past/key"
        denied $root cat "$past/closed/key"
        is "$root: the versions" "$($root sh -c 'cat .snapshot/@history/key/*' 2>/dev/null)" ""
        denied $root mkdir .snapshot/other
        fails_with 'no such file' $root cat .snapshot/pin/own
        fails_with 'no such file' $root rmdir .snapshot/pin
        denied $root chown 0:0 key
        denied $root chmod 644 key
        denied $root setfattr -n trusted.note -v new own
        denied $root setfattr -x trusted.note own
        fails_with 'no such attribute' $root getfattr -n trusted.note own
        silent "$root: the list of attributes" $root getfattr -m - own
        for command in 'get /top/key' 'put /top/key new' "compact $(revision)"; do
            # shellcheck disable=SC2086
            fails_with 'belongs to another user' $root "$copy" $command --data "$mnt"
        done
        denied $root "$copy" user list --data "$mnt"
        denied $root "$copy" snapshot save --data "$mnt" "$work/disk/backup"
    done
    chmod 000 own
    is "the snapshot of a mapped file" "$(in_own_namespace cat "$past/own")" secret
    chgrp 0 own
    denied in_own_namespace cat "$past/own"
    cd /
}

check_conflicts() {
    echo 0123456789 >"$mnt/lost"
    fails_with stale python3 -c 'import os, subprocess, sys
file = os.open(sys.argv[1], os.O_WRONLY)
subprocess.check_output(sys.argv[2:])
os.write(file, b"secret")
os.close(file)' "$mnt/lost" "$program" put --data "$data" /lost theirs
    until_true "the conflict is kept" sh -c 'cat "$0"/*' "$mnt/.fs/conflicts"
    silent "the list of conflicts" in_own_namespace ls "$mnt/.fs/conflicts"
    fails_with 'no such file\|denied' in_own_namespace cat "$mnt"/.fs/conflicts/*
    denied in_own_namespace "$copy" conflicts --data "$data"
}

# A change through an open file is stored at the close. By then, the file may be out of reach.
check_taken_away() {
    install -o 100999 -g 100999 -m 622 /dev/null "$mnt/taken"
    mkfifo -m 666 "$work/changed" "$work/resume"
    in_container python3 -c 'import os, sys
file = os.open(sys.argv[1], os.O_WRONLY)
os.write(file, b"new")
os.fchmod(file, 0o777)
open(sys.argv[2], "w").close()
open(sys.argv[3]).read()
os.utime(file)
os.close(file)' "$mnt/taken" "$work/changed" "$work/resume" &
    writer=$!
    timeout "$WAIT_S" cat "$work/changed"
    chown 0:0 "$mnt/taken"
    : >"$work/resume"
    ends 0 wait "$writer"
    is "a file that root has taken" "$(stat -c '%u %a' "$mnt/taken") $(cat "$mnt/taken")" "0 622 new"
}

# The ids of a daemon in a namespace differ from those of its own maps in /proc.
check_daemon_in_namespace() {
    install -d -o 1000000 -g 1000000 "$work/inner"
    mknod -m 666 "$work/disk/fuse" c 10 229
    compare inner "$count" unshare -m sh -ec 'mount --bind "$0" /dev/fuse; exec "$@"' "$work/disk/fuse" \
        python3 "$work/namespaces.py" run '0 1000000 300000' unshare -m sh -ec '
            program=$0 data=$1 mnt=$2 log=$1.log
            shift 2
            "$program" mount --data "$data" "$mnt" 2>"$log" || { cat "$log"; exit 1; }
            trap "\"$program\" umount \"$mnt\"" EXIT
            "$@"' "$copy" "$work/inner/data" "$mnt"
}

start_without_root() {
    data=$work/plain
    install -d -o 2 -g 2 "$data"
    setpriv --reuid 2 --regid 2 --clear-groups --inh-caps +sys_admin,+dac_override \
        --ambient-caps +sys_admin,+dac_override \
        "$copy" mount -f --data "$data" -o allow_other "$mnt" >>"$log" 2>&1 &
    daemon=$!
    until_true "the mount without root" test -e "$mnt/.fs/status"
}

mkdir -m 777 "$work/disk"
if [ "$(findmnt -no FSTYPE -T "$work")" != ext4 ]; then
    mount_image ext4 || skip "no ext4"
    trap 'status=$?; umount -l "$work/disk"; clean_up $status' EXIT
    chmod 777 "$work/disk"
fi

start_mount
compare root $((2 * count))
check_no_gain
check_conflicts
check_taken_away
stop_mount
check_daemon_in_namespace
start_without_root
compare plain "$count"
finish
