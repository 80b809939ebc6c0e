#!/bin/sh
# What clients put over the network: it is private by a setting, and never runs with another program's privileges.
. "$(dirname "$0")/lib.sh"
need_command "$ETCDCTL"
pick_port
start_mount --listen-client "127.0.0.1:$port" --open-clients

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
is "the mode after a client's put" "$(mode program)" 755
is "the revision" "$(revision)" $((before + 1))
is "the rest" "$(stat -c %i "$mnt/program") $(cat "$mnt/program") $(getfattr --absolute-names --only-values -n user.kept "$mnt/program")" "$inode new 1"
ends 0 ctl put /linked new
is "another name of the old program" "$(mode linked) $(mode second) $(cat "$mnt/second")" "755 6755 old"
concordfs put /second newer >"$work/out"
is "the mode after a put by root on this host" "$(mode second)" 6755

lease=$(ctl lease grant 600 | cut -d ' ' -f 2)
for name in rewritten appended edited large; do ends 0 ctl put --lease "$lease" "/leased/$name" old; done
echo new >"$mnt/leased/rewritten"
echo new >>"$mnt/leased/appended"
echo new 1<>"$mnt/leased/edited"
head -c 3M /dev/urandom >"$mnt/leased/large"
echo new >>"$mnt/leased/large"
echo new >"$mnt/leased/unleased"
ends 0 ctl lease revoke "$lease"
is "saved keys end with their lease" "$(ls "$mnt/leased")" unleased

ends 0 ctl put /secret 1
is "a client's key" "$(mode secret)" 644
concordfs put .concordfs/config/client_keys private >"$work/out"
is "a client's key with client_keys=private" "$(mode secret)" 600
fails_with "Permission denied" setpriv --reuid 65534 --regid 65534 --clear-groups cat "$mnt/secret"
echo ours >"$mnt/new"
is "a file made on the mount" "$(mode new)" 644
stop_mount

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$work/key.pem" -out "$work/cert.pem" \
    -days 2 -subj /CN=member 2>"$work/err"
start_mount --cert "$work/cert.pem" --key "$work/key.pem" --client-ca "$work/cert.pem"
is "a client's key after a restart" "$(mode secret)" 600
is "warnings with private keys" "$(grep -c '^warning: ' "$mnt/.fs/status")" 0
concordfs put .concordfs/config/client_keys shared >"$work/out"
is "a client's key with client_keys=shared" "$(mode secret)" 644
ends 0 concordfs status
is "warnings with certificates and shared keys" "$(grep -c '^warning: .*client_keys private' "$work/out")" 1
finish
