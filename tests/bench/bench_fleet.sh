#!/bin/bash
# usage: bench_fleet.sh      (make bench-fleet)
#
# Three members with FEEDS hosts (1000), of which MOUNTS (50) are real client mounts, and a prefix
# with FILES files (1000). Everything is encrypted. contrib/doc/performance.md has the method. Needs
# root, and what tests/etcd needs. WORKLOADS selects among these parts:
#
#   change     a change beside three members of etcd with as many watchers, and idle hosts
#   rollouts   ROLLOUTS rollouts (3) of three steps, and one that fails
#   waves      a rollout with --max-parallel MAX_PARALLEL (1%), and one that fails
#   restarts   the loss of members
#
# BENCH_DIR chooses the disk, BENCH_ROUNDS the number of changes beside etcd (21; 0: none).
# BENCH_VERBOSE=1 shows why connections end. BASELINE=FOLDER first measures the concordfs and the
# client code of another build folder, without waves.
# The goals are for 10,000 hosts, and against release 0.4; that for rollouts is against 1.2.1.
# shellcheck disable=SC2317 source=tests/etcd/lib.sh
workloads=${WORKLOADS:-change rollouts waves restarts}
is_selected() { [[ " $workloads " = *" $1 "* ]]; }
is_selected change || BENCH_ROUNDS=0
export BENCH_ROUNDS=${BENCH_ROUNDS:-21}
[ "$BENCH_ROUNDS" != 0 ] || ETCD=unused ETCDCTL=unused # so they are not built
TMPDIR=${BENCH_DIR:-${TMPDIR:-/tmp}} ENCRYPTED=yes
. "$(dirname "$0")/../etcd/lib.sh"
. "$(dirname "$0")/aged.sh"
feeds=${FEEDS:-1000} mounts=${MOUNTS:-50} files=${FILES:-1000}
generator=${BENCH_GENERATOR:-$BUILDDIR/tests/bench/bench_fleet} receivers=()
results=${BENCH_RESULTS:-$work/results}
for workload in $workloads; do
    [[ $workload =~ ^(change|rollouts|waves|restarts)$ ]] ||
        die "there is no workload \"$workload\"; choose among change, rollouts, waves and restarts"
done
need_root
need_fuse
shopt -s nullglob
ulimit -n "$(ulimit -Hn)"
[ "$(ulimit -n)" -ge $((feeds + 4096)) ] || die "$feeds feeds need a higher limit of open files"
if [ "$BENCH_ROUNDS" != 0 ] && [ "$(ulimit -n)" -lt $((2 * feeds + 1024)) ]; then
    echo "no comparison with etcd: it needs $((2 * feeds + 1024)) open files"
    BENCH_ROUNDS=0
fi
trap 'umount -lq "$work"/mnt/*; clean_up' EXIT

mapfile -t opens < <(open_clients_of "$program")
start_ours() { # NAME LIST
    serve "$1" --cluster "$2" --listen-hosts "${at[$1.hosts]}" \
        --listen-client "${client[ours.$1]}" "${opens[@]}" "${our_tls[@]}" 2>>"$work/log" &
}
term() { status_has a '^term:' | tr -dc 0-9; }
# Counts the hosts that are connected to the member $1.
hosts_on() { c host list --data "$(data a)" | awk -v on="$1" '$9 == "now" && $10 == on' | wc -l; }
running=("${members[@]}")
members_files() { for name in "${running[@]}"; do echo "/proc/$(pid_of "$name")/$1"; done; }
cpu_ms() { # reads the paths of stat files
    xargs -r cat |
        awk -v tick="$(getconf CLK_TCK)" '{ sum += $14 + $15 } END { print int(sum * 1000 / tick) }'
}
members_cpu_ms() { members_files stat | cpu_ms; }
receivers_cpu_ms() { for pid in "${receivers[@]}"; do echo "/proc/$pid/stat"; done | cpu_ms; }
members_mib() { # FIELD
    members_files status | xargs cat |
        awk -v field="$1:" '$1 == field { sum += $2 } END { print int(sum / 1024) }'
}
# begin and end enclose a measurement. end prints it, and sets $took_ms, $members_ms and
# $receivers_ms. The receivers are the client mounts and the generator.
begin() {
    begun_term=$(term) begun_cpu_ms=$(members_cpu_ms) begun_receivers_ms=$(receivers_cpu_ms)
    begun_ms=$(now_ms)
}
end() { # WHAT
    took_ms=$(($(now_ms) - begun_ms)) members_ms=$(($(members_cpu_ms) - begun_cpu_ms))
    receivers_ms=$(($(receivers_cpu_ms) - begun_receivers_ms))
    printf '%-44s %6d ms; receivers: %6d ms of CPU; ' "$1" "$took_ms" "$receivers_ms"
    printf 'members: %6d ms of CPU, %4d MiB (peak %d), %d elections; load %s\n' \
        "$members_ms" "$(members_mib VmRSS)" \
        "$(members_mib VmHWM)" $(($(term) - begun_term)) "$(cut -d ' ' -f 1 /proc/loadavg)"
}
change_and_wait() { # WHAT VALUE TEXT: wait must print TEXT
    local revision result
    revision=$(c put --json --data "$(data a)" /app/changed "$2" | grep -o '"revision": *[0-9]*')
    result=$(c wait --timeout 30m --data "$(data a)" "${revision//[!0-9]/}" 2>&1)
    end "$1"
    holds "$1" "$result" "$3"
}
settle() { sleep 3; } # hosts report their progress, and may make a checkpoint again
# GOAL is the largest ratio to the baseline's VALUE that meets the goal.
record() { printf '%s\t%s\t%s\n' "$1" "$2" "${3-}" >>"$results"; } # WHAT VALUE [GOAL]
compare_with_baseline() {
    paste "$results" "$work/baseline" | awk -F '\t' '$5 > 0 {
        goal = $3 ? sprintf("; goal: at most %s: %s", $3, $2 <= $3 * $5 ? "met" : "missed") : ""
        printf "%-44s %.2f of the baseline%s\n", $1, $2 / $5, goal }'
}

