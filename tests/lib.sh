# shellcheck shell=sh
# The library of all shell tests, for any POSIX shell. A test in a folder directly below tests/
# sources it first, or sources a fixture that does: mount/lib.sh, script/lib.sh, script/guide.sh.
#
#     . "$(dirname "$0")/../lib.sh"
#
# It sets -u, LC_ALL=C, $SRCDIR, $BUILDDIR and $program (CONCORDFS selects another program).
# Python finds tests/harness, and writes no caches into the source tree.
# Variables and functions that begin with "lib_" are private.
#
# Assertions. Each adds one to $checks, reports a failure with "wrong" and returns 0, so the test
# continues, also under "set -e". In a subshell, a failure is printed but not counted.
#
#   is WHAT GOT WANTED            the two strings are equal
#   holds WHAT TEXT PART          TEXT contains PART
#   succeeds WHAT COMMAND..       it succeeds; its output is shown
#   silent WHAT COMMAND..         it succeeds and prints nothing
#   ends STATUS COMMAND..         it exits with STATUS; its output is in $work/out and $work/err
#   fails_with PATTERN COMMAND..  it fails, and "grep -i PATTERN" matches its output, $work/failure
#   refused PART ARGUMENT..       $program exits with 1, 2 or 3, and its output contains PART
#
# Waiting.
#
#   until_true WHAT COMMAND..     repeats COMMAND, in this shell and without its output, until it
#                                 succeeds. After $WAIT_S seconds it reports a failure and returns
#                                 1, which ends a test that has "set -e"
#   has_ended PID                 tests whether all threads of the process have exited
#   open_clients_of PROGRAM       prints --open-clients, unless PROGRAM is too old for that option
#   now_ms                        prints the time in milliseconds
#
# Reporting.
#
#   say TEXT                      prints a heading or a note
#   figure TEXT                   prints a measurement, which "make mount-full" repeats
#   wrong TEXT                    prints a failure, adds one to $failures and calls on_failure
#   die TEXT                      the same, and exits with 1
#   finish                        calls on_finish, prints the counts, and exits: with 1 if anything
#                                 was wrong, or nothing was checked
#   on_failure, on_finish         do nothing, unless a fixture or a test redefines them
#
# Requirements. With CI=true, a missing requirement is a failure.
#
#   skip REASON                   exits with 77
#   need_command NAME..           skips the test if a command is missing; so do need_root, need_fuse
#   optional NAME                 tests whether the command exists
#   need_program                  dies if $program is not built, and skips if tests/isolate could not hide the host's own
#
# Resources.
#
#   make_work NAME                creates the folder $work, which silent, ends and fails_with need.
#                                 A test that sets its own EXIT trap calls remove_work there
#   remove_work                   removes it, unless KEEP=1
#   pick_port                     sets $port to a free TCP port, another one at each call
#   port_is_free PORT             tests whether nothing listens on it
#
# The daemons' logs: the files "log" and "log.1" anywhere in $work, and $work/*.log.
#
#   end_work [STATUS]             replaces remove_work in the EXIT trap of a test with daemons. It
#                                 exits with 1 if a log has a sanitizer's report, a failed CHECK or a
#                                 crash, and prints the logs if the test has failed. Without the
#                                 test's exit STATUS, only "finish" and "skip" count as a good end
#   keep_logs FOLDER              copies its logs for end_work, if it is outside $work or will be gone
#   await_exits FOLDER            waits for its daemons that have been stopped; both of the above do
#   has_report LOG                tests whether it has a sanitizer's report, a failed CHECK or a crash
set -u
export LC_ALL=C
# Tests that install packages do not run under tests/isolate, and their containers inherit the environment.
unset CONCORDFS_ENDPOINTS
: "${SRCDIR:=$(cd "$(dirname "$0")/../.." && pwd)}" "${BUILDDIR:=$PWD}" "${CI:=}" "${WAIT_S:=120}"
export PYTHONPATH="$SRCDIR/tests" PYTHONDONTWRITEBYTECODE=yes
program=${CONCORDFS:-$BUILDDIR/concordfs}
checks=0 failures=0 lib_exit_status=1

# --- reporting ---

on_failure() { :; }
on_finish() { :; }

say() { printf '%s\n' "--- $*"; }
figure() { printf 'figure: %s\n' "$*"; }
wrong() {
    failures=$((failures + 1))
    printf 'wrong: %s\n' "$*"
    on_failure
}
die() {
    wrong "$*"
    exit 1
}
finish() {
    on_finish
    [ $((checks + failures)) -gt 0 ] || wrong "the test has checked nothing"
    echo "$checks checks, $failures failed"
    lib_exit_status=$((failures > 0))
    exit "$lib_exit_status"
}

# --- requirements ---

