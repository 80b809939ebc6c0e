# shellcheck shell=bash
# Rollouts with the guide's recipes, to real services.
# shellcheck source=tests/systemd/fleet.sh
. "${here:?}/fleet.sh"
has_status() { member rollout status "$1" | grep -- "$2"; }
running_apps() { [ "$(inside systemctl is-active app@{1,2,3} | grep -cx active)" = "$1" ]; }

configure_nginx
bind_to_mount nginx nginx
begin_fleet
boot_host

say "a typo is published three times, for a service without a check and without ExecReload="
invite app /app/
ends 0 publish /app "exec sleep 1000"
write /etc/systemd/system/app@.service <<END
[Service]
ExecStart=sh /srv/%i/site.conf
Restart=on-failure
END
# Use the guide's --on-change command for sshd, with the name of each service instead.
reload=$(from_guide /etc/concordfs/ssh.conf | grep -o -- '--on-change "[^"]*"')
for number in 1 2 3; do
    mkdir "${root:?}/srv/$number"
    write /etc/concordfs/$number.conf <<END
MOUNTPOINT=/srv/$number
OPTIONS=--join /etc/concordfs/app.inv --name app$number ${reload//ssh/app@$number} --probe "systemctl is-active app@$number"
END
done
must systemctl start concordfs-mount@{1,2,3}
until_true "the services start" running_apps 3
until_true "the hosts report that" has_applied app
ends 0 member rollout set /app --steps 1,100% --bake 2s
for _ in 1 2 3; do
    # The third attempt is delayed by a minute.
    fails_with "--probe failed" publish /app "exec slep 1000" --wait --timeout 3m
    until_true "the undo heals the service" running_apps 3
done
# Each attempt must begin on the host that has failed before, so the other two never see the typo.
is "services that have met the typo" "$(inside journalctl -b -o cat | grep -o '/srv/./site.conf.*slep' | sort -u | wc -l)" 1
ends 0 publish /app "exec sleep 2000" --wait
is "services with the correction" "$(inside pgrep -cfx 'sleep 2000')" 3
must systemctl stop concordfs-mount@{1,2,3}

say "nginx ignores a reload, because a port is in use"
invite web /nginx/
ends 0 publish /nginx "$(site one)"
must systemctl enable --now concordfs-mount@nginx nginx
must systemctl start ssh
until_true "nginx is ready" has_applied web
ends 0 member rollout set /nginx --steps 1,100% --bake 2s
fails_with "nginx has not reloaded" publish /nginx "$(site two) server { listen 22; }" --wait
must systemctl restart nginx
until_true "the confirmed files" serves one

say "a reboot during a bake does not fail the change"
ends 0 member rollout set /nginx --bake 15s
ends 0 publish /nginx "$(site three)"
until_true "the bake" has_status /nginx baking
power_off
boot_host
ends 0 member wait --group web
until_true "the new files" serves three
end_fleet
