#!/bin/bash
# usage: tests/portable/roots.sh [SYSTEM..]
#
# Installs the archive of "make dist-static" in the root folders of other systems, and uses it there. A SYSTEM is a Debian
# release, "empty" for nothing but a static busybox, or "busybox" for this host's busybox, which needs no download.
# The member runs the ordinary program. The network is a loopback of the test's own, with a DNS server.
# shellcheck disable=SC2317,SC2016
here=$(cd "$(dirname "$0")" && pwd)
# The first run builds the archive and downloads the systems. It then runs this script again without a network.
if [ -z "${ROOTS_ARCHIVE-}" ]; then
    # shellcheck source=tests/lib.sh
    . "$here/../lib.sh"
    need_root
    need_fuse
    need_command busybox dnsmasq ip openssl dpkg-query
    unshare --net --pid --fork --mount-proc true || skip "cannot create namespaces"
    make_work static
    export BUILDDIR
    MAKEFLAGS='' make -s -C "$BUILDDIR" static >"$work/link" 2>&1 || {
        ! grep "^no static program" "$work/link" || skip "cannot link"
        die "make static: $(cat "$work/link")"
    }
    ! grep -i warning "$work/link" || die "the linker warns"
    CONCORDFS=$BUILDDIR/concordfs-static "$here/overrides" || die "the static program lacks an override"
    archive=$(cd "$BUILDDIR" && "$SRCDIR/contrib/static/pack" 1.0 "$work") || die "cannot pack the archive"
    [ $# -gt 0 ] || set -- empty bullseye trixie
    for system in "$@"; do
        case $system in
        busybox) ;;
        empty) "$here/debian" --no-depends trixie "$BUILDDIR/portable/root-empty" busybox-static ;;
        *) "$here/debian" "$system" "$BUILDDIR/portable/root-$system" coreutils dash diffutils findutils grep gzip libc-bin \
            libnss-extrausers mount sed tar util-linux ;;
        esac || die "cannot download $system"
    done
    ROOTS_ARCHIVE=$archive unshare --net --pid --kill-child --mount-proc sh -c '"$@"; exit' - "$0" "$@"
    exit
fi

# shellcheck source=tests/script/lib.sh
. "$here/../script/lib.sh"
# shellcheck source=tests/portable/root.sh
. "$here/root.sh"
has_text() { [ "$(inside cat "$1")" = "$2" ]; }
daemon_pid() { inside cat /var/lib/web/lock; }

create_root() { # system
    create_folders
    mkdir -p "$root"/mnt/{web,own,fstab,user}
    case $1 in
    busybox) add_busybox "$(command -v busybox)" ;;
    empty) add_busybox "$BUILDDIR/portable/root-empty/usr/bin/busybox" ;;
    *)
        cp -a "$BUILDDIR/portable/root-$1/." "$root"
        for folder in bin lib lib64 sbin; do [ -e "$root/$folder" ] || ln -s usr/$folder "$root/$folder"; done
        ;;
    esac
    cp "$ROOTS_ARCHIVE" "$ROOTS_ARCHIVE.sha256" "$root/root"
    # These would make glibc and OpenSSL load modules, and ignore the files.
    printf '%s: compat extrausers sss\n' passwd group | write /etc/nsswitch.conf
    echo 'hosts: resolve [!UNAVAIL=return] myhostname' >>"$root/etc/nsswitch.conf"
    printf '%s\n' 'openssl_conf = init' 'config_diagnostics = 1' '[init]' 'providers = providers' '[providers]' 'fips = fips' \
        '[fips]' 'activate = 1' | write /usr/lib/ssl/openssl.cnf
    printf '%s\n' root:x:0:0::/root:/bin/sh alice:x:1234:1234::/:/bin/sh | write /etc/passwd
    printf '%s\n' root:x:0: staff:x:2345: | write /etc/group
    printf '%s\n' 'nameserver 127.0.0.1' 'search fleet.test' | write /etc/resolv.conf
    echo '127.0.0.1 listed.test' | write /etc/hosts
}

