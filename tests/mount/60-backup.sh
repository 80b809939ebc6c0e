#!/bin/sh
# A backup of a mount that is written to gives a new cluster with the same files, history, leases and users. A damaged
# backup gives nothing, and a client that stops reading holds nobody up.
. "$(dirname "$0")/lib.sh"
need_command "$ETCDCTL"
pick_port
start_mount --listen-client "127.0.0.1:$port" --open-clients
says() { grep -qF -- "$1" "$work/err" || wrong "no \"$1\" in: $(cat "$work/err")"; }

mkdir -m 750 "$mnt/tree"
echo old >"$mnt/tree/file"
old=$(revision)
echo new >"$mnt/tree/file"
chown 12:34 "$mnt/tree/file"
echo forgotten >"$mnt/gone"
rm "$mnt/gone"
ln -s file "$mnt/tree/link"
for i in $(seq 24); do head -c 1000000 /dev/urandom >"$mnt/tree/$i"; done
cp -a "$mnt/tree" "$work/tree"
lease=$(ctl lease grant 600 | awk '{ print $2 }')
ends 0 ctl put /leased 1 --lease "$lease"
ends 0 ctl role add reader

# Each txn writes both keys, so they are equal in a backup that shows a single revision.
for i in $(seq 100); do printf '\nput /left %s\nput /right %s\n\n\n' "$i" "$i" | concordfs txn >/dev/null; done &
writer=$!
until [ -e "$mnt/left" ]; do sleep 0.01; done
ends 0 concordfs snapshot save "$work/backup"
wait "$writer"
is "the mode of a backup" "$(stat -c %a "$work/backup")" 600
ends 0 ctl snapshot save "$work/by-etcdctl"
ends 0 "$program" snapshot status "$work/by-etcdctl"
last=$(revision)
is "the revision of etcdctl's backup" "$(head -n 1 "$work/out")" "revision: $last"
is "a backup through a pipe" "$(concordfs snapshot save - | "$program" snapshot status - | head -n 1)" "revision: $last"
ends 1 concordfs snapshot save "$work/missing/backup"
says "No such file or directory"
ends 0 concordfs snapshot save --no-history "$work/present"
! grep -qa forgotten "$work/present" || wrong "a backup without history has an old version"
grep -qa forgotten "$work/backup" || wrong "a backup lacks an old version"
ends 1 concordfs snapshot save /dev/full
says "No space left"

# A backup whose reader stalls must delay neither a save nor the stop of the member.
mkfifo "$work/pipe"
"$program" snapshot save --data "$data" "$work/pipe" 2>"$work/stuck" &
stuck=$!
exec 7<"$work/pipe"
head -c 1 <&7 >/dev/null
echo later >"$mnt/later"
stop_mount
cat <&7 >/dev/null
exec 7<&-
! wait "$stuck" || wrong "a backup that its member did not finish counts as saved"

ends 1 "$program" snapshot restore --data "$data" "$work/backup"
says "name a new folder"
data=$work/restored
head -c 3000000 "$work/backup" >"$work/cut"
{ head -c 3000000 "$work/backup" && printf damaged && tail -c +3000008 "$work/backup"; } >"$work/damaged"
for kind in cut damaged; do
    ends 1 "$program" snapshot restore --data "$data" "$work/$kind"
    says "the backup is $kind"
    [ ! -e "$data/identity" ] || wrong "a backup that is $kind made a member"
done
ends 1 "$program" snapshot status "$work/tree/1"
says "not a backup of concordfs"

ends 0 "$program" snapshot restore --data "$data" "$work/backup"
start_mount --listen-client "127.0.0.1:$port" --open-clients
same "$work/tree" "$mnt/tree" "the restored tree"
is "the keys of one txn" "$(cat "$mnt/right")" "$(cat "$mnt/left")"
is "the restored history" "$(cat "$mnt/.snapshot/$old/tree/file")" old
is "the restored roles" "$(ctl role list)" reader
# A restore skips many revisions, so that no number of the old cluster gets another meaning.
[ "$(revision)" -gt $((last + 1000000)) ] || wrong "revision $(revision) is not far above $last"
ends 1 ctl get /left --rev "$last"
says "compacted"
ends 0 ctl lease revoke "$lease"
[ ! -e "$mnt/leased" ] || wrong "a restored key outlives its lease"

# It is a member like any other: it survives a kill, and its history ages across the skipped revisions.
echo after >"$mnt/after"
kill_mount
start_mount
is "a save after the restore" "$(cat "$mnt/after")" after
before=$(($(revision) - 1))
ends 0 concordfs put .concordfs/config/history 1s
while [ -e "$mnt/.snapshot/$before" ]; do sleep 0.1; done
same "$work/tree" "$mnt/tree" "the tree after a compaction"

stop_mount
data=$work/without-history
ends 0 "$program" snapshot restore --data "$data" "$work/present"
start_mount
same "$work/tree" "$mnt/tree" "the tree of a backup without history"
[ ! -e "$mnt/.snapshot/$old" ] || wrong "a backup without history has revision $old"
echo after >"$mnt/after"
ends 0 concordfs compact "$(revision)"
silent "temporary files" find "$work" -maxdepth 1 -name '*part-*'
finish
