# shellcheck shell=bash
# Adds hosts that run nginx to guide.sh.
#
#   start_nginx HOST..   gives each host an /etc of its own, and starts nginx with an empty conf.d
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/guide.sh"
PATH=$PATH:/usr/sbin
need_command nginx curl
nginx_hosts=()

unmount_clients() {
    local host
    for host in "${nginx_hosts[@]}"; do
        on "$host" concordfs umount -l /etc/nginx/conf.d >/dev/null 2>&1
    done
}
trap 'unmount_clients; clean_up' EXIT

start_nginx() {
    local host etc
    for host in "$@"; do
        etc=$work/hosts/$host/etc
        mkdir -p "$etc/nginx/conf.d" "$work/hosts/$host/lib/nginx"
        cp -a /etc/{passwd,group,nsswitch.conf,ld.so.cache,alternatives} "$etc"
        tr -d - </proc/sys/kernel/random/uuid >"$etc/machine-id"
        cat >"$etc/nginx/nginx.conf" <<END
pid /var/lib/nginx/pid;
events {}
http {
    access_log off;
    include /etc/nginx/conf.d/*.conf;
}
END
        on "$host" "mount --bind '$etc' /etc && nginx 2>nginx.log" || die "no nginx on $host"
        nginx_hosts+=("$host")
    done
}
