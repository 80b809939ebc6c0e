#!/bin/sh
# Permissions that root changes on one host count at once for a user on another, whose kernel has not heard of them.
. "$(dirname "$0")/lib.sh"
need_command perl setpriv setfacl inotifywait
. "$(dirname "$0")/three.sh"
# shellcheck disable=SC2034
options="-o allow_other"
chmod 755 "$work"
form
chmod 755 "$work/a" "$work/b"
here=$(at a) there=$(at b)
rounds=30
[ -z "$FULL" ] || rounds=1000

user() { setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "cd '$here/$1' && $2"; }
# In FOLDER, the user runs OPENING on host a, which opens descriptor 3. Then root runs ROOT'S on
# host b, and then the user's shell continues with REST. Its output is in $work/user.
meanwhile() { # FOLDER OPENING REST ROOT'S
    rm -f "$work/ready" "$work/go"
    mkfifo -m 666 "$work/ready" "$work/go"
    user "$1" "$2; echo >'$work/ready'; read -r _ <'$work/go'; $3" >"$work/user" 2>&1 &
    program_of_user=$!
    read -r _ <"$work/ready"
    (cd "$there/$1" && sh -c "$4")
    echo >"$work/go"
    wait "$program_of_user" || :
}

mkdir "$there/open" "$there/tmp"
chmod 777 "$there/open"
chmod 1777 "$there/tmp"

# Both create the same name. The user's open file must not give access to root's private one.
meanwhile open 'exec 3<>new' 'echo mine >&3; sleep 2; cat new; cat <&3' 'umask 077; echo secret >new'
is "root's new file" "$(cat "$there/open/new")" secret
! grep -q secret "$work/user" || wrong "the user reads root's new file: $(cat "$work/user")"

# A file that is no longer the user's.
user open 'echo x >tool; chmod 755 tool'
meanwhile open 'exec 3<tool' 'chmod 4755 /proc/self/fd/3 && echo changed' 'chown 0:0 tool'
is "the mode of root's file" "$(stat -c %a "$there/open/tool")" 755
! grep -q changed "$work/user" || wrong "a former owner changes the mode"

# A folder that is closed while the user is in it.
meanwhile open 'exec 3<.' 'mkdir made; echo x >file; ls' 'chmod 700 .'
is "names in the closed folder" "$(cd "$there/open" && echo ./* | sed 's#\./##g')" "new tool"

# An ACL still counts when another host has taken the file's name, also after that change was replayed for inotify.
for change in 'mv next denied' 'mv denied moved' 'rm denied'; do
    folder=$(mktemp -d "$there/XXXXXX")
    (cd "$folder" && chmod 755 . && echo secret >denied && setfacl -m u:1000:0 denied && echo other >next)
    exec 7<"$here/${folder##*/}/denied"
    : >"$work/events"
    inotifywait -t "$WAIT_S" -e moved_to,delete "$here/${folder##*/}" >"$work/events" 2>&1 &
    until_true "the watch begins" grep -q established "$work/events"
    (cd "$folder" && $change)
    wait $! || wrong "no event for: $change"
    fails_with "permission denied" user . "cat /proc/self/fd/7 # after $change"
    is "the file for root, after $change" "$(cat <&7)" secret
    exec 7<&-
done

# An ACL clears the set-group-ID bit if the owner is not in the group, also if the mode stays the same.
mkdir "$there/acl"
for name in outside member unsaved; do
    echo x >"$there/acl/$name"
    chown 1000:50 "$there/acl/$name"
    chmod 2755 "$there/acl/$name"
done
chgrp 1000 "$there/acl/member" && chmod 2755 "$there/acl/member"
exec 7<>"$here/acl/unsaved"
echo y >&7
user acl 'setfacl -m u:7:rx outside member unsaved' 7>&-
exec 7>&-
is "modes after setfacl" "$(cd "$there/acl" && stat -c %a outside member unsaved | xargs)" "755 2755 755"

# Root replaces a file while the user removes it. In either order, root's file must remain, because
# the folder is sticky.
round=0
while [ "$round" -lt "$rounds" ]; do
    round=$((round + 1))
    user tmp 'echo mine >f'
    echo "root $round" >"$there/tmp/root"
    user tmp 'rm -f f' 2>"$work/err" &
    remover=$!
    # mv of coreutils 9.7 can fail, on any filesystem, if the target vanishes while it runs.
    perl -e 'rename shift, shift or die "rename: $!\n"' "$there/tmp/root" "$there/tmp/f"
    wait "$remover" || :
    is "root's file in a sticky folder" "$(cat "$there/tmp/f" 2>&1)" "root $round"
    rm -f "$there/tmp/f"
done

say "a user who comes while the member catches up is not refused"
kill_hosts a
umount -l "$here" 2>"$work/err" || :
touch "$there/late"
user . "until stat '$here/late'; do sleep 0.01; done" >"$work/user" 2>&1 &
program_of_user=$!
start a
until_serves a "$(now_ms)"
wait "$program_of_user"
! grep "denied" "$work/user" || wrong "the user was refused"
finish
