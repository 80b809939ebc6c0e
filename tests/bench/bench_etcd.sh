#!/bin/bash
# usage: bench_etcd.sh [WORKLOAD..]      (make bench-etcd WORKLOADS="put-1 get-64")
#
# Three members of concordfs and three of etcd on this machine, in fresh folders of one disk, under the same load by
# "concordfs bench": in turn, BENCH_ROUNDS times (3), of which the best counts. Prints for each workload the rate, the
# time of all three servers' processors for one request, and the ratios; at the end memory and bytes written. put-steady
# sends 70 % of what etcd takes at most. "million" fills both with a million keys, and then shows memory and how long a
# member takes to start. BENCH_DIR chooses the disk (default: $TMPDIR or /tmp), BENCH_TOTAL the requests of a round.
# ENCRYPTED=yes encrypts both. BASELINE=PROGRAM puts another build of concordfs in etcd's place. The last column is the
# median of the ratios of the rounds; with many short rounds it shows a difference of a few percent on a noisy machine.
#
# The goals against etcd: that median is at least 1.5 in each row without a fixed rate, and after all default workloads
# the members' peaks of resident memory add up to at most 0.3 of etcd's, and what remains to 0.25. Without ENCRYPTED,
# only concordfs encrypts the traffic between members.
#
# Kubernetes' requests use random values, and ranges that differ each time. page-500 (the first page) and count read
# 100,000 keys of 2 kB in 1,000 namespaces; pages-500 reads all their pages while 200 of them are written each second.
# list-5000 reads 5,000 keys of 4 kB with ten versions on average, in 5 namespaces.
TMPDIR=${BENCH_DIR:-${TMPDIR:-/tmp}}
. "$(dirname "$0")/device.sh"
. "$(dirname "$0")/aged.sh"
. "$(dirname "$0")/../etcd/lib.sh"
rounds=${BENCH_ROUNDS:-3}
total=${BENCH_TOTAL:-20000}

pids_of() { # SIDE
    if [ "$1" = etcd ]; then
        echo "${etcd_pids[@]}"
    else
        for name in "${members[@]}"; do pid_of "$name"; done
    fi
}

# Processor time of all members, in us. After the name is cut off, $12 and $13 are utime and stime.
cpu_us() {
    for pid in $(pids_of "$1"); do
        awk -v hertz="$(getconf CLK_TCK)" '{ sub(/.*\) /, ""); print ($12 + $13) * 1000000 / hertz }' "/proc/$pid/stat"
    done | awk '{ sum += $1 } END { printf "%.0f\n", sum }'
}

# figure_of SIDE FILE FIELD: the sum of that field of /proc/PID/FILE over all members
figure_of() {
    for pid in $(pids_of "$1"); do
        awk -v field="$3:" '$1 == field { print $2 }' "/proc/$pid/$2"
    done | awk '{ sum += $1 } END { printf "%.0f\n", sum }'
}

declare -A only=() # for each side, the one member that gets the load

# One round: rate, p99 in ms, and us of the processors for a request.
round() { # SIDE KIND CLIENTS TOTAL [OPTION..]
    local before written
    written=$(device_bytes "$work")
    before=$(cpu_us "$1")
    c bench "$2" --endpoints "${only[$1]:-$(endpoints "$1")}" ${authority:+--cacert "$authority"} --clients "$3" --total "$4" "${@:5}" \
        >"$work/out" || exit 1
    echo $(($(device_bytes "$work") - written)) >>"$work/$1.written"
    awk -v cpu="$(($(cpu_us "$1") - before))" -v total="$4" '
        /^rate/ { rate = $2; sub(/\/s/, "", rate) }
        /^p50/ { p99 = $5 }
        END { printf "%d %.3f %.1f\n", rate, p99, cpu / total }' "$work/out"
}

best() { sort -rn "$1" | head -n 1; }

# The median over the rounds of our rate divided by that of etcd.
median_ratio() {
    paste "$work/ours.rounds" "$work/etcd.rounds" | awk '{ print $1 / $4 }' | sort -g |
        awk '{ ratio[NR] = $1 } END { print (ratio[int((NR + 1) / 2)] + ratio[int(NR / 2) + 1]) / 2 }'
}

