#!/bin/sh
# Signals that a program handles do not fail its saves.
# A call that waits for a quorum outlasts a harmless signal, and Ctrl-C after that still ends it.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
need_command python3
options="-o timeo=60"
form
silent "saves under a timer" python3 -c "
import ctypes, os, signal, sys
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.0005, 0.0005)
file = os.open(sys.argv[1], os.O_WRONLY)
for _ in range(100):
    os.write(file, b'x')
    assert ctypes.CDLL(None).fsync(file) == 0
signal.setitimer(signal.ITIMER_REAL, 0)" "$(at a)/serves"
kill_hosts b c
is "the end of the call" "$(python3 -c "
import ctypes, errno, signal, sys, threading
sent = []
def send(number):
    sent.append(number.name)
    signal.pthread_kill(threading.main_thread().ident, number)
    if number != signal.SIGINT:
        threading.Timer(0.5, send, [signal.SIGINT]).start()
signal.signal(signal.SIGUSR1, lambda *_: None)
signal.signal(signal.SIGINT, lambda *_: None)
access = ctypes.CDLL(None, use_errno=True).access
threading.Timer(0.5, send, [signal.SIGUSR1]).start()
access(sys.argv[1].encode(), 0)
print(errno.errorcode[ctypes.get_errno()], 'after', sent[-1])" "$(at a)/serves")" "EINTR after SIGINT"
finish