skip() {
    [ "$CI" != true ] || die "cannot run here, and CI requires it: $*"
    printf 'skipped: %s\n' "$*"
    lib_exit_status=77
    exit 77
}
need_command() {
    for lib_name in "$@"; do
        command -v "$lib_name" >/dev/null || skip "there is no $lib_name"
    done
}
need_root() { [ "$(id -u)" = 0 ] || skip "must be root"; }
need_fuse() { { [ -c /dev/fuse ] && [ -w /dev/fuse ]; } || skip "there is no usable /dev/fuse"; }
need_program() {
    [ -x "$program" ] || die "there is no $program"
    [ -z "${HOST_MEMBER-}" ] || skip "this host uses concordfs ($HOST_MEMBER), and hiding that needs root and namespaces"
}
optional() {
    ! command -v "$1" >/dev/null || return 0
    [ "$CI" != true ] || wrong "there is no $1"
    say "without $1, which is not installed"
    return 1
}

# --- resources ---

# The folder is outside the source tree, because git and other tools search parent folders.
make_work() {
    work=$(mktemp -d "${TMPDIR:-/tmp}/concordfs-$1-XXXXXX") || die "cannot create a folder"
    trap remove_work EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM
}
remove_work() {
    if [ -n "${KEEP-}" ]; then echo "kept: $work"; else rm -rf "$work"; fi
}

open_clients_of() { "$1" serve --help | grep -om 1 -e --open-clients || :; }

# 0A is the state LISTEN.
port_is_free() { ! grep -qs ":$(printf %04X "$1") 0*:0000 0A" /proc/net/tcp /proc/net/tcp6; }

# The range is below the kernel's ephemeral ports. It begins at random, because tests that share a
# network may have the same PID in different namespaces.
IFS=- read -r lib_random lib_rest </proc/sys/kernel/random/uuid
lib_last_port=$((10000 + 0x$lib_random % 15000))
pick_port() {
    port=$((lib_last_port + 1))
    until port_is_free "$port"; do port=$((port + 1)); done
    lib_last_port=$port
}

# --- the daemons' logs ---

# The last is a failed CHECK in early releases, which some tests run.
lib_reports='Sanitizer|runtime error| crashed with SIG|assertion failed: |this must hold and does not: '
has_report() { grep -aqsE "$lib_reports" "$1"; }

# Even a stat of a FUSE mount may hang, and find(1) makes one before it prunes. So this compares the
# names first. It enters only the mounts that tests use as disks.
lib_find_logs() ( # FOLDER
    set +ef
    cd -P "$1" 2>/dev/null || exit 0
    lib_mounts=$(awk '!/ - (tmpfs|ext4|xfs|btrfs) / { gsub(/\\/, "&0", $5); printf "|%s|", $5 }' /proc/self/mountinfo)
    lib_mounts=$(printf %b "$lib_mounts") # the table has octal escapes
    lib_walk "$PWD" 0 "$lib_mounts"
)
lib_walk() { # FOLDER DEPTH AVOIDED
    for lib_path in "$1"/* "$1"/.[!.]*; do
        case $3 in *"|$lib_path|"*) continue ;; esac
        if [ -L "$lib_path" ]; then
            continue
        elif [ -d "$lib_path" ]; then
            [ "$2" -ge 10 ] || lib_walk "$lib_path" $(($2 + 1)) "$3"
        else
            case $2:$lib_path in */log | */log.1 | 0:*.log) [ ! -f "$lib_path" ] || printf '%s\n' "$lib_path" ;; esac
        fi
    done
}

# "stop" and "umount" return when the data folder is unlocked. LeakSanitizer reports later, when the
# daemon or its keeper exits.
lib_have_exited() { # LOGS
    # shellcheck disable=SC2044 # the names have no spaces
    for lib_stream in $(find /proc/[0-9]*/fd/2 -maxdepth 0 -lname '*/log' 2>/dev/null); do
        grep -qs concordfs "${lib_stream%/fd/2}/comm" || continue
        while IFS= read -r lib_log; do
            # shellcheck disable=SC3013 # dash and BusyBox have -ef
            if [ "$lib_stream" -ef "$lib_log" ] && [ -f "${lib_log%/*}/lock" ]; then
                ! flock -sn "${lib_log%/*}/lock" true || return 1
            fi
        done <<END
$1
END
    done
}
# A killed daemon can remain in the kernel, so the end of the wait is no failure.
lib_await_exits() { # LOGS
    lib_read_clock
    lib_poll $((lib_now_s + 20)) lib_have_exited "$1" || :
}
await_exits() { lib_await_exits "$(lib_find_logs "$1")"; }
lib_final_logs() { # FOLDER
    lib_logs=$(lib_find_logs "$1")
    lib_await_exits "$lib_logs"
    [ -z "$lib_logs" ] || printf '%s\n' "$lib_logs"
}

keep_logs() {
    lib_final_logs "$1" | while IFS= read -r lib_log; do
        lib_copy=$(mktemp -d "$work/kept-XXXXXX")/$(printf %s "${lib_log#"$work"/}" | tr / _)
        mkdir "$lib_copy" && cp "$lib_log" "$lib_copy/log"
    done
}

