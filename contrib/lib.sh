# What contrib/run, contrib/check and .ci/run share. Sourced, never run.
#
#   top            the source folder
#   say TEXT       one line of progress
#   die TEXT       one line on stderr, exit 1
#   need PACKAGE.. installs the Debian packages that are missing, and nothing when none is; of A|B, the first
#                  that apt knows. Waits for another apt. On other systems, names the packages
#   need_promtool FOLDER  makes sure that promtool is on the PATH or in FOLDER
#   debian_mirror  prints the address of the Debian mirror that apt uses here
#   generate FOLDER  autoreconf, with its output in FOLDER; skipped if GENERATED is the source folder
#   prepare FOLDER FLAG..  enters FOLDER, after autoreconf and configure (once); CFLAGS or else $default_cflags
#   build FOLDER FLAG..  the same, and then builds the program
#   compile WHAT TARGET..  make in the current folder, with progress; ends the script if that fails

set -eu
top=$(cd "$(dirname "$0")/.." && pwd)
# Lets ccache share its results between clones.
export CCACHE_BASEDIR="${CCACHE_BASEDIR-$top}"
# The tests run in another folder.
case ${RAFT_TESTDATA:-/} in /*) ;; *) RAFT_TESTDATA=$PWD/$RAFT_TESTDATA ;; esac

build_packages="autoconf automake make gcc libc6-dev pkg-config libfuse3-dev fuse3 libuv1-dev
 libnghttp2-dev libssl-dev libjansson-dev libcrypt-dev libleveldb-dev libprotobuf-c-dev protobuf-c-compiler libcmocka-dev
 protobuf-compiler zlib1g-dev libllhttp-dev|libhttp-parser-dev"
test_packages="clang rsync git vim-tiny attr strace e2fsprogs python3 procps iproute2 dnsmasq-base
 bind9-dnsutils xz-utils busybox etcd-client acl sqlite3 lmdb-utils btrfs-progs xfsprogs dpkg-dev
 curl openssl patch nginx chromium zsh fish g++ libsnappy-dev libzstd-dev faketime haproxy jq restic inotify-tools
 rust-coreutils exfatprogs exfat-fuse"
quick_test_packages="openssl procps iproute2"
lint_packages="clang-format clang-tidy shellcheck mypy pyflakes3"
script_lint_packages="node-typescript eslint"
asan_packages="libclang-rt-dev|clang" # older releases of clang include it

# Optimised as in a release, but without debug information, which takes a sixth of the time of a build.
default_cflags="-O2 -pipe"

say() { printf '%s\n' "== $*"; }

die() {
    printf '%s\n' "${0##*/}: $*" >&2
    exit 1
}

# Commands that change the system run as root, by sudo where the caller is someone else.
as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        "$@"
    elif command -v sudo >/dev/null 2>&1; then
        sudo "$@"
    else
        die "must be root, or have sudo, to run: $*"
    fi
}

# Runs apt-get as root, and waits while another apt has a lock, as at the first boot of a cloud machine. The option
# DPkg::Lock::Timeout would not do: it covers neither the package lists nor the downloads.
apt_wait_left_s=1200
run_apt() { # ARGUMENT..
    as_root true || return # its error must not end in the file
    apt_errors=$(mktemp) apt_lock=
    while :; do
        apt_status=0
        as_root env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -qq "$@" >/dev/null 2>"$apt_errors" || apt_status=$?
        grep -q '^E: Could not get lock' "$apt_errors" || break
        [ $apt_wait_left_s -gt 0 ] || break
        if [ -z "$apt_lock" ]; then
            apt_lock=$(sed -n 's/^E: Could not get lock //p' "$apt_errors")
            say "waiting up to $(((apt_wait_left_s + 59) / 60)) min for another apt to release $apt_lock"
        fi
        sleep 2
        apt_wait_left_s=$((apt_wait_left_s - 2))
    done
    cat "$apt_errors" >&2
    rm "$apt_errors"
    return "$apt_status"
}

is_installed() {
    dpkg-query -W -f='${Status}' "$1" 2>/dev/null | grep -q '^install ok installed$'
}

