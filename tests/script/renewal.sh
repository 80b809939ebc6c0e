# shellcheck shell=bash
# The fixture of tests in which members renew their certificates. It adds to lib.sh.
#
# A member's files are behind two links, as in a volume of Kubernetes: tls.crt -> ..data/tls.crt, and ..data -> EDITION.
# Earlier editions stay, as with certbot, until forget_editions.
# shellcheck source=tests/script/lib.sh
. "$(dirname "$0")/lib.sh"
need_command openssl
export CONCORDFS_TEST_SMALL_SEGMENTS=yes # also for upgrade-check
edition=0 writes=0

certify() { # PATH COMMON-NAME OPTION..
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$2" \
        -keyout "$1.key" -out "$1.crt" "${@:3}" 2>/dev/null || wrong "no certificate for $2"
}
new_authority() { certify "$work/ca" authority; }
# Gives each member a new key and certificate, as a new edition, and switches to it atomically.
renew() { # NAME..
    local name folder
    edition=$((edition + 1))
    for name in "$@"; do
        folder=$work/tls/$name
        mkdir -p "$folder/$edition"
        certify "$folder/$edition/tls" "$name" -CA "$work/ca.crt" -CAkey "$work/ca.key" -addext subjectAltName=IP:127.0.0.1
        cp "$work/ca.crt" "$folder/$edition"
        [ -e "$folder/..data" ] || ln -s ..data/{tls.crt,tls.key,ca.crt} "$folder"
        ln -s "$edition" "$folder/..next"
        mv -T "$folder/..next" "$folder/..data"
    done
}
forget_editions() { find "$work/tls" -mindepth 2 -maxdepth 2 -type d ! -name "$edition" -exec rm -r {} +; }

serve_certified() { # NAME OPTION..
    local folder=$work/tls/$1
    serve "$@" --peer-cert "$folder/tls.crt" --peer-key "$folder/tls.key" --peer-ca "$folder/ca.crt" ||
        wrong "$1 does not start"
}
stop_members() { # NAME..
    local name
    for name in "$@"; do c stop --data "$(data "$name")" || wrong "$name does not stop"; done
}
start_members() { # NAME..: with their stored options
    local name pid pids=()
    for name in "$@"; do
        serve "$name" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid" || wrong "one of $* does not start"; done
}
restart() { stop_members "$@" && start_members "$@"; }

requires_encryption() { [ "$(c member encryption --data "$(data "$1")")" = require ]; }
has_connections() { [ "$(c member list --data "$(data "$1")" | grep -cw encrypted)" = "$2" ]; }
key_of() { c member key --data "$(data "$1")"; }
all_work() { # NAME..: each is connected to all the others, and can write
    local name
    for name in "$@"; do
        writes=$((writes + 1))
        until_true "$name is connected" has_connections "$name" $(($# - 1))
        until_true "$name writes" c put --data "$(data "$name")" /writes "$writes"
    done
    for name in "$@"; do until_true "$name reads" get_is "$name" /writes "$writes"; done
}
found_cluster() { # of a, b and c
    local name
    new_authority
    renew a b c
    for name in a b c; do serve_certified "$name" --cluster "a=${at[a]},b=${at[b]},c=${at[c]}"; done
    for name in a b c; do until_true "$name requires encryption" requires_encryption "$name"; done
}

# Starts NAME, whose key has changed, and announces that key on OTHER, which must not warn.
replace_key() { # NAME OTHER OPTION..
    local pid
    serve "$1" "${@:3}" &
    pid=$!
    until_true "$1 is refused" status_has "$1" "refused by \"$2\".*key does not belong"
    is "the announcement" "$(c member key --data "$(data "$2")" "$1" "$(key_of "$1")" 2>&1)" "new key of $1"
    wait "$pid" || wrong "$1 does not start"
}
# Starts the data folder $work/copy in place of NAME. The OTHER members must refuse it and keep
# working. Then the original returns.
copy_is_refused() { # NAME OTHER..
    local pid
    c stop --data "$(data "$1")" 2>/dev/null # unless it was killed
    mv "$(data "$1")" "$work/original"
    mv "$work/copy" "$(data "$1")"
    serve "$1" -f >"$work/$1.out" 2>&1 &
    pid=$!
    until_true "the copy is refused" status_has "$1" "this member is refused.*key does not belong"
    all_work "${@:2}"
    killed "$1"
    wait "$pid"
    rm -r "$(data "$1")"
    mv "$work/original" "$(data "$1")"
    start_members "$1"
    all_work "$@"
}
