# shellcheck shell=bash
# The units restart a member after a crash or a transient failure, and only then.
members=/var/lib/concordfs-members mount=concordfs-mount@cfg

# stays_failed UNIT TEXT: the unit fails without a restart, and the journal has the reason as an error.
stays_failed() {
    until_true "$1 fails" has_property "$1" SubState failed
    holds "systemctl --failed" "$(inside systemctl --failed)" "$1.service"
    is "restarts of $1" "$(property "$1" NRestarts)" 0
    until_true "the journal of $1 has \"$2\"" journal_has "$1" err "$2"
    must systemctl reset-failed "$1"
}
start_fails() {
    inside systemctl start "$1" 2>/dev/null
    stays_failed "$@"
}
# both_fail NAME TEXT: neither unit starts the member NAME.
both_fail() { start_fails "concordfs@$1" "$2" && start_fails "concordfs-mount@$1" "$2"; }
configure() { printf 'MOUNTPOINT=/mnt/cfg\nOPTIONS=%s\n' "$2" | write "/etc/concordfs/$1.conf"; }
make_member() { configure "$1" "" && must systemctl start "concordfs-mount@$1" && must systemctl stop "concordfs-mount@$1"; }
rejoin() { must sh -c "concordfs member invite --data $members/a $* | concordfs rejoin --data /mnt/cfg"; }

# Prints standard input and its checksum, as in cluster/platform/textfile.h.
seal() {
    local text sum=0xffffffff byte _
    text=$(cat)
    for byte in $(od -An -v -t u1 <<<"$text"); do
        sum=$((sum ^ byte))
        for _ in 1 2 3 4 5 6 7 8; do sum=$((sum >> 1 ^ (sum & 1) * 0x82f63b78)); done
    done
    printf '%s\ncrc32c %08x\n' "$text" $((sum ^ 0xffffffff))
}

say "wrong options"
configure usage --nonsense && both_fail usage "option"
configure address "--listen 127.0.0.1:port" && both_fail address "not an address"
configure invitation "--join /etc/concordfs/missing" && both_fail invitation "/etc/concordfs/missing"
both_fail unconfigured "unconfigured.conf\" is missing"
# A file in UTF-16.
printf '\377\376O\0P\0' | write /etc/concordfs/wide.conf && both_fail wide "not UTF-8"
echo MOUNTPOINT=/mnt/missing | write /etc/concordfs/place.conf && start_fails concordfs-mount@place /mnt/missing

say "damaged data, and data of a newer version"
make_member identity && echo x >>"${root:?}$members/identity/identity" && both_fail identity "is damaged"
inside concordfs serve --data $members/identity 2>/dev/null
is "the exit status outside a unit" $? 1
make_member store && echo x | write $members/store/store/CURRENT && both_fail store "store"
make_member newer
identity=$(sed '$d; s/^format .*/format 99/' "$root$members/newer/identity" | seal)
write $members/newer/identity <<<"$identity" && both_fail newer "has format 99"
rm -r "$root"/etc/concordfs/*.conf

say "a service that is bound to the mount waits for the quorum"
cluster=a=127.0.0.1:2381,b=127.0.0.1:2382,c=127.0.0.1:2383
configure cfg "--name c --cluster $cluster"
for name in a b; do echo "OPTIONS=--name $name --cluster $cluster" | write /etc/concordfs/$name.conf; done
must systemctl start concordfs@a concordfs@b $mount
becomes_healthy /mnt/cfg
must sh -c 'echo 8080 >/mnt/cfg/port'
must systemctl stop concordfs@a concordfs@b $mount
# The test starts the unit more often than systemd allows.
printf '[Unit]\nStartLimitBurst=100\n' | write /etc/systemd/system/$mount.service.d/often.conf
add_app
copy_from_guide /etc/systemd/system/app.service.d/concordfs.conf
copy_from_guide /etc/systemd/system/app.service.d/quorum.conf
must systemctl enable app
must systemctl start $mount
until_true "app waits" has_property app SubState start-pre
must systemctl start concordfs@a concordfs@b
until_true "app reads the file" app_has_read 8080

say "a crash restarts the member, and the service"
must systemctl kill --signal=KILL $mount
must systemctl kill --signal=ABRT concordfs@b
for unit in $mount concordfs@b; do until_true "$unit restarts" has_property "$unit" NRestarts 1; done
# app adds a word at each start.
until_true "app reads the file again" app_has_read "8080 8080"

say "so does a port that is in use"
must systemctl stop concordfs@b $mount
must concordfs serve --data /var/lib/other --listen 127.0.0.1:2382 --listen-client 127.0.0.1:2383
inside systemctl start concordfs@b $mount 2>/dev/null
for unit in $mount concordfs@b; do until_true "$unit waits to restart" has_property "$unit" SubState auto-restart; done
must concordfs stop /var/lib/other
becomes_healthy $members/b
until_true "app starts with the mount" app_has_read "8080 8080 8080"

say "so does an abort on a host that limits the time of requests"
# The real sysctl belongs to the whole machine, so an ordinary file hides it.
echo 60 | write /sysctls/fuse/max_request_timeout
must mount --bind /sysctls /proc/sys/fs
must systemctl restart $mount
until_true "app starts again" app_has_read "8080 8080 8080 8080"
holds "the abort" "$(output_of sh -c 'umount -f /mnt/cfg </mnt/cfg')" busy
until_true "the journal has the cause" journal_has $mount err max_request_timeout=60
until_true "app reads the new mount" app_has_read "8080 8080 8080 8080 8080"
must umount /proc/sys/fs

say "a member that was rolled back"
must systemctl stop $mount
cp -a "$root$members/cfg" "$root/old"
must systemctl start $mount
must sh -c 'until echo 1 >/mnt/cfg/newer; do sleep 1; done'
must systemctl stop $mount
rm -r "$root$members/cfg" && mv "$root/old" "$root$members/cfg"
start_fails $mount "rolled back"
rejoin --replace c
must systemctl start $mount
becomes_healthy /mnt/cfg

say "a member that is removed leaves a mount that gives errors"
until_true "app runs" has_property app SubState running
until_true "the removal" inside concordfs member remove --data $members/a c
stays_failed $mount "removed"
until_true "app stops" has_property app ActiveState inactive
holds "a save" "$(output_of sh -c 'echo 1 >/mnt/cfg/port')" "not connected"
holds "the dead mount" "$(output_of concordfs status /mnt/cfg/)" "no member runs on \"$members/cfg\""
start_fails $mount "removed"
is "the exit status" "$(property $mount ExecMainStatus)" 4
holds "a save after another start" "$(output_of sh -c 'echo 1 >/mnt/cfg/port')" "not connected"
rejoin
must systemctl start $mount
is "the file" "$(output_of cat /mnt/cfg/port)" 8080

say "members of a cluster that was replaced"
must systemctl stop $mount concordfs@a concordfs@b
must concordfs recover --yes --data $members/a
must systemctl start concordfs@a
becomes_healthy $members/a
start_fails concordfs@b "recover"
start_fails $mount "recover"
