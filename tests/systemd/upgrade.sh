# shellcheck shell=bash
# A package upgrade and a crash keep the mounts of a unit, of fstab and of a client, and their open files.
unit=concordfs-mount@cfg mounts="/mnt/cfg /mnt/fstab /mnt/client"
field() { output_of sed -n "s/^$2: //p" "$1/.fs/status"; }
daemon_of() { output_of cat "$(field "$1" data)/lock"; }
reads_so_far() { inside cat /run/reads | wc -l; }
reads_on() { [ "$(reads_so_far)" -gt "$1" ]; }

say "three mounts, and a service that holds a file and a bind mount of each"
must mkdir /mnt/fstab /mnt/client
printf 'MOUNTPOINT=/mnt/cfg\nOPTIONS=--listen-hosts 127.0.0.1:2390\n' | write /etc/concordfs/cfg.conf
echo "concordfs:/ /mnt/fstab concordfs data=/var/lib/other,_netdev,nofail 0 0" | write /etc/fstab
printf 'MOUNTPOINT=/mnt/client\nOPTIONS=--join /etc/web.inv\n' | write /etc/concordfs/client.conf
must systemctl daemon-reload
must systemctl start $unit mnt-fstab.mount
must sh -c 'mkdir /mnt/cfg/app /mnt/fstab/app && echo 8080 | tee /mnt/cfg/app/port /mnt/fstab/app/port'
until_true "an invitation" inside sh -c 'concordfs host invite web --prefix / --data /mnt/cfg >/etc/web.inv'
must systemctl start concordfs-mount@client
write /usr/local/bin/reader <<'END'
exec 3</run/cfg/port 4</run/fstab/port 5</run/client/port 2>>/run/reads
flock 3
while sleep 0.05; do cat /dev/fd/[345] /run/{cfg,fstab,client}/port | xargs >>/run/reads; done
END
must systemd-run --unit reader -p "BindPaths=/mnt/cfg/app:/run/cfg /mnt/fstab/app:/run/fstab /mnt/client/app:/run/client" \
    bash /usr/local/bin/reader
until_true "the service reads" reads_on 0
main=$(property $unit MainPID)
is "the main process" "$main" "$(field /mnt/cfg keeper)"

say "the package is upgraded"
(cd "$BUILDDIR" && "$SRCDIR/contrib/debian/build" 1.1 "${root:?}" >/dev/null) || wrong "the next package"
must sh -c 'dpkg -i /concordfs_1.1_*.deb'
for mount in $mounts; do
    is "upgrades of $mount" "$(field "$mount" upgrades)" 1
    for process in "$(daemon_of "$mount")" "$(field "$mount" keeper)"; do
        is "the program of $mount" "$(output_of readlink "/proc/$process/exe")" /usr/bin/concordfs
    done
done

say "systemd reloads the line of fstab, and mount(8) finds the helper without one"
must systemctl reload mnt-fstab.mount
must mount -o remount,noexec /mnt/cfg
holds "the flags" "$(output_of findmnt -n -o OPTIONS /mnt/cfg)" noexec

say "the daemons are killed"
for mount in $mounts; do
    must bash -c "kill -9 $(daemon_of "$mount")"
    is "restarts of $mount" "$(field "$mount" restarts)" 1
done
until_true "the service goes on" reads_on "$(($(reads_so_far) + 2))"
# Every round has read three open files and three paths, and no error was appended.
is "what it has read" "$(inside sort -u /run/reads)" "8080 8080 8080 8080 8080 8080"
is "its lock" "$(output_of sh -c 'flock -n /mnt/cfg/app/port true; echo $?')" 1
is "the unit" "$(property $unit MainPID) $(property $unit NRestarts)" "$main 0"
until_true "the journal" journal_has $unit warning "restarting it"

must systemctl stop reader concordfs-mount@client $unit mnt-fstab.mount
is "what is left" "$(output_of findmnt -n -t fuse.concordfs)$(output_of systemctl list-units --failed --no-legend 'concordfs*')" ""