report_goal() { # NAME RATIO least|most BOUND
    [ -z "${BASELINE:-}" ] || return 0
    awk -v name="$1" -v ratio="$2" -v kind="$3" -v bound="$4" 'BEGIN {
        is_met = kind == "least" ? ratio >= bound : ratio <= bound
        printf "  goal: %s at %s %s times: %s (%.3f)\n", name, kind, bound, is_met ? "met" : "missed", ratio }'
}

# Runs the rounds of one workload, and prints its line. The sides take turns to begin.
compare() { # NAME KIND CLIENTS TOTAL [OPTION..]
    rm -f "$work/ours.rounds" "$work/etcd.rounds"
    local sides=(ours etcd) side
    for _ in $(seq "$rounds"); do
        for side in "${sides[@]}"; do round "$side" "${@:2}" >>"$work/$side.rounds"; done
        sides=("${sides[1]}" "${sides[0]}")
    done
    echo "$1 $(best "$work/ours.rounds") $(best "$work/etcd.rounds") $(median_ratio)" | awk '{
        printf "%-14s %8d/s %8d/s %5.2f times | p99 %8.2f %8.2f ms | cpu %6.1f %6.1f us, %4.2f times | median %5.2f\n",
            $1, $2, $5, $2 / $5, $3, $6, $4, $7, $4 / $7, $8 }'
}

measure() { # NAME KIND CLIENTS TOTAL [OPTION..]
    compare "$@"
    report_goal "$1" "$(median_ratio)" least 1.5
}

# A single client is faster at the leader, so both sides must be measured at the same role.
single() { # NAME IS_LEADER
    local side
    for side in ours etcd; do
        # The ninth column of "endpoint status" says whether the member is the leader.
        only[$side]=$(ctl "$side" endpoint status | awk -F ', ' -v role="$2" '$9 == role { print $1; exit }')
        [ -n "${only[$side]}" ] || { echo "$side: no member has the role for $1" >&2; exit 1; }
    done
    measure "$1" put 1 $((total / 10))
    only=()
}

steady() {
    local limit
    limit=$(round etcd put 64 "$total" | cut -d ' ' -f 1)
    compare "$1" put 64 "$total" --rate $((limit * 7 / 10))
}

# Sets took to the milliseconds from the start of member a to its answer.
restart() { # SIDE
    local pid begin
    if [ "$1" = etcd ]; then
        pid=${etcd_pids[0]}
        kill "$pid"
        until_true "a has ended" has_ended "$pid"
        unset 'etcd_pids[0]'
        begin=$(date +%s%N)
        start_etcd etcd a "$(list_of etcd "$scheme://")"
    else
        c stop "$(data a)"
        begin=$(date +%s%N)
        start_ours a "$(list_of ours '')"
    fi
    until "$ETCDCTL" --endpoints "${client[$1.a]}" ${authority:+--cacert "$authority"} get /bench/ >/dev/null 2>&1; do
        sleep 0.01
    done
    took=$((($(date +%s%N) - begin) / 1000000))
}

million() {
    local side
    for side in ours etcd; do
        round "$side" put 1000 1000000 --keys 99999999 >/dev/null
        echo "million: $side: resident $(($(figure_of "$side" status VmRSS) / 1024)) MiB," \
            "of which $(($(figure_of "$side" status RssAnon) / 1024)) are no mapped files"
        restart "$side"
        echo "million: $side: a member starts in $took ms"
    done
}

memory_ratio() { # FIELD
    echo "$(figure_of ours status "$1") $(figure_of etcd status "$1")" | awk '{ printf "%.3f\n", $1 / $2 }'
}

report_memory() {
    local side
    for side in ours etcd; do
        echo "$side: resident $(($(figure_of $side status VmRSS) / 1024)) MiB," \
            "of which $(($(figure_of $side status RssAnon) / 1024)) are no mapped files;" \
            "peak $(($(figure_of $side status VmHWM) / 1024)) MiB"
    done
    echo "memory: $(memory_ratio VmRSS) times; peak $(memory_ratio VmHWM) times"
    [ -n "$runs_all" ] || return 0
    report_goal memory "$(memory_ratio VmRSS)" most 0.25
    report_goal "peak memory" "$(memory_ratio VmHWM)" most 0.3
}

