#!/bin/sh
# reads=local on members: reads keep the order of revisions, and a boot does not wait for a quorum.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
need_command python3
options="-o reads=local"
form
kill_hosts c
options="-o reads=local,ro"
start c
until cat "$(at c)/serves" >/dev/null 2>&1; do sleep 0.05; done
for host in b c; do
    mkdir "$(at a)/order-$host"
    silent "the order on $host" python3 "$SRCDIR/tests/mount/order.py" "$(at a)/order-$host" "$(at "$host")/order-$host" 150
done

"$program" umount "$(at c)"
kill_hosts a b
# A wait for the quorum would outlast the test.
ends 0 timeout 100 "$program" mount -o reads=local,timeo=1h --data "$(data_of c)" "$(at c)"
cp "$(data_of c)/lock" "$work/c/pid"
is "a file without a quorum" "$(tr -d ' ' <"$(at c)/order-c/current")" 150
ends 0 "$program" umount "$(at c)"
finish
