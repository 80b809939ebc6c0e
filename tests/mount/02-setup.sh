#!/bin/sh
# contrib/run, with the program that is already built, and the reasons of mounts that fail.
# shellcheck disable=SC2016,SC2317 # functions are called through ends, silent and refuses
. "$(dirname "$0")/lib.sh"
need_command unshare setpriv
chmod 755 "$work"
as_user() { setpriv --reuid 1234 --regid 1234 --clear-groups "$@"; }

# A source tree whose build compiles eight files, on a system that has all packages.
mkdir -p "$work/top/contrib" "$work/top/build" "$work/bin"
cp "$SRCDIR/contrib/run" "$SRCDIR/contrib/lib.sh" "$work/top/contrib"
cp "$program" "$work/top/build/concordfs"
printf 'all all-am: 1 2 3 4 5 6 7 8\n1 2 3 4 5 6 7 8:\n\t@echo "  CC      " $@.o\n' >"$work/top/build/Makefile"
ln -s /bin/true "$work/bin/autoreconf"
printf '#!/bin/sh\necho install ok installed\n' >"$work/bin/dpkg-query"
chmod +x "$work/bin/dpkg-query"
sudo_run() { # UID
    MAKEFLAGS='' PATH=$work/bin:$PATH SUDO_UID=$1 SUDO_GID=$1 "$work/top/contrib/run" "$mnt" --data "$data"
}

say "a new filesystem belongs to the user who called sudo, and an existing one keeps its owner"
ends 0 sudo_run 1234
is "lines of progress" "$(grep -c '^== compiled' "$work/out")" 4
grep -q "data  *$data\$" "$work/out" || wrong "the data folder is not named: $(cat "$work/out")"
silent "the user saves" as_user touch "$mnt/file"
ends 0 sudo_run 1234
grep -q 'already mounted' "$work/out" || wrong "a second run: $(cat "$work/out")"
"$program" umount "$mnt"
ends 0 sudo_run 4321
is "the owner after a run by another user" "$(stat -c %u:%g "$mnt")" 1234:1234
"$program" umount "$mnt"

say "relative paths with spaces"
odd_run() { (cd "$work" && MAKEFLAGS='' PATH=$work/bin:$PATH top/contrib/run "a/it's cfg" --data "my data"); }
ends 0 odd_run
[ -f "$work/my data/identity" ] || wrong "the data folder is elsewhere: $(cat "$work/out")"
ends 0 odd_run
ends 0 sh -c "$(sed -n 's/^  unmount  //p' "$work/out")"

say "other systems get the names of their packages, and a build"
run_on() { # OS_RELEASE
    printf '%s\n' "$1" >"$work/os-release"
    MAKEFLAGS='' PATH=$work/bin:$PATH unshare -m sh -ec 'for file in /etc/os-release /usr/lib/os-release; do
        mount --bind "$0/os-release" $file; done
        "$0/top/contrib/run" "$0/mnt" --data "$0/data"; "$0/top/build/concordfs" umount "$0/mnt"' "$work"
}
# Each word is the content of os-release, a colon, and a text that the output must have.
for system in 'ID="rocky"\nID_LIKE="rhel centos fedora":dnf install' 'ID=sles:zypper install' 'ID=alpine:apk add' \
    'ID=manjaro\nID_LIKE=arch:pacman -S' 'ID=nixos:LevelDB'; do
    ends 0 run_on "$(printf %b "${system%:*}")"
    holds "the output on $system" "$(cat "$work/out")" "${system#*:}"
done

say "llhttp is installed where apt knows it, also beside http-parser"
packages_with() { # FIELD: that apt has for libllhttp-dev
    sh -c '. "$0"; is_installed() { [ "$1" != libllhttp-dev ]; }; PATH=$2:$PATH FIELD=$1; export FIELD
        find_missing $build_packages; echo $missing' "$work/top/contrib/lib.sh" "$1" "$work/bin"
}
printf '#!/bin/sh\necho "$FIELD"\n' >"$work/bin/apt-cache"
chmod +x "$work/bin/apt-cache"
is "missing packages" "$(packages_with Filename:),$(packages_with '')" libllhttp-dev,

