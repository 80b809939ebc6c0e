#!/bin/bash
# usage: bench_fleet.sh      (make bench-fleet)
#
# Three members with FEEDS hosts (1000), of which MOUNTS (50) are real client mounts, beside three
# members of etcd with as many watchers. Everything is encrypted. contrib/doc/performance.md has the
# method. Needs root, and what tests/etcd needs. BENCH_DIR chooses the disk, BENCH_ROUNDS the number
# of changes (21).
# shellcheck disable=SC2317 source=tests/etcd/lib.sh
TMPDIR=${BENCH_DIR:-${TMPDIR:-/tmp}} ENCRYPTED=yes
. "$(dirname "$0")/../etcd/lib.sh"
. "$(dirname "$0")/aged.sh"
feeds=${FEEDS:-1000} mounts=${MOUNTS:-50} files=1000
generator=$BUILDDIR/tests/bench/bench_fleet
need_root
need_fuse
shopt -s nullglob
ulimit -n $((4 * feeds + 1024)) || exit 1
trap 'umount -lq "$work"/mnt/*; clean_up' EXIT

start_ours() { # NAME LIST
    serve "$1" --cluster "$2" --listen-hosts "${at[$1.hosts]}" \
        --listen-client "${client[ours.$1]}" "${our_tls[@]}" 2>>"$work/log" &
}
term() { status_has "$leader" '^term:' | tr -dc 0-9; }
hosts_on() { c host list --data "$(data "$leader")" | awk -v on="$1" '$9 == "now" && $10 == on' | wc -l; }
change_and_wait() { # WHAT
    local begun result
    begun=$(now_ms)
    c put --data "$(data "$leader")" /app/changed "$begun" >/dev/null
    result=$(c wait --data "$(data "$leader")") || wrong "$result"
    echo "$1: ${result#*: }, $(($(now_ms) - begun)) ms after the put"
}

start_side etcd
pick_ports {a,b,c}.hosts ours.{a,b,c}{,.client}
for name in "${members[@]}"; do
    peer[ours.$name]=${at[ours.$name]} client[ours.$name]=${at[ours.$name.client]}
done
for name in "${members[@]}"; do start_ours "$name" "$(list_of ours '')"; done
wait
until_true "the newest level" status_has a '^level: [4-9]' || exit 1
age_store "$program" "$(data a)" || exit 1
leader=$(leader a)
etcd_leader=$(ctl etcd endpoint status | awk -F ', ' '/true, false/ { print $1 }')
mkdir -p "$work/app" "$work/mnt/tmpfs"
for number in $(seq $files); do printf '%0256d' "$number" >"$work/app/file-$number"; done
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
done

echo "$("$ETCD" --version | head -n 1); $(nproc) cores, load $(cut -d ' ' -f 1 /proc/loadavg)"
first_term=$(term)
mkfifo "$work/input" "$work/output"
"$generator" change "$(cat "$work/invitation")" $((feeds - mounts)) "$authority" \
    "${client[ours.$leader]}" "$etcd_leader" "$(endpoints etcd)" "$work"/mnt/host* \
    <"$work/input" >"$work/output" &
exec 7>"$work/input"
while read -r line && [ "$line" != measured ]; do echo "$line"; done <"$work/output"
[ "$line" = measured ] || exit 1
change_and_wait "concordfs wait"

leader=$(leader a)
follower=$(printf '%s\n' "${members[@]}" | grep -v "$leader" | head -n 1)
before=$(term)
moved=$(hosts_on "$follower")
killed "$follower"
start_ours "$follower" "$(list_of ours '')" 7>&-
wait $!
change_and_wait "after kill -9 and restart of a follower with $moved hosts"
echo "elections: $(($(term) - before)) meanwhile, $((before - first_term)) before"
exec 7>&-
wait

[ "$mounts" -gt 0 ] || finish
cat "$work"/mnt/host1/file-* >/dev/null
sleep 2
awk -v files=$files -v disk="$(du -sk "$(data host1)" | cut -f 1)" '{ kib[$1] = $2 } END {
    printf "idle client, %d files read: %.1f MiB resident (%.1f are no mapped files), %.1f MiB of disk\n",
        files, kib["VmRSS:"] / 1024, kib["RssAnon:"] / 1024, disk / 1024 }' "/proc/$(pid_of host1)/status"
mount -t tmpfs tmpfs "$work/mnt/tmpfs" && touch "$work/mnt/tmpfs/file-1"
"$generator" stat "$work/mnt/host1/file-1" "$work/mnt/tmpfs/file-1"
finish
