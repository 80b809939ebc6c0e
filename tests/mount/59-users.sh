#!/bin/sh
# Users and roles: each service refuses clients without a token, with a wrong one, and with a role that may not, in etcd's
# words; on the mount what clients have put is root's alone. With etcdctl as it is, and a program that shows any token.
# shellcheck disable=SC2317  # until_true calls the conditions
. "$(dirname "$0")/lib.sh"
need_command "$ETCDCTL"
pick_port
asks() { "$(compiled asks)" "$port" "$@"; }
start_mount --listen-client "127.0.0.1:$port" --open-clients --bcrypt-cost 4

# Who owns a file, and its mode.
attributes() { stat -c '%u %a' "$mnt/$1"; }

ctl put /secret 1 >"$work/out"
echo ours >"$mnt/file"
chmod 644 "$mnt/file"
is "a key before there are users" "$(attributes secret)" "0 644"
fails_with "root user does not exist" ctl auth enable
for command in "user add root:pw" "user grant-role root root" "user add u:pw" "user add certified --no-password" "role add r" \
    "role grant-permission r readwrite /app/ --prefix" "user grant-role u r" "auth enable"; do
    # shellcheck disable=SC2086
    ends 0 ctl $command
done

# The mount.
is "a key of a client" "$(attributes secret)" "0 600"
is "a file with a mode" "$(attributes file)" "0 644"
(umask 022 && echo new >"$mnt/new")
is "a new file" "$(attributes new)" "0 644"
chmod 640 "$mnt/secret"
is "a key with a mode of its own" "$(attributes secret)" "0 640"

# Each word is METHOD or METHOD=REQUEST, with the protobuf message in hexadecimal (asks.c). $x is field 1 with the key /x,
# which only root may access. Field 1 is the number 1 in 0801, the number 60 in 083c, and "root" in 0a04726f6f74.
# An ordinary user is denied the requests of $keys and $admin. Those of $users need only a login.
x=0a022f78
keys="etcdserverpb.KV/Range=$x etcdserverpb.KV/RangeStream=$x etcdserverpb.KV/Put=${x}120176 etcdserverpb.KV/DeleteRange=$x
 etcdserverpb.KV/Txn=12060a04$x etcdserverpb.KV/Compact=0801 v3lockpb.Lock/Lock=$x v3lockpb.Lock/Unlock=$x
 v3electionpb.Election/Campaign=$x v3electionpb.Election/Leader=$x v3electionpb.Election/Observe=$x"
admin="etcdserverpb.Cluster/MemberAdd etcdserverpb.Cluster/MemberRemove etcdserverpb.Cluster/MemberUpdate
 etcdserverpb.Cluster/MemberPromote etcdserverpb.Maintenance/Alarm=0801 etcdserverpb.Maintenance/Defragment
 etcdserverpb.Maintenance/Hash etcdserverpb.Maintenance/HashKV etcdserverpb.Maintenance/Snapshot
 etcdserverpb.Maintenance/MoveLeader etcdserverpb.Maintenance/Downgrade
 etcdserverpb.Auth/AuthEnable etcdserverpb.Auth/AuthDisable etcdserverpb.Auth/AuthStatus etcdserverpb.Auth/UserAdd
 etcdserverpb.Auth/UserGet=0a04726f6f74 etcdserverpb.Auth/UserList etcdserverpb.Auth/UserDelete
 etcdserverpb.Auth/UserChangePassword etcdserverpb.Auth/UserGrantRole etcdserverpb.Auth/UserRevokeRole
 etcdserverpb.Auth/RoleAdd etcdserverpb.Auth/RoleGet=0a04726f6f74 etcdserverpb.Auth/RoleList
 etcdserverpb.Auth/RoleDelete etcdserverpb.Auth/RoleGrantPermission etcdserverpb.Auth/RoleRevokePermission"
users="etcdserverpb.Cluster/MemberList etcdserverpb.Maintenance/Status etcdserverpb.Maintenance/Alarm
 etcdserverpb.Lease/LeaseGrant=083c etcdserverpb.Lease/LeaseLeases etcdserverpb.Lease/LeaseTimeToLive=0801
 etcdserverpb.Lease/LeaseKeepAlive=0801 etcdserverpb.Lease/LeaseRevoke=0801"
watch=etcdserverpb.Watch/Watch=0a04$x

