#!/bin/sh
# Each change through a mount is stored with its user, login user and program.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
need_command setpriv python3
chmod 755 "$work"
plain() { setpriv --reuid 100 --regid 100 --clear-groups "$@"; }

# Prints the uid and program (or with "login", the login uid) of the newest note; see mvcc/FORMAT.
author() {
    concordfs get --print-value-only .concordfs/note | python3 -c '
import sys
data, fields = iter(sys.stdin.buffer.read()), {}
def number():
    byte = next(data)
    return byte if byte < 128 else byte - 128 + (number() << 7)
try:
    while True:
        tag, value = number(), number()
        fields[tag >> 3] = bytes([next(data) for _ in range(value)]) if tag & 7 else value
except StopIteration:
    print(*([fields.get(3)] if sys.argv[1:] else [fields[2], fields[4].decode()]))' "$@"
}
by() { # PROGRAM COMMAND..
    wanted="100 $1"
    shift
    plain "$@"
    cat f >/dev/null 2>&1 || true # waits for a save that the last close has begun
    is "the author of: $*" "$(author)" "$wanted"
}

start_mount -o allow_other
mkdir -m 777 "$mnt/d"
is "the author of a change by root" "$(author)" "0 mkdir"
cd "$mnt/d"
saves="for _ in 1 2 3 4 5; do echo x >f; done" # then the mount has cached the process
by touch touch f
by sh sh -c 'echo one >f'
by seq sh -c 'seq 3 >f'
by seq sh -c 'seq 3 >>f'
by truncate truncate -s 0 f
by sh sh -c 'echo one >f; : >f'
by seq sh -c "$saves; exec seq 3 >f"
by chmod chmod 600 f
by ln ln f g
by mv mv g h
by rm rm h
plain seq 3 >f
is "the author of a file that root has opened" "$(author)" "100 seq"

# The login uid outlasts a change of user, as with sudo.
if sh -c 'echo 1234 >/proc/self/loginuid' 2>/dev/null; then
    sh -c "$saves; echo 1234 >/proc/self/loginuid; echo x >f"
    is "the login uid" "$(author login)" 1234
else
    say "without the login uid, which cannot be set here"
fi
finish