pods=(--random --prefix /registry/pods/ --namespaces 1000 --keys 100000 --val-size 2000)
deployments=(--random --prefix /registry/deployments/ --namespaces 5 --keys 5000 --val-size 4000)
leases=(--random --prefix /registry/leases/ --namespaces 50 --keys 10000)
declare -A filled=()

# Writes each key, and then updates random ones. Once for each name.
fill() { # NAME KEYS UPDATES OPTION..
    local side
    [ -z "${filled[$1]:-}" ] || return 0
    filled[$1]=yes
    for side in ours etcd; do
        round "$side" fill 256 "$2" "${@:4}"
        [ "$3" = 0 ] || round "$side" put 256 "$3" "${@:4}"
    done >/dev/null
}

pages() {
    local side writers=()
    for side in ours etcd; do
        "$program" bench put --endpoints "$(endpoints "$side")" ${authority:+--cacert "$authority"} --clients 8 \
            --rate 200 --total $((40000 * rounds)) "${pods[@]}" >/dev/null 2>&1 &
        writers+=($!)
    done
    measure "$1" list 1 $((total / 100)) "${pods[@]}"
    kill "${writers[@]}"
    wait "${writers[@]}" 2>/dev/null
}

run() {
    case $1 in
    page-500 | pages-500 | count) fill pods 100000 0 "${pods[@]}" ;;
    list-5000) fill deployments 5000 45000 "${deployments[@]}" ;;
    range-10000) fill leases 10000 20000 "${leases[@]}" ;;
    esac
    case $1 in
    put-1) single "$1" true ;;
    put-1-follower) single "$1" false ;;
    put-64) measure "$1" put 64 "$total" ;;
    put-steady) steady "$1" ;;
    million) million ;;
    put-1000) measure "$1" put 1000 $((2 * total)) ;;
    txn-64) measure "$1" txn 64 "$total" ;;
    get-64) measure "$1" get 64 $((2 * total)) ;;
    range-10000) measure "$1" range 4 $((total / 200)) "${leases[@]}" ;;
    page-500) measure "$1" range 4 $((total / 200)) --limit 500 "${pods[@]}" ;;
    pages-500) pages "$1" ;;
    count) measure "$1" count 4 $((total / 200)) "${pods[@]}" ;;
    list-5000) measure "$1" range 4 $((total / 600)) "${deployments[@]}" ;;
    put-4k) measure "$1" put 64 $((total / 4)) --random --prefix /registry/secrets/ --namespaces 50 --val-size 4000 ;;
    put-100k) measure "$1" put 16 $((total / 40)) --random --prefix /registry/configmaps/ --namespaces 50 --val-size 100000 ;;
    watch-1000) measure "$1" watch 1000 $((5 * total)) ;;
    *) echo "unknown workload: $1" >&2; exit 2 ;;
    esac
}

if [ -n "${BASELINE:-}" ]; then
    mapfile -t opens < <(open_clients_of "$BASELINE")
    # The baseline runs as the side "etcd", so this replaces the function of etcd/lib.sh.
    start_etcd() { # SIDE NAME LIST
        "$BASELINE" serve --data "$(data "$1.$2")" --name "$2" --cluster "$(list_of "$1" '')" \
            --listen-client "${client[$1.$2]}" "${opens[@]}" "${our_tls[@]}" || exit 1
        etcd_pids+=("$(pid_of "$1.$2")")
    }
fi
start_both
age_store "$program" "$(data a)" || exit 1
[ -z "${BASELINE:-}" ] || age_store "$BASELINE" "$(data etcd.a)" || exit 1 # etcd itself cannot be aged
runs_all=
[ $# -gt 0 ] || runs_all=yes
[ $# -gt 0 ] || set -- put-1 put-1-follower put-64 put-steady put-1000 txn-64 get-64 range-10000 watch-1000 \
    put-4k put-100k list-5000 page-500 count pages-500
echo "ours, then $("${BASELINE:-$ETCD}" --version | head -n 1); $(nproc) cores; best of $rounds rounds"
for workload; do run "$workload"; done
report_memory
for side in ours etcd; do
    echo "$side: written $(awk '{ sum += $1 } END { printf "%d", sum / 1048576 }' "$work/$side.written") MiB"
done
