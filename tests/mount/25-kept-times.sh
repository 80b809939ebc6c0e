#!/bin/sh
# close keeps the times that fstat has shown the writer, unless its host's clock is far off. backup.md's backup with cp
# works with any clock.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/three.sh
. "$(dirname "$0")/three.sh"
need_command python3 faketime

write() { # FILE MODE: prints what fstat shows before the close
    python3 -Sc 'import os, sys
with open(sys.argv[1], sys.argv[2], 0) as file:
    file.write(sys.argv[3].encode())
    s = os.fstat(file.fileno())
    print(s.st_atime_ns, s.st_mtime_ns, s.st_ctime_ns)' "$1" "$2" "${3-text}"
}
times_of() { stat -c "${2-%.9X %.9Y %.9Z}" "$1" | tr -d .; }
# Writes a file on c. After the close, both c and a must show the times that the writer saw before it.
keeps() { # NAME MODE [TEXT]
    shown=$(write "$(at c)/$1" "$2" "${3-text}")
    for host in c a; do is "the times on $host after $*" "$(times_of "$(at $host)/$1")" "$shown"; done
}

form
# Otherwise make would not notice the new content.
echo old | tee "$(at a)/target" >"$(at a)/source"
{ echo new; cat /dev/null; echo built >"$(at a)/target"; } >"$(at a)/source"
is "the newer file after an fstat by a bystander" "$(find "$(at a)/source" -newer "$(at a)/target" -printf %f)" source
python3 -Sc 'import os, pathlib, sys
with open(sys.argv[1], "wb", 0) as file:
    file.write(b"last")
    os.fstat(file.fileno())
    for path in sys.argv[2:]:
        pathlib.Path(path).write_text("earlier")' "$(at a)/source" "$(at b)/source" "$(at b)/target"
is "the newer file after an overtaken rewrite" "$(find "$(at a)/source" -newer "$(at a)/target" -printf %f)" source

restart_with_clock +2
keeps new wb
keeps empty wb ""
for mode in xb wb ab r+b; do keeps file $mode; done

modified=$(times_of "$(at a)/file" %.9Y) changed=$(times_of "$(at a)/file" %.9Z)
mv "$(at a)/file" "$(at a)/moved"
is "mtime after a rename" "$(times_of "$(at a)/moved" %.9Y)" "$modified"
silent "a rename changes ctime" test "$(times_of "$(at a)/moved" %.9Z)" != "$changed"
changed=$(times_of "$(at a)/new" %.9Z)
chmod 600 "$(at a)/new"
silent "chmod changes ctime" test "$(times_of "$(at a)/new" %.9Z)" != "$changed"

restart_with_clock +1d
for revisions in 2 1; do
    before=$(cat "$(at c)/.fs/revision")
    write "$(at c)/new" wb >/dev/null
    is "revisions of a save with a wrong clock" $(($(cat "$(at c)/.fs/revision") - before)) $revisions
    for time in $(times_of "$(at a)/new" '%X %Y %Z') $(times_of "$(at c)/new" '%X %Y %Z'); do
        silent "the leader's time" test "$time" -lt $(($(date +%s) + 60))
    done
done

say "the recipe for a backup with cp"
copy_snapshot=$SRCDIR/contrib/scripts/concordfs-copy-snapshot
count=21
[ -z "${FULL-}" ] || count=21000
mkdir "$work/backups" "$work/third" "$(at a)/many"
seq $((count / 3)) | split -l 1 -a 3 - "$work/third/"
for part in 1 2 3; do ends 0 "$program" publish "$work/third" "$(at a)/many/$part"; done
head -c 100000 /dev/zero >"$(at a)/large"
ends 1 sh -c 'ulimit -c 0; ulimit -f 8; sh "$@" || exit 1' - "$copy_snapshot" "$(at c)" "$work/backups"
is "an interrupted copy" "$(find "$work/backups" -mindepth 1 -maxdepth 1 | sed 's/.*\.//')" part
rm -r "$work"/backups/*.part
for offset in +1d -1d; do
    [ $offset = +1d ] || restart_with_clock $offset
    kill -STOP "$(pid_of c)" # so it lags
    echo "$offset" >"$(at a)/latest"
    sh "$copy_snapshot" "$(at b)" "$work/backups" &
    first=$!
    faketime -f $offset sh "$copy_snapshot" "$(at c)" "$work/backups" &
    kill -CONT "$(pid_of c)"
    for copier in $first $!; do ends 0 wait "$copier"; done
    is "two copies at once" "$(cat "$work"/backups/*-??????/latest | xargs)" "$offset $offset"
    is "their files" "$(find "$work"/backups/*-??????/many -type f -size 1 | wc -l)" $((2 * count))
    rm -r "$work"/backups/*-??????
done
finish
