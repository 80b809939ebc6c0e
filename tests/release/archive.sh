#!/bin/bash
# The archive for x86-64, in a root that has only busybox.
# shellcheck source=tests/release/lib.sh
. "$(dirname "$0")/lib.sh"
install_packages busybox
isolate
add_files '*-x86_64.tar.gz'
add_busybox /bin/busybox
enter_root

holds "the checksum" "$(output_of sh -c 'cd /root && grep x86_64.tar.gz SHA256SUMS | sha256sum -c')" OK
ends 0 from_page '^tar -xzf'
try_program /usr/local/bin/concordfs
ends 0 inside concordfs serve --data /http --listen-metrics 127.0.0.1:2381
holds "a request of HTTP/1" "$(output_of wget -qO - http://127.0.0.1:2381/metrics)" etcd_server_has_leader
ends 0 inside concordfs stop /http
ends 0 from_page '^concordfs-\*/install --remove'
is "what is left" "$(installed_files)" ""
is "the mount" "$(output_of cat /mnt/cfg/port)" 8080
ends 0 inside umount /mnt/cfg
finish
