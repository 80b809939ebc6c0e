# shellcheck shell=bash
# A container that boots systemd. Its only network is its own loopback. Source tests/script/lib.sh first.
#
#   unpack ARCHIVE      creates its root folder, $root
#   boot, power_off     boot returns when systemd accepts commands, which is before the boot is complete. Its arguments
#                       replace the options of systemd-nspawn for the network and for /dev/fuse
#   inside COMMAND..    runs a command in it
: "${work:?}"
root=$work/root nspawn_pid='' init_pid='' control_groups=()

unpack() { mkdir "$root" && tar -C "$root" -xf "$1"; }
inside() { timeout 120 nsenter --all --target "$init_pid" env -i PATH=/usr/sbin:/usr/bin HOME=/root "$@"; }

# With --keep-unit, the container's systemd manages the control group of systemd-nspawn. Give it one of its own.
make_control_groups() {
    local type place own
    while read -r type place; do
        [ "$type" = cgroup2 ] && own='^0::' || own='^[0-9]*:name=systemd:'
        control_groups+=("$place$(sed -n "s/$own//p" /proc/self/cgroup)/${work##*/}-${root##*/}")
    done < <(findmnt -nr -t cgroup2 -o FSTYPE,TARGET; findmnt -nr -t cgroup -O name=systemd -o FSTYPE,TARGET)
    mkdir "${control_groups[@]}"
}

remove_control_groups() {
    [ ${#control_groups[@]} = 0 ] || find "${control_groups[@]}" -depth -type d -delete
    control_groups=()
}

has_booted() {
    init_pid=$(pgrep -x -P "$nspawn_pid" systemd) && inside systemctl is-active sysinit.target
}

boot() {
    local group
    [ $# -gt 0 ] || set -- --private-network --bind=/dev/fuse
    make_control_groups || exit 1
    (
        for group in "${control_groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs" || exit; done
        exec systemd-nspawn "$@" --register=no --keep-unit --link-journal=no \
            --machine="concordfs-$$-${root##*/}" --directory="$root" --console=read-only --boot
    ) </dev/null >"$work/console" 2>&1 &
    nspawn_pid=$!
    (until_true "the boot" has_booted) && has_booted >/dev/null && return
    cat "$work/console"
    exit 1
}

power_off() {
    [ -n "$nspawn_pid" ] || return 0
    kill "$nspawn_pid" 2>/dev/null
    local status=0
    (until_true "the shutdown" has_ended "$nspawn_pid") || { status=1; kill -9 "${init_pid:-$nspawn_pid}"; }
    wait "$nspawn_pid"
    nspawn_pid='' init_pid=''
    remove_control_groups
    [ $status = 0 ] || exit 1
}
