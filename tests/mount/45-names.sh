#!/bin/sh
# Names with a percent sign are names as on any disk, and the same bytes in the key; escapes show the keys that
# cannot be file names.
. "$(dirname "$0")/lib.sh"
start_mount
value() { concordfs get --print-value-only "$1"; }
names='100% 100%25 100%2525 % %% %41 a%20b busybox_%.bbappend tool_2%3a1.0_all.deb %home%me%x.swp %2Ea a%00% %+ a%+'

# Each name becomes a folder that has a file of each name. The keys have the same names.
mkdir "$work/local"
for name in $names; do
    mkdir "$work/local/$name"
    for file in $names; do
        echo "$name/$file" >"$work/local/$name/$file"
    done
done
silent "copy" cp -a "$work/local" "$mnt/copy"
same "$work/local" "$mnt/copy"
for name in $names; do
    is "the key of $name" "$(value "/copy/$name/$name")" "$name/$name"
done
revision=$(revision)
silent "the snapshot" diff -r "$work/local" "$mnt/copy/.snapshot/$revision"

# Changes under such names, seen by the watch.
before=$(revision)
for name in $names; do
    mv "$mnt/copy/$name/100%" "$mnt/copy/$name/moved%20"
    rm "$mnt/copy/$name/%41"
done
for name in $names; do
    IFS= read -r moved
    IFS= read -r removed
    for change in "\"path\":\"copy/$name/moved%20\",\"from\":\"copy/$name/100%\"" "\"path\":\"copy/$name/%41\""; do
        printf '%s\n' "$moved" "$removed" | grep -qF "$change" || wrong "the watch did not say $change"
    done
done <"$mnt/.fs/watch?rev=$((before + 1))"
silent "removal" rm -r "$mnt/copy"

# Keys that cannot be file names get escapes: %@ is the folder's own value, %_ an empty component,
# and %2E a dot. A long component is cut into folders of 253 bytes and %+. In a key that itself
# looks like an escape, % becomes %25.
concordfs put /keys own >/dev/null
for key in / /. /.. /.snapshot /%_ /%@ /%2E /%2Esnapshot /a%00b "/$(printf '%0300d' 0)"; do
    concordfs put "/keys$key" "$key" >/dev/null
done
is "the value of a folder" "$(cat "$mnt/keys/%@")" "own"
is "the listing" \
    "$(cd "$mnt/keys" && echo *)" "%252E %252Esnapshot %25@ %25_ %2E %2E%2E %2Esnapshot %@ %_ $(printf '%0253d' 0)%+ a%2500b"
is "an empty component" "$(cat "$mnt/keys/%_")" /
is ".snapshot" "$(cat "$mnt/keys/%2Esnapshot")" /.snapshot
is "%2E" "$(cat "$mnt/keys/%252E")" /%2E
is "a%00b" "$(cat "$mnt/keys/a%2500b")" /a%00b
is "a long component" "$(cat "$mnt/keys/$(printf '%0253d' 0)%+/$(printf '%047d' 0)")" "/$(printf '%0300d' 0)"
echo new >"$mnt/keys/a%2500b"
is "a save under an escaped name" "$(value /keys/a%00b)" new
mkdir "$mnt/keys/folder"
echo own >"$mnt/keys/folder/%@"
is "a new value of a folder" "$(value /keys/folder)" own

# The parts of a long component are folders until they are removed, also after the kernel's names have expired.
part=$(printf '%0253d' 0 | tr 0 1)%+
concordfs put "/keys/$(printf '%0600d' 0 | tr 0 1)" long >/dev/null
rm "$mnt/keys/$part/$part/"*
sleep 1.2
silent "removal of emptied parts" rmdir "$mnt/keys/$part/$part" "$mnt/keys/$part"
[ ! -e "$mnt/keys/$part" ] || wrong "a removed part is still there"
silent "removal of escaped names" rm -r "$mnt/keys"
is "what is left" "$(concordfs get --prefix /keys --keys-only)" ""

say "the greatest depth"
deep=$mnt/$(printf 'e/%.0s' $(seq 254))
mkdir -p "${deep}last" "$mnt/tree/inner"
echo kept | tee "${deep}file" >"$mnt/tree/inner/file"
too_long() { fails_with "name too long" "$@"; }
too_long mkdir "${deep}last/new"
too_long touch "${deep}last/new"
too_long dd if=/dev/null of="${deep}last/new" conv=excl
too_long mkfifo "${deep}last/new"
too_long ln -s target "${deep}last/new"
too_long ln "${deep}file" "${deep}last/new"
too_long mv "${deep}file" "${deep}last/new"
too_long mv "$mnt/tree" "${deep%e/}"
silent "a move that just fits" mv "$mnt/tree" "${deep%e/e/}"
is "the deepest files" "$(cat "${deep}file" "${deep%e/e/}tree/inner/file" | xargs)" "kept kept"
silent "their removal" rm -r "$mnt/e"
is "what is left of them" "$(concordfs get --prefix /e/ --keys-only)" ""
finish
