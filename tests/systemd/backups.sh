# shellcheck shell=bash
# The timer saves backups, and the service keeps as many as the conf file says.
# Prints the serial numbers of the backups in a folder.
backups_in() { find "${root:?}$1" -mindepth 1 -printf '%f\n' | cut -d - -f 3 | sort | xargs; }
has_kept_two() { [[ $(backups_in /srv/backup) =~ ^[0-9]+\ [0-9]+$ && $(backups_in /srv/backup) != 000001* ]]; }

say "the service works without settings"
from_guide /etc/concordfs/cfg.conf | grep MOUNTPOINT | write /etc/concordfs/cfg.conf
must systemctl start concordfs-mount@cfg
must sh -c 'echo 8080 >/mnt/cfg/port'
silent "mistakes in the units" inside systemd-analyze verify --man=no concordfs-backup@cfg.timer concordfs-backup@cfg.service
holds "the status before" "$(output_of concordfs status)" "last backup: never"
must systemctl start concordfs-backup@cfg
is "the default folder" "$(stat -c %a "$root/var/backups/concordfs") $(backups_in /var/backups/concordfs)" "700 000001"
holds "the status afterwards" "$(output_of concordfs status)" "last backup: 2"

say "a missing folder fails the service"
printf 'BACKUP_FOLDER=/srv/backup\r\nBACKUP_KEEP=2\r\n' >>"$root/etc/concordfs/cfg.conf"
ends 1 inside systemctl start concordfs-backup@cfg
until_true "the reason in the journal" journal_has concordfs-backup@cfg info 'No such file or directory: "/srv/backup"'
mkdir "$root/srv/backup"

say "the timer is daily, and starts the service"
must systemctl enable --now concordfs-backup@cfg.timer
holds "the schedule" "$(property concordfs-backup@cfg.timer TimersCalendar)" "*-*-* 00:00:00"
write /etc/systemd/system/concordfs-backup@cfg.timer.d/often.conf <<END
[Timer]
OnCalendar=*:*:0/3
RandomizedDelaySec=0
AccuracySec=100ms
END
must systemctl daemon-reload
must systemctl restart concordfs-backup@cfg.timer
until_true "the first of three backups is removed" has_kept_two
until_true "the journal" journal_has concordfs-backup@cfg info "Removed /srv/backup/concordfs-"
must systemctl stop concordfs-backup@cfg.timer
until_true "the last run has succeeded" has_property concordfs-backup@cfg ActiveState inactive

say "a file comes back, and an upgrade leaves the mounted backup alone"
must rm /mnt/cfg/port
must mkdir /mnt/old
# shellcheck disable=SC2016
must sh -c 'concordfs snapshot mount "$(ls /srv/backup/* | tail -n 1)" /mnt/old && cp /mnt/old/port /mnt/cfg'
is "the file" "$(inside cat /mnt/cfg/port)" 8080
is "what an upgrade says about it" "$(output_of dpkg -i /concordfs.deb | grep /mnt/old)" ""
must concordfs umount /mnt/old

say "removing the package stops the timer, and keeps the backups"
must systemctl start concordfs-backup@cfg.timer
must dpkg -P concordfs
is "the timer" "$(property concordfs-backup@cfg.timer ActiveState)" inactive
is "the default folder" "$(backups_in /var/backups/concordfs)" 000001