# Leaves out empty logs, and copies.
lib_distinct() {
    lib_seen=
    while IFS= read -r lib_log; do
        [ -s "$lib_log" ] || continue
        lib_sum="|$(md5sum <"$lib_log")|"
        case $lib_seen in *"$lib_sum"*) continue ;; esac
        lib_seen=$lib_seen$lib_sum
        printf '%s\n' "$lib_log"
    done
}
end_work() {
    lib_logs=$(lib_final_logs "$work" | lib_distinct)
    lib_found=$(printf '%s\n' "$lib_logs" | while IFS= read -r lib_log; do
        has_report "$lib_log" || continue
        printf 'wrong: a daemon reported a mistake of its own in %s\n' "${lib_log#"$work"/}"
        grep -aE -m 1 -A 30 "$lib_reports" "$lib_log"
    done)
    [ -z "$lib_found" ] || { printf '%s\n' "$lib_found" && set -- 1; }
    case ${1-$lib_exit_status} in
    0 | 77) ;;
    *)
        # contrib/check splits the output at this line.
        say "the daemon said:"
        [ -z "$lib_logs" ] || printf '%s\n' "$lib_logs" | while IFS= read -r lib_log; do
            printf '==> %s <==\n' "${lib_log#"$work"/}"
            tail -n "${LOG_LINES:-60}" "$lib_log"
        done
        ;;
    esac
    remove_work
    [ -z "$lib_found" ] || exit 1
}

# --- assertions ---

is() {
    [ $# = 3 ] || die "usage: is WHAT GOT WANTED; got $# arguments: $*"
    checks=$((checks + 1))
    [ "$2" = "$3" ] || wrong "$1: got \"$2\", wanted \"$3\""
}
holds() {
    [ $# = 3 ] || die "usage: holds WHAT TEXT PART; got $# arguments: $*"
    checks=$((checks + 1))
    case $2 in *"$3"*) ;; *) wrong "$1: \"$2\" has no \"$3\"" ;; esac
}

# Runs COMMAND, without the argument before it. Callers thus need not shift that argument into a
# variable, which COMMAND could overwrite: POSIX has no local variables, and COMMAND may use this
# library too.
lib_run() { # IGNORED COMMAND..
    shift
    [ $# -gt 0 ] || die "an assertion has no command"
    "$@"
}
succeeds() {
    checks=$((checks + 1))
    lib_run "$@" || wrong "$1: exit status $?"
}
silent() {
    checks=$((checks + 1))
    lib_run "$@" >"$work/silent" 2>&1 || wrong "status $?: $*"
    [ ! -s "$work/silent" ] || wrong "$1: $(head -n 4 "$work/silent")"
}
ends() {
    if lib_run "$@" >"$work/out" 2>"$work/err"; then lib_status=0; else lib_status=$?; fi
    lib_wanted=$1
    shift
    is "the status of: $*" "$lib_status" "$lib_wanted"
    [ "$lib_status" = "$lib_wanted" ] || head -n 4 "$work/err"
}
fails_with() {
    checks=$((checks + 1))
    if lib_run "$@" >"$work/failure" 2>&1; then
        wrong "succeeded: fails_with $*"
    else
        grep -qi -- "$1" "$work/failure" || wrong "fails_with $*: $(head -n 2 "$work/failure")"
    fi
}
refused() {
    lib_wanted=$1 lib_status=0
    shift
    lib_output=$(timeout "$WAIT_S" "$program" "$@" 2>&1) || lib_status=$?
    checks=$((checks + 1))
    case $lib_status in 1 | 2 | 3) ;; *) wrong "$*: exit status $lib_status" ;; esac
    holds "$*" "$lib_output" "$lib_wanted"
}

# --- waiting ---

now_ms() { date +%s%3N; }

# Sets $lib_now_s from a monotonic clock, without a fork.
lib_read_clock() { IFS=. read -r lib_now_s lib_rest </proc/uptime; }

lib_poll() { # DEADLINE COMMAND..
    until lib_run "$@" >/dev/null 2>&1; do
        lib_read_clock
        [ "$lib_now_s" -le "$1" ] || return 1
        # The expression is the seconds waited so far. Most conditions hold soon, so longer waits
        # poll less often.
        case $((lib_now_s + WAIT_S - $1)) in 0) sleep 0.05 ;; 1) sleep 0.1 ;; *) sleep 0.25 ;; esac
    done
}
lib_wait() { # WHAT COMMAND..
    shift
    lib_read_clock
    lib_poll $((lib_now_s + WAIT_S)) "$@"
}
until_true() {
    [ $# -ge 2 ] || die "usage: until_true WHAT COMMAND.."
    checks=$((checks + 1))
    # The last attempt keeps its output, which often explains the failure.
    if lib_wait "$@" || lib_run "$@" >&2; then return 0; fi
    wrong "$1: not within $WAIT_S s"
    return 1
}

# A zombie's other threads may still run, and keep its files open and locked.
has_ended() {
    { read -r lib_rest <"/proc/$1/stat"; } 2>/dev/null || return 0
    case ${lib_rest##*') '} in Z*) ;; *) return 1 ;; esac
    set -- "/proc/$1/task"/*
    [ $# = 1 ]
}