# Debian starts a service when it is installed, and at every boot. The tests need only the programs.
policy_file=/usr/sbin/policy-rc.d
find_new_services() {
    services=
    case "$missing " in *" nginx "*) is_installed nginx-common || services=nginx ;; esac
    case "$missing " in *" bind9 "*) services="$services named" ;; esac
    case "$missing " in *" haproxy "*) services="$services haproxy" ;; esac
    case "$missing " in *" rsyslog "*) services="$services rsyslog" ;; esac
}
forbid_services() {
    [ ! -e $policy_file ] || return 0
    {
        printf '%s\n' '#!/bin/sh' '# concordfs'
        for service in $services; do printf 'case " $* " in *" %s"*) exit 101 ;; esac\n' "$service"; done
    } | as_root install -m 755 /dev/stdin $policy_file
}
disable_services() {
    if grep -qsx '# concordfs' $policy_file; then
        as_root rm $policy_file
    fi
    for service in $services; do
        [ -x "/etc/init.d/$service" ] || continue
        as_root update-rc.d "$service" disable >/dev/null 2>&1 || say "$service could not be disabled"
        # The system's own policy may have let it start.
        as_root invoke-rc.d --quiet "$service" stop >/dev/null 2>&1 || true
    done
}

# Prints debian, fedora, suse, alpine, arch or other.
system_family() {
    for name in $(sed -n 's/^ID\(_LIKE\)\{0,1\}=//p' /etc/os-release /usr/lib/os-release 2>/dev/null | tr -d "\"'"); do
        case $name in
        debian | fedora | suse | alpine | arch) echo "$name" && return ;;
        ubuntu) echo debian && return ;;
        rhel | centos) echo fedora && return ;;
        sles | opensuse*) echo suse && return ;;
        esac
    done
    echo other
}

# Prints what corresponds to $build_packages on another system.
name_build_packages() { # FAMILY
    tools="autoconf automake make gcc fuse3"
    case $1 in
    fedora)
        echo "dnf install $tools pkgconf-pkg-config fuse3-devel libuv-devel libnghttp2-devel openssl-devel jansson-devel" \
            "libxcrypt-devel leveldb-devel protobuf-c-devel protobuf-c-compiler libcmocka-devel zlib-devel llhttp-devel"
        echo "(on RHEL and its rebuilds, enable CRB and EPEL first)"
        ;;
    suse)
        echo "zypper install $tools pkg-config fuse3-devel libuv-devel libnghttp2-devel libopenssl-3-devel libjansson-devel" \
            "libxcrypt-devel leveldb-devel libprotobuf-c-devel libcmocka-devel zlib-devel llhttp-devel"
        ;;
    alpine)
        echo "apk add $tools musl-dev linux-headers findmnt pkgconf fuse3-dev libuv-dev nghttp2-dev openssl-dev jansson-dev" \
            "leveldb-dev protobuf-c-dev protobuf-c-compiler cmocka-dev zlib-dev llhttp-dev"
        ;;
    arch) echo "pacman -S --needed $tools pkgconf libuv libnghttp2 openssl jansson libxcrypt leveldb protobuf-c cmocka zlib llhttp" ;;
    *)
        echo "a C11 compiler, GNU make, autoconf, automake, pkg-config, and with their headers: libfuse 3.10, libuv, nghttp2," \
            "OpenSSL 3, libcrypt, jansson, LevelDB, protobuf-c and its compiler, zlib, llhttp or http-parser, cmocka"
        ;;
    esac
}

name_packages() { # FAMILY PACKAGE..
    family=$1 others=
    shift
    for package in "$@"; do
        # shellcheck disable=SC2086
        printf '%s\n' $build_packages | grep -qxF "$package" || others="$others $package"
    done
    [ "${others# }" = "$*" ] || say "the build needs: $(name_build_packages "$family")"
    [ -z "$others" ] || say "this needs what Debian calls:$others"
}

find_missing() { # PACKAGE..
    missing=
    for package in "$@"; do
        first=${package%|*}
        ! is_installed "$first" || continue
        if [ "$first" != "$package" ] && apt-cache show "$first" 2>/dev/null | grep -q '^Filename:'; then
            package=$first
        fi
        is_installed "${package#*|}" || missing="$missing ${package#*|}"
    done
}

