#!/bin/sh
# A new cluster is reported, and none is founded by accident. Runs in a mount table and network of its own, with a copy of /etc.
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
[ -n "${IS_APART-}" ] || die "no namespaces can be made"
# shellcheck disable=SC2154
trap 'status=$?; umount -l /etc /var/lib "$work/late disk" 2>/dev/null || true; clean_up $status' EXIT
cp -a /etc "$work/etc"
rm -rf "$work/etc/concordfs" "$work/etc/fstab"
mkdir "$work/etc/concordfs"
mount --bind "$work/etc" /etc
mount -t tmpfs tmpfs /var/lib

founds() { # DATA
    ends 0 "$program" mount --data "$1" "$mnt"
    is "the report" "$(cat "$work/err")" "concordfs: created a new cluster of one member, data in \"$1\""
    is "reports in the log" "$(grep -c 'created a new cluster' "$1/log")" 1
    ends 0 "$program" umount "$mnt"
}
starts_again() { # DATA
    silent "a later start" "$program" mount --data "$1" "$mnt"
    ends 0 "$program" umount "$mnt"
}
is_refused() { # TEXT DATA OPTION..
    text=$1 folder=$2
    shift 2
    fails_with "$text" "$program" mount --data "$folder" "$@" "$mnt"
    [ ! -e "$folder/identity" ] || wrong "$folder has become a member"
    ! is_mounted || die "mounted in spite of: $text"
}

founds "$data"
starts_again "$data"
ends 0 "$program" serve --data "$work/served"
grep -q 'created a new cluster' "$work/err" || wrong "serve does not report a new cluster"
ends 0 "$program" snapshot save --data "$work/served" "$work/backup"
ends 0 "$program" stop --data "$work/served"

# The disk of the data folder is not mounted yet. Either path may have a symbolic link.
mkdir "$work/late disk"
ln -s "late disk" "$work/link"
for place in "$work/late\\040disk/" "$work/link"; do
    printf '%s\n' "/dev/root / ext4 defaults 0 1" "/dev/swap none swap sw 0 0" "tmpfs $place tmpfs nofail 0 0" >/etc/fstab
    is_refused "not mounted" "$work/late disk/a/b"
    is_refused "not mounted" "$work/link/a" --name a --cluster a=127.0.0.1:1,b=127.0.0.1:2
    is_refused "not mounted" "$work/link" --listen 127.0.0.1:1 --join 127.0.0.1:2
    fails_with "not mounted" "$program" snapshot restore --data "$work/link/a" "$work/backup"
    silent "the bare mount point" ls -A "$work/late disk"
    mount -t tmpfs tmpfs "$work/late disk"
    founds "$work/link/a"
    umount -l "$work/late disk" # the daemon may not have exited yet
done
founds "$work/late disk beside"

# A restore fails, or is killed.
head -c 100 "$work/backup" >"$work/cut"
ends 1 "$program" snapshot restore --data "$work/failed" "$work/cut"
mkfifo "$work/pipe"
"$program" snapshot restore --data "$work/killed" "$work/pipe" &
restore=$!
exec 7>"$work/pipe"
until [ -d "$work/killed/store" ]; do sleep 0.01; done
kill -9 "$restore"
wait "$restore" 2>/dev/null || true
exec 7>&-
for remains in "$work/failed" "$work/killed"; do
    is_refused "restore.*did not finish" "$remains"
    fails_with "restore.*did not finish" "$program" serve --data "$remains"
    ends 0 "$program" snapshot restore --data "$remains" "$work/backup"
    starts_again "$remains"
done

