#!/bin/sh
# reads=lease: git status on a quiet cluster sends only renewals, and reads stay linearizable.
# shellcheck disable=SC2317  # until_true calls the conditions
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
need_command git
options="-o reads=lease"
form

line() { sed -n "s/^$2: //p" "$(at "$1")/.fs/status"; }
# One status, read through the socket: a read through the mount would renew the lease.
count() {
    "$program" status --data "$(data_of "$1")" >"$work/status"
    rounds=$(sed -n 's/^read_rounds: //p' "$work/status")
    grants=$(sed -n 's/^lease_grants: //p' "$work/status")
    reads=$(sed -n 's/^lease_reads: //p' "$work/status")
}
# A slow flush excludes a member for a while.
has_lease() { cat "$(at "$1")/serves" && [ "$(line "$1" 'read lease')" = held ]; }
await_lease() { until_true "$1 has a lease" has_lease "$1" || keep_and_die "$1 gets no lease"; }

mkdir "$work/repository"
for number in $(seq 100); do echo "$number" >"$work/repository/file-$number"; done
git -C "$work/repository" init -q --template=
git -C "$work/repository" add .
git -C "$work/repository" -c user.name=test -c user.email=test@localhost commit -qm test
git -C "$work/repository" repack -adq
cp -r "$work/repository" "$(at a)"

for host in $hosts; do
    await_lease "$host"
    start_ms=$(now_ms)
    count "$host"
    rounds_before=$rounds grants_before=$grants reads_before=$reads
    is "git status" "$(git -C "$(at "$host")/repository" --no-optional-locks status --porcelain)" ""
    count "$host"
    rounds=$((rounds - rounds_before)) grants=$((grants - grants_before))
    reads=$((reads - reads_before))
    # A lease is renewed after 200 ms. One round may be in flight at either count.
    renewals_max=$((($(now_ms) - start_ms) / 200 + 2))
    figure "git status on $host: $reads reads under the lease, $rounds rounds, $grants grants"
    [ "$reads" -ge 100 ] || wrong "$host served only $reads reads under its lease"
    [ "$rounds" -le "$renewals_max" ] || wrong "$host sent $rounds requests for $grants renewals"
done
is "marked members" "$(grep -c '^member .* reads=lease' "$work/status")" 3

for number in $(seq 50); do
    echo "$number" >"$(at a)/value"
    is "the value on other hosts" "$(cat "$(at b)/value") $(cat "$(at c)/value")" "$number $number"
done

# A holder that was frozen has no lease when it continues.
await_lease c
kill -STOP "$(pid_of c)"
until echo new >"$(at a)/value"; do sleep 0.1; done 2>/dev/null
kill -CONT "$(pid_of c)"
is "the value after a pause" "$(cat "$(at c)/value")" new
finish