need() {
    if [ "$(system_family)" != debian ]; then
        name_packages "$(system_family)" "$@"
        return 0
    fi
    find_missing "$@"
    [ -n "$missing" ] || return 0
    run_apt update || say "the package lists could not be updated; trying with the old ones"
    find_missing "$@"
    say "installing$missing"
    installed=true
    find_new_services
    [ -z "$services" ] || forbid_services
    # shellcheck disable=SC2086
    run_apt -y --no-install-recommends -o Dpkg::Use-Pty=0 install $missing || installed=false
    [ -z "$services" ] || disable_services
    $installed || die "could not install:$missing"
}

# Debian 12 has promtool only in the package of the server, which would start at its installation and at every boot.
need_promtool() { # FOLDER
    if command -v "${PROMTOOL:-promtool}" >/dev/null || [ -x "$1/promtool" ]; then
        return 0
    elif [ "$(system_family)" != debian ] || apt-cache show promtool 2>/dev/null | grep -q '^Filename:'; then
        need promtool
        return
    fi
    say "unpacking promtool from the package prometheus"
    download=$(mktemp -d)
    (cd "$download" && { apt-get -qq download prometheus 2>/dev/null || { run_apt update && apt-get -qq download prometheus; }; } &&
        dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x ./usr/bin/promtool && mv usr/bin/promtool "$1") ||
        say "promtool could not be unpacked"
    rm -r "$download"
}

list_debian_mirrors() {
    # shellcheck disable=SC2016
    apt-get indextargets --format '$(REPO_URI)' 'Component: main' 'Label: Debian'
}
debian_mirror() {
    [ -n "$(list_debian_mirrors)" ] || run_apt update >&2
    list_debian_mirrors | head -n 1 | grep . || die "apt has no source for Debian"
}

jobs() { nproc 2>/dev/null || echo 2; }

# Reads the output of make, and prints a line for each quarter of STEPS compiled files.
show_progress() { # STEPS WHAT
    compiled=0 shown=0
    [ "$1" -eq 0 ] || say "compiling $1 files of $2"
    while read -r step _; do
        [ "$step" = CC ] && [ "$compiled" -lt "$1" ] || continue
        compiled=$((compiled + 1))
        [ $((compiled * 4 / $1)) -gt "$shown" ] || continue
        shown=$((compiled * 4 / $1))
        say "compiled $((shown * 25)) %"
    done
}

compile() { # WHAT TARGET..
    what=$1
    shift
    # In a dry run config.h counts as changed, and "all" does not pass -o on to "all-am".
    # shellcheck disable=SC2046
    steps=$(make -n -o config.h $(printf '%s\n' "$@" | sed 's/^all$/all-am/') 2>/dev/null | grep -c '"  CC  ' || true)
    rm -f make.failed
    # sh starts faster than the bash that configure chooses, several thousand times.
    { make -j"$(jobs)" SHELL=/bin/sh "$@" 2>&1 || touch make.failed; } | tee make.out | show_progress "$steps" "$what"
    [ -e make.failed ] || return 0
    grep -vE '^  [A-Z]+ +[^ ]+$' make.out | tail -n 40 >&2
    die "the build failed; its output is in $PWD/make.out"
}

generate() { # FOLDER
    mkdir -p "$1" && [ -w "$1" ] && [ -w "$top" ] || die "cannot write to $top and $1"
    [ "${GENERATED-}" != "$top" ] || return 0
    ( cd "$top" && autoreconf -i ) >"$1/autoreconf.out" 2>&1 || {
        cat "$1/autoreconf.out" >&2
        die "autoreconf failed"
    }
    # Lets the invoking user go on without sudo. The other generated files are replaced, whoever owns them.
    [ "$(stat -c %u "$top")" != "${SUDO_UID-}" ] || chown -fhR "$SUDO_UID:${SUDO_GID-}" "$top/autom4te.cache" || true
}

prepare() { # FOLDER FLAG..
    folder=$1
    shift
    say "preparing the build in $folder"
    generate "$folder"
    cd "$folder"
    if [ ! -f Makefile ]; then
        "$top/configure" CFLAGS="${CFLAGS-$default_cflags}" "$@" >configure.out 2>&1 || {
            tail -n 20 configure.out >&2
            die "configure failed; all it said is in $folder/configure.out"
        }
        grep '^configure: WARNING' configure.out >&2 || true
    fi
}

build() { # FOLDER FLAG..
    prepare "$@"
    compile "the program" all
}