say "a LevelDB that is not tested gets a warning"
mkdir -p "$work/source" "$work/other/leveldb"
(cd "$SRCDIR" && cp --parents configure ar-lib compile install-sh missing proto/base/err.h contrib/lib.sh "$work/source")
echo '#include_next <leveldb/c.h>' >"$work/other/leveldb/c.h"
prepare_with() { # MAJOR MINOR
    printf 'static const int k%sVersion = %s;\n' Major "$1" Minor "$2" >"$work/other/leveldb/db.h"
    ends 0 sh -c '. "$0"; GENERATED=$top; prepare "$top/build" --config-cache --no-create CPPFLAGS="-I$1"' \
        "$work/source/contrib/lib.sh" "$work/other"
}
prepare_with 1 23
is "the warnings of 1.23" "$(cat "$work/err")" ""
prepare_with 1 24
holds "the warning of 1.24" "$(cat "$work/err")" "LevelDB is 1.24, but only 1.23 is tested"

say "another apt is waited for, but no other failure is repeated"
# Each line of apt-errors fails one call; an empty line lets it succeed.
cat >"$work/bin/apt-get" <<'END'
#!/bin/sh
error=$(head -n 1 "$ERRORS")
sed -i 1d "$ERRORS"
[ -z "$error" ] || { echo "E: $error" >&2; exit 100; }
END
chmod +x "$work/bin/apt-get"
need_after() { # SECONDS ERROR..
    (shift && printf '%s\n' "$@") >"$work/apt-errors"
    ERRORS=$work/apt-errors PATH=$work/bin:$PATH sh -c '. "$0"; apt_wait_left_s=$1; sleep() { :; }
        system_family() { echo debian; }; is_installed() { false; }; need some' "$work/top/contrib/lib.sh" "$1"
}
lock="Could not get lock"
ends 0 need_after 60 "$lock lists" "$lock lists" "" "$lock dpkg"
is "what is waited for" "$(sed -n 's/^== waiting .* //p' "$work/out" | xargs)" "lists dpkg"
is "errors after the wait" "$(cat "$work/err")" ""
fails_with "E: $lock still" need_after 2 "" "$lock dpkg" "$lock still"
fails_with "E: Unable to locate" need_after 60 "" "Unable to locate package"
rm "$work/bin/apt-get"

say "a build that fails shows the error"
printf 'all:\n\t@echo "a.c:1: error: planted"; false\n' >"$work/top/build/Makefile"
fails_with "error: planted" sudo_run 1234

say "a mount that fails names the reason"
mount_after() { # COMMAND [PREFIX..]: runs COMMAND in a new mount namespace, and mounts there
    first=$1
    shift
    unshare -m sh -c "$first"' && exec "$@"' sh "$@" "$work/top/build/concordfs" mount --data "$work/own/data" "$mnt"
}
# User 1234 meets a /dev/fuse that only root may open, and then a mount point of root's. Last, root
# finds no /dev/fuse.
empty_dev='mount -t tmpfs none /dev && mknod -m 666 /dev/null c 1 3'
install -d -o 1234 "$work/own"
fails_with "/dev/fuse: Permission denied; mount as root" mount_after "$empty_dev && mknod -m 600 /dev/fuse c 10 229" \
    setpriv --reuid 1234 --regid 1234 --clear-groups
fails_with "fusermount3: .*$mnt" mount_after "$empty_dev && mknod -m 666 /dev/fuse c 10 229" \
    setpriv --reuid 1234 --regid 1234 --clear-groups
rm -r "$work/own/data"
fails_with "/dev/fuse: No such file or directory; run \"modprobe fuse\"" mount_after "$empty_dev"
finish
