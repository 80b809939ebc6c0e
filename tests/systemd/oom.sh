# shellcheck shell=bash
# The keeper restarts a daemon that the kernel has killed for lack of memory; the unit and its bind mounts stay.
install -D "${here:?}/oom-inside" "${root:?}/usr/local/bin/oom-inside"
say "the daemon of the unit runs out of memory"
must /usr/local/bin/oom-inside
cat "${work:?}/output"
