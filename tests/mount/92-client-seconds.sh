#!/bin/sh
# A change that follows a run of --on-change at once, as an undo does, has a later whole second than
# the files of that run. A step of the clock does not hold it up.
# shellcheck disable=SC2016,SC2317
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/client.sh"
need_command faketime
export work
hook='cd "$CONCORDFS_MOUNT" && echo "$(cat conf) $(stat -c %Y conf)" >>"$work/${PWD##*/}.seen"'
has_seen() { grep -qs "^$2 " "$work/$1.seen"; } # HOST CONTENT
change() {                                      # HOST CONTENT
    echo "$2" >"$app/conf"
    until_true "$1 reloads $2" has_seen "$@"
}
start_host() { # NAME COMMAND OPTION..
    name=$1 command=$2
    shift 2
    mkdir "$work/$name"
    echo "$work/$name.data" >>"$clients"
    # shellcheck disable=SC2086
    ends 0 env ${MOUNT_ENV-} "$program" "$command" --data "$work/$name.data" --name "$name" --join "$invitation" "$@" "$work/$name"
}
check_seconds() { # NAME COMMAND OPTION..
    echo 0 >"$app/conf"
    start_host "$@" --on-change "$hook"
    until_true "$1 loads its first copy" has_seen "$1" 0
    for content in 1 2 3; do change "$1" $content; done
    is "the different seconds on $1" "$(cut -d ' ' -f 2 "$work/$1.seen" | uniq | wc -l)" 4
    ends 0 "$program" stop "$work/$1.data"
}

start_source
check_seconds mounted mount
check_seconds checked mount --check true
check_seconds synced sync
check_seconds synced-checked sync --check true

for content in 0 1 2 3; do
    echo $content >"$app/conf"
    ends 0 "$program" sync --once --data "$work/once.data" --name once --join "$invitation" --on-change "$hook" "$work/once"
done
is "the different seconds with --once" "$(cut -d ' ' -f 2 "$work/once.seen" | uniq | wc -l)" 4

say "the clock goes back by a day during each run"
echo +0 >"$work/offset"
MOUNT_ENV="LD_PRELOAD=$(faketime -m -f +0 printenv LD_PRELOAD) FAKETIME_TIMESTAMP_FILE=$work/offset FAKETIME_NO_CACHE=1"
MOUNT_ENV="$MOUNT_ENV DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 ASAN_OPTIONS=verify_asan_link_order=0"
start_host stepped mount --on-change 'echo "-$(cat "$CONCORDFS_MOUNT/conf")d" >"$work/next" && mv "$work/next" "$work/offset" && '"$hook"
for content in 4 5; do change stepped $content; done
ends 0 "$program" stop "$work/stepped.data"
finish
