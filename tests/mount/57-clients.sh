#!/bin/sh
# What a client of etcd's API has changed is seen by programs of the mount when the client has its answer, also while the
# member is alone and the kernel may remember names.
. "$(dirname "$0")/lib.sh"
pick_port

start_mount --listen-client "127.0.0.1:$port" --open-clients
silent "changes are seen" "$(compiled seen)" "$port" "$mnt" 2000
stop_mount
start_mount                                     # the address is stored
silent "after a restart" "$(compiled seen)" "$port" "$mnt" 10
stop_mount
start_mount -o listen_client=none
ends 2 "$(compiled seen)" "$port" "$mnt" 1
finish
