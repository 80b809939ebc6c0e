# shellcheck shell=bash disable=SC2034 # the results are for the script that sources this
# The fixture of tests/slow: three hosts a, b and c behind a router, and clusters of either side on them.
# Sourced first. It runs the script again in namespaces of its own.
#
#   set_links KBIT QUEUE_MS ROUND_TRIP_MS    the conditions of all links; a rate of 0 is unlimited
#   set_flushes MS            the time of a flush, for members that were started with $has_slow_disk set
#   new_cluster SIDE          sets $cluster to a new folder; SIDE is ours, old or etcd
#   start HOST..              starts members of $cluster
#   stop HOST                 stops one cleanly;  signal NAME HOST  sends it a signal
#   form                      starts all three, and waits until each can save
#   end_cluster               kills them, and removes the folder
#   store HOST NAME FILE      saves FILE with cp, or as puts of 1 MB;  fetch HOST NAME  prints it
#   find_leader               sets $leader and the array $followers;  highest_term  prints it
#   clock                     sets $now to the time in milliseconds
if [ -z "${SLOW_IS_ISOLATED-}" ] && unshare --net --pid --fork true 2>/dev/null; then
    SLOW_IS_ISOLATED=yes exec "$(dirname "$0")/../isolate" --network "$0" "$@"
fi
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
need_root
need_fuse
need_program
need_command ip nsenter
[ -n "${SLOW_IS_ISOLATED-}" ] || skip "namespaces cannot be created"
[ -c /dev/net/tun ] || skip "there is no /dev/net/tun"
tools=$BUILDDIR/tests/slow
[ -x "$tools/router" ] || die "there is no $tools/router: run \"make slow-programs\" in the build folder"
make_work slow

hosts=(a b c)
declare -A address=([a]=10.79.0.1 [b]=10.79.0.2 [c]=10.79.0.3)
cluster='' has_slow_disk='' next_port=7000

clean_up() {
    for cluster in "$work"/cluster-*; do [ ! -d "$cluster" ] || end_cluster; done
    end_work "$1"
}
trap 'clean_up $?' EXIT

clock() { now=$((${EPOCHREALTIME/./} / 1000)); }

# --- network and disks ---

