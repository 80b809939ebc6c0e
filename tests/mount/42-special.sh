#!/bin/sh
# What is no plain file: fifos, sockets, devices, symbolic links of all kinds, hard links.
. "$(dirname "$0")/lib.sh"
need_command python3
start_mount
cd "$mnt"

mkfifo -m 620 pipe
is "a fifo" "$(find pipe -printf '%y %m')" 'p 620'
( echo through >pipe ) &
is "through the fifo" "$(cat pipe)" through
mv pipe moved
mknod null c 1 3
mknod disk b 7 200
is "device numbers" "$(stat -c %t:%T null disk | tr '\n' ' ' | sed 's/ $//')" '1:3 7:c8'
python3 -c "
import socket
s = socket.socket(socket.AF_UNIX)
s.bind('sock')
s.listen(1)
c = socket.socket(socket.AF_UNIX)
c.connect('sock')
c.send(b'hello')
assert s.accept()[0].recv(5) == b'hello'" || wrong "a socket"
is "a socket's type" "$(find sock -printf %y)" s

echo x >f
ln -s f link
ln -s "$mnt/f" absolute
ln -s link chain
ln -s loop loop
ln -s nowhere dangling
long=$(printf '%0*d' 4000 0)
ln -s "$long" long
ln -s "$(printf 'odd \001\377 bytes')" odd
is "through links" "$(cat link)$(cat chain | tr -d x)$(cat absolute | tr -d x)" x
is "a long target" "$(readlink long)" "$long"
is "odd bytes in a target" "$(readlink odd)" "$(printf 'odd \001\377 bytes')"
fails_with "too many levels" cat loop
fails_with "no such file" cat dangling
echo made >dangling
is "a file made through a link" "$(cat nowhere)" made
is "a link's size" "$(stat -c %s long)" 4000
rm link
fails_with "no such file" cat chain
is "the file after its link was removed" "$(cat f)" x
chown -h 1000:1000 chain
is "a link's owner" "$(stat -c %u chain)" 1000
touch -h -d '2020-01-01 00:00:00' chain
is "a link's time" "$(TZ=UTC stat -c %Y chain)" 1577836800

ln f hard
is "links of a file" "$(stat -c %h f)" 2
mkdir -p a/b c
is "links of folders" "$(stat -c %h a c | tr '\n' ' ' | sed 's/ $//')" '3 2'
fails_with "not empty" rmdir a
fails_with "is a directory" unlink a
fails_with "not a directory" rmdir f
fails_with "not a directory" cat f/x
find . -mindepth 1 -printf '%P %y %m %U %G %l\n' | sort >"$work/before"
cd /
kill_mount
start_mount
cd "$mnt"
find . -mindepth 1 -printf '%P %y %m %U %G %l\n' | sort | diff "$work/before" - || wrong "after a kill"
rm -rf ./*
silent "what is left" ls -A
cd /
finish
