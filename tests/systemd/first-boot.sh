# shellcheck shell=bash
# A new image with the guide's recipes for nginx and sshd boots while its mounts fail or hang. Users can log in all the same.
# shellcheck source=tests/systemd/fleet.sh
. "${here:?}/fleet.sh"
logs_in() { inside ssh -o BatchMode=yes -o StrictHostKeyChecking=no -i /root/key guest@127.0.0.1 "$@"; }
has_settings() { logs_in env | grep -x SOURCE=cluster; }
accepts_logins() {
    until_true "a user logs in" logs_in true
    until_true "the console" inside systemctl is-active getty.target
}

must useradd -m -p '*' guest
must ssh-keygen -q -t ed25519 -N '' -f /root/key
write /home/guest/.ssh/authorized_keys <"${root:?}/root/key.pub"
configure_nginx
copy_from_guide /etc/systemd/system/nginx.service.d/concordfs.conf
copy_from_guide /etc/concordfs/ssh.conf
copy_from_guide /etc/systemd/system/ssh.service.d/concordfs.conf
copy_from_guide /etc/systemd/system/concordfs-mount@ssh.service.d/reload.conf
must systemctl enable nginx ssh concordfs-mount@nginx concordfs-mount@ssh
begin_fleet
invite web /nginx/
invite ssh /ssh/
ends 0 publish /nginx "$(site one) include /etc/nginx/local;"
ends 0 publish /ssh "SetEnv SOURCE=cluster"

say "a first boot without members"
ends 0 member stop
boot_host
accepts_logins
until_true "the boot ends" inside systemctl is-active multi-user.target
is "nginx" "$(property nginx ActiveState)" inactive
power_off

say "a first boot on which the check of nginx fails"
start_member
boot_host
accepts_logins
until_true "sshd has the cluster's settings" has_settings
until_true "the reason" journal_has concordfs-mount@nginx err "/etc/nginx/local"
is "hosts in the list" "$(member host list | grep -cw -e web -e ssh)" 2

say "the unit repeats the check"
: | write /etc/nginx/local
until_true "nginx starts" serves one
until_true "the boot is complete" inside systemctl is-system-running

say "a service without a drop-in starts after a slow mount and stops before it, while another mount hangs"
must systemctl disable nginx
rm "$root/etc/systemd/system/nginx.service.d/concordfs.conf"
must systemctl enable nginx
printf '[Service]\nExecStartPre=sleep 2\n' | write /etc/systemd/system/concordfs-mount@nginx.service.d/slow.conf
printf '[Service]\nExecStopPost=sh -c "sleep 1; ls /etc/nginx/conf.d >/root/at-stop"\n' |
    write /etc/systemd/system/nginx.service.d/stop.conf
printf '[Service]\nExecStartPre=sh -c "until [ -e /run/go ]; do sleep 0.2; done"\n' |
    write /etc/systemd/system/concordfs-mount@ssh.service.d/hang.conf
power_off
boot_host
accepts_logins
until_true "nginx has its files" serves one
must touch /run/go
until_true "sshd gets the settings of the late mount" has_settings
end_fleet
is "the files when nginx had stopped" "$(cat "$root/root/at-stop")" site.conf
