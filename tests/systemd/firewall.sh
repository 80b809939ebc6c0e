# shellcheck shell=bash
# A host that a change cuts off returns to the confirmed files by itself. The rules apply only to the container's network.
# shellcheck source=tests/systemd/fleet.sh
. "${here:?}/fleet.sh"
has_no_lockout() { inside nft list ruleset >"$work/rules" && ! grep drop "$work/rules"; }
rules() { printf 'flush ruleset\ntable inet filter {\nchain output {\ntype filter hook output priority 0\n%s\n}\n}\n' "$1"; }

begin_fleet
boot_host

say "a firewall rule locks the host out"
invite firewall /firewall/
ends 0 publish /firewall "$(rules accept)"
mkdir "${root:?}/etc/firewall"
write /etc/concordfs/firewall.conf <<END
MOUNTPOINT=/etc/firewall
OPTIONS=--join /etc/concordfs/firewall.inv --check "nft -cf /etc/firewall/site.conf" --on-change "nft -f /etc/firewall/site.conf"
END
must systemctl start concordfs-mount@firewall
until_true "nft works in the unit" has_applied firewall
ends 0 member rollout set /firewall --steps 1,100% --bake 2s
# The second rule spares open connections.
for rule in "oifname cable drop" "oifname cable tcp flags == syn drop"; do
    fails_with "failed in step 1" publish /firewall "$(rules "$rule")" --wait --timeout 3m
    until_true "the host returns to the confirmed rules" has_no_lockout
    until_true "it reaches the member again" has_applied firewall
    ends 0 publish /firewall "$(rules "accept # instead of $rule")" --wait
done
end_fleet