# A member's folder loses files. Nothing clears it, and it works again when they are back.
lost=$work/lost
# No command may found a cluster in $lost, and each names what it has found there. 78 is SUPERVISOR_PERMANENT, which
# tells systemd not to restart the member.
keeps_its_data() { # WHAT-IS-FOUND
    is_refused "no file .identity. but holds $1.*put the file back" "$lost"
    is_refused "$1" "$lost" --listen 127.0.0.1:1 --join 127.0.0.1:2
    fails_with "$1" "$program" snapshot restore --data "$lost" "$work/backup"
    ends 78 env CONCORDFS_SUPERVISED=1 "$program" serve --data "$lost"
}
has_its_data() {
    ends 0 "$program" mount --data "$lost" "$mnt"
    is "the file" "$(cat "$mnt/file")" precious
    ends 0 "$program" umount "$mnt"
}
ends 0 "$program" mount --data "$lost" "$mnt"
echo precious >"$mnt/file"
ends 0 "$program" umount "$mnt"
# The file "restoring" marks a restore that has not finished. Beside an identity, it is only a leftover.
touch "$lost/restoring"
has_its_data
[ ! -e "$lost/restoring" ] || wrong "a start leaves the mark of a finished restore"
mkdir "$work/away"
mv "$lost/identity" "$work/away"
keeps_its_data "the log of a member"
fails_with "put the file back" "$program" recover --yes --data "$lost"
segment=0000000000000001.seg
mv "$lost/wal/$segment" "$work/away"
echo damage >"$lost/wal/$segment"
keeps_its_data "a log that cannot be read"
mv "$work/away/$segment" "$lost/wal"
mv "$lost/wal" "$work/away"
keeps_its_data "a store with data"
mv "$lost/store/CURRENT" "$work/away"
keeps_its_data "a store that cannot be read"
mv "$work/away/CURRENT" "$lost/store"
mv "$lost/store" "$lost/store-1"
keeps_its_data "a store from another member"
mv "$work/away/identity" "$work/away/wal" "$lost"
fails_with "current. is missing.*store-1" "$program" mount --data "$lost" "$mnt"
mv "$lost/store-1" "$lost/store"
rm -f "$lost/options" "$lost/key" "$lost/generations"
has_its_data

# A restore is killed just before it writes the identity. Only its mark allows another one.
rm -r "$lost"
ends 0 "$program" snapshot restore --data "$lost" "$work/backup"
rm "$lost/identity"
keeps_its_data "the log of a member"
touch "$lost/restoring"
ends 0 "$program" snapshot restore --data "$lost" "$work/backup"

# A first start cannot write its identity, and leaves a complete log and store.
mkdir -p "$work/unfinished/identity.new"
ends 1 "$program" serve --data "$work/unfinished"
[ -e "$work/unfinished/wal/seal" ] || wrong "the first start has failed too early"
rmdir "$work/unfinished/identity.new"
founds "$work/unfinished"

# The mount point is configured with another data folder.
ln -s mnt "$work/mnt-link"
echo "concordfs:/ $mnt/ concordfs data=$work/by-fstab 0 0" >/etc/fstab
is_refused "/etc/fstab.*$work/by-fstab.*mount $mnt" "$work/stray"
founds "$work/by-fstab"
: >/etc/fstab
printf '%s\n' "MOUNTPOINT=$work/mnt-link" "OPTIONS=--data $work/by-unit" >/etc/concordfs/a.conf
is_refused "/etc/concordfs/a.conf.*$work/by-unit.*systemctl start concordfs-mount@a" "$work/stray"
fails_with "a.conf.*$work/by-unit.*that folder as --data" "$program" mount --join 127.0.0.1:2 "$mnt"
is_refused "a.conf.*that folder as --data" "$work/stray" --name a --cluster a=127.0.0.1:1,b=127.0.0.1:2
founds "$work/by-unit"
fails_with "systemctl start concordfs-mount@a" "$program" mount --join 127.0.0.1:2 "$mnt"

# A command without --data does not choose a mount beside the configured member.
ends 0 "$program" mount --data "$work/by-unit" "$mnt"
ends 0 "$program" status
ends 0 "$program" umount "$mnt"
silent "a later start" "$program" mount --data "$data" "$mnt"
fails_with "name one with --data.*by-unit" "$program" snapshot save "$work/nightly"
ends 0 "$program" umount "$mnt"

