# shellcheck shell=bash
# README.md and then deploy.md, from top to bottom on the same hosts, and a reboot of all of them. Every fence is used:
#
#   sh                       runs in the checkout on a, as an ordinary user who has sudo
#   console, shell-session   run as root on the host of the prompt, with their output checked
#   any other                begins with "# PATH; ... on HOST, HOST and HOST", and is appended to that file
#
# Between the two pages, the loop of install.md sends the archive to the new hosts. Its recipes for users other than root
# follow, and "Start at boot" of distribute.md. tests/release runs the other commands of install.md.
#
# The text is run unchanged. Only downloading and compiling are left out: apt, dpkg-query and autoreconf are stubs, and the
# checkout's Makefile finds the program and the archive built. Its "install" is that of the real Makefile.
# shellcheck source=tests/systemd/hosts.sh
. "${here:?}/hosts.sh"
# shellcheck source=tests/script/page.sh
. "$here/../script/page.sh"
checkout=/home/alice/concordfs
older=concordfs-0.1.0-linux-x86_64 # left by an earlier installation, on every host

on() { # HOST COMMAND
    if [ "$1" = checkout ]; then
        select_host a && inside runuser -l alice -c "cd $checkout && set -e && $2" >"$work/checkout" 2>&1 && return
        cat "$work/checkout"
        return 1
    fi
    select_host "$1" && inside bash -lc "cd; $2"
}

# Replaces the function of page.sh: turns each fence into commands with prompts, as described above.
page_lines() {
    awk '/^```/ { kind = substr($0, 4); path = ""; next }
        kind == "" { next }
        kind == "sh" { print "checkout$ " $0; next }
        kind == "console" || kind == "shell-session" { print; next }
        path == "" { path = $2; sub(/;$/, "", path); sub(/.* on /, ""); count = split($0, hosts, /, | and /); next }
        { for (i = 1; i <= count; i++) print hosts[i] "$ echo \047" $0 "\047 >>" path }' "$SRCDIR/$1"
}

fences() { # GUIDE HEADING KIND: prints the fences of that kind, up to the next heading
    sed -n "/^##* $2\$/,/^##/p" "$SRCDIR/contrib/doc/$1" | sed -n "/^\`\`\`$3\$/,/^\`\`\`\$/p"
}
install_recipe() { fences install.md "$1" sh | grep -v '^```' || echo false; } # HEADING

make_checkout() {
    local build=$root$checkout/build stub
    must useradd -m -s /bin/bash alice
    echo 'alice ALL=(ALL) NOPASSWD: ALL' | write /etc/sudoers.d/alice
    cp -a "$root/root/.ssh" "$root/home/alice"
    install -D -t "$root$checkout/contrib" "$SRCDIR"/contrib/{run,lib.sh}
    install -D "${program:?}" "$build/concordfs"
    MAKEFLAGS='' make -s -C "$BUILDDIR" static >/dev/null || wrong "make static"
    (cd "$BUILDDIR" && "$SRCDIR/contrib/static/pack" "$("$program" --version | cut -d ' ' -f 2)" "$build" >/dev/null) ||
        wrong "no archive"
    touch "$build/$older.tar.gz"
    cat >"$build/Makefile" <<END
NO_BUILD = make -o Makefile -o all-am -o concordfs
all all-am dist-static: ;
install: ; \$(NO_BUILD) -C '$BUILDDIR' MAKE='\$(NO_BUILD)' prefix=/usr/local install-am
uninstall: ; \$(NO_BUILD) -C '$BUILDDIR' MAKE='\$(NO_BUILD)' prefix=/usr/local uninstall
END
    for stub in apt dpkg-query autoreconf; do
        printf '#!/bin/sh\necho install ok installed\n' | install /dev/stdin "$root/usr/local/bin/$stub"
    done
    must chown -R alice: /home/alice
}

