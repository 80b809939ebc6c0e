# shellcheck shell=bash
# Runs the commands of a Markdown page and checks their output. It adds to tests/lib.sh, and is sourced first.
#
#   need_network             skips the test if it cannot create namespaces
#   make_hosts HOST..        creates the hosts for prompts such as "a$ "
#   make_cluster             creates hosts a, b and c as voters on /mnt/cfg, with the file "port", as deploy.md does
#   make_etc HOST            gives the host an /etc of its own, with little more than the users
#   on HOST COMMAND          runs a shell command on a host
#   run_page FILE [SECTION]  runs FILE, or its section "## SECTION"; the first wrong command ends the test
#   page_command, page_block, page_span   print a part of a page, for a test that runs it with "on"; see page.sh
#   finish_page COUNT        ends the test; fails if fewer commands ran, or if a mount is left outside the hosts
#
# Only "console" fences are run. A line that begins with a prompt is a command, continued after a trailing "\". The
# lines up to the next command are its complete output, in which "..." matches any text; only man pages use that. A
# command that has no output on the page must also exit with 0. Values that vary from run to run, which guide-values.sed
# lists, match any value of their form, except in a file that "cat" prints. A page shows the user as root, with the home
# folder /root.
#
# Commands have no terminal, unless the test sets guide_runner=with_terminal.
#
# Commands after "$ " run in the shell of the test, in a new home folder. A command after "a$ " runs in a new shell on
# host a. The Nth host has the addresses 10.0.0.N, 10.1.0.N and 10.2.0.N, and its own name, home folder, /mnt and
# /var/lib. "ssh HOST COMMAND" works between hosts. Their network is not connected to that of the machine.
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"

need_network() {
    local error
    need_root
    need_command ip nsenter unshare
    error=$(unshare --net sh -c 'ip link add name b type bridge && ip link add name v type veth' 2>&1) ||
        skip "no network namespaces: $error"
}
need_fuse
need_program

make_work "${0##*/}"
# FLEET: there may be other fleets on this machine.
export BUILDDIR HOME=$work PATH=${program%/*}:$PATH FLEET=$work/fleet
unset XDG_STATE_HOME "${!CONCORDFS_@}" "${!ETCDCTL_@}" http_proxy https_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY all_proxy
cd "$work" || exit 1
host_names=() hub_pid=''

mounts() { awk -v below="$work/" 'index($5, below) == 1 { print $5 }' /proc/self/mountinfo; }
clean_up() { # [STATUS]
    local host mount
    cd /
    [ ! -d "$FLEET" ] || { keep_logs "$FLEET"; "$SRCDIR/contrib/fleet" down; }
    for mount in $(mounts); do concordfs umount -l "$mount" || umount -l "$mount"; done
    # A killed daemon can remain in the kernel, so members are stopped first.
    for host in "${host_names[@]}"; do
        on "$host" 'findmnt -nr -t fuse.concordfs -o TARGET | grep ^/mnt/ | xargs -rn1 concordfs stop' >/dev/null 2>&1
    done
    await_exits "$work"
    [ -z "$hub_pid" ] || { kill -9 "$hub_pid" && wait "$hub_pid"; } 2>/dev/null
    end_work "$@"
}
trap 'clean_up $?' EXIT

# --- hosts ---

# The hub has the bridge between the hosts and their common PID namespace: all their processes end with it.
# It drops its private copies of the machine's concordfs mounts, because commands look for the only mount of a host.
in_hub() {
    local ns=/proc/$hub_pid/ns
    nsenter --net="$ns/net" --mount="$ns/mnt" --pid="$ns/pid_for_children" "$@"
}
on() { in_hub "$work/bin/ssh" "$@"; }
make_hub() {
    # shellcheck disable=SC2016
    unshare --net --mount --propagation private --pid --kill-child --mount-proc bash -ec '
        findmnt -nl -t fuse.concordfs -o TARGET | tac | xargs -rd "\n" umount -cil || :
        ip link add name bridge up type bridge
        touch "$1"
        sleep 900 & wait' - "$work/hub" &
    hub_pid=$!
    until_true "the hub starts" test -e "$work/hub" || exit 1
}
make_host() { # HOST NUMBER
    local folder=$work/hosts/$1
    mkdir -p "$folder"/{home,mnt,lib}
    # shellcheck disable=SC2016
    in_hub unshare --net --mount --uts bash -ec '
        mount --bind "$3/mnt" /mnt
        mount --bind "$3/lib" /var/lib
        hostname "$1"
        ip link add name eth0 up type veth peer name "to-$1" netns 1
        for network in 0 1 2; do ip address add "10.$network.0.$2/24" dev eth0; done
        ip link set dev lo up
        sleep 900 &
        echo $! >"$3/pid"' - "$1" "$2" "$folder" || die "host $1 does not start"
    in_hub ip link set dev "to-$1" master bridge up || die "host $1 has no network"
    host_names+=("$1")
}
make_hosts() {
    local host
    need_network
    # A copy, because the build folder may be below /mnt or /var/lib.
    install -D "$program" "$work/bin/concordfs"
    install -t "$work/bin" "$SRCDIR"/contrib/scripts/*
    cat >"$work/bin/ssh" <<END
#!/bin/bash
export HOME="$work/hosts/\$1/home" PATH="$work/bin:\$PATH"
exec nsenter --target "\$(<"$work/hosts/\$1/pid")" --net --mount --uts bash -c "cd; \${*:2}"
END
    chmod +x "$work/bin/ssh"
    make_hub
    for host in "$@"; do make_host "$host" $((${#host_names[@]} + 1)); done
}
make_etc() {
    local etc=$work/hosts/$1/etc
    mkdir -p "$etc"
    cp -a /etc/{passwd,group,nsswitch.conf,ld.so.cache,alternatives} "$etc"
    tr -d - </proc/sys/kernel/random/uuid >"$etc/machine-id"
    on "$1" "mount --bind '$etc' /etc" || die "host $1 gets no /etc"
}
make_cluster() {
    make_hosts a b c
    local host join='mkdir /mnt/cfg && ssh a concordfs member invite | concordfs mount --join - /mnt/cfg'
    on a 'mkdir /mnt/cfg && concordfs mount --listen 10.0.0.1:2380 /mnt/cfg' || die "a does not start"
    for host in b c; do on $host "$join" || die "$host does not join"; done
    until_true "three voters" on c 'concordfs member list | grep -c " voter" | grep -x 3' || exit 1
    on a 'echo 8080 >/mnt/cfg/port && ssh c cat /mnt/cfg/port' || die "the cluster does not serve"
}

# --- pages ---

# shellcheck source=tests/script/page.sh
. "$SRCDIR/tests/script/page.sh"
finish_page() {
    [ -z "$(mounts)" ] || die "the page leaves its mount behind"
    [ ! -e "$FLEET" ] || die "the page leaves its fleet behind"
    [ "$command_count" -ge "$1" ] || die "$command_count commands ran, expected at least $1"
    echo "$command_count commands passed"
    exit $((failures > 0))
}
