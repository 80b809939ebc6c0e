# shellcheck shell=sh
# Prints the lists that the archives have (README.md).

# This changes the working directory.
list() { # FOLDER
    cd "$1" || exit 1
    find . -mindepth 1 -printf '%P|%y|%m|%U|%G|%s|%T@|%l\n' | LC_ALL=C sort
    # The output of sha256sum, which is several times slower.
    find . -type f -print0 | LC_ALL=C sort -z | xargs -0 openssl sha256 -r | sed 's/ [*]/  /'
}

# A range leaves out the system keys, and a range of these leaves out those of the fleet.
list_keys() { # PROGRAM DATA REVISION
    for list_prefix in '' .concordfs/ .concordfs/fleet/; do
        "$1" get --data "$2" --rev "$3" --prefix "$list_prefix" 2>/dev/null || [ $? = 3 ] || return 1
    done
}
