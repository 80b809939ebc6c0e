#!/bin/sh
# What clients put over the network: it is private by a setting, and never runs with another program's privileges.
. "$(dirname "$0")/lib.sh"
need_command "$ETCDCTL"
pick_port
start_mount --listen-client "127.0.0.1:$port"

mode() { stat -c %a "$mnt/$1"; }

for name in program linked; do
    echo old >"$mnt/$name"
    chmod 6755 "$mnt/$name"
    setfattr -n user.kept -v 1 "$mnt/$name"
done
ln "$mnt/linked" "$mnt/second"
inode=$(stat -c %i "$mnt/program")
before=$(revision)
ends 0 ctl put /program new
is 755 "$(mode program)" "the mode after a client's put"
is $((before + 1)) "$(revision)" "the revision"
is "$inode new 1" "$(stat -c %i "$mnt/program") $(cat "$mnt/program") $(getfattr --absolute-names --only-values -n user.kept "$mnt/program")" "the rest"
ends 0 ctl put /linked new
is "755 6755 old" "$(mode linked) $(mode second) $(cat "$mnt/second")" "another name of the old program"
concordfs put /second newer >"$work/out"
is 6755 "$(mode second)" "the mode after a put by root on this host"

ends 0 ctl put /secret 1
is 644 "$(mode secret)" "a client's key"
concordfs put .concordfs/config/client_keys private >"$work/out"
is 600 "$(mode secret)" "a client's key with client_keys=private"
refuses "Permission denied" setpriv --reuid 65534 --regid 65534 --clear-groups cat "$mnt/secret"
echo ours >"$mnt/new"
is 644 "$(mode new)" "a file made on the mount"
stop_mount

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/key.pem" -out "$work/cert.pem" \
    -days 2 -subj /CN=member 2>"$work/err"
start_mount --cert "$work/cert.pem" --key "$work/key.pem" --client-ca "$work/cert.pem"
is 600 "$(mode secret)" "a client's key after a restart"
is 0 "$(grep -c '^warning: ' "$mnt/.fs/status")" "warnings with private keys"
concordfs put .concordfs/config/client_keys shared >"$work/out"
is 644 "$(mode secret)" "a client's key with client_keys=shared"
ends 0 concordfs status
is 1 "$(grep -c '^warning: .*client_keys private' "$work/out")" "warnings with certificates and shared keys"
finish
