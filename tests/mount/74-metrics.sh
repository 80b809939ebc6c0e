#!/bin/sh
# Members export every metric that the shipped alert rules use, and the values follow events:
# traffic, a conflict, history that is cut short, a full quota, a dead member.
# shellcheck source=tests/mount/lib.sh
# shellcheck disable=SC2317  # until_true calls the conditions
. "$(dirname "$0")/lib.sh"
need_command curl
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
pick_port
hosts_port=$port
options_of() { [ "$1" != a ] || echo "--listen-hosts 127.0.0.1:$hosts_port"; }
form

scrape() { curl -sf --noproxy '*' --unix-socket "$(data_of "$1")/sock" http://localhost/metrics; }
# Prints the sum over members a and b of the series that begin with this text.
total() {
    { scrape a && scrape b; } |
        awk -v series="$1" 'index($0, series) == 1 { sum += $NF } END { printf "%d\n", sum }'
}
is_at_least() {
    sum=$(total "$1")
    echo "$1 is $sum"
    [ "$sum" -ge "$2" ]
}
reaches() { # SERIES AT_LEAST
    until_true "$1 reaches $2" is_at_least "$1" "$2"
}
put() { "$program" put --data "$(data_of a)" "$@" >"$work/out"; }

put '/odd "name"/conf' 1
"$program" rollout set --data "$(data_of a)" '/odd "name"' >"$work/out" 2>&1
has_rollouts() { scrape "$1" | grep -F 'concordfs_rollout_steps{folder="/odd%20%22name%22/"} 3'; }
for name in a b c; do until_true "the policy in the metrics of $name" has_rollouts "$name"; done
"$program" rollout pause --data "$(data_of a)" '/odd "name"' -m why >"$work/out" 2>&1
has_pause() { scrape "$1" | grep '^concordfs_rollout_paused_timestamp_seconds{folder="/odd%20%22name%22/"} [1-9]'; }
for name in a b c; do until_true "the pause in the metrics of $name" has_pause "$name"; done
"$program" host invite --data "$(data_of a)" ci --prefix /app/ --publish --ttl 90d >"$work/out" 2>&1
has_credential() { scrape "$1" | grep '^concordfs_expiry_timestamp_seconds{kind="credential"'; }
for name in a b c; do until_true "the credential in the metrics of $name" has_credential "$name"; done
scrape a >"$work/metrics"
names=$(grep -oE '\b(etcd|concordfs|grpc|process)_[a-z_]+' "$SRCDIR/contrib/monitoring/alerts.yml")
for name in $names; do
    grep -q "^${name}[ {]" "$work/metrics" || wrong "an alert uses $name, which is not exported"
done
# Each of the two has two peers.
is "connections of a and b" "$(total etcd_network_active_peers)" 4
is "a complete history" "$(total concordfs_history_cut_short)" 0

# A value of 100,000 bytes goes in and out through gRPC, and to the other members.
value=$(head -c 100000 /dev/zero | tr '\0' x)
endpoint=unix:$(data_of a)/sock
"$program" put --endpoints "$endpoint" /large "$value" >"$work/out"
"$program" get --endpoints "$endpoint" /large >"$work/out"
for direction in received sent; do
    is "kB $direction" $(($(total "etcd_network_client_grpc_${direction}_bytes_total") / 1000)) 100
    reaches "etcd_network_peer_${direction}_bytes_total" 100000
done
reaches etcd_network_peer_round_trip_time_seconds_count 1
reaches concordfs_history_age_seconds 1

changes='concordfs_mount_request_duration_seconds_count{operation="change"}'
before=$(total "$changes")
"$program" put --data "$(data_of a)" /edited 0123456789 >"$work/out"
is "changes through the mounts after a put" "$(total "$changes")" "$before"
mkdir "$(at a)/folder"
reaches "$changes" $((before + 1))

# dd changes a file in place that a client has replaced meanwhile.
mkfifo "$work/pipe"
dd bs=2 conv=notrunc of="$(at a)/edited" <"$work/pipe" 2>"$work/err" &
writer=$!
exec 3>"$work/pipe"
until [ "$(readlink "/proc/$writer/fd/1")" = "$(at a)/edited" ]; do sleep 0.05; done
put /edited theirs
printf XX >&3
exec 3>&-
ends 1 wait "$writer"
is "conflicts" "$(total 'concordfs_mount_conflicts ')" 1
is "created conflicts" "$(total concordfs_mount_conflicts_created_total)" 1

# Each member warns once, however many compactions the quota needs.
put .concordfs/config/quota 1048576
for _ in $(seq 30); do put /busy/large "$value"; done
reaches 'concordfs_history_cut_short{reason="quota"}' 2
warning='history is cut short to .* instead of 30 d, because the quota .* raise it.* are in "/busy/"'
for host in a b; do is "warnings of $host" "$(grep -c "$warning" "$work/$host/log")" 1; done

is "a quota that history has filled" "$(total concordfs_quota_full)" 0
key=0
for size in 100000 10000 1000 100; do
    while put "/fill$key" "$(head -c "$size" /dev/zero | tr '\0' x)" 2>"$work/err"; do
        key=$((key + 1))
    done
done
reaches concordfs_quota_full 2

before=$(total etcd_network_peer_sent_failures_total)
kill_hosts c
reaches etcd_network_peer_sent_failures_total $((before + 1))
finish
