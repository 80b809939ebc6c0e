#!/bin/sh
# usage: tests/portable/suite.sh [--quick | NAME..]      (in a build folder, as root)
#
# Runs the README's two commands, contrib/run and contrib/check, in a bare root of Debian 13, on a copy of the source tree. The
# arguments go to contrib/check. A compiler warning or a skipped test is a failure, as in CI.
#
# The root is kept in portable/suite/root of the build folder, and its build in src/build there. The next run compiles only what
# has changed. CFLAGS applies to a new build.
# shellcheck source=contrib/lib.sh
. "$(dirname "$0")/../../contrib/lib.sh"
source=$(cd "$(dirname "$0")/../.." && pwd)
state=${BUILDDIR:-$PWD}/portable/suite
root=$state/root

# The script runs three times: on the host, in new namespaces, and in the root.
case ${SUITE_STEP-} in
enter)
    mount --bind "$root" "$root"
    cd "$root"
    mount -t proc proc proc
    mount --rbind /sys sys
    mount -t tmpfs -o mode=755 run run
    # Packages and tests must not change the host's devices.
    mount -t tmpfs -o mode=755 dev dev
    (cd /dev && cp -a --parents null zero full random urandom tty fuse loop-control net/tun "$root/dev")
    chmod 666 dev/fuse
    # The kernel creates loop devices on demand, but their files only in the host's /dev.
    for number in $(seq 0 255); do mknod -m 600 "dev/loop$number" b 7 "$number"; done
    mkdir dev/pts dev/shm
    mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
    mount -t tmpfs shm dev/shm
    ln -s pts/ptmx /proc/self/fd dev
    ln -s fd/0 dev/stdin
    ln -s fd/1 dev/stdout
    ln -s fd/2 dev/stderr
    # After chroot, the tests could not create user namespaces, or change the propagation of "/".
    mkdir run/host
    pivot_root . run/host
    export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    hash -r
    umount -l /run/host
    # The tests send signals that nohup and background jobs ignore.
    exec env -i --default-signal PATH="$PATH" HOME=/root SUITE_STEP=run ${CFLAGS+"CFLAGS=$CFLAGS"} \
        ${TEST_CORES:+"TEST_CORES=$TEST_CORES"} ${http_proxy:+"http_proxy=$http_proxy"} /src/tests/portable/suite.sh "$@"
    ;;
run)
    cd /src
    # An interrupted run is killed, so make cannot remove what is half written.
    if [ -e /unfinished ]; then
        dpkg --configure -a >/dev/null
        [ ! -d build ] || find build -type f \( -name '*.a' -o -name '*.o' -empty \) -delete
    fi
    : >/unfinished
    trap '[ $? -gt 128 ] || rm /unfinished' EXIT
    rm -rf /var/lib/concordfs
    # configure takes this variable for --enable-werror.
    enable_werror=yes contrib/run /mnt/cfg
    echo hello >/mnt/cfg/note
    grep -qx hello "/mnt/cfg/.snapshot/$(cat /mnt/cfg/.fs/revision)/note" || die "the mount of contrib/run does not work"
    build/concordfs umount /mnt/cfg
    # With CFLAGS, contrib/check would compile everything again in a folder of its own.
    [ -z "${CFLAGS+set}" ] || ln -sfn build build-check
    # The tests of lint need these, and contrib/check does not install them.
    # shellcheck disable=SC2086
    need $lint_packages
    CI=true contrib/check "$@"
    # CI=true turns only the skips of tests/lib.sh into failures. The conformance data cannot be installed.
    skipped=$(grep -rl --include='*.trs' '^:test-result: SKIP' build | grep -v raft-conformance | xargs)
    [ -z "$skipped" ] || die "no test may be skipped: $skipped"
    exit
    ;;
esac

# All processes and mounts of the command end with it, or with this script.
isolated() { setpriv --pdeathsig KILL unshare --ipc --uts --pid --kill-child --mount-proc "$@" 9>&-; }

[ "$(id -u)" = 0 ] || die "must be root"
need debootstrap rsync util-linux
mkdir -p "$state"
exec 9>"$state/lock"
flock -n 9 || die "another run uses $state"

if [ ! -e "$state/created" ]; then
    mirror=$(debian_mirror)
    eval "$(apt-config shell http_proxy Acquire::http::Proxy https_proxy Acquire::https::Proxy | sed 's/^/export /')"
    say "downloading Debian 13 into $root"
    rm -rf --one-file-system "$root"
    isolated debootstrap --variant=minbase trixie "$root" "$mirror" >"$state/debootstrap.out" 2>&1 ||
        die "debootstrap failed; its output is in $state/debootstrap.out"
    apt-config dump | grep -E '^Acquire::(https?::Proxy|Check-)' >"$root/etc/apt/apt.conf.d/host" || true
    # The root shares the host's network, so no package may start a service.
    printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin "$root/usr/sbin/policy-rc.d"
    : >"$state/created"
fi
cp -L --remove-destination /etc/resolv.conf /etc/hosts "$root/etc"
find "$root/tmp" -mindepth 1 -delete

# A changed file gets the current time, so that make notices it. What the build has generated is excluded, and so stays.
rsync -rlp --checksum --delete --exclude-from="$source/.gitignore" --exclude=/.git --exclude=/build-check \
    --exclude="/$(realpath --relative-to="$source" "$state/..")" "$source/" "$root/src"
raft_data=${RAFT_TESTDATA:-$source/../shared/raft-testdata}
[ ! -d "$raft_data" ] || { mkdir -p "$root/shared" && rsync -rL --delete "$raft_data/" "$root/shared/raft-testdata"; }

SUITE_STEP=enter isolated "$0" "$@"
