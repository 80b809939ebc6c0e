# shellcheck shell=bash
# The units and fstab work with the archive of "make dist-static" instead of the package.
MAKEFLAGS='' make -s -C "$BUILDDIR" static >/dev/null || wrong "make static"
tar -C "${root:?}/root" -xf "$(cd "$BUILDDIR" && "$SRCDIR/contrib/static/pack" 1.0 "${work:?}")"
install_archive() { inside sh -c '/root/concordfs-*/install'; }
installed=/usr/local/bin/concordfs

say "the archive does not mix with the package"
fails_with "the package concordfs or concordfs-static is installed" install_archive
must dpkg --purge concordfs
ends 0 install_archive

say "the units"
: | write /etc/concordfs/plain.conf
echo MOUNTPOINT=/mnt/cfg | write /etc/concordfs/cfg.conf
must systemctl enable --now concordfs@plain concordfs-mount@cfg
until_true "plain is healthy" inside $installed health /var/lib/concordfs-members/plain
must sh -c 'echo 8080 >/mnt/cfg/port'
must systemctl start concordfs-backup@cfg
is "backups" "$(inside ls /var/backups/concordfs | wc -l)" 1

say "an upgrade"
holds "the installation" "$(install_archive)" "concordfs upgrade"
must $installed upgrade /mnt/cfg
is "the program" "$(inside readlink "/proc/$(inside cat /var/lib/concordfs-members/cfg/lock)/exe")" $installed
must systemctl disable --now concordfs-mount@cfg

say "fstab"
echo 'concordfs:/ /mnt/cfg concordfs data=/var/lib/concordfs-members/cfg 0 0' | write /etc/fstab
must mount /mnt/cfg
is "the file" "$(inside cat /mnt/cfg/port)" 8080

say "a package takes the place of the archive, also at the next boot"
must dpkg -i /concordfs.deb
holds "the warning" "$(cat "$work/output")" 'run "./install --remove"'
must sh -c '/root/concordfs-*/install --remove'
power_off
boot
for member in plain cfg; do
    becomes_healthy /var/lib/concordfs-members/$member
    is "the program of $member" "$(inside readlink "/proc/$(inside cat /var/lib/concordfs-members/$member/lock)/exe")" /usr/bin/concordfs
done
