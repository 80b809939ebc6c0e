#!/bin/sh
# Programs that need large files, hard links, shared maps, locks or ACLs. Each works on one of three hosts, and goes on or is
# checked on the others. The long form also runs them on a lone member, and adds PostgreSQL, a Python environment, and the build
# of this project. PROGRAMS selects.
# shellcheck disable=SC2317
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/three.sh"
chmod 755 "$work"
count=2 # of packages, and of commits
[ -z "$FULL" ] || count=10

# Each run_NAME works in the mounts $a, $b and $c and in the local folder $local. Any command that fails is a failure.
run_dpkg() {
    mkdir -p "$a/root/var/lib/dpkg/updates" "$a/root/var/lib/dpkg/info"
    touch "$a/root/var/lib/dpkg/status"
    for version in 1 2; do
        for number in $(seq "$count"); do
            package=$local/$version/p$number
            mkdir -p "$package/DEBIAN" "$package/usr/bin"
            printf 'Package: p%s\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: test\n' "$number" "$version" \
                >"$package/DEBIAN/control"
            head -c $((number * 1500000 / count)) /dev/urandom >"$package/usr/bin/p$number"
            ln "$package/usr/bin/p$number" "$package/usr/bin/link$number"
            dpkg-deb -Znone -b "$package"
        done
    done
    dpkg --root "$a/root" --log /dev/null -i "$local"/1/*.deb
    dpkg --root "$b/root" --log /dev/null -i "$local"/2/*.deb
    [ -z "$(dpkg --root "$c/root" --verify)" ]
    cmp "$local/2/p$count/usr/bin/p$count" "$c/root/usr/bin/link$count"
}

run_git() {
    git init -q "$local/origin"
    for number in $(seq "$count"); do
        head -c "$([ -z "$FULL" ] && echo 1M || echo 10M)" /dev/urandom >"$local/origin/$number"
        git -C "$local/origin" add .
        git -C "$local/origin" -c user.name=test -c user.email=test@example.org commit -qm "$number"
    done
    git clone -q "file://$local/origin" "$a/clone"
    git -C "$b/clone" gc -q
    git clone -q "$c/clone" "$c/linked"
    git -C "$a/linked" fsck --strict
    diff -r -x .git "$local/origin" "$b/linked"
}

run_lmdb() {
    mkdir "$a/lmdb"
    load() { seq "$2" $(($2 + 1999)) | mdb_load -T "$1/lmdb"; }
    if ! has_shared_maps "$a"; then
        load "$a" 10000 2>&1 | grep "No such device"
        return
    fi
    load "$a" 10000
    load "$a" 20000 &
    load "$a" 30000
    wait $!
    load "$b" 40000
    [ "$(mdb_dump -p "$c/lmdb" | grep -c '^ [1-4][01]...$')" = 8000 ]
}

run_copies() {
    mkdir -p "$local/tree/folder" "$a/untarred"
    head -c 3M /dev/urandom >"$local/tree/large"
    echo key >"$local/tree/key"
    ln "$local/tree/large" "$local/tree/folder/link"
    ln -s ../key "$local/tree/folder/symlink"
    setfacl -m u:1234:r,g:99:rw "$local/tree/key"
    setfacl -m u:1234:rx,d:u:1234:rwx "$local/tree/folder"
    for space in user trusted security; do setfattr -n "$space.note" -v "$space" "$local/tree/large"; done
    rsync -aHAX "$local/tree/" "$a/synced"
    rsync -aHAX "$b/synced/" "$local/back"
    cp -a "$local/tree" "$a/copied"
    tar -C "$b/copied" --acls --xattrs -c . | tar -C "$c/untarred" --acls --xattrs --xattrs-include='*' -x
    for copy in "$local/back" "$b/copied" "$a/untarred"; do
        [ -z "$(rsync -aHAXnci "$local/tree/" "$copy" | tee /dev/stderr)" ]
    done
    cp -al "$a/copied" "$a/monday"
    echo new >"$local/tree/key"
    rsync -aHAXc "$local/tree/" "$b/copied"
    cp -al "$b/copied" "$b/tuesday"
    rm -r "$c/copied"
    # The large file has two names in each of monday and tuesday.
    [ "$(cat "$a/monday/key" "$a/tuesday/key" | xargs) $(stat -c %h "$a/monday/large")" = "key new 4" ]

    # An ACL counts on the other hosts at once, and in snapshots.
    reads() { setpriv --reuid 1234 --regid 1234 --clear-groups cat "$1"; }
    chmod o= "$a/monday/key"
    past=$b/.snapshot/$(cat "$a/.fs/revision")
    reads "$b/monday/key"
    reads "$past/monday/key"
    setfacl -n -x u:1234 "$a/monday/key"
    ! reads "$b/monday/key" && ! reads "$past/monday/key"
}

run_postgres() {
    pg() { (cd / && PATH=$(pg_config --bindir):$PATH PGHOST=$local setpriv --reuid postgres --regid postgres --clear-groups "$@"); }
    serve() { pg pg_ctl -D "$1/pg" -l "$local/log" -o "-k $local -h ''" -w -t 300 start; }
    trap 'pg pg_ctl -D "$a/pg" -m immediate stop 2>/dev/null || true' EXIT
    install -d -o postgres -m 700 "$a/pg" "$local"
    pg initdb -k -A trust "$a/pg"
    serve "$a"
    pg pgbench -i -s 2 postgres
    pg pgbench -c 4 -t 500 postgres | grep ^tps >&3
    pg pg_ctl -D "$a/pg" -m immediate stop
    serve "$b"
    [ "$(pg psql -Atc 'select count(*), sum(delta) - (select sum(abalance) from pgbench_accounts) from pgbench_history')" = "2000|0" ]
    pg pg_ctl -D "$b/pg" stop
    pg pg_checksums -c "$c/pg"
}

run_venv() {
    python3 -m venv --copies "$a/venv"
    "$b/venv/bin/python" -m pip check
}

run_make() {
    git clone -q "$SRCDIR" "$a/source"
    (cd "$a/source" && autoreconf -i && ./configure CFLAGS=-O0 && MAKEFLAGS='' make -j2)
    "$b/source/concordfs" --version
}

run_all() { # WHERE
    for name in ${PROGRAMS:-dpkg git lmdb copies ${FULL:+postgres venv make}}; do
        local=$(mktemp -d "$work/local-XXXXXX")
        began=$(date +%s)
        "run_$name" 3>&1 >"$work/said" 2>&1 &       # so that set -e counts in it
        if wait $!; then
            figure "$name on $1: fine, $(($(date +%s) - began)) s"
        else
            wrong "$name on $1: $(tail -n 15 "$work/said")"
        fi
    done
}

for command in dpkg git mdb_load rsync setfacl ${FULL:+pg_config}; do need_command "$command"; done
if [ -n "$FULL" ]; then
    start_mount -o allow_other
    a=$mnt b=$mnt c=$mnt
    run_all "one host"
fi
# shellcheck disable=SC2034
options="-o allow_other"
form
a=$(at a) b=$(at b) c=$(at c)
run_all "three hosts"
finish
