#!/bin/sh
# Tests tests/lib.sh. Each case is a script in a new shell. The results are compared without the
# library, which could otherwise hide its own defects.
# shellcheck disable=SC2016
set -u
library=$(dirname "$0")/lib.sh
unset CI KEEP WAIT_S
cases=0 failed=0

# SCRIPT exits with STATUS, and its whole output matches the shell PATTERN, in which ? mostly stands
# for a newline. $program is /bin/sh, so "refused" takes the arguments of a shell.
expect() { # STATUS PATTERN SCRIPT
    cases=$((cases + 1))
    output=$(CONCORDFS=/bin/sh $shell -c '. "$1"; eval "$2"; finish' "$0" "$library" "$3" 2>&1)
    status=$?
    # shellcheck disable=SC2254
    case $status:$output in $1:$2) return ;; esac
    failed=$((failed + 1))
    printf 'wrong: %s: %s\nexit status %s, output:\n%s\n' "$shell" "$3" "$status" "$output"
}

check_assertions() {
    expect 0 '8 checks, 0 failed' 'make_work lib; is a "" ""; is b "x y" "x y"; holds c "a*b" "*"
        silent d true; ends 3 sh -c "echo out; exit 3"; [ "$(cat "$work/out")" = out ] || exit 9
        fails_with "no SUCH" cat /missing; refused no -c "echo no; exit 2"'
    expect 1 'wrong: a: got "1", wanted "2"?2 checks, 1 failed' 'is a 1 2; is b 1 1'
    expect 1 'wrong: a: *1 failed' 'is a x "*"'
    expect 1 'wrong: usage: is *: a 1' 'is a 1'
    expect 1 'wrong: usage: is *: a 1 1 1' 'is a 1 1 1'
    expect 1 'wrong: a: "xy" has no "?"*1 failed' 'holds a xy "?"'
    expect 1 'wrong: usage: holds *: a x' 'holds a x'
    expect 1 'text?wrong: b: exit status 3?2 checks, 1 failed' 'set -e; succeeds a echo text; succeeds b sh -c "exit 3"'
    expect 1 'wrong: status 1: a false?wrong: b: text?2 checks, 2 failed' \
        'make_work lib; silent a false; silent b sh -c "echo text >&2"'
    expect 1 'wrong: the status of: true: got "0", wanted "1"*1 failed' 'make_work lib; ends 1 true'
    expect 1 'wrong: succeeded: *wrong: fails_with x false*2 failed' \
        'make_work lib; fails_with x echo x; fails_with x false'
    expect 1 'wrong: *exit status 0*exit status 4*has no "no"*3 failed' \
        'refused no -c "echo no"; refused no -c "echo no; exit 4"; refused no -c "exit 1"'
}

check_waiting() {
    expect 0 '1 checks, 0 failed' 'n=0; third() { echo hidden; [ $((n += 1)) = 3 ]; }
        until_true a third; [ $n = 3 ] || exit 9'
    expect 1 'why?wrong: a: not within 0 s?returned 1?1 checks, 1 failed' \
        'WAIT_S=0; never() { echo why; false; }; until_true a never || echo "returned $?"'
    expect 1 'wrong: usage: until_true *' 'until_true a'
    expect 0 '*1 checks, 0 failed' 'sleep 60 & ! has_ended $! || wrong alive
        ! has_ended "" || wrong empty; kill -9 $!; until_true dead has_ended $!'
    # The child remains a zombie, because sleep does not wait for it.
    expect 0 '*2 checks, 0 failed' 'make_work lib
        sh -c "sleep 0.1 & echo \$! >\"\$0\"; exec sleep 60" "$work/pid" &
        until_true started test -s "$work/pid"; WAIT_S=30
        until_true zombie has_ended "$(cat "$work/pid")"; kill $!'
}

check_reporting() {
    expect 0 '--- a b?figure: c?1 checks, 0 failed' 'say a b; figure c; is d 1 1'
    expect 1 'wrong: the test has checked nothing?0 checks, 1 failed' ''
    expect 1 'wrong: the test has checked nothing?0 checks, 1 failed' 'echo 1 | while read -r n; do is a $n 1; done'
    expect 1 'wrong: a' 'die a'
    expect 1 'wrong: a: *?wrong: b: *2 failed' 'set -e; is a 1 2; holds b 1 2'
    expect 1 'wrong: a?hook?*1 failed' 'on_failure() { echo hook; }; on_finish() { wrong a; }'
    expect 77 'skipped: there is no no-such' 'need_command sh no-such'
    expect 1 'wrong: *CI requires it: a' 'CI=true; skip a'
    expect 0 '--- without no-such*0 failed' 'succeeds a optional sh; ! optional no-such || exit 9'
    expect 1 'wrong: there is no no-such*1 failed' 'CI=true; optional no-such'
    expect 1 'wrong: there is no /missing' 'program=/missing; need_program'
}

check_resources() {
    expect 0 '*0 failed' 'old=$(make_work lib; echo "$work"); succeeds removed test ! -e "${old:?}"'
    expect 0 '*0 failed' 'pick_port; first=$port; pick_port; succeeds another test $port != $first'
    command -v python3 >/dev/null || return 0
    expect 0 '*0 failed' 'pick_port; taken=$port; lib_last_port=$((port - 1))
        python3 -c "import socket, time
server = socket.create_server((\"127.0.0.1\", $taken)); time.sleep(120)" &
        listens() { ! port_is_free $taken; }
        until_true listens listens; pick_port; kill $!; [ $port != $taken ] || wrong taken'
}

check_logs() {
    start='make_work lib; trap "end_work \$?" EXIT; cd "$work"; mkdir -p a/.b; echo one >a/.b/log; echo two >c.log; is a 1 1'
    logs='--- the daemon said:?==> a/.b/log <==?one?==> c.log <==?two'
    expect 0 '1 checks, 0 failed' "set -e; $start; mkfifo log; echo Sanitizer >a/file; ln -s file a/log"
    expect 77 'skipped: a' "$start; skip a"
    expect 3 "$logs" "set -e; $start; exit 3"
    expect 0 '1 checks, 0 failed' "$start; trap end_work EXIT"
    expect 3 "$logs" "$start; trap end_work EXIT; exit 3"
    # The texts of a failed CHECK and of a crash come from their sources, so that they cannot drift apart.
    check=$(grep -o '%s:%d: [^"]*' "$(dirname "$0")/../proto/base/check.c")
    crash=$(grep -o ' crashed with[^"]*' "$(dirname "$0")/../proto/base/crash.c")
    for report in "$check" "$crash" 'ERROR: LeakSanitizer' 'a.c:1:2: runtime error: b'; do
        expect 1 "*0 failed?wrong: * in a/log.1?$report?--- the daemon said:*" "$start; echo '$report' >a/log.1"
    done
    expect 1 '*wrong: * in kept-*' "$start; echo Sanitizer >a/log; keep_logs a; rm -r a"
    # Like a daemon, it writes after it has unlocked its folder.
    expect 1 '*wrong: * in a/log?Sanitizer*' "$start"'; cp /bin/sh concordfs; : >a/lock; mkfifo started
        ./concordfs -c ": >started; sleep 0.3; echo Sanitizer >&2" >/dev/null 2>a/log &
        cat started'
}

for shell in sh bash; do
    check_assertions
    check_waiting
    check_reporting
    check_resources
    check_logs
done
echo "$cases checks, $failed failed"
[ "$failed" = 0 ]