make_network() {
    local host device
    mkfifo "$work/conditions"
    "$tools/router" ${#hosts[@]} <"$work/conditions" >"$work/router" &
    disown
    exec {conditions}>"$work/conditions"
    until_true "the router starts" grep -q ready "$work/router" || exit 1
    for host in "${hosts[@]}"; do
        device=link${address[$host]##*.}
        ip netns add "$host" && ip link set "$device" netns "$host" &&
            ip -n "$host" address add "${address[$host]}/24" dev "$device" &&
            ip -n "$host" link set "$device" up txqueuelen 10000 &&
            ip -n "$host" link set lo up && continue
        die "cannot create the network of $host"
    done
}
make_network

set_links() { echo "$1 $2 $3" >&"$conditions"; }
set_flushes() { echo "$1" >"$work/flush_ms"; }

# --- members ---

# The folder's name holds the side and the port of the peers. Clients of etcd use the next port.
new_cluster() {
    cluster=$work/cluster-$1-$((next_port += 2))
    mkdir -p "$cluster"/{a,b,c}/mnt
}
is_etcd() { [[ $cluster == */cluster-etcd-* ]]; }
client_url() { echo "http://127.0.0.1:$((${cluster##*-} + 1))"; }
ctl() { # HOST ARGUMENT..: the member's own limit for a request decides
    nsenter --net="/run/netns/$1" "$ETCDCTL" --endpoints "$(client_url)" --command-timeout 60s "${@:2}"
}

member_list() { # PREFIX
    local host list=
    for host in "${hosts[@]}"; do list+=,$host=$1${address[$host]}:${cluster##*-}; done
    echo "${list#,}"
}
start() {
    local host command url binary=$program
    [[ $cluster != */cluster-old-* ]] || binary=$OLD_CONCORDFS
    for host in "$@"; do
        if is_etcd; then
            url=http://${address[$host]}:${cluster##*-}
            command=("$ETCD" --name "$host" --data-dir "$cluster/$host/data" --log-level warn
                --listen-peer-urls "$url" --initial-advertise-peer-urls "$url"
                --listen-client-urls "$(client_url)" --advertise-client-urls "$(client_url)"
                --initial-cluster "$(member_list http://)")
        else
            command=("$binary" mount -f --data "$cluster/$host/data" --name "$host"
                --cluster "$(member_list '')" "$cluster/$host/mnt")
        fi
        [ -z "$has_slow_disk" ] || command=("$tools/slow_disk" "$work/flush_ms" "${command[@]}")
        nsenter --net="/run/netns/$host" "${command[@]}" >>"$cluster/$host/log" 2>&1 {conditions}>&- &
        echo $! >"$cluster/$host/pid"
        disown
    done
}
# Sends the signal to the member, and to its keeper if it has one.
signal() {
    local pids
    mapfile -t pids < <(cat "$cluster/$2/pid" "$cluster/$2/data/lock" 2>/dev/null)
    kill "-$1" "${pids[@]}" 2>/dev/null
}
await_end() {
    until_true "$1 ends" has_ended "$(cat "$cluster/$1/pid")"
    umount -l "$cluster/$1/mnt" 2>/dev/null
    rm "$cluster/$1/pid"
}
stop() {
    kill -TERM "$(cat "$cluster/$1/pid")"
    await_end "$1"
}
is_running() { [ -e "$cluster/$1/pid" ]; }
end_cluster() {
    local host
    for host in "${hosts[@]}"; do
        is_running "$host" || continue
        signal KILL "$host"
        await_end "$host"
    done
    keep_logs "$cluster"
    [ -n "${KEEP-}" ] || rm -rf "$cluster"
}

store() {
    local piece size
    if ! is_etcd; then
        timeout 600 cp "$3" "$cluster/$1/mnt/$2"
        return
    fi
    size=$(stat -c %s "$3")
    for ((piece = 0; piece * 1000000 < size; piece++)); do
        dd if="$3" bs=1000000 skip=$piece count=1 status=none |
            ctl "$1" put "$(printf '%s/%04d' "$2" $piece)" >/dev/null || return
    done
}
fetch() { timeout 600 cat "$cluster/$1/mnt/$2"; }

echo 1 >"$work/one"
serves() { { is_etcd || mountpoint -q "$cluster/$1/mnt"; } && store "$1" "serves-$1" "$work/one"; }
form() {
    local host
    start "${hosts[@]}"
    for host in "${hosts[@]}"; do lib_wait '' serves "$host" || return; done
}

# The ids of etcd are compared as strings, because awk would round such large numbers.
status_of() { # HOST: lines "NAME: VALUE", for the term and, on the leader, the leader
    if is_etcd; then
        ctl "$1" endpoint status -w fields | awk '/"RaftTerm"/ { term = $3 } /"MemberID"/ { id = $3 }
            /"Leader"/ { leader = $3 } END { print "term: " term; if (id "" == leader "") print "leader: (this member)" }'
    else
        timeout 20 cat "$cluster/$1/mnt/.fs/status"
    fi
}
highest_term() {
    local host
    for host in "${hosts[@]}"; do ! is_running "$host" || status_of "$host"; done |
        awk '$1 == "term:" && $2 > highest { highest = $2 } END { print highest + 0 }'
}
has_leader() {
    local host
    leader='' followers=()
    for host in "${hosts[@]}"; do
        if status_of "$host" | grep -q '^leader: .*this member'; then leader=$host; else followers+=("$host"); fi
    done
    [ ${#followers[@]} = 2 ]
}
find_leader() { until_true "there is one leader" has_leader || exit 1; }
