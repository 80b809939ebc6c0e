# shellcheck shell=bash
# A member outside the container, so that it outlasts the container's reboots and firewall. Each has a network namespace, and a
# virtual cable joins only these two.
#
#   begin_fleet, end_fleet   begin_fleet powers the container off, and starts the member
#   boot_host                boots the container
#   start_member;  member COMMAND..
#   invite GROUP PREFIX      writes /etc/concordfs/GROUP.inv
#   publish PREFIX TEXT OPTION..   makes TEXT the content of the prefix's only file, site.conf
: "${work:?}" "${program:?}"
in_network() { nsenter --net --target "$@"; }
member() { c "$@" --data "$work/member"; }
start_member() { ends 0 in_network "$member_network" "$program" serve --data "$work/member" --listen-hosts 10.0.0.1:2382; }
boot_host() { boot --network-namespace-path="/proc/$host_network/ns/net" --capability=CAP_NET_ADMIN --bind=/dev/fuse; }
invite() {
    until_true "an invitation" write_invitation "$@"
    install -m 600 "$work/$1.inv" "${root:?}/etc/concordfs"
}
write_invitation() { (umask 077 && member host invite "$1" --prefix "$2" --uses 9 >"$work/$1.inv"); }
publish() { mkdir -p "$work/files" && echo "$2" >"$work/files/site.conf" && member publish "$work/files" "$1" "${@:3}"; }
has_applied() { member wait --group "$1" --timeout 2s; }
site() { echo "server { listen 80; return 200 $1; }"; }
serves() { [ "$(inside curl -s 127.0.0.1)" = "$1" ]; }

set_address() { in_network "$1" sh -c "ip link set lo up && ip link set cable up && ip address add $2/24 dev cable"; }
begin_fleet() {
    local network
    power_off
    unshare --net sleep 1800 &
    member_network=$!
    unshare --net sleep 1800 &
    host_network=$!
    trap 'end_fleet; clean_up' EXIT
    # When unshare has become sleep, its namespace exists.
    for network in "$member_network" "$host_network"; do until_true "the network" grep -qx sleep "/proc/$network/comm"; done
    ends 0 in_network "$member_network" ip link add cable type veth peer name cable netns "$host_network"
    ends 0 set_address "$member_network" 10.0.0.1
    ends 0 set_address "$host_network" 10.0.0.2
    start_member
}

end_fleet() {
    trap 'power_off; clean_up' EXIT
    member stop
    rm -rf "$work/member"
    kill "$member_network" "$host_network"
    power_off
}