# From its next reload on, the firewall lets in only ssh and what the guide adds.
close_firewall() {
    must systemctl enable --now nftables
    echo 'table inet filter { chain input { ct state established accept; iif lo accept; tcp dport 22 accept; drop; }; }' \
        >>"$root/etc/nftables.conf"
}
boot_with_source() { boot_host "$1" --bind-ro="$SRCDIR" --bind-ro="$BUILDDIR"; }
has_line() { on "$1" "grep -qx '$3' /mnt/cfg/$2"; } # HOST FILE LINE

begin_hosts a b c laptop web1
for host in "${host_names[@]}"; do
    boot_with_source "$host"
    must systemctl start ssh nginx
    close_firewall
    must install -D /bin/false /root/$older/install
done
select_host a
make_checkout

say "the pages"
run_page README.md
ends 0 on checkout 'echo mine >/mnt/cfg/by-alice'
until_true "nginx serves the published site" on web1 'curl -s localhost:8080 | grep -x goodbye'
ends 0 on checkout "cd build && $(grep '^for host in ' "$SRCDIR/contrib/doc/install.md" || echo false)"
run_page contrib/doc/deploy.md

say "the archive without root, and a sudo that does not search /usr/local/bin"
ends 0 on checkout "cp build/*.tar.gz ~; cd; PATH=/usr/bin:/bin; $(install_recipe 'Archive without root')"
select_host a
echo 'Defaults secure_path=/usr/sbin:/usr/bin' | write /etc/sudoers.d/path
fails_with 'concordfs: command not found' on checkout 'sudo concordfs --version'
ends 0 on checkout "$(install_recipe 'If sudo does not find the program')"
must rm /etc/sudoers.d/path

say "web1, which has used up the README's invitation, changes to the unit"
select_host web1
configure_nginx
must sed -i s,localhost/health,localhost:8080, /etc/concordfs/nginx.conf
must cp /root/web.inv /etc/concordfs
fences distribute.md 'Start at boot' shell-session >"$work/boot.md"
SRCDIR=$work run_page boot.md
bind_to_mount nginx nginx

say "a binds a folder at boot, as in services.md"
select_host a
must mkdir /etc/app
page_block contrib/doc/services.md ' none bind' >>"$root/etc/fstab"

say "after a reboot, the laptop has the first file by itself, and so have all members"
for host in "${host_names[@]}"; do power_off_host "$host"; done
boot_host laptop
until_true "the file on the laptop" has_line laptop app/app.conf 'port = 8080'
boot_host web1
until_true "the site on web1" on web1 'curl -s localhost:8080 | grep -x goodbye'
for host in c b a; do boot_with_source $host; done
for host in a b c; do until_true "the file on $host" has_line $host app/app.conf 'port = 8080'; done
until_true "the bind on a" on a 'grep -x "port = 8080" /etc/app/app.conf'
ends 0 on a 'umount /etc/app'
ends 0 on c 'echo rebooted >/mnt/cfg/app/note'
for host in a b laptop; do until_true "a new save on $host" has_line $host app/note rebooted; done

say "a unit warns if the data was not moved"
ends 0 on b 'mkdir /mnt/new && echo MOUNTPOINT=/mnt/new >/etc/concordfs/new.conf && systemctl start concordfs-mount@new'
until_true "the warning" journal_has concordfs-mount@new warning 'already has one in "/var/lib/concordfs"'

say "uninstalling"
ends 0 on checkout 'sudo concordfs umount /mnt/cfg && sudo make -C build uninstall'
ends 0 on laptop "concordfs umount /mnt/cfg/app && rm -r $older && concordfs-*/install --remove"
for host in a laptop; do silent "files left on $host" on $host 'find /usr/local /sbin/ -path "*concordfs*" ! -type d'; done

say "an installation elsewhere leaves /sbin alone, and none touches the helper of a package"
ends 0 on checkout 'sudo make -C build install DESTDIR=/tmp/staged && test ! -L /sbin/mount.concordfs'
ends 0 on checkout 'sudo make -C build install exec_prefix=/opt && test ! -L /sbin/mount.concordfs'
ends 0 on checkout 'sudo ln -s /bin/true /sbin/mount.concordfs && sudo make -C build install uninstall'
is "the other helper" "$(inside readlink /sbin/mount.concordfs)" /bin/true
end_hosts