if [ -n "${BASELINE-}" ]; then
    echo "the baseline, then ours"
    env -u BASELINE WORKLOADS="${workloads/waves/} " CONCORDFS="$BASELINE/concordfs" BENCH_RESULTS="$work/baseline" \
        BENCH_GENERATOR="${generator}_baseline" ETCD="$ETCD" ETCDCTL="$ETCDCTL" \
        bash "$SRCDIR/tests/bench/bench_fleet.sh" || exit 1
fi

etcd_leader=none etcd_endpoints=none
if [ "$BENCH_ROUNDS" != 0 ]; then
    "$ETCD" --version | head -n 1
    start_side etcd
    etcd_leader=$(ctl etcd endpoint status | awk -F ', ' '/true, false/ { print $1 }')
    etcd_endpoints=$(endpoints etcd)
fi
pick_ports {a,b,c}.hosts ours.{a,b,c}{,.client}
for name in "${members[@]}"; do
    peer[ours.$name]=${at[ours.$name]} client[ours.$name]=${at[ours.$name.client]}
done
for name in "${members[@]}"; do start_ours "$name" "$(list_of ours '')"; done
wait
until_true "the newest level" status_has a '^level: \([5-9]\|[1-9][0-9]\)' || exit 1
age_store "$program" "$(data a)" || exit 1
leader=$(leader a)
mkdir -p "$work/app" "$work/mnt/tmpfs"
for number in $(seq "$files"); do printf '%0256d' "$number" >"$work/app/file-$number"; done
c publish --data "$(data a)" "$work/app" /app >/dev/null || exit 1
lists_all() {
    c host invite web --data "$(data a)" --prefix /app/ --uses "$feeds" >"$work/invitation" &&
        [ "$(grep -o 127.0.0.1 "$work/invitation" | wc -l)" = 3 ]
}
until_true "an invitation with all members" lists_all || exit 1
for number in $(seq "$mounts"); do
    mkdir "$work/mnt/host$number"
    c mount --join "$work/invitation" --name "host$number" --data "$(data "host$number")" \
        "$work/mnt/host$number" 2>>"$work/log" || { tail -n 5 "$work/log" && exit 1; }
    receivers+=("$(pid_of "host$number")")
done

echo "$(c --version); $(nproc) cores, load $(cut -d ' ' -f 1 /proc/loadavg)"
begin
# The generator (bench_fleet.c) plays all hosts that are not real mounts. It measures the changes
# beside etcd, prints "measured", and keeps its hosts connected until descriptor 7 is closed.
mkfifo "$work/input" "$work/output"
"$generator" change "$(cat "$work/invitation")" $((feeds - mounts)) "$authority" \
    "${client[ours.$leader]}" "$etcd_leader" "$etcd_endpoints" "$work"/mnt/host* \
    <"$work/input" >"$work/output" &
receivers+=($!)
exec 7>"$work/input" 8<"$work/output"
while read -r -u 8 line && [ "$line" != measured ]; do echo "$line"; done
[ "$line" = measured ] || exit 1
end "all of that"
if [ "$BENCH_ROUNDS" != 0 ]; then
    kill -9 "${etcd_pids[@]}"
    etcd_pids=()
