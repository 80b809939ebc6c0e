# shellcheck shell=bash disable=SC2016,SC2154
# The section "Containers" of the guide. The member and the host's client mount have a network of their own.
power_off
unshare --net sh -c 'ip link set lo up && exec sleep 600' &
network=$!
on_host() { nsenter --net --target "$network" "$program" "$@"; }
# shellcheck disable=SC2317
end_host() {
    power_off
    umount -l "$work/app" 2>/dev/null
    kill "$network"
}
trap 'end_host; clean_up' EXIT
# binds_of NAME: the options of the guide's command for that container that bind a file.
binds_of() { grep "^systemd-nspawn .*/machines/$1 " "$SRCDIR/contrib/doc/services.md" | grep -o -- '--bind[^ ]*' | sed "s|/srv/app|$work/app|"; }
port_is() { [ "$(inside cat /etc/app/port)" = "$1" ]; }
publish() { c put --data "$work/source" /app/port "$1" >/dev/null && until_true "the container reads $1" port_is "$1"; }
invite() { c host invite web --prefix /app/ --uses 2 --data "$work/source" >"$work/web.inv"; }
has_field() { inside grep -x "$1" /etc/app/.fs/status; }

say "a client mount on the host is bound into a container"
until_true "the network" grep -qx sleep "/proc/$network/comm"
ends 0 on_host serve --data "$work/source" --listen-hosts 127.0.0.1:2382
until_true "an invitation" invite
mkdir "$work/app"
ends 0 on_host mount --join "$work/web.inv" --data "$work/copy" "$work/app"
boot --private-network "$(binds_of app)"
publish 1
must systemd-run --unit reader -p Type=exec -p StandardInput=file:/etc/app/port sleep infinity
held=/proc/$(property reader MainPID)/fd/0

say "it survives a crash and an upgrade of the daemon"
kill -9 "$(pid_of copy)"
until_true "the restart" has_field "restarts: 1"
is "the open file" "$(output_of cat "$held")" 1
ends 0 on_host upgrade "$work/app"
until_true "the upgrade" has_field "upgrades: 1"
is "the open file" "$(output_of cat "$held")" 1
publish 2
power_off
ends 0 c umount "$work/app"

say "the daemon runs in a container of its own"
boot --network-namespace-path="/proc/$network/ns/net" "$(binds_of own)"
write /etc/concordfs/web.inv <"$work/web.inv"
printf 'MOUNTPOINT=/etc/app\nOPTIONS=--join /etc/concordfs/web.inv\n' | write /etc/concordfs/app.conf
must systemctl start concordfs-mount@app
publish 3
must bash -c 'kill -9 "$(cat /var/lib/concordfs-members/app/lock)"'
until_true "the restart" has_field "restarts: 1"
must concordfs upgrade /etc/app
publish 4
must concordfs health /etc/app
is "its mount on the host" "$(findmnt -n "$root/etc/app")" ""

ends 0 c stop "$work/source"
end_host
trap 'power_off; clean_up' EXIT
