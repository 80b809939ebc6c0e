#!/bin/sh
# A file handle from name_to_handle_at(2) opens its file, and after a new mount it opens no other.
. "$(dirname "$0")/lib.sh"
need_command python3
# With names, saves their handles. Without, prints what each saved handle gives.
handles() { # [NAME..]
    python3 - "$mnt" "$work/handles" "$@" <<'END'
import ctypes, errno, os, struct, sys
libc = ctypes.CDLL(None, use_errno=True)
mount, kept, names = os.open(sys.argv[1], os.O_RDONLY), sys.argv[2], sys.argv[3:]
with open(kept, "a+") as lines:
    for name in names:
        handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
        assert libc.name_to_handle_at(mount, name.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
        print(handle.raw.hex(), file=lines)
    lines.seek(0)
    for line in [] if names else lines:
        fd = libc.open_by_handle_at(mount, bytes.fromhex(line), os.O_RDONLY)
        print(os.read(fd, 99).decode().strip() if fd >= 0 else errno.errorcode[ctypes.get_errno()])
END
}
# Both mounts get the same requests, apart from the order of the names, so they use the same slots for their nodes.
remount_and_open() { # NAME NAME
    exec 3<&- 4<&-
    stop_mount
    start_mount
    exec 3<"$mnt/$1" 4<"$mnt/$2"
}

start_mount
echo first >"$mnt/first"
echo second >"$mnt/second"
remount_and_open first second
handles first second
is "the handles in their mount" "$(handles | xargs)" "first second"
remount_and_open second first
is "the handles in the next mount" "$(handles | xargs)" "ESTALE ESTALE"
exec 3<&- 4<&-
finish
