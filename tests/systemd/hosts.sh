# shellcheck shell=bash
# Several containers on a bridge of their own. The Nth has the address 10.0.0.N, and all can use ssh to each other as root.
#
#   begin_hosts HOST..      powers the single container off, and creates the hosts' files, without concordfs
#   select_host HOST        makes it the container of container.sh and system.sh
#   boot_host HOST [OPTION..], power_off_host HOST, end_hosts
: "${work:?}" "${archive:?}"
declare -A network_of=() state_of=()
selected_host=''

# container.sh has the state of one container in global variables. Saves them for the previous host, and loads those of
# HOST.
select_host() {
    [ -z "$selected_host" ] || state_of[$selected_host]=$(declare -p nspawn_pid init_pid control_groups | sed 's/^declare/& -g/')
    selected_host=$1 root=$work/host-$1 nspawn_pid='' init_pid='' control_groups=()
    eval "${state_of[$1]-}"
}
boot_host() {
    select_host "$1"
    boot --network-namespace-path="/proc/${network_of[$1]}/ns/net" --capability=CAP_NET_ADMIN --bind=/dev/fuse "${@:2}"
}
power_off_host() { select_host "$1" && power_off; }

add_network() { # NAME COMMAND
    unshare --net sleep 1800 &
    network_of[$1]=$!
    until_true "the network of $1" grep -qx sleep "/proc/$!/comm"
    configure_network "$@"
}
configure_network() { ends 0 nsenter --net --target "${network_of[$1]}" sh -ec "$2"; }

add_host() { # HOST NUMBER
    select_host "$1"
    unpack "$archive" || exit 1
    echo "$1" | write /etc/hostname
    write /etc/hosts <"$work/names"
    cp -a "$work/hosts-ssh/." "$root/root/.ssh"
    add_network "$1" "ip link add eth0 up type veth peer name to-$1 netns ${network_of[hub]}
        ip address add 10.0.0.$2/24 dev eth0; ip link set lo up"
    configure_network hub "ip link set to-$1 master bridge up"
}

begin_hosts() {
    local number
    host_names=("$@")
    must ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
    cp -a "$root/root/.ssh" "$work/hosts-ssh"
    cp "$work/hosts-ssh/id_ed25519.pub" "$work/hosts-ssh/authorized_keys"
    echo "* $(<"$root/etc/ssh/ssh_host_ed25519_key.pub")" >"$work/hosts-ssh/known_hosts"
    power_off
    trap 'end_hosts; clean_up' EXIT
    printf '%s\n' "$@" | awk 'BEGIN { print "127.0.0.1 localhost" } { print "10.0.0." NR, $0 }' >"$work/names"
    add_network hub 'ip link add name bridge up type bridge'
    for number in $(seq $#); do add_host "${!number}" "$number"; done
}

end_hosts() {
    local host
    trap 'power_off; clean_up' EXIT
    kill "${network_of[@]}"
    # power_off exits if a host hangs, so all get their signal first.
    for host in "${host_names[@]}"; do select_host "$host" && kill "$nspawn_pid" 2>/dev/null; done
    for host in "${host_names[@]}"; do power_off_host "$host" && rm -rf --one-file-system "$root"; done
    root=$work/root
}
