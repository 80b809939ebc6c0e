# shellcheck shell=sh disable=SC2034
# Describes the system for which the current folder builds. That is this host, unless the folder has a subfolder "sysroot" from
# contrib/release/sysroot.
#
#   $sysroot       the folder with that system's libraries, as a prefix of their paths; empty for this host
#   $architecture  Debian's name of the processor, such as arm64
#   $machine       the kernel's name, such as aarch64
#   $triplet       the name of its library folders, such as aarch64-linux-gnu
#   $tool_prefix   precedes the names of gcc and strip
if [ -d sysroot ]; then
    sysroot=$(realpath sysroot) architecture=$(cat sysroot/var/lib/dpkg/arch)
    triplet=$(CC=true dpkg-architecture --host-arch "$architecture" --query DEB_HOST_MULTIARCH 2>/dev/null)
    machine=${triplet%%-*} tool_prefix=$triplet-
else
    sysroot='' architecture=$(dpkg --print-architecture) triplet=$(cc -print-multiarch) machine=$(uname -m) tool_prefix=''
fi
