#!/bin/sh -e
# A host is paused until the lock of a job's lock file has expired. It takes the lock again if
# nobody else has had it, and otherwise refuses all changes until the job has ended.
# shellcheck disable=SC2016,SC2154,SC2317 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
trap 'result=$?; : >"$work/go"; end $result' EXIT
options="-o restart=on"
form
a=$(at a) b=$(at b)
daemon_of_a() { cat "$(data_of a)/lock"; }
has_no_locks() { [ -z "$("$program" get --data "$(data_of b)" --prefix --keys-only .concordfs/lock/)" ]; }
health() { "$program" health --data "$(data_of a)"; }
is_sick() { health | grep "lost locks"; }
can_save() { echo x >"$a/other"; }
start_job() {
    rm -f "$work/read" "$work/go"
    flock "$a/lock" sh -c 'n=$(cat "$1") && : >"$2/read" && until [ -e "$2/go" ]; do sleep .1; done &&
        /bin/echo $((n + 1)) >"$1"' job "$a/counter" "$work" &
    job=$!
    until_true "the job reads" test -e "$work/read"
}
end_job() { # WANTED_STATUS
    status=0
    : >"$work/go"
    wait "$job" || status=$?
    is "the job's status" "$status" "$1"
}
pause_a() {
    kill -STOP "$(daemon_of_a)"
    until_true "the lock expires" has_no_locks
}
echo 0 >"$a/counter"

say "nobody has taken the lock, which an earlier daemon has granted"
start_job
ends 0 "$program" upgrade "$a"
pause_a
kill -CONT "$(daemon_of_a)"
until_true "a serves" cat "$a/counter"
ends 0 mkdir "$a/folder"
ends 1 flock --nonblock "$b/lock" true
ends 0 health
end_job 0
is "the counter" "$(cat "$b/counter")" 1

say "another host has taken and released it"
start_job
pause_a
flock "$b/lock" sh -c 'echo 10 >"$1"' job "$b/counter"
kill -CONT "$(daemon_of_a)"
until_true "health fails" is_sick
ends 1 health
holds "the holder" "$(health)" "\"/lock\" by process $job (flock)"
ends 1 mkdir "$a/refused"

say "the next daemon knows that too"
ends 0 "$program" upgrade "$a"
holds "the status" "$(cat "$a/.fs/status")" "lost locks: \"/lock\" by process $job"
end_job 1
until_true "a saves again" can_save
ends 0 health
is "the counter" "$(cat "$b/counter")" 10
finish
