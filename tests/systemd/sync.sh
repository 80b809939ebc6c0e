# shellcheck shell=bash
# concordfs-sync@ manages a real sshd as in the guide, beside local drop-ins and the files of its package.
# shellcheck source=tests/systemd/fleet.sh
. "${here:?}/fleet.sh"
source=${work:?}/ssh unit=concordfs-sync@sshd
publish_ssh() { member publish "$source" /ssh "$@"; }
set_version() { echo "VersionAddendum $1" >"$source/sshd_config.d/fleet.conf"; }
greets_with() { inside bash -c 'head -n 1 </dev/tcp/127.0.0.1/22' | grep -w "$1"; }
has_settings() { is "$1" "$(inside sshd -T | grep -cx 'permitrootlogin no\|maxauthtries 4')" 2; }
rejections() { inside journalctl -b -o cat -u "concordfs-sync@$1" | grep -c -m 1 "$2"; }

(cd "${root:?}/root" && apt-get -qq download openssh-{server,client,sftp-server}) 2>"$work/output" || wrong "$(cat "$work/output")"
mkdir -p "$source/sshd_config.d"
printf '%s\n' 'Include /etc/ssh/sshd_config.d/*.conf' 'MaxAuthTries 4' | tee "$work/good" >"$source/sshd_config"
set_version one
echo 'PermitRootLogin no' | write /etc/ssh/sshd_config.d/local.conf
copy_from_guide /etc/concordfs/sshd.conf
must systemctl enable ssh $unit
begin_fleet
invite ssh /ssh/
ends 0 publish_ssh

say "a first start without a member delays neither logins nor sshd"
ends 0 member stop
boot_host
until_true "sshd" greets_with SSH
until_true "logins" inside systemctl is-active systemd-user-sessions
start_member
until_true "the published files" greets_with one
has_settings "local and published settings"
becomes_healthy /etc/ssh

say "the package of sshd is reinstalled"
must sh -c 'DEBIAN_FRONTEND=noninteractive dpkg -i /root/openssh-*.deb'
has_settings "the settings after that"
set_version two
ends 0 publish_ssh --wait
until_true "the next change" greets_with two

say "an upgrade and a crash restart the client"
old=$(property $unit MainPID)
has_restarted() { ! has_property $unit MainPID "$old" && has_property $unit SubState running; }
must dpkg -i /concordfs.deb
until_true "the upgrade" has_restarted
old=$(property $unit MainPID)
must kill -9 "$old"
until_true "the restart" has_restarted

say "a bad change stops at the first affected host"
add_host() { # name, paths, checked file
    write "/etc/concordfs/$1.conf" <<END
DIRECTORY=/srv/$1
PATHS=$2
OPTIONS=--join /etc/concordfs/ssh.inv --name $1 --check "sshd -t -f /srv/$1/$3"
END
    must systemctl start "concordfs-sync@$1"
}
echo '# nothing' >"$source/extra"
ends 0 publish_ssh
add_host second sshd_config sshd_config
add_host unaffected extra extra
until_true "all hosts report" has_applied ssh
ends 0 member rollout set /ssh --steps 1,100% --bake 1s
# A host that has failed is the first of the next rollout. So the host "unaffected" is made to fail
# now. It does not use sshd_config, and its success must not let the next bad change pass the step.
echo 'Misspelt yes' >"$source/extra"
fails_with "rejected by --check" publish_ssh --wait
echo '# nothing' >"$source/extra"
echo 'Nonsense yes' >>"$source/sshd_config"
fails_with "rejected by --check" publish_ssh --wait
is "hosts that have met it" $(($(rejections sshd Nonsense) + $(rejections second Nonsense))) 1
rm "$source/sshd_config"
fails_with "sshd_config" publish_ssh --wait
silent "the installed file" cmp "$work/good" "$root/etc/ssh/sshd_config"
must systemctl stop concordfs-sync@{second,unaffected}

say "a boot without a member repairs a file, and reloads a service that waits for the unit"
printf '[Unit]\nAfter=%s.service\n' $unit | write /etc/systemd/system/ssh.service.d/after.conf
power_off
ends 0 member stop
echo 'Nonsense yes' >>"$root/etc/ssh/sshd_config"
boot_host
until_true "sshd" greets_with two
start_member
until_true "the reload has succeeded" has_applied ssh
becomes_healthy /etc/ssh

say "a conf file without DIRECTORY fails once, and the files outlast the package"
echo 'OPTIONS=--join /etc/concordfs/ssh.inv' | write /etc/concordfs/wrong.conf
ends 1 inside systemctl start concordfs-sync@wrong
is "the wrong unit" "$(property concordfs-sync@wrong SubState)" failed
must dpkg --remove concordfs
is "the unit" "$(property $unit ActiveState)" inactive
has_settings "the settings without concordfs"
end_fleet
