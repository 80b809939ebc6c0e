# shellcheck shell=bash disable=SC2154
# What an import must do with any source. Sourced after lib.sh; check_import KEYS runs it against
# the empty server at ${at[source]}, and leaves the members "copy", "busy" and "guarded" running.
client() { python3 "$SRCDIR/tests/script/import_client.py" "$@"; }
from() { c "$@" --endpoints "${at[source]}"; }

# Starts a relay to the source that fails after 100,000 bytes: "cut" closes the connection, and "stall" hangs.
start_relay() { # mode
    rm -f "$work/$1"
    python3 "$SRCDIR/tests/script/import_client.py" relay "${at[$1]}" "${at[source]}" 100000 "$1" \
        >"$work/$1" 2>/dev/null &
    relay=$!
    until_true "the relay listens" grep -q listening "$work/$1"
}
end_process() { # pid
    kill -9 "$1"
    wait "$1"
} 2>/dev/null

equals_source() { # name: starts that member, and compares it with $work/wanted
    serve "$1" --listen-client "${at[$1]}" --open-clients
    client dump "${at[$1]}" >"$work/got"
    is "differences of $1" "$(diff "$work/wanted" "$work/got" | head -4 | cut -c 1-200)" ""
}

check_interruption() {
    local pid
    say "an interrupted import leaves nothing that starts"
    refused "127.0.0.1" import --endpoints "${at[stall]}" --data "$(data copy)"
    refused "did not finish" serve --data "$(data copy)"
    start_relay stall
    "$program" import --endpoints "${at[stall]}" --data "$(data copy)" &
    pid=$!
    until_true "a part is copied" grep -q stall "$work/stall"
    end_process "$pid"
    end_process "$relay"
    refused "did not finish" serve --data "$(data copy)"
}

check_copy() { # number of keys
    local out revision
    say "it can be repeated, survives a broken connection, and equals its source"
    client dump "${at[source]}" >"$work/wanted"
    is "enough keys" $(($(wc -l <"$work/wanted") > $1)) 1
    start_relay cut
    out=$(c import --endpoints "${at[cut]}" --data "$(data copy)" --name copy)
    end_process "$relay"
    echo "$out"
    holds "the relay" "$(cat "$work/cut")" cut
    holds "the report" "$out" "took no writes"
    holds "the report" "$out" "leases: 51, users: 0, roles: 0, authentication: not required"
    equals_source copy
    refused "is in use" import --endpoints "${at[source]}" --data "$(data copy)"
    until_true "keys are private" get_is copy .concordfs/config/client_keys private

    say "revisions continue higher, and older ones are compacted"
    revision=$(from get -w fields /none | awk '/"Revision"/ { print $3 }')
    # An import skips a billion revisions.
    holds "the next revision" "$(c put -w fields --endpoints "${at[copy]}" /large/0 small)" \
        "\"Revision\" : $((revision + 1000000001))"
    refused compacted get --endpoints "${at[copy]}" --rev "$revision" /large/0
    refused compacted watch --endpoints "${at[copy]}" --rev $((revision + 1)) /large/0
    holds "a revocation" "$(c lease revoke --endpoints "${at[copy]}" 1)" revoked
    is "its key" "$(c get --endpoints "${at[copy]}" /registry/pods/space-4/item-200 2>/dev/null)" ""
}

check_busy_source() {
    say "a source that is written and compacted all the time"
    holds "the report" "$(client churn "${at[source]}" "$work/wanted" \
        "$program" import --endpoints "${at[source]}" --data "$(data busy)" --name busy)" \
        "stop the source's clients"
    equals_source busy
}

check_lost_watch() {
    say "a source that compacts while the connection is broken"
    start_relay cut
    client churn "${at[source]}" "$work/wanted" \
        "$program" import --endpoints "${at[cut]}" --data "$(data again)" --name again >/dev/null
    end_process "$relay"
    equals_source again
    c stop --data "$(data again)"
}

check_authentication() {
    local to=(--endpoints "${at[guarded]}")
    say "a source that requires authentication"
    {
        from del /registry/ --prefix
        from put /app/key value
        from user add root --new-user-password secret
        from role add root
        from user grant-role root root
        from role add reader
        from role grant-permission reader read /app/ --prefix
        from user add alice --new-user-password secret
        from user grant-role alice reader
        from auth enable
    } >/dev/null
    refused "root role" import --endpoints "${at[source]}" --data "$(data guarded)"
    refused "root role" import --endpoints "${at[source]}" --data "$(data guarded)" \
        --user alice:secret
    holds "the report" "$(from import --data "$(data guarded)" --name guarded --user root:secret)" \
        "users: 2, roles: 2, authentication: required"
    serve guarded --listen-client "${at[guarded]}" --open-clients
    refused "user name is empty" get "${to[@]}" /app/key
    for password in secret '*' ''; do
        refused "authentication failed" get "${to[@]}" --user alice --password "$password" /app/key
    done
    until_true "a new password" c user --data "$(data guarded)" passwd alice --new-user-password new
    is "a read" "$(c get "${to[@]}" --user alice:new --print-value-only /app/key)" value
    refused "permission denied" put "${to[@]}" --user alice:new /app/key other
    refused "permission denied" get "${to[@]}" --user alice:new /large/0
}

check_import() { # number of keys
    client fill "${at[source]}" "$1" || wrong "the source cannot be filled"
    check_interruption
    check_copy "$1"
    check_busy_source
    [ "$1" -gt 10000 ] || check_lost_watch # more keys would only take longer
    check_authentication
}
pick_ports source source.peer copy busy again guarded stall cut
