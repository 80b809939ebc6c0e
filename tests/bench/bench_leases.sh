#!/bin/sh
# usage: bench_leases.sh [WORKLOAD..]      (make bench-leases BASELINE=PROGRAM)
#
# Times file operations on a follower of three, with reads=lease and with reads=strict. The program
# BASELINE runs beside each with the same option; before version 0.3 it has only reads=strict.
# BENCH_DIR chooses the disk (default: $TMPDIR or /tmp). See bench_leases.py.
# AGED=yes ages the stores first (aged.sh).
# HIDDEN=yes, as root, takes CAP_SYS_PTRACE from the daemons, so that /proc hides the benchmark from
# them. They then have to assume that it watches the files.
set -e
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/aged.sh"
base=$(mktemp -d "${BENCH_DIR:-${TMPDIR:-/tmp}}/concordfs-bench-XXXXXX")
daemons=

clean_up() {
    {
        for pid in $daemons; do kill -9 "$pid" || :; done
        for mount in "$base"/*/?; do fusermount3 -uz "$mount" || :; done
        wait
    } 2>/dev/null
    rm -rf "$base"
}
trap clean_up EXIT
trap 'exit 1' INT TERM

serves() { [ -f "$1/.fs/status" ] && echo >"$1/serves"; }

# Starts three members, with the mounts NAME/a, NAME/b and NAME/c.
form() { # NAME PROGRAM OPTIONS
    list=
    for host in a b c; do
        pick_port
        list="$list${list:+,}$host=127.0.0.1:$port"
    done
    for host in a b c; do
        mkdir -p "$base/$1/$host"
        ${HIDDEN:+setpriv --bounding-set=-sys_ptrace} \
            "$2" mount -f -o "$3" --data "$base/$1/data-$host" --name $host --cluster "$list" \
            "$base/$1/$host" 2>>"$base/$1/log" &
        daemons="$daemons $!"
    done
    for host in a b c; do
        until_true "$host serves" serves "$base/$1/$host" || die "$(cat "$base/$1/log")"
    done
    age_store "$2" "$base/$1/data-a" "$base/$1/a"
}

form lease "$program" reads=lease
form strict "$program" reads=strict
if [ -n "${BASELINE:-}" ]; then
    form baseline-strict "$BASELINE" reads=strict
    ! "$BASELINE" mount --help | grep -q 'reads=.*lease' ||
        form baseline-lease "$BASELINE" reads=lease
fi
echo "$(nproc) cores, load $(cut -d' ' -f1-3 /proc/loadavg), $(stat -f -c %T "$base")"
python3 "$(dirname "$0")/bench_leases.py" "$base" "$@"
