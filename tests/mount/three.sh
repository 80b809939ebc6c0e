# Three members of one cluster on this host's loopback, each with a mount. Sourced after lib.sh:
#
#     . "$(dirname "$0")/lib.sh"
#     . "$(dirname "$0")/three.sh"
#
# It takes them away at the end, however the test ends.
#
#   options                     of each mount; set it before form
#   options_of HOST             prints them; a test redefines it if they differ between hosts
#   form                        the three begin, and serve; $(at HOST)/serves is there from then on
#   at, data_of, pid_of HOST    its mount, its data folder, its daemon
#   start HOST                  in the background; HOST/started is when, in ms
#   until_serves HOST SINCE     a strict read and a save have succeeded there; HOST/took is how long after SINCE
#   kill_hosts HOST..           -9, all at once; gone when it returns
#   restart_with_clock OFFSET   restarts c as a follower, with its clock shifted by faketime(1)
hosts="a b c" wait_ms=60000 options=

at() { echo "$work/$1/mnt"; }
data_of() { echo "$work/$1/data"; }
options_of() { echo "$options"; }
pid_of() { cat "$work/$1/pid"; }

end_hosts() {
    for host in $hosts; do
        kill -9 "$(pid_of "$host")" $(pgrep -P "$(pid_of "$host")") 2>/dev/null
        umount -l "$(at "$host")" 2>/dev/null
    done
}
end() {
    set +e
    end_hosts
    wait
    clean_up "$1"
}
trap 'end $?' EXIT

list=
make_list() {
    for host in $hosts; do
        pick_port
        list="$list${list:+,}$host=127.0.0.1:$port"
    done
}
start() { # HOST
    first=
    [ -e "$(data_of "$1")/identity" ] || first="--name $1 --cluster $list"
    # shellcheck disable=SC2046,SC2086
    "$program" mount -f $(options_of "$1") --data "$(data_of "$1")" $first "$(at "$1")" >>"$work/$1/log" 2>&1 &
    echo $! >"$work/$1/pid"
    now_ms >"$work/$1/started"
}
kill_hosts() {
    pids=
    for host in "$@"; do pids="$pids $(pid_of "$host")"; done
    # shellcheck disable=SC2086
    kill -9 $pids
    # shellcheck disable=SC2086
    wait $pids 2>/dev/null || true
}
serves() { # a mount whose daemon is gone is still in the table, and one that is not yet there is a folder
    cat "$(at "$1")/serves" && echo "$1 $(now_ms)" >"$(at "$1")/by-$1/serves"
} >/dev/null 2>&1
until_serves() {
    until serves "$1"; do
        kill -0 "$(pid_of "$1")" 2>/dev/null || keep_and_die "$1 ended: $(tail -n 3 "$work/$1/log")"
        [ $(($(now_ms) - $2)) -lt "$wait_ms" ] || keep_and_die "$1 does not serve"
        sleep 0.005
    done
    echo $(($(now_ms) - $2)) >"$work/$1/took"
}
write_first_files() {
    [ -f "$work/a/mnt/.fs/revision" ] && echo serves >"$(at a)/serves" &&
        mkdir -p "$(at a)/by-a" "$(at a)/by-b" "$(at a)/by-c"
}
form() {
    make_list
    for host in $hosts; do mkdir -p "$(data_of "$host")" "$(at "$host")"; done
    for host in $hosts; do start "$host"; done
    until_true "the cluster forms" write_first_files || exit 1
    for host in $hosts; do until_serves "$host" "$(now_ms)"; done
}
restart_with_clock() { # OFFSET
    kill_hosts c
    until_serves a "$(now_ms)" # so c will follow
    library=$(faketime -f +0 printenv LD_PRELOAD)
    LD_PRELOAD=$library FAKETIME=$1 FAKETIME_DONT_FAKE_MONOTONIC=1 ASAN_OPTIONS=verify_asan_link_order=0 start c
    until_true "c serves" cat "$(at c)/serves"
    # A kill would leave these behind, and faketime then fails in the next process with that id.
    rm -f "/dev/shm/faketime_shm_$(pid_of c)" "/dev/shm/sem.faketime_sem_$(pid_of c)"
}
