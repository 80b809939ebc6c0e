#!/bin/sh
# What earlier releases have stored opens whole, after a clean stop, after a kill and from a backup
# (tests/released/README.md). Some folders name a fixed port, so each release has its own network.
# With an archive as its argument, it tests only that one.
# shellcheck disable=SC2317  # until_true calls the conditions
[ -n "${IS_APART-}" ] || IS_APART=yes exec "$(dirname "$0")/../isolate" --network sh "$0" "$@"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../released/list.sh"
unset CONCORDFS_TEST_SMALL_SEGMENTS
# The clients' folders have the id of the machine that wrote them, and count as clones on any other.
# This value stands for a machine without an id, which matches all.
export CONCORDFS_MACHINE_ID=uninitialized
need_command xz getfattr openssl

# Prints what more.txt has. The folder site exists from release 0.3 on, and the file staged from
# 0.4.
list_more() {
    cd "$mnt" || exit 1
    find . -type f -links +1 -printf '%P %n\n' | LC_ALL=C sort
    getfattr -d -m '^(user\.note|trusted\.t|system\.posix)' -e hex app/port blob empty
    concordfs get --prefix outside/
    concordfs get .concordfs/config/history
    concordfs user get alice
    concordfs role get app
    concordfs get -w fields outside/leased | grep Lease
    [ -d site ] || return 0
    (list app/.snapshot/kept)
    "$program" log --json site | grep -oE '"(program|message)": *"[^"]*"'
    [ -f staged ] || return 0
    "$program" rollout status site | grep -o 'steps .*max failures [0-9]*'
}

# The history of each release has times. It has authors from 0.3 on.
check_history() { # REVISION
    (cd "$mnt" && "$program" log --json) >"$work/log.json"
    time=$(python3 -c 'import json, sys
print([entry["time"] for entry in map(json.loads, sys.stdin)
       if entry["revision"] <= int(sys.argv[1])][0])' "$1" <"$work/log.json")
    (list "$mnt/.snapshot/$time") >"$work/then"
    silent "$release, $state: files at $time that differ" diff "$work/then" "$work/$release/then.txt"
    ends 0 "$program" log -n 1 "$mnt"
    case $release in
    # These are the releases 0.1 and 0.2.
    7c238c9 | b54eea7) grep -q unknown "$work/out" || wrong "$release, $state: the log names an author" ;;
    *) ! grep -q unknown "$work/out" || wrong "$release, $state: the log names no author" ;;
    esac
}

check_files() {
    (list "$mnt") >"$work/now"
    silent "$release, $state: files that differ" diff "$work/now" "$work/$release/now.txt"
    (list "$mnt/.snapshot/$(cat "$work/$release/rev")") >"$work/then"
    silent "$release, $state: files of the past that differ" diff "$work/then" "$work/$release/then.txt"
    check_history "$(cat "$work/$release/rev")"
}

# The file dump exists from release 2.0 on.
is_from_2_0() { grep -q '^dump|' "$work/$release/now.txt"; }

check_level_9() {
    ends 0 "$program" log --json "$mnt/leak"
    erased=$(sed -n 's/^{"revision":\([0-9]*\),.*"erasure":{"revision":.*/\1/p' "$work/out")
    fails_with "No data available" cat "$mnt/.snapshot/$erased/leak"
    ends 0 "$program" rollout status "$mnt/site"
    holds "$release, $state: the policy" "$(cat "$work/out")" "max parallel 2"
    ends 0 grep '^paused: /site/ by root@.*: freeze$' "$mnt/.fs/status"
    ends 0 concordfs host invitations
    holds "$release, $state: the credentials" "$(cat "$work/out")" "preview  /site/  read-only"
}

check_mounted_backup() {
    state="mounted backup"
    ends 0 "$program" snapshot mount "$work/$release/backup" "$mnt"
    check_files
    ends 0 "$program" snapshot status --json "$work/$release/backup"
    holds "$release: files in the backup" "$(cat "$work/out")" "\"files\":$(find "$mnt" ! -type d -printf . | wc -c),"
    ends 0 "$program" umount "$mnt"
}

# No member is running. The second start reads what this version has left in the folder.
check_client_mount() {
    data=$work/$release/host remembered=
    [ ! -f "$data/commands" ] || remembered="check on-change"
    for start in first second; do
        start_mount
        (list "$mnt") >"$work/host"
        silent "$release, $start start of the client mount" diff "$work/host" "$work/$release/host.txt"
        for option in $remembered; do
            until_true "$release, $start start: --$option is remembered" grep -x "$option: succeeded" "$mnt/.fs/status"
        done
        stop_mount
    done
}

check_sync_record() {
    is "$release, $state: the record of the sync client" "$(concordfs host list --json | python3 -c 'import json, sys
print(*[host[field] for host in json.load(sys.stdin)["hosts"] if host["once"]
        for field in ("name", "group", "prefix", "mountpoint")])')" "pod1 pods /site/ /srv"
}

