# shellcheck shell=bash
# The units work with the RPM package, and its scripts treat them as those of the Debian package do.
sh -c '. "$0" && need rpm' "$SRCDIR/contrib/lib.sh" || wrong "there is no rpm"
MAKEFLAGS='' make -s -C "$BUILDDIR" static >/dev/null || wrong "make static"
for version in 2.0 2.1; do
    (cd "$BUILDDIR" && DEBFULLNAME=test DEBEMAIL=test@example.org "$SRCDIR/contrib/release/rpm" $version "${root:?}" >/dev/null) ||
        wrong "the RPM package"
done
# Here, /bin/sh is not from an RPM package.
install_rpm() { must sh -c "rpm --upgrade --nodeps /concordfs-static-$1-*.rpm"; }
states() { output_of systemctl is-active concordfs@plain concordfs-mount@cfg concordfs-backup@cfg.timer | xargs; }
must dpkg --purge concordfs

say "the units of the RPM package"
install_rpm 2.0
: | write /etc/concordfs/plain.conf
echo MOUNTPOINT=/mnt/cfg | write /etc/concordfs/cfg.conf
must systemctl enable --now concordfs@plain concordfs-mount@cfg concordfs-backup@cfg.timer
becomes_healthy /var/lib/concordfs-members/plain
must sh -c 'echo 8080 >/mnt/cfg/port'
must systemctl start concordfs-backup@cfg

say "its upgrade"
before=$(property concordfs@plain MainPID)
install_rpm 2.1
holds "the mount" "$(output_of concordfs status /mnt/cfg)" 'upgrades: 1'
[ "$(property concordfs@plain MainPID)" != "$before" ] || wrong "the member without a mount was not restarted"
is "the units" "$(states)" "active active active"

say "its removal"
must rpm --erase concordfs-static
# The removal stops the member without a mount and the backup timer. It leaves the mount running on
# purpose (contrib/debian/prerm), so its files stay readable until it is unmounted.
is "the units" "$(states)" "inactive active inactive"
is "the file" "$(output_of cat /mnt/cfg/port)" 8080
is "backups" "$(inside ls /var/backups/concordfs | wc -l)" 1
