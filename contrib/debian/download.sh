# shellcheck shell=sh
# Downloads Debian's packages with an apt of its own, which neither reads nor changes the packages of this host.
# Source contrib/lib.sh first, and set $state, an absolute folder for the lists and packages, and $architecture.
# The optional file $state/preferences has pins, as in apt_preferences(5).
#
#   host_release            prints the name of this host's Debian release
#   list_suites             prints a line "MIRROR SUITE" for that release and for its updates, as this host's apt uses them
#   update_lists [deb-src]  reads such lines, and downloads their lists of packages, or of source packages
#   with_depends PACKAGE..  prints these packages and all that they depend on. A PACKAGE may be a pattern of apt
#   download PACKAGE..      downloads those that $state/packages lacks, and prints the names of all their files
#   download_sources NAME=VERSION..   the same for source packages
#   extract FOLDER FILE     unpacks the file of a package, without running its scripts, and prints its paths
: "${state:?}" "${architecture:?}"

private_apt() {
    apt-get -qq -o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o Dir::Etc::Preferences="$state/preferences" -o Dir::Etc::PreferencesParts=/dev/null \
        -o Dir::State="$state" -o Dir::State::status="$state/status" -o Dir::Cache="$state" \
        -o APT::Architecture="$architecture" -o APT::Architectures="$architecture" -o APT::Sandbox::User="$(id -un)" \
        -o APT::Install-Recommends=false -o Acquire::Languages=none -o Acquire::Retries=3 "$@"
}

host_release() { sed -n 's/^VERSION_CODENAME=//p' /etc/os-release; }

list_suites() {
    # shellcheck disable=SC2016
    apt-get indextargets --format '$(REPO_URI) $(CODENAME)' 'Component: main' 'Origin: Debian' |
        grep -E " $(host_release)(-updates|-security)?\$" | sort -u
}

# shellcheck disable=SC2120
update_lists() {
    mkdir -p "$state/lists/partial" "$state/archives/partial" "$state/packages"
    : >"$state/status"
    sed "s|.*|${1:-deb} [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages,Sources] & main|" >"$state/sources.list"
    private_apt --error-on=any update
}

with_depends() {
    plan=$(private_apt --simulate install "$@") || return 1
    printf '%s\n' "$plan" | awk '$1 == "Inst" { print $2 }'
}

fetch() { # COMMAND ARGUMENT..
    (cd "$state/packages" && private_apt "$@" >&2) || return 1
    # apt lists only the files that the current folder lacks.
    (cd "$state/archives/partial" && private_apt --print-uris "$@" | awk "/^'/ { print \$2 }")
}
download() { fetch download "$@"; }
download_sources() { fetch source --download-only --only-source "$@"; }

extract() { dpkg-deb --fsys-tarfile "$state/packages/$2" | tar -xv --keep-directory-symlink -C "$1"; }
