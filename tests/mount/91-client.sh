#!/bin/sh
# A client mount: what it shows and refuses, its commands, and its data folder.
# shellcheck disable=SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
web=$work/web
as_nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
start_source
mkdir "$app/dir" "$mnt/app2"
echo one >"$app/file"
echo outside >"$mnt/app2/file"
(umask 077 && echo secret >"$app/private")
head -c 5000000 /dev/urandom >"$app/dir/large"
chown 12:34 "$app/dir/large"
ln -s dir/large "$app/link"
ln "$app/file" "$app/hard"
mount_client "$web" --join - <"$invitation"
own=$(field "$web" data)

# The tree.
same "$app" "$web"
is "a hard link" "$(stat -c '%i %h' "$web/hard")" "$(stat -c %i "$web/file") 2"
fails_with denied as_nobody cat "$web/private"
if optional setfacl; then
    setfacl -m u:65534:r "$app/private"
    caught_up "$web"
    is "a file with an ACL" "$(as_nobody cat "$web/private")" secret
fi
for change in "touch $web/new" "rm $web/file" "mkdir $web/new" "chmod 600 $web/file" "mv $web/file $web/new" \
    "truncate -s 0 $web/file" "mkdir $web/.snapshot/@pin"; do
    # shellcheck disable=SC2086
    fails_with "Read-only" $change
done
# A lock on a client mount excludes programs on that mount, but not those on a member.
ends 1 flock "$web/file" flock -n "$web/file" true
ends 0 flock "$web/file" flock -n "$app/file" true
for command in undo "rollout status" "rollout abort" "rollout set"; do
    # shellcheck disable=SC2086
    fails_with "run the command on a member" "$program" $command "$web"
done

# The undo of two renames keeps a working directory and an open file.
mkdir "$app/next"
caught_up "$web"
exec 8<"$web/dir/large"
cd "$web/dir" || exit 1
first=$(($(revision) + 1))
mv "$app/dir" "$app/old" && mv "$app/next" "$app/dir"
caught_up "$web"
ends 0 "$program" undo "$first..$(revision)" "$app"
caught_up "$web"
is "the folder and the file after an undo" "$(env pwd -P) $(ls) $(wc -c <&8)" "$web/dir large 5000000"
exec 8<&-
cd "$OLDPWD" || exit 1
same "$app" "$web"
rmdir "$app/next"

# Changes.
mkdir "$app/unseen"
mkfifo "$app/unseen-pipe"
caught_up "$web"
before=$(revision)
"$(compiled inotify)" "$work/events" "$work/ready" "$web" &
watcher=$!
until_true "the watcher" test -e "$work/ready"
# A new watch can get events for earlier changes, but not after that of a later one.
mkfifo "$app/marker"
until_true "the event of the marker" grep -q "marker create" "$work/events"
: >"$work/events"
rm "$app/marker"
echo two >"$app/file"
mv "$app/unseen" "$app/folder"
rm "$app/unseen-pipe"
mv "$app/link" "$app/moved"
until_true "inotify" grep -q "moved.*moved_to" "$work/events"
grep -q "file.*modify" "$work/events" || wrong "no event of the file: $(cat "$work/events")"
is "the types in the events $(cat "$work/events")" "$(grep -c 'folder moved_to dir$\|unseen-pipe delete$' "$work/events")" 2
kill "$watcher"
caught_up "$web"
same "$app" "$web"
is "a snapshot" "$(cat "$web/.snapshot/$before/file")" one
timeout 60 grep -qE '"(file|hard)"' "$web/.fs/watch?rev=$((before + 1))" || wrong ".fs/watch"

# Commands.
is "get" "$("$program" get --data "$web" --print-value-only /app/file)" two
ends 3 "$program" get --data "$web" /app2/file
ends 0 "$program" ls --data "$web" /app/
says moved
ends 0 "$program" diff "$before" "$web/file"
says '^+two'
ends 0 "$program" log "$web"
says moved
for command in "put /app/x y" "compact 2" "watch /app/" "lease list" "member list"; do
    # shellcheck disable=SC2086
    fails_with "run the command on a member" "$program" $command --data "$web"
done
ends 0 "$program" status --json "$web"
python3 -c 'import json, sys; s = json.load(sys.stdin); assert s["role"] == "client" and s["age_s"] < 60' <"$work/out" ||
    wrong "status --json"
ends 0 "$program" health "$web"
says "^healthy: revision"

