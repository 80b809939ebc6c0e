# shellcheck shell=bash
# Commands find the members of the units, which log to the journal and accept conf files from Windows.
members=/var/lib/concordfs-members

say "commands find the only member, also while it is stopped"
# As a Windows editor saves it: with a byte order mark, and CR LF.
printf '\357\273\277OPTIONS=--name first \\\r\n    --listen 127.0.0.1:2380\r\n' | write /etc/concordfs/one.conf
: | write /etc/concordfs/never-started.conf
must systemctl start concordfs@one
until_true "one is healthy" inside concordfs health
holds "the options after a byte order mark" "$(output_of concordfs member list | xargs)" "first 127.0.0.1:2380"
until_true "the journal of concordfs@" journal_has concordfs@one notice..notice "listening for other members"
must systemctl stop concordfs@one
holds "a stopped member" "$(output_of concordfs status)" "\"$members/one\" is stopped"
must concordfs wal dump
must concordfs conflicts
must systemctl start concordfs@one

say "export is accepted, and a line that systemd would drop fails the unit once"
must systemctl stop concordfs@one
printf '%s\n' 'set -a' 'export OPTIONS=--listen-metrics 127.0.0.1:2381' | write /etc/concordfs/one.conf
must systemctl start concordfs@one
until_true "the exported option" inside curl -fs 127.0.0.1:2381/metrics
for line in '--name b' 'OPTIONS+=--name b' PATH=redis/ 'OPTIONS="--name" "b"' $'A=caf\351'; do
    printf '%s\n' "$line" | write /etc/concordfs/wrong.conf
    inside systemctl start concordfs@wrong
    until_true "the unit fails with $line" has_property concordfs@wrong SubState failed
    is "its data" "$(inside ls -A $members/wrong)" ""
    must systemctl reset-failed concordfs@wrong
done
until_true "the reason" journal_has concordfs@wrong err 'line 1 of "/etc/concordfs/wrong.conf" sets PATH'
must rm -r /etc/concordfs/wrong.conf $members/wrong

say "several members are an error"
: | write /etc/concordfs/two.conf
must systemctl start concordfs@two
becomes_healthy $members/two
for command in status recover; do
    holds "$command" "$(output_of concordfs $command)" "name one with --data: \"$members/one\", \"$members/two\""
done

say "a mount point names its member, also while it is unmounted"
printf '\357\273\277MOUNTPOINT=/mnt/cfg\r\nOPTIONS=--name third\r\n' | write /etc/concordfs/cfg.conf
must systemctl start concordfs-mount@cfg
holds "the mounted member" "$(output_of concordfs status /mnt/cfg)" "data: $members/cfg"
until_true "the journal of concordfs-mount@" journal_has concordfs-mount@cfg info..info 'serving "/mnt/cfg"'
must systemctl stop concordfs-mount@cfg
is "mounts after the stop" "$(inside findmnt -n /mnt/cfg)" ""
holds "the unmounted member" "$(output_of concordfs status /mnt/cfg)" "no member runs on \"$members/cfg\""
must concordfs wal dump /mnt/cfg

say "one unit takes a member over from the other"
must systemctl start concordfs@cfg
becomes_healthy /mnt/cfg
must systemctl start concordfs-mount@cfg
must systemctl stop concordfs-mount@cfg

say "a drop-in with a command that forks"
write /etc/systemd/system/concordfs-mount@cfg.service.d/own.conf <<END
[Service]
ExecStart=
ExecStart=/usr/bin/concordfs mount --data $members/cfg /mnt/cfg
END
must systemctl daemon-reload
must systemctl start concordfs-mount@cfg
is "the main process" "$(property concordfs-mount@cfg MainPID)" "$(inside cat $members/cfg/lock)"
must concordfs health /mnt/cfg
is "failed units" "$(output_of systemctl list-units --failed --plain --no-legend 'concordfs*')" ""