# The data folder remembers /srv as its directory, so the files are mounted there.
start_sync() {
    # shellcheck disable=SC2016
    ends 0 unshare --mount sh -ec 'mount --bind "$0" /srv; exec "$@"' "$synced" \
        "$program" sync --data "$work/$release/sync" /srv
}
stop_sync() { ends 0 "$program" stop "$work/$release/sync"; }
is_sync_applied() { concordfs host list | grep '^pod1 .* applied '; }
diff_synced() { diff -r --no-dereference -x local "$mnt/site" "$synced"; }
list_inodes() { find "$synced" -mindepth 1 -printf '%P %i %C@\n' | sort; }

check_sync_client() {
    synced=$work/$release/synced data=$work/$release/clean
    inodes=$(list_inodes)
    start_sync
    stop_sync
    is "$release: the synced files after a start without a cluster" "$(list_inodes)" "$inodes"
    silent "$release: warnings of the sync client" sed '/cannot connect/d; /: syncing /d; /: admin: .*: stop$/d' "$work/$release/sync/log"
    # Without its manifest, it would take the files over, and keep copies.
    parts="manifest objects trees"
    ! is_from_2_0 || parts="digests $parts"
    is "$release: the state of the sync client" "$(cd "$work/$release/sync/sync" && echo *)" "$parts"
    (cd "$synced" && rm blob conf large link)
    start_sync
    stop_sync
    start_mount
    silent "$release: files that are restored without a cluster" diff_synced

    start_sync
    until_true "$release: the sync client connects" is_sync_applied
    ! is_from_2_0 || ends 0 "$program" rollout resume "$mnt/site"
    mv "$mnt/site/blob" "$mnt/site/conf"
    until_true "$release: the sync client follows a rollout" diff_synced
    is "$release: the local file" "$(cat "$synced/local")" mine
    stop_sync
    stop_mount
}

# Each archive has a file of a million bytes. It must end up in a value file (.val), and no longer
# be in a table of LevelDB (.ldb).
has_migrated() {
    [ -n "$(find "$data" -name '*.val' -size +900k)" ] && [ -z "$(find "$data" -name '*.ldb' -size +500k)" ]
}

check_release() { # ARCHIVE
    release=$(basename "$1" .tar.xz)
    mkdir "$work/$release"
    tar -C "$work/$release" -xf "$1" || die "cannot unpack $1"
    states="clean killed"
    if [ -f "$work/$release/backup" ]; then
        check_mounted_backup
        ends 0 "$program" snapshot restore --data "$work/$release/restored" "$work/$release/backup"
        states="$states restored"
    fi
    for state in $states; do
        data=$work/$release/$state
        start_mount
        until_true "$release, $state: large values leave the tables" has_migrated
        check_files
        if [ -f "$work/$release/more.txt" ]; then
            (list_more) >"$work/more"
            silent "$release, $state: other state that differs" diff "$work/more" "$work/$release/more.txt"
        fi
        [ ! -d "$work/$release/sync" ] || check_sync_record
        ! is_from_2_0 || check_level_9
        echo new >"$mnt/new" || wrong "$release, $state: nothing can be saved"
        stop_mount
        start_mount
        is "$release, $state: a file saved after the upgrade" "$(cat "$mnt/new")" new
        stop_mount
    done
    [ ! -d "$work/$release/host" ] || check_client_mount
    [ ! -d "$work/$release/sync" ] || check_sync_client
}

# Adds the counts of a run to those of this test, and its daemons' logs to the logs.
collect() { # RELEASE PID
    status=0
    wait "$2" || status=$?
    sed "/^--- the daemon said:/,\$d; s/^wrong: /&$1: /; t; s/^/$1: /" "$work/$1.out"
    sed '1,/^--- the daemon said:/d' "$work/$1.out" >"$work/$1.log"
    counts=$(sed -n 's/^\([0-9]*\) checks, \([0-9]*\) failed$/\1 \2/p' "$work/$1.out")
    [ -z "$counts" ] || checks=$((checks + ${counts% *})) failures=$((failures + ${counts#* }))
    case $status:$counts in
    0:*' 0' | 1:*' '[1-9]*) ;;
    *) wrong "$1: the run ended with status $status" ;;
    esac
}
collect_all() {
    for run in $runs; do collect "${run%:*}" "${run#*:}"; done
    runs=
}
kill_runs() { for run in $runs; do kill -9 "${run#*:}" 2>/dev/null || true; done; }

if [ $# -gt 0 ]; then
    check_release "$1"
    finish
fi

runs=
trap 'status=$?; kill_runs; clean_up $status' EXIT
for archive in "$SRCDIR"/tests/released/*.tar.xz; do
    release=$(basename "$archive" .tar.xz)
    TMPDIR=$work "$SRCDIR/tests/isolate" --network sh "$0" "$archive" >"$work/$release.out" 2>&1 &
    runs="$runs $release:$!"
    # Without networks of their own, the runs would compete for the port.
    unshare --net ip link set lo up 2>/dev/null || collect_all
done
collect_all
finish
