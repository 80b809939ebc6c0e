#!/bin/bash
# The archive for arm64, under qemu with Debian's kernel and busybox. The guest has no network but loopback.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
install_packages qemu-system-arm busybox
system=$BUILDDIR/portable/kernel-arm64
"$SRCDIR/tests/portable/debian" --no-depends bookworm:arm64 "$system" busybox-static \
    '?and(?name(^linux-image-[0-9.-]+-cloud-arm64$),?reverse-depends(?exact-name(linux-image-cloud-arm64)))' || exit 1

add_files '*-aarch64.tar.gz'
install -D -t "$root/bin" "$system/bin/busybox" "$system"/lib/modules/*/kernel/fs/fuse/fuse.ko
install /dev/stdin "$root/init" <<'END'
#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/usr/local/bin:/bin WAIT_S=600
(
    set -ex
    mount -t proc proc /proc
    mount -t devtmpfs dev /dev
    insmod /bin/fuse.ko
    ip link set lo up
    cd /root
    tar -xzf concordfs-*-linux-aarch64.tar.gz
    concordfs-*/install
    tests/release/three-uses concordfs
    concordfs serve --data /http --listen-metrics 127.0.0.1:2381
    wget -O - http://127.0.0.1:2381/metrics | grep '^etcd_server_has_leader'
    echo "passed on $(uname -m)"
)
reboot -f
END
(cd "$root" && find . | busybox cpio -o -H newc >"$work/initramfs" 2>/dev/null)

timeout --foreground "${GUEST_SECONDS:-1800}" qemu-system-aarch64 -machine virt -cpu cortex-a53 -accel tcg -m 2G -nodefaults -nic none \
    -display none -no-reboot -serial stdio -kernel "$system"/boot/vmlinuz-* -initrd "$work/initramfs" \
    -append 'console=ttyAMA0 quiet panic=-1 mitigations=off cryptomgr.notests' </dev/null | tee "$work/console"
silent "the guest's result" grep -q '^passed on aarch64' "$work/console"
finish