# Several mounts, and their folders.
mount_client "$work/strict" --join "$invitation" -o reads=strict,prefix=/app/dir/
[ "$own" != "$(field "$work/strict" data)" ] || wrong "two mounts have one folder"
is "the mode of the data folder" "$(stat -c %a "$own")" 700
for i in $(seq 20); do
    echo "$i" >"$app/dir/count"
    is "a strict read" "$(cat "$work/strict/count")" "$i"
done
ends 0 "$program" stop "$work/strict"
mkdir "$work/other"
fails_with "in use" "$program" mount --data "$own" "$work/other"
fails_with "not of a member" "$program" serve --data "$own"
fails_with "belongs to a member" "$program" mount --join "$invitation" --data "$data" "$work/other"
fails_with "for members" "$program" mount --listen 127.0.0.1:2380 "$work/strict"
fails_with "has the prefix" "$program" mount -o prefix=/app2/ "$work/strict"
fails_with "leave out --endpoints" "$program" mount --endpoints 127.0.0.1:1 "$work/strict"
fails_with "secret" "$program" mount --join "$(cat "$invitation")" "$work/other"
[ ! -e /var/lib/concordfs ] || wrong "the member's default folder was made"

# fstab, also when the invitation is gone.
ip=$(realpath "$(command -v ip)")
mkdir "$work/sbin" "$work/boot"
cp "$ip" "$work/sbin/ip"
ln -s "$program" "$work/sbin/mount.concordfs"
mount --bind "$work/sbin" /sbin
cp "$invitation" "$work/once.inv"
printf '%s\n' "concordfs $work/boot concordfs join=$work/once.inv,on_change=touch\\040$work/ran,nofail 0 0" >"$work/fstab"
for _ in first second; do
    mount -n -T "$work/fstab" "$work/boot" || die "the line of fstab fails"
    note_client "$work/boot"
    rm -f "$work/once.inv" "$work/ran"
    date +%N >"$app/file"
    until_true "on_change" test -e "$work/ran"
    ends 0 "$program" umount "$work/boot"
done
umount /sbin

# An ordinary user, with a device that has the mode that distributions give it.
if optional fusermount3 && as_nobody test -x "$program" && mknod -m 666 /var/lib/fuse c 10 229; then
    mount --bind /var/lib/fuse /dev/fuse
    mkdir -p "$work/home/app"
    chown -R 65534 "$work/home"
    ends 0 as_nobody env -u XDG_STATE_HOME HOME="$work/home" "$program" mount --join - "$work/home/app" <"$invitation"
    echo "$work"/home/.local/state/concordfs-clients/* >>"$clients"
    is "an ordinary user's mount" "$(as_nobody cat "$work/home/app/file")" "$(cat "$app/file")"
    ends 0 as_nobody "$program" health "$work/home/app"
    ends 0 as_nobody "$program" umount "$work/home/app"
else
    figure "an ordinary user cannot mount here"
fi

# The keys of clients are private once they must log in.
concordfs put /app/key value >"$work/out"
caught_up "$web"
is "a key" "$(stat -c %a "$web/key")" 644
concordfs put .concordfs/config/client_keys private >"$work/out"
is_private() { [ "$(stat -c %a "$web/key")" = 600 ]; }
until_true "a private key" is_private

# A failed command and a revocation need an operator. The files stay.
touch "$work/broken"
mount_client "$work/gone" --join "$invitation" --name gone -o times=cluster --on-change "test ! -e $work/broken"
is_unhealthy() { ! "$program" health "$work/gone" >"$work/health" && grep -q "$1" "$work/health"; }
until_true "a failed command" is_unhealthy "alarm: the --on-change command failed with status 1"
rm "$work/broken"
ends 0 "$program" host retry "$work/gone"
until_true "a repeated command" "$program" health "$work/gone"
ends 0 "$program" host revoke gone --data "$mnt"
until_true "a revocation" is_unhealthy "alarm: "
same "$app" "$work/gone"
ends 0 "$program" umount "$work/gone"

# Without a source.
same_as=$work/expected
cp -a "$app" "$same_as"
caught_up "$web"
ends 0 "$program" umount "$web"
stop_mount
fails_with "no local copy yet" "$program" mount --join "$invitation" "$work/other"
fails_with "no local copy yet" "$program" mount "$work/other"
mount_client "$web"
same "$same_as" "$web"
is "a private key after a boot" "$(stat -c %a "$web/key")" 600
is_too_old() { ! "$program" health --max-age 1s "$web" >"$work/out" 2>"$work/err"; }
until_true "an old copy" is_too_old
says "^unhealthy.*more than 1 s"
ends 0 "$program" umount "$web"
mount_client "$web" -o reads=strict,timeo=200ms
fails_with "timed out" cat "$web/file"
ends 0 "$program" umount "$web"
finish