check_client_mount() {
    local pid old
    echo 'port = 1' | c put --data "$(data a)" /web/app.conf >/dev/null
    c host invite web --prefix /web/ --data "$(data a)" | write /root/web.inv
    ends 0 inside concordfs mount --join /root/web.inv --name "$system" --data /var/lib/web -o owner=alice:staff \
        --check 'grep -q port /mnt/web/app.conf' --on-change 'cat /mnt/web/app.conf >/run/applied' \
        --probe 'test -s /run/applied' /mnt/web
    is "the owner by name" "$(output_of stat -c %u:%g /mnt/web/app.conf)" 1234:2345
    echo 'port = 2' | c put --data "$(data a)" /web/app.conf >/dev/null
    until_true "the command has run" has_text /run/applied 'port = 2'
    holds "log" "$(output_of concordfs log -p -n 1 /mnt/web/app.conf)" $'-port = 1\n+port = 2'
    holds "health" "$(output_of concordfs health /mnt/web)" healthy
    pid=$(daemon_pid)
    is "libraries of the daemon" "$(grep -c '\.so' "/proc/$pid/maps")" 0

    say "$system: an upgrade while a file is open"
    old=$(stat -L -c %i "/proc/$pid/exe")
    ends 0 inside sh -ec 'cd /usr/local/bin; cp concordfs new; mv new concordfs'
    is "the open file" "$(output_of sh -ec 'exec </mnt/web/app.conf; concordfs upgrade /mnt/web >/dev/null; cat')" 'port = 2'
    is "the daemon's program" "$(stat -L -c %i "/proc/$(daemon_pid)/exe")" "$(stat -c %i "$root/usr/local/bin/concordfs")"
    [ "$old" != "$(stat -c %i "$root/usr/local/bin/concordfs")" ] || wrong "the program was not replaced"
    echo 'port = 3' | c put --data "$(data a)" /web/app.conf >/dev/null
    until_true "the command runs after the upgrade" has_text /run/applied 'port = 3'
    echo broken | c put --data "$(data a)" /web/app.conf >/dev/null
    fails 1 check wait --data "$(data a)" --timeout "${WAIT_S}s"
    is "the file after a failed check" "$(output_of cat /mnt/web/app.conf)" 'port = 3'
    ends 0 inside concordfs umount /mnt/web
    ends 0 c host revoke --data "$(data a)" "$system"
}

# /dev and /proc are inner mounts.
check_sync_of_root() {
    ends 0 c put --data "$(data a)" /system/etc/motd hello
    c host invite system --prefix /system/ --data "$(data a)" | write /root/system.inv
    ends 0 inside concordfs sync --once --join /root/system.inv --name "$system-root" --data /var/lib/system \
        --check 'grep hello /etc/motd >/dev/null && grep alice /etc/passwd && test -d /proc/self' / etc/motd
    is "the synced file" "$(output_of cat /etc/motd)" hello
    ends 0 c host revoke --data "$(data a)" "$system-root"
}

check_names() {
    local name
    for name in a.fleet.test a listed.test; do
        is "the host $name" "$(output_of concordfs put --endpoints "https://$name:2379" --cacert /root/ca.pem /name x)" OK
    done
    fails_with 'unknown.fleet.test.*not known' inside concordfs get --endpoints unknown.fleet.test:2379 /name
    fails_with 'certificate' inside concordfs get --endpoints https://a.fleet.test:2379 /name
    write /etc/pki/tls/certs/ca-bundle.crt <"$work/ca.pem"
    is "the authorities of RHEL" "$(output_of concordfs put --endpoints https://a.fleet.test:2379 /name x)" OK

    c host invite web --prefix /web/ --data "$(data a)" | write /root/web.inv
    fails_with 'no user "remote"' inside concordfs mount --join /root/web.inv -o owner=remote /mnt/user
    [ -e "$root/usr/bin/getent" ] || return 0
    # Like LDAP, extrausers needs a module.
    echo remote:x:3456:4567::/:/bin/sh | write /var/lib/extrausers/passwd
    echo "team:x:5678:$(seq -s , -f user%g 2000)" | write /var/lib/extrausers/group
    fails_with 'no user "+3456"' inside concordfs mount --join /root/web.inv -o owner=+3456 /mnt/user
    ends 0 inside concordfs mount --join /root/web.inv --name "$system-2" -o owner=remote:team /mnt/user
    is "the owner from a module" "$(output_of stat -c %u:%g /mnt/user/app.conf)" 3456:5678
    ends 0 inside concordfs umount /mnt/user
    ends 0 c host revoke --data "$(data a)" "$system-2"
    ends 0 inside sh -ec 'cd /mnt/own; : >shared; chown 3456:5678 shared'
    holds "log with names from a module" "$(output_of concordfs log -p -n 1 /mnt/own/shared)" remote:team
}

