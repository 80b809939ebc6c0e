# shellcheck shell=bash
# An administrator switches between the packages concordfs and concordfs-static, as in install.md, and upgrades the static one.
MAKEFLAGS='' make -s -C "$BUILDDIR" static >/dev/null || wrong "make static"
for version in 2.0 2.1; do
    (cd "$BUILDDIR" && "$SRCDIR/contrib/debian/build" --static $version "${root:?}" >/dev/null) || wrong "the static package"
done
static_package() { (cd "$root" && echo "./concordfs-static_$1"_*.deb); }
daemon_of() { inside cat "/var/lib/concordfs-members/$1/lock"; }
kind_of() { if inside grep -q 'libleveldb' "/proc/$(daemon_of "$1")/maps"; then echo dynamic; else echo static; fi; }
stopped_units() { tr -d '\r' <"${work:?}/output" | sed -n 's/.*run: systemctl start //p' | xargs; }
stopped='concordfs@plain.service concordfs-backup@cfg.timer'

switch_to() { # FILE KIND
    fails_with conflict inside dpkg -i "$1"
    must apt install -y "$1"
    is "the units to start" "$(stopped_units)" "$stopped"
    holds "the advice for mounts" "$(cat "$work/output")" 'run "concordfs upgrade DIR"'
    is "the mount's unit" "$(property concordfs-mount@cfg MainPID)" "$main"
    is "the file" "$(output_of cat /mnt/cfg/port)" 8080
    must systemctl start concordfs@plain concordfs-backup@cfg.timer
    must concordfs upgrade /mnt/cfg
    becomes_healthy /var/lib/concordfs-members/plain
    is "the programs" "$(kind_of cfg) $(kind_of plain)" "$2 $2"
    is "the units at boot" "$(output_of systemctl is-enabled concordfs@plain concordfs-mount@cfg | xargs)" "enabled enabled"
}

: | write /etc/concordfs/plain.conf
echo MOUNTPOINT=/mnt/cfg | write /etc/concordfs/cfg.conf
must systemctl enable --now concordfs@plain concordfs-mount@cfg concordfs-backup@cfg.timer
must sh -c 'echo 8080 >/mnt/cfg/port'
main=$(property concordfs-mount@cfg MainPID)

say "to concordfs-static"
switch_to "$(static_package 2.0)" static

say "a purge of the previous package leaves the new one complete"
must dpkg --purge concordfs
silent "the package's files" inside dpkg --verify concordfs-static
must test -d /var/backups/concordfs
must systemctl start concordfs-backup@cfg

say "an upgrade of concordfs-static"
before=$(daemon_of plain)
must dpkg -i "$(static_package 2.1)"
is "the units to start" "$(stopped_units)" ""
# The first upgrade was that of switch_to.
holds "the mount" "$(output_of concordfs status /mnt/cfg)" 'upgrades: 2'
[ "$(daemon_of plain)" != "$before" ] || wrong "the member without a mount was not restarted"

say "and back"
switch_to ./concordfs.deb dynamic

say "to a package that was not purged, which dpkg treats as an upgrade"
must apt install -y "$(static_package 2.1)"
is "the units to start" "$(stopped_units)" "$stopped"
is "the mount's program" "$(kind_of cfg)" static
