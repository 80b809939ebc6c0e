#!/bin/sh
# The page of "concordfs web" in Chromium, with three members and two client mounts. tests/web has the steps.
# shellcheck disable=SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
[ -n "${IS_APART-}" ] || skip "no namespaces can be made"
need_command ip python3 chromium
ip link set lo up
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
end_clients() {
    for name in web1 web2 probed stopping; do "$program" stop "$work/$name.data" 2>/dev/null || true; done
    end "$1"
}
trap 'end_clients $?' EXIT

form
kill_hosts a
options="--listen-hosts 127.0.0.1:2390"
start a
until_serves a "$(now_ms)"
mkdir "$(at a)/app" "$work/web1" "$work/web2"
echo "port = 80" >"$(at a)/app/conf"
invite() { "$program" host invite web --prefix /app/ --uses 2 --data "$(data_of a)" >"$work/web.inv"; }
until_true "an invitation" invite
join() { "$program" mount --join "$work/web.inv" --name "$1" --data "$work/$1.data" --on-change "$2" "$work/$1"; }
join web1 true
join web2 "! grep -q broken $work/web2/conf || { echo '<img src=x onerror=alert(1)><script>alert(2)<'; exit 7; }"

fails_with "client mount" "$program" web "$work/web1"
fails_with "in use" "$program" web --port 2390 "$(at a)"
fails_with "mode 600" "$program" web --token-file "$work/web.inv" "$(at a)"
python3 -B "$SRCDIR/tests/web/page.py" "$program" "$work" || wrong "the page"
finish
