#!/bin/bash
# usage: bench_client.sh      (make bench-client)
#
# Measures stat on a client mount, with both values of -o times=. Each of the FILES files (5000) has
# changed after the first copy. Each of the RUNS (15) mounts again, so that the kernel has nothing
# cached, and the results are medians. BASELINE=PROGRAM adds another build. Needs root.
# shellcheck disable=SC2317 source=tests/script/lib.sh
. "$SRCDIR/tests/script/lib.sh"
files=${FILES:-5000} rounds=${RUNS:-15}
sides=(${BASELINE:+baseline} cluster arrival)
declare -A programs=([baseline]=${BASELINE-} [cluster]=$program [arrival]=$program)
declare -A options=([baseline]=defaults [cluster]=times=cluster [arrival]=times=arrival)
need_root
need_fuse
trap 'umount -lq "$work"/hosts/*; clean_up' EXIT

publish() { # CONTENT
    yes "$1" | head -n "$files" | split -d -a 6 -l 1 - "$work/app/"
    on_member publish "$work/app" /app >/dev/null || die "cannot publish"
}
mount_side() {
    mkdir -p "$work/hosts/$1"
    "${programs[$1]}" mount --join "$work/invitation" --name "$1" --data "$(data "$1")" \
        -o "${options[$1]}" "$work/hosts/$1" 2>>"$work/log" || die "cannot mount $1"
}
remount_side() {
    until_true "$1 is unmounted" "${programs[$1]}" umount "$work/hosts/$1" || exit 1
    mount_side "$1"
}
stat_all() { xargs stat -c %Y <"$work/names"; }
list_all() { find . -printf '%T@\n'; }
daemon_ns() { cat "/proc/$(pid_of "$1")"/task/*/schedstat | awk '{ sum += $1 } END { printf "%.0f", sum }'; }

measure() { # SIDE ROW COMMAND
    local cpu_ns start end
    cpu_ns=$(daemon_ns "$1") start=${EPOCHREALTIME/./}
    (cd "$work/hosts/$1" && "$3" >/dev/null) || die "$3 fails on $1"
    end=${EPOCHREALTIME/./}
    echo $(((end - start) * 1000 / files)) >>"$work/$1.$2.time"
    echo $((($(daemon_ns "$1") - cpu_ns) / files)) >>"$work/$1.$2.cpu"
}
median() { sort -n "$work/$1" | sed -n "$(((rounds + 1) / 2))p"; }
report() { # ROW
    for side in "${sides[@]}"; do
        awk -v row="$1" -v side="$side" -v ns="$(median "$side.$1.time")" \
            -v cpu_ns="$(median "$side.$1.cpu")" -v first_ns="$(median "${sides[0]}.$1.time")" 'BEGIN {
            printf "%-11s %-9s %7.2f us a file, ratio %.3f; CPU of the daemon: %6.2f us\n",
                row, side, ns / 1000, ns / first_ns, cpu_ns / 1000 }'
    done
}

mkdir "$work/app"
pick_ports hosts
serve a --listen-hosts "${at[hosts]}" || die "cannot start the member"
publish first
ls "$work/app" >"$work/names"
on_member host invite web --prefix /app/ --uses 3 >"$work/invitation" || die "cannot invite"
for side in "${sides[@]}"; do mount_side "$side"; done
publish second
on_member wait >/dev/null || die "the hosts do not follow"
for _ in $(seq "$rounds"); do
    for side in $(shuf -e "${sides[@]}"); do
        remount_side "$side"
        measure "$side" stat-first stat_all
        measure "$side" stat-hot stat_all
        remount_side "$side"
        measure "$side" find-first list_all
    done
done
for row in stat-first stat-hot find-first; do report "$row"; done
finish
