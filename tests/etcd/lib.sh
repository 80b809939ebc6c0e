# shellcheck shell=bash
# What tests against etcd's own programs begin with: three of our members and three of etcd on this host's loopback.
# Sourced first:
#
#     . "$(dirname "$0")/lib.sh"
#
# ETCD and ETCDCTL name the programs of etcd 3.7; without them they are built from tests/etcd/go.mod. SIDE=etcd starts
# two clusters of etcd, which shows what the comparison itself gets wrong.
#
#   PROGRAMS=NAME..           set before: programs of this folder to build, as $etcd_folder/bin/NAME
#   ENCRYPTED=yes             clients and members speak TLS, on both sides; $authority is the file that clients trust
#   start_side SIDE           starts three members and waits until they serve;  start_both  etcd's and ours
#   ctl SIDE ARGUMENT..       etcdctl; SIDE is etcd or ours
#   ${client[SIDE.NAME]}      where the clients of member a, b or c connect;  endpoints SIDE  all three
#   ${peer[SIDE.NAME]}        where its peers connect
#
# The rest is that of tests/script/lib.sh.
# shellcheck source=tests/lib.sh
. "$(dirname "$0")/../lib.sh"
: "${ETCD:=}" "${ETCDCTL:=}" "${SIDE:=ours}"
etcd_folder=$BUILDDIR/tests/etcd

build_program() {
    need_command go
    mkdir -p "$etcd_folder/bin"
    (cd "$SRCDIR/tests/etcd" && go build -buildvcs=false -mod=readonly -o "$etcd_folder/bin/$1" "./$1") >&2 ||
        skip "$1 cannot be built"
}
# Build before script/lib.sh changes $HOME, because Go keeps its cache there.
[ -n "$ETCD" ] || { build_program etcd && ETCD=$etcd_folder/bin/etcd; }
[ -n "$ETCDCTL" ] || { build_program etcdctl && ETCDCTL=$etcd_folder/bin/etcdctl; }
for name in ${PROGRAMS-}; do build_program "$name"; done

# shellcheck source=tests/script/lib.sh
. "$SRCDIR/tests/script/lib.sh"

declare -A client=() peer=()
etcd_pids=()
members=(a b c)

clean_up() {
    kill_all
    [ ${#etcd_pids[@]} = 0 ] || kill -9 "${etcd_pids[@]}" 2>/dev/null
    end_work "$@"
}

authority='' scheme=http etcd_tls=() our_tls=()
if [ -n "${ENCRYPTED:-}" ]; then
    authority=$work/authority.pem scheme=https
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/key.pem" -out "$authority" \
        -days 2 -subj /CN=member -addext subjectAltName=IP:127.0.0.1 2>/dev/null || exit 1
    etcd_tls=(--cert-file "$authority" --key-file "$work/key.pem" --peer-cert-file "$authority"
        --peer-key-file "$work/key.pem" --peer-trusted-ca-file "$authority")
    our_tls=(--cert "$authority" --key "$work/key.pem")
fi

start_etcd() { # SIDE NAME LIST
    local urls=$scheme://${peer[$1.$2]} clients=$scheme://${client[$1.$2]}
    "$ETCD" "${etcd_tls[@]}" --name "$2" --data-dir "$work/$1.$2" --listen-peer-urls "$urls" --initial-advertise-peer-urls "$urls" \
        --listen-client-urls "$clients" --advertise-client-urls "$clients" --initial-cluster "$3" \
        --initial-cluster-token "$1" --log-level error >"$work/$1.$2.log" 2>&1 &
    etcd_pids+=($!)
    disown
}

start_ours() { # NAME LIST
    serve "$1" --cluster "$2" --listen-client "${client[ours.$1]}" --open-clients "${our_tls[@]}" || wrong "$1 does not start"
}

list_of() { # SIDE PREFIX: NAME=PREFIX+ADDRESS,..
    local name list=
    for name in "${members[@]}"; do list=$list,$name=$2${peer[$1.$name]}; done
    echo "${list#,}"
}

endpoints() {
    local name list=
    for name in "${members[@]}"; do list=$list,${client[$1.$name]}; done
    echo "${list#,}"
}

ctl() {
    local side=$1
    shift
    "$ETCDCTL" --endpoints "$(endpoints "$side")" ${authority:+--cacert "$authority"} "$@"
}

serves() { ctl "$1" endpoint health; }

start_side() {
    local name
    pick_ports "$1".{a,b,c}{,.client}
    for name in "${members[@]}"; do
        peer[$1.$name]=${at[$1.$name]}
        client[$1.$name]=${at[$1.$name.client]}
    done
    for name in "${members[@]}"; do
        if [ "$1" = etcd ] || [ "$SIDE" = etcd ]; then
            start_etcd "$1" "$name" "$(list_of "$1" "$scheme://")"
        else
            start_ours "$name" "$(list_of ours '')"
        fi
    done
    until_true "$1 serves" serves "$1" || exit 1
}
start_both() {
    start_side etcd
    start_side ours
}
