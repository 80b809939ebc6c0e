# shellcheck shell=bash
# At boot, members wait for their disk and services for the mount. A disk is a bind mount that waits for the test.
members=/var/lib/concordfs-members

# Each disk requires this unit, which starts only when the test creates /run/disk-is-ready.
write /etc/systemd/system/spin-up.service <<END
[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'until [ -e /run/disk-is-ready ]; do sleep 0.1; done'
END
add_disk() { # mount point
    mkdir -p "${root:?}/disks$1" "$root$1"
    echo "/disks$1 $1 none bind,nofail,x-systemd.requires=spin-up.service 0 0" >>"$root/etc/fstab"
}

# boots_late DISK UNIT: sets up the member of UNIT, and boots with a late DISK.
boots_late() {
    must touch /run/disk-is-ready
    must systemctl daemon-reload
    must systemctl start "$2"
    must sh -c 'echo 8080 >/mnt/cfg/port'
    must systemctl enable app
    power_off
    # concordfs(8) says why the disk of a line of fstab can be busy.
    [[ $2 = *.mount ]] || is "failures of the shutdown" "$(grep -a FAILED "${work:?}/console")" ""
    boot
    until_true "the boot has reached the services" inside systemctl is-active basic.target
    # Without the disk, neither the member nor the service may have started.
    for unit in "$2" app.service; do
        holds "the job of $unit" "$(inside systemctl list-jobs --no-legend "$unit" | xargs)" "$unit start waiting"
    done
    must touch /run/disk-is-ready
    until_true "app reads the file" app_has_read 8080
    until_true "the boot is complete" inside systemctl is-system-running
    is "files below the disk" "$(ls -A "$root$1")" ""
    is "files below the mount" "$(ls -A "$root/mnt/cfg")" ""
}

say "the units wait for the disk of their data folder"
add_disk $members/cfg
add_disk $members/plain
from_guide /etc/concordfs/cfg.conf | grep MOUNTPOINT | write /etc/concordfs/cfg.conf
: | write /etc/concordfs/plain.conf
add_app
copy_from_guide /etc/systemd/system/app.service.d/concordfs.conf
must systemctl enable concordfs-mount@cfg concordfs@plain
boots_late $members/cfg concordfs-mount@cfg.service
becomes_healthy $members/plain
is "files below the other disk" "$(ls -A "$root$members/plain")" ""

say "with a drop-in, also for a disk behind a symbolic link"
must systemctl disable --now concordfs@plain
must systemctl stop concordfs-mount@cfg
must umount $members/cfg $members/plain
: >"$root/etc/fstab"
add_disk /srv
mkdir "$root/disks/srv/cfg" && rmdir "$root$members/cfg" && ln -s /srv/cfg "$root$members/cfg"
copy_from_guide /etc/systemd/system/concordfs-mount@cfg.service.d/disk.conf
boots_late /srv concordfs-mount@cfg.service

say "a line of fstab waits for its disk"
must systemctl disable --now app concordfs-mount@cfg
rm "$root"/etc/concordfs/*.conf "$root"/etc/systemd/system/app.service.d/*
from_guide /etc/fstab >"$root/etc/fstab"
add_disk /var/lib/concordfs
copy_from_guide /etc/systemd/system/app.service.d/concordfs-fstab.conf
boots_late /var/lib/concordfs mnt-cfg.mount
