#!/bin/sh
# Tests the alert rules with promtool, or the program that PROMTOOL names. Exits with 77 (skipped)
# without it. tests/mount/74-metrics.sh checks that a member exports the metrics of the rules.
set -eu
promtool=$(command -v "${PROMTOOL:-promtool}") || {
    echo "skipped: promtool was not found: install it, or set PROMTOOL to its path"
    exit 77
}
here=$(dirname "$0")
sed -n 's/.*- alert: //p' "$here/alerts.yml" | while read -r alert; do
    grep -q "alertname: $alert\$" "$here/alerts_test.yml" || {
        echo "the alert $alert has no test"
        exit 1
    }
done
"$promtool" check rules "$here/alerts.yml"
"$promtool" test rules "$here/alerts_test.yml"
