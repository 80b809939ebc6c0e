#!/bin/sh
# Extended attributes: set, read, list, replace, remove; they stay with their file through renames,
# restarts and copies, and an own commit each.
. "$(dirname "$0")/lib.sh"
need_command setfattr getfattr python3
start_mount
cd "$mnt"
echo x >f
mkdir d
setfattr -n user.colour -v red f
setfattr -n user.empty f
setfattr -n user.binary -v 0x00ff00 f
setfattr -n user.on -v folder d
is "an attribute" "$(getfattr --only-values -n user.colour f)" red
is "the list" "$(getfattr f 2>/dev/null | grep user | sort | tr '\n' ' ' | sed 's/ $//')" 'user.binary user.colour user.empty'
is "an attribute of a folder" "$(getfattr --only-values -n user.on d)" folder
setfattr -n user.colour -v blue f
is "a replaced attribute" "$(getfattr --only-values -n user.colour f)" blue
setfattr -x user.empty f
fails_with "no such attribute" getfattr -n user.empty f
fails_with "no such attribute" setfattr -x user.never f
is "the content" "$(cat f)" x

python3 - f <<'END' || wrong "flags and sizes"
import errno, os, sys
path = sys.argv[1]
def fails(error, call, *arguments):
    try:
        call(*arguments)
    except OSError as caught:
        assert caught.errno == error, (error, caught)
    else:
        raise AssertionError(arguments)
fails(errno.EEXIST, os.setxattr, path, "user.colour", b"x", os.XATTR_CREATE)
fails(errno.ENODATA, os.setxattr, path, "user.none", b"x", os.XATTR_REPLACE)
os.setxattr(path, "user.colour", b"green", os.XATTR_REPLACE)
os.setxattr(path, "user.new", b"n", os.XATTR_CREATE)
assert os.getxattr(path, "user.colour") == b"green"
os.setxattr(path, "user.big", b"b" * 10000)
assert os.getxattr(path, "user.big") == b"b" * 10000
fails(errno.E2BIG, os.setxattr, path, "user.huge", b"b" * 65537)
fails(errno.ERANGE, os.setxattr, path, "user." + "n" * 255, b"")
os.removexattr(path, "user.big")
descriptor = os.open(path, os.O_RDONLY)
os.setxattr(descriptor, "user.fd", b"by descriptor")
assert sorted(os.listxattr(descriptor)) == ["user.binary", "user.colour", "user.fd", "user.new"]
END

echo x >full
python3 - full <<'END' || wrong "as many attributes as fit can be listed"
import errno, os, sys
path, count = sys.argv[1], 0
descriptor = os.open(path, os.O_WRONLY | os.O_TRUNC)
os.write(descriptor, b"new")
try:
    while True:
        os.setxattr(descriptor, f"user.{count:0200}", b"")
        count += 1
except OSError as error:
    assert error.errno == errno.ENOSPC, error
assert count == 65536 // 206, count
assert len(os.listxattr(descriptor)) == count
os.close(descriptor)
assert len(os.listxattr(path)) == count
END

mv f g
mv d e
echo more >>g
is "after a rename and an append" "$(getfattr --only-values -n user.colour g)" green
echo new >g
is "after a rewrite" "$(getfattr --only-values -n user.colour g)" green
is "of a renamed folder" "$(getfattr --only-values -n user.on e)" folder
cp -a g copy
is "of a copy" "$(getfattr --only-values -n user.colour copy)" green
echo n >n && mv n g
fails_with "no such attribute" getfattr -n user.colour g
rm copy && echo again >copy
fails_with "no such attribute" getfattr -n user.colour copy
setfattr -n user.kept -v yes copy
at=$(revision)
setfattr -n user.kept -v no copy
cd /
kill_mount
start_mount
is "after a kill" "$(getfattr --only-values -n user.kept "$mnt/copy")" no
is "in the past" "$(getfattr --only-values -n user.kept "$mnt/.snapshot/$at/copy")" yes
finish
