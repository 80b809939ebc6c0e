#!/bin/sh
# usage: tests/consumers/open_file.sh sqlcipher|rsyslog
#
# Starts two members. On the first, a real program keeps a file open while others change it. See README.md.
# shellcheck source-path=SCRIPTDIR
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null ||
    IS_APART=yes exec "$(dirname "$0")/../isolate" --network sh "$0" "$@"
. "$(dirname "$0")/../mount/lib.sh"
. "$(dirname "$0")/../mount/three.sh"
PATH=$PATH:/usr/sbin
case $* in
sqlcipher) need_command python3 sqlcipher ;;
rsyslog) need_command python3 rsyslogd ;;
*) die "usage: $0 sqlcipher|rsyslog" ;;
esac
# The end of the PID namespace also ends the programs.
[ -n "${IS_APART-}" ] || skip "no namespaces can be made"

hosts="a b"
form
python3 -Bu -m "consumers.$1" "$(at a)" "$(at b)" "$work" || wrong "$1"
finish