# Calls each METHOD, and checks that its result matches TEXT. That begins with the gRPC status: 0 is OK, 3 INVALID_ARGUMENT,
# 7 PERMISSION_DENIED and 16 UNAUTHENTICATED.
all_say() { # TEXT TOKEN METHOD..
    text=$1
    shift
    asks "$@" >"$work/asked" || wrong "asks ended with status $?"
    shift
    is "the number of answers" "$(wc -l <"$work/asked")" "$#"
    ! grep -vxE "[A-Za-z0-9.]*/[A-Za-z]* $text" "$work/asked" >"$work/others" || wrong "not \"$text\": $(cat "$work/others")"
}
# shellcheck disable=SC2086
{
    all_say "3 etcdserver: user name is empty" "" $keys $admin $users
    all_say "16 etcdserver: invalid auth token" nonsense $keys $admin $users
    all_say "7 etcdserver: permission denied" u:pw $keys $admin
    all_say "0.*" u:pw etcdserverpb.Cluster/MemberList etcdserverpb.Maintenance/Status etcdserverpb.Lease/LeaseGrant=083c
}
all_say ".*rpc error: code = InvalidArgument desc = etcdserver: user name is empty" "" "$watch"
all_say ".*rpc error: code = Unauthenticated desc = etcdserver: invalid auth token" nonsense "$watch"
all_say ".*rpc error: code = PermissionDenied desc = etcdserver: permission denied" u:pw "$watch"

# The permissions of a user, and of root.
is "a put with the right to it" "$(ctl --user u:pw put /app/a 1)" OK
is "a range with the right to it" "$(ctl --user u:pw get /app/ --prefix | xargs)" "/app/a 1"
fails_with "permission denied" ctl --user u:pw get / --prefix
fails_with "permission denied" ctl --user u:pw get .concordfs/ --prefix
ends 0 ctl --user root:pw put .concordfs/config/history 1d
is "a setting, read by root" "$(ctl --user root:pw get --print-value-only .concordfs/config/history)" 86400
fails_with "authentication failed, invalid user ID or password" ctl --user u:wrong get /app/a
fails_with "authentication failed, invalid user ID or password" ctl --user nobody:pw get /app/a
fails_with "authentication failed, invalid user ID or password" ctl --user certified:x get /app/a

# A watch ends when its right does.
: >"$work/events"
ctl --user u:pw watch /app/ --prefix >"$work/events" 2>&1 &
watcher=$!
sees_put() { ctl --user root:pw put /app/watched 1 && grep -q ^PUT "$work/events"; }
until_true "the watch begins" sees_put
ends 0 ctl --user root:pw user revoke-role u r
wait "$watcher" || true
grep -q "canceled by the server" "$work/events" || wrong "the watch says: $(cat "$work/events")"
fails_with "permission denied" ctl --user u:pw get /app/a

# All of it is there after a restart, and after a kill.
kill_mount
start_mount
is "a key of a client, after a restart" "$(attributes app/a)" "0 600"
fails_with "user name is empty" ctl get /app/a
is "what root reads" "$(ctl --user root:pw get --print-value-only /app/a)" 1
is "what the host itself reads" "$(concordfs get /app/a | xargs)" "/app/a 1"
ends 0 ctl --user root:pw user grant-role u r
ends 0 ctl --user root:pw user grant-role certified r
stop_mount

# A certificate names its user; a token takes precedence. Signed tokens work as others do, also after a restart.
if optional openssl; then
    (
        cd "$work"
        exec 2>"$work/openssl"
        key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
        # shellcheck disable=SC2086
        openssl req -x509 $key -keyout ca.key -out ca.pem -subj /CN=authority
        for name in member certified stranger; do
            # shellcheck disable=SC2086
            openssl req $key -keyout $name.key -out $name.csr -subj /CN=$name
            echo "subjectAltName=IP:127.0.0.1" >extensions
            openssl x509 -req -in $name.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 -extfile extensions -out $name.pem
        done
        openssl genpkey -algorithm rsa -pkeyopt rsa_keygen_bits:2048 -out jwt.key
    ) || wrong "no certificates: $(cat "$work/openssl")"
    start_mount --cert "$work/member.pem" --key "$work/member.key" --client-ca "$work/ca.pem" \
        --auth-token "jwt,sign-method=RS256,priv-key=$work/jwt.key"
    as() { # NAME of a certificate
        name=$1
        shift
        "$ETCDCTL" --endpoints "https://127.0.0.1:$port" --cacert "$work/ca.pem" --cert "$work/$name.pem" \
            --key "$work/$name.key" "$@"
    }
    is "what the user of a certificate reads" "$(as certified get --print-value-only /app/a)" 1
    fails_with "permission denied" as certified get /secret
    fails_with "permission denied" as stranger get /app/a
    is "what root reads with a signed token" "$(as stranger --user root:pw get --print-value-only /secret)" 1
    is "what a user reads with a signed token" "$(as certified --user u:pw get --print-value-only /app/a)" 1
    stop_mount
fi
start_mount -o cert=none,key=none,client_ca=none --auth-token simple
ends 0 ctl --user root:pw auth disable
is "a key when users do not count any more" "$(attributes app/a)" "0 644"
is "what everybody reads" "$(ctl get --print-value-only /app/a)" 1
finish