# Files that concordfs did not write stay as they are, and nothing is added.
: >/etc/concordfs/a.conf
for file in store/shop/orders store/000003.log copies/2025/tax.pdf wal/0001 discarded/x current lock reserve; do
    rm -rf "$work/used"
    mkdir -p "$(dirname "$work/used/$file")"
    echo mine >"$work/used/$file"
    is_refused "$file.*did not write" "$work/used"
    is_refused "$file.*did not write" "$work/used" --listen 127.0.0.1:1 --join 127.0.0.1:2
    fails_with "$file.*did not write" "$program" snapshot restore --data "$work/used" "$work/backup"
    is "the content beside $file" "$(find "$work/used" -type f -exec cat {} +)" mine
done
mv "$work/used/reserve" "$work/used/notes"
founds "$work/used"
mkdir -p "$work/used/copies"
cp "$work/backup" "$work/used/copies"
fails_with "copies/backup.*did not write" "$program" mount --data "$work/used" "$mnt"
ends 0 "$program" mount --data "$data" "$mnt"
fails_with "lies in the concordfs mount" "$program" snapshot restore --data "$mnt" "$work/backup"
fails_with "lies in the concordfs mount" "$program" serve --data "$work/mnt-link/a/b"
silent "the mount" ls "$mnt"
ends 0 "$program" umount "$mnt"

# A member that is configured with others does not begin alone.
for options in "--cluster a=127.0.0.1:1,b=127.0.0.1:2" --join=/invitation "-o ro,join=/invitation"; do
    echo "OPTIONS=--data $work/several $options" >/etc/concordfs/a.conf
    is_refused "no cluster of one.*systemctl start concordfs@a" "$work/several"
done
echo "concordfs:/ $mnt concordfs data=$work/joiner,join=/invitation 0 0" >/etc/fstab
is_refused "no cluster of one.*mount $mnt" "$work/joiner"

# The default data folder is used for a configured mount point only if it is named.
cp -a "$data" /var/lib/concordfs
fails_with "belongs to the member in /etc/fstab" "$program" mount "$mnt"
starts_again /var/lib/concordfs
: >/etc/fstab

# The backup or the invitation cannot be read.
ends 1 "$program" snapshot restore --data "$work/typo" "$work/no-backup"
is_refused "restore.*did not finish" "$work/typo"
for invitation in "" garbage; do
    echo "$invitation" >"$work/invitation"
    is_refused "\--join" "$work/uninvited$invitation" --join "$work/invitation"
    is_refused "a join.*has failed" "$work/uninvited$invitation"
done
ends 0 "$program" snapshot restore --data "$work/uninvited" "$work/backup"
[ ! -e "$work/uninvited/join-failed" ] || wrong "the mark of a failed join stays"

# Members of a cluster of two lose their identity, log and store, and then more.
ip link set lo up
ends 0 "$program" serve --data "$work/one" --name one --listen 127.0.0.1:7001
"$program" member invite --data "$work/one" >"$work/invitation"
ends 0 "$program" serve --data "$work/two" --name two --listen 127.0.0.1:7002 --join "$work/invitation"
for member in "$work/two" "$work/one"; do
    ends 0 "$program" stop --data "$member"
    rm -rf "$member/identity" "$member/wal" "$member"/store* "$member/current"
    is_refused "set up for other members" "$member" --listen 127.0.0.1:7001
    rm -f "$member/generations" "$member/reserve"
    is_refused "set up for other members" "$member"
done

echo "concordfs:/ $mnt fuse.concordfs data=$work/by-fstab 0 0" >/etc/fstab
is_refused "belongs to the member in /etc/fstab" "$work/stray"
: >/etc/fstab

# Refusals name a remedy.
for part in wal store; do
    mv "$data/$part" "$work/away"
    fails_with "put it back, or restore a backup" "$program" serve --data "$data"
    mv "$work/away/$part" "$data"
done
cp "$program" /var/lib/program
chown -R 4321 /var/lib/concordfs
ends 0 "$program" serve --data /var/lib/concordfs
grep -q 'warning.*chown -R 4321' "$work/err" || wrong "root is not warned of another user's folder"
ends 0 "$program" stop --data /var/lib/concordfs
fails_with "chown -R 4321" setpriv --reuid 4321 --regid 4321 --clear-groups /var/lib/program serve --data /var/lib/concordfs
finish
