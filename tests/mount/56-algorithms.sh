#!/bin/sh
# What OpenSSL or crypt(3) withholds, as in FIPS mode, gives an error that names it. What does not need it works.
# shellcheck disable=SC2317 # functions are called through ends and lacks
[ -n "${IS_APART-}" ] || ! unshare -mn true 2>/dev/null || IS_APART=yes exec unshare -mn sh "$0"
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/client.sh
. "$(dirname "$0")/client.sh"
need_command openssl
# Three configurations of OpenSSL: some.cnf loads withhold.c, which offers all algorithms but $WITHHOLD; none.cnf offers
# none; and strong.cnf sets a security level for which Ed25519 is too weak.
module=$(compiled withhold.so)
# OpenSSL 4 cannot start its default generator, CTR-DRBG, through that module.
printf '%s\n' 'openssl_conf = init' '[init]' 'providers = providers' 'random = random' '[providers]' 'withhold = withhold' \
    '[withhold]' "module = $module" 'activate = 1' '[random]' 'random = HASH-DRBG' 'digest = SHA256' >"$work/some.cnf"
printf '%s\n' 'openssl_conf = init' '[init]' 'alg_section = all' '[all]' 'default_properties = provider=none' >"$work/none.cnf"
printf '%s\n' 'openssl_conf = init' '[init]' 'ssl_conf = ssl' '[ssl]' 'system_default = tls' '[tls]' \
    'CipherString = DEFAULT:@SECLEVEL=5' >"$work/strong.cnf"

environment_without() { # ALGORITHM, "all" or "weak"
    case $1 in
    all) echo "OPENSSL_CONF=$work/none.cnf" ;;
    weak) echo "OPENSSL_CONF=$work/strong.cnf" ;;
    *) echo "OPENSSL_CONF=$work/some.cnf WITHHOLD=$1" ;;
    esac
}
without() { # ALGORITHM ARGUMENT..
    variables=$(environment_without "$1")
    shift
    # shellcheck disable=SC2086
    env $variables ASAN_OPTIONS=detect_leaks=0 timeout 60 "$program" "$@"
}
# The command must fail without ALGORITHM, and name what it misses.
lacks() { # ALGORITHM ARGUMENT..
    case $1 in
    all) named=SHA256 ;;
    weak) named=ED25519 ;;
    DRBG) named="random numbers" ;;
    *) named=$1 ;;
    esac
    ends 1 without "$@"
    holds "the error of: $*" "$(cat "$work/err")" "OpenSSL does not allow $named"
}
mount_lacks() { # ALGORITHM OPTION..
    algorithm=$1
    shift
    lacks "$algorithm" mount --data "$work/other-data" "$@" "$work/other"
    rm -rf "$work/other-data"
}
cd "$work"
mkdir other
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a -addext subjectAltName=IP:127.0.0.1 \
    -keyout a.key -out a.crt 2>/dev/null
openssl pkey -in a.key -pubout -out a.pub

say "members"
mount_lacks all
mount_lacks DRBG
lacks all serve --data other-data
mount_lacks ED25519 --listen 127.0.0.1:2380
holds "the way out" "$(cat err)" --peer-cert
mount_lacks ED25519 --listen-hosts 127.0.0.1:2390
mount_lacks weak --listen-hosts 127.0.0.1:2390
mount_lacks SHA384 --listen-client 127.0.0.1:2379 --auth-token "jwt,pub-key=$work/a.pub,sign-method=ES384"
mount_lacks ED25519 --listen-client 127.0.0.1:2379 --auth-token "jwt,pub-key=$work/a.pub,sign-method=EdDSA"

say "commands and client mounts"
start_source --listen-client 127.0.0.1:2379 --open-clients
concordfs snapshot save backup >/dev/null
"$program" host invite ci --publish --prefix /app/ --data "$mnt" >credential 2>/dev/null
for algorithm in all ED25519; do
    mount_lacks "$algorithm" --join "$invitation"
    lacks "$algorithm" host invite web --prefix /app/ --data "$mnt"
    lacks "$algorithm" publish --join credential other /app/
done
lacks all host rekey --data "$mnt"
lacks all snapshot save second --data "$mnt"
lacks all snapshot status backup
lacks all snapshot mount backup other
lacks all snapshot restore backup --data restored
lacks all get --endpoints https://127.0.0.1:2379 /key
ends 0 without all status --data "$mnt"

say "passwords"
for command in "user add root:pw" "user grant-role root root" "auth enable"; do
    # shellcheck disable=SC2086
    ends 0 "$program" $command --data "$mnt"
done
ends 0 "$program" put --endpoints 127.0.0.1:2379 --user root:pw /key 1
stop_mount
# When the module is preloaded, it replaces crypt_r by one that always fails, like a crypt(3) without bcrypt.
MOUNT_ENV="LD_PRELOAD=$module ASAN_OPTIONS=verify_asan_link_order=0"
start_source --listen-client 127.0.0.1:2379 --open-clients
refused "has no bcrypt" get --endpoints 127.0.0.1:2379 --user root:pw /key
stop_mount

say "without Ed25519, members with certificates form a cluster"
rm -r "$data"
MOUNT_ENV="$(environment_without ED25519) ASAN_OPTIONS=detect_leaks=0"
certified="--peer-cert $work/a.crt --peer-key $work/a.key --peer-ca $work/a.crt"
cluster=a=127.0.0.1:2380,b=127.0.0.1:2381
# shellcheck disable=SC2086
without ED25519 serve -f --data "$work/second-data" --name b --cluster $cluster $certified 2>>"$log" &
second=$!
# shellcheck disable=SC2086
start_mount --name a --cluster $cluster $certified
until_true "a save" sh -c "echo 1 >'$mnt/file'"
ends 0 without ED25519 snapshot save "$work/third" --data "$mnt"
stop_mount
kill "$(cat "$work/second-data/lock")"
wait $second || wrong "the second member has ended with status $?"
finish
