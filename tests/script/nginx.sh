# shellcheck shell=bash
# Adds hosts that run nginx to guide.sh.
#
#   start_nginx HOST..   gives each host an /etc of its own, and starts nginx with an empty conf.d. With has_default_site=yes, it
#                        also serves a default site on port 80, from the same files as on Debian
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/guide.sh"
PATH=$PATH:/usr/sbin
need_command nginx curl
nginx_hosts=() nginx_status='' has_default_site=''

unmount_clients() {
    local host
    for host in "${nginx_hosts[@]}"; do
        on "$host" concordfs umount -l /etc/nginx/conf.d >/dev/null 2>&1
    done
}
trap 'nginx_status=$?; unmount_clients; clean_up $nginx_status' EXIT

start_nginx() {
    local host etc
    for host in "$@"; do
        etc=$work/hosts/$host/etc
        make_etc "$host"
        mkdir -p "$etc"/nginx/{conf.d,sites-available,sites-enabled} "$work/hosts/$host/lib/nginx"
        echo 'server { listen 80 default_server; return 404; }' >"$etc/nginx/sites-available/default"
        [ -z "$has_default_site" ] || ln -s /etc/nginx/sites-available/default "$etc/nginx/sites-enabled"
        cat >"$etc/nginx/nginx.conf" <<END
pid /var/lib/nginx/pid;
events {}
http {
    access_log off;
    include /etc/nginx/conf.d/*.conf;
    include /etc/nginx/sites-enabled/*;
}
END
        on "$host" 'nginx 2>nginx.log' || die "no nginx on $host"
        nginx_hosts+=("$host")
    done
}