fi
everywhere="applied on $feeds of $feeds hosts"

measure_change() {
    settle
    begin
    sleep 15 # whole periods of the keepalives of both sides
    end "idle"
    # The unit is microseconds of CPU time in each second.
    record "idle: CPU of the members" $((members_ms * 1000000 / took_ms)) 0.5
    record "idle: CPU of the receivers" $((receivers_ms * 1000000 / took_ms))
    begin
    change_and_wait "a change without a policy" first "$everywhere"
    begin
    is "hosts in the list" "$(c host list --data "$(data a)" | grep -c ' now ')" "$feeds"
    end "host list"
}

set_policy() { c rollout set --data "$(data a)" /app --steps 1,10%,100% --bake 0 "$@" >/dev/null || exit 1; }
# Sets $peak to the most simulated hosts that have been changing at once since the last call.
read_peak() { echo >&7 && read -r -u 8 peak; }
roll_out() { # WHAT VALUE TEXT
    settle
    read_peak
    begin
    change_and_wait "$@"
    read_peak
    echo "    at most $peak simulated hosts changed at once"
}
roll_out_broken() { # GOOD_VALUE
    roll_out "one that fails on the last host, and its undo" broken "the file is broken"
    get_is a /app/changed "$1" || wrong "the change was not undone"
    c rollout unset --data "$(data a)" /app >/dev/null || exit 1
}
measure_rollouts() {
    local round count=${ROLLOUTS:-3} total_ms=0 total_cpu_ms=0
    set_policy
    for round in $(seq "$count"); do
        roll_out "a rollout of three steps" "good $round" confirmed
        total_ms=$((total_ms + took_ms)) total_cpu_ms=$((total_cpu_ms + members_ms))
    done
    record "rollouts: time" "$total_ms" 1.1
    record "rollouts: CPU of the members" "$total_cpu_ms"
    roll_out_broken "good $count"
}
measure_waves() {
    local limit=${MAX_PARALLEL:-1%} size
    size=${limit%\%}
    [ "$size" = "$limit" ] || size=$((feeds * size < 100 ? 1 : feeds * size / 100))
    set_policy --max-parallel "$limit"
    roll_out "a rollout with --max-parallel $limit" "in waves" "confirmed; $everywhere"
    succeeds "no wave has more than $size hosts" test "$peak" -le "$size"
    roll_out_broken "in waves"
    # The failed host goes back at once, beside the first wave.
    succeeds "no wave back has more than $size healthy hosts" test "$peak" -le $((size + 1))
}

measure_restarts() {
    follower=$(printf '%s\n' b c | grep -v "$(leader a)" | head -n 1)
    moved=$(hosts_on "$follower")
    settle
    killed "$follower"
    mapfile -t running < <(printf '%s\n' "${members[@]}" | grep -v "$follower")
    begin
    change_and_wait "a change after kill -9 of a follower with $moved" second "$everywhere"

    begin
    killed "${running[@]}"
    running=("${members[@]}") begun_cpu_ms=0 begun_ms=$(now_ms) started=()
    for name in "${members[@]}"; do
        start_ours "$name" "$(list_of ours '')" 7>&- 8<&-
        started+=($!)
    done
    wait "${started[@]}"
    change_and_wait "a change after kill -9 and restart of all" third "$everywhere"
    record "restart: time" "$took_ms" 0.25
    record "restart: CPU of the members" "$members_ms"
    record "restart: CPU of the receivers" "$receivers_ms"
}

for workload in change rollouts waves restarts; do
    ! is_selected $workload || "measure_$workload"
done
exec 7>&-
wait
[ -z "${BASELINE-}" ] || compare_with_baseline

[ "$mounts" -gt 0 ] || finish
cat "$work"/mnt/host1/file-* >/dev/null
sleep 2
awk -v files="$files" -v disk="$(du -sk "$(data host1)" | cut -f 1)" '{ kib[$1] = $2 } END {
    printf "idle client, %d files read: %.1f MiB resident (%.1f are no mapped files), %.1f MiB of disk\n",
        files, kib["VmRSS:"] / 1024, kib["RssAnon:"] / 1024, disk / 1024 }' "/proc/$(pid_of host1)/status"
mount -t tmpfs tmpfs "$work/mnt/tmpfs" && touch "$work/mnt/tmpfs/file-1"
"$generator" stat "$work/mnt/host1/file-1" "$work/mnt/tmpfs/file-1"
finish