check_member() {
    ends 0 inside sh -ec 'cd /mnt/own; echo 1 >file; echo 2 >file; chown 1234:2345 file; concordfs pin kept; rm file; concordfs undo'
    is "the file after undo" "$(output_of cat /mnt/own/file)" 2
    holds "log with names" "$(output_of concordfs log -p /mnt/own/file)" alice:staff
    holds "the time zone" "$(output_of env TZ=XST-5:45 concordfs log -n 1 /mnt/own/file)" +0545
    ends 0 inside concordfs lock --data /mnt/own name -- true
    ends 0 inside concordfs user add --data /mnt/own bob:secret
    ends 0 inside concordfs snapshot save --data /mnt/own /root/backup
    ends 0 inside concordfs snapshot restore --data /var/lib/restored /root/backup
    ends 0 inside concordfs umount /mnt/own

    say "$system: mount(8)"
    ends 0 inside mount -t concordfs -o data=/var/lib/restored concordfs:/ /mnt/fstab
    is "the restored file" "$(output_of cat /mnt/fstab/file)" 2
    ends 0 inside concordfs verify /mnt/fstab
    # table_fault.c replaces the end of each mapped table by a copy. These tables are so small that nothing else is left.
    is "tables" "$(find "$root/var/lib/restored" -name '*.ldb' | grep -c -m 1 .)" 1
    is "mapped tables" "$(grep -c '\.ldb$' "/proc/$(inside cat /var/lib/restored/lock)/maps")" 0

    say "$system: a missing /proc is named"
    without_proc() { inside unshare -m sh -c 'mount -t tmpfs none /proc && concordfs "$@"' - "$@"; }
    for arguments in 'status /mnt/fstab' 'log /mnt/fstab/file' 'serve --data /var/lib/own'; do
        # shellcheck disable=SC2086  # several words
        fails_with '/proc is not mounted' without_proc $arguments
    done

    say "$system: missing programs are named"
    ends 0 inside env PATH=/usr/local/bin concordfs log -p /mnt/fstab/file
    chmod 777 "$root/mnt/user" "$root/tmp"
    as_alice() { timeout "$WAIT_S" nsenter --mount --target "$holder" --setuid 1234 --setgid 1234 /usr/local/bin/concordfs "$@"; }
    fails_with 'install the package fuse3' as_alice mount --data /tmp/alice /mnt/user
    ends 0 inside umount /mnt/fstab
}

# The root has nothing but the program, the volumes and resolv.conf. As in a pod, the program is process 1 and owns no volume.
check_sidecar() {
    local pod=$work/pod first second sidecar
    install -D "$BUILDDIR/concordfs-static" "$pod/concordfs"
    mkdir -m 777 "$pod"/{dags,state}
    c host invite pods --prefix /dags/ --ephemeral --data "$(data a)" | install -D -m 644 /dev/stdin "$pod/secret/pods.inv"
    printf 'nameserver 127.0.0.1\n' | install -D -m 644 /dev/stdin "$pod/etc/resolv.conf"
    # The arguments of the two containers in sync.md: one that syncs once, and the sidecar.
    { read -ra first && read -ra second; } < <(sed -n 's/^ *args: //p' "$SRCDIR/contrib/doc/sync.md" | tr -d '[],')
    local in_pod=(env -i unshare --pid --fork --root="$pod" --setuid=4321 --setgid=4321 /concordfs)
    ends 0 c put --data "$(data a)" /dags/team/daily.py one
    ends 0 timeout "$WAIT_S" "${in_pod[@]}" "${first[@]}"
    is "the file and its owner" "$(cat "$pod/dags/team/daily.py") $(stat -c %u "$pod/dags/team/daily.py")" "one 4321"
    "${in_pod[@]}" "${second[@]}" &
    sidecar=$!
    ends 0 c put --data "$(data a)" /dags/team/daily.py two
    until_true "the sidecar follows" grep -x two "$pod/dags/team/daily.py"
    kill "$(pgrep -P $sidecar)"
    ends 0 wait $sidecar
    is "what it leaves" "$(find "$pod/dags" -mindepth 1 -printf '%P ')" "team team/daily.py "
}

ip link set lo up
dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --no-resolv --no-hosts --user=root --bind-interfaces \
    --listen-address=127.0.0.1 --local=/#/ --host-record=a.fleet.test,127.0.0.1 &
# 0035 is port 53.
until_true "the DNS server listens" grep -q ':0035 ' /proc/net/udp
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=a -keyout "$work/key" -out "$work/ca.pem" \
    -addext subjectAltName=DNS:a.fleet.test,DNS:a,DNS:listed.test 2>/dev/null
serve a --listen-hosts 127.0.0.1:2382 --advertise-hosts a.fleet.test:2382 --listen-client 127.0.0.1:2379 --open-clients \
    --cert "$work/ca.pem" --key "$work/key" || die "the member does not start"

for system in "$@"; do
    say "$system: installation"
    create_root "$system"
    write /root/ca.pem <"$work/ca.pem"
    enter_root
    ends 0 inside sh -ec 'cd /root; sha256sum -c ./*.sha256; tar -xzf ./*.tar.gz; concordfs-*/install'
    for name in glibc fuse3 openssl leveldb snappy common-licenses/LGPL-2.1; do
        silent "the licence $name" test -s "$root/usr/local/share/doc/concordfs/licences/$name"
    done
    is "the commands" "$(output_of concordfs --help)" "$(c --help)"
    say "$system: a client mount"
    check_client_mount
    say "$system: a check of sync in /"
    check_sync_of_root
    say "$system: names"
    ends 0 inside concordfs mount --name own --bcrypt-cost 4 --data /var/lib/own /mnt/own
    check_names
    say "$system: a member"
    check_member
    until_true "the last daemon ends" flock -n "$root/var/lib/restored/lock" true
    kill "$holder" && wait "$holder"
    rm -rf --one-file-system "$root"
done
say "sync as an unprivileged user in an empty root"
check_sidecar
all_stop a
