#!/bin/bash
# usage: bench_rollout.sh      (make bench-rollout)
#
# Measures what the rollout of one changed line costs: the bytes that each kind of host writes, and
# the quota. The folder has FILES files (2000) of FILE_SIZE bytes (1000). Writes are whole pages, as
# in write_bytes of /proc/PID/io. They are means of ROUNDS rollouts (20), so they include the merges
# of LevelDB. BASELINE=PROGRAM adds a member and hosts of another build; the goals are for release
# 0.5. Needs root. TMPDIR chooses the disk.
# shellcheck disable=SC2317 source=tests/script/lib.sh
. "$SRCDIR/tests/script/lib.sh"
files=${FILES:-2000} file_size=${FILE_SIZE:-1000} rounds=${ROUNDS:-20}
kinds=(mount checked sync) sides=(ours ${BASELINE:+baseline})
declare -A programs=([ours]=$program [baseline]=${BASELINE-}) counts
declare -A titles=([mount]="client mount" [checked]="client mount with --check" [sync]="sync client")
need_root
need_fuse
trap 'umount -lq "$work"/hosts/*; clean_up' EXIT

on() { "${programs[$1]}" "${@:2}" --data "$(data "$1")"; } # SIDE ARGUMENT...
start_host() { # SIDE KIND COMMAND...
    mkdir -p "$work/hosts/$1-$2"
    "${programs[$1]}" "${@:3}" --join "$work/invitation" --name "$2" --data "$(data "$1-$2")" \
        "$work/hosts/$1-$2" 2>>"$work/log"
}
start_side() { # SIDE
    pick_ports "$1"
    program=${programs[$1]} serve "$1" --listen-hosts "${at[$1]}" &&
        on "$1" publish "$work/app" /app >/dev/null &&
        on "$1" host invite web --prefix /app/ --uses 3 >"$work/invitation" &&
        start_host "$1" mount mount &&
        start_host "$1" checked mount --check true &&
        start_host "$1" sync sync &&
        on "$1" rollout set /app --steps 100% --bake 0 >/dev/null
}
# Notes the used quota, and the bytes that each host has written so far.
count() { # ROUND
    sleep 3 # hosts save the confirmation, and erase what they kept for a return
    for side in "${sides[@]}"; do
        counts[$side.quota.$1]=$(on "$side" status --json | grep -o '"quota_used": *[0-9]*' | tr -dc 0-9)
        for kind in "${kinds[@]}"; do
            counts[$side.$kind.$1]=$(awk '$1 == "write_bytes:" { print $2 }' \
                "/proc/$(pid_of "$side-$kind")/io")
        done
    done
}
mean() { echo $(((${counts[$1.$2]:-0} - ${counts[$1.0]:-0}) / $2)); } # SIDE.WHAT ROUNDS
report() { # TITLE WHAT ROUNDS [GOAL]
    awk -v title="$1" -v ours="$(mean "ours.$2" "$3")" -v baseline="$(mean "baseline.$2" "$3")" \
        -v goal="${4-}" 'BEGIN {
        printf "%-42s %7.1f kB", title, ours / 1000
        if (baseline) printf "; baseline: %7.1f kB; ratio: %.3f", baseline / 1000, ours / baseline
        if (baseline && goal) printf "; goal %s: %s", goal, ours <= goal * baseline ? "met" : "MISSED"
        print "" }'
}

umask 077
mkdir "$work/app"
base64 /dev/urandom | head -c $((files * file_size)) | split -d -a 6 -b "$file_size" - "$work/app/"
for side in "${sides[@]}"; do start_side "$side" || die "cannot start $side: $(tail -n 3 "$work/log")"; done
echo "$files files of $file_size bytes, $rounds rollouts, $(stat -f -c %T "$work")"
count 0
[ "${counts[ours.mount.0]:-0}" -gt 0 ] || die "the kernel counts no writes to this filesystem"
for round in $(seq "$rounds"); do
    # The prime factor spreads the changed files over the folder.
    sed -i "1s/.*/round $round/" "$work/app/$(printf %06d $((round * 997 % files)))"
    for side in "${sides[@]}"; do
        holds "rollout $round" "$(on "$side" publish --wait "$work/app" /app 2>&1)" confirmed
    done
    count "$round"
done
for host in "$work"/hosts/*; do diff -r "$work/app" "$host" || wrong "$host has other files"; done
for kind in "${kinds[@]}"; do
    report "writes of a ${titles[$kind]}" "$kind" "$rounds" 0.2
    report "    in its first rollout" "$kind" 1 0.2
done
report "quota" quota "$rounds"
finish
