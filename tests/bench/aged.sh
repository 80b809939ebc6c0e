# shellcheck shell=sh

# With AGED=yes, gives a store what months of use leave in it: AGED_MIB (1024) of large files, and
# 500 small files with ten versions each. They go below /aged, through MOUNT if it is given.
age_store() ( # PROGRAM DATA [MOUNT]
    [ -n "${AGED-}" ] || exit 0
    set -e
    source=$(mktemp -d "${BENCH_DIR:-${TMPDIR:-/tmp}}/concordfs-aged-XXXXXX")
    trap 'rm -rf "$source"' EXIT
    store() { # PROGRAM DATA MOUNT FOLDER
        if [ -n "$3" ]; then
            mkdir -p "$3/aged/$4"
            cp "$source"/* "$3/aged/$4"
        else
            "$1" publish --data "$2" "$source" "/aged/$4" >/dev/null
        fi
        rm "$source"/*
    }
    for round in 1 2 3 4 5 6 7 8 9 10; do
        head -c 500000 /dev/urandom | split -b 1000 - "$source/"
        store "$1" "$2" "${3-}" small
        [ "$round" -le 8 ] || continue
        head -c "$((${AGED_MIB:-1024} * 128))K" /dev/urandom >"$source/file"
        store "$1" "$2" "${3-}" "large-$round"
    done
    sync
    sleep 5 # the store finishes its work in the background
)
