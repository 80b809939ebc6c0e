# shellcheck shell=sh
# The erasures of crash-loop. Beside the workers, one process saves the files "secret" and "kept" in
# turn, and erases the past of "secret" and of one worker's folder. Its notes have a line for each
# acknowledged step:
#
#   saved REVISION NAME SIZE      the snapshot of REVISION has this version of both files
#   erased                        all versions of "secret" before the last saved one are erased
#
# shellcheck disable=SC2034,SC2154
erasure_notes=$work/erasures
erased_count=0

version_text() { yes "<$1-$2>" | head -c "$3"; } # FILE NAME SIZE

# The sizes are those of an inline value, of a value file, and of a file in chunks.
save_versions() { # NAME
    case $(draw 8 "size $1") in
    0) size=1100000 ;;
    1 | 2 | 3) size=20000 ;;
    *) size=200 ;;
    esac
    version_text secret "$1" "$size" >"$mnt/erasing/secret" &&
        version_text kept "$1" "$size" >"$mnt/erasing/kept" &&
        saved=$(revision) &&
        echo "saved $saved $1 $size" >>"$erasure_notes"
}

# Status 1 is right if a worker keeps changing a large file in place, or has moved a file away. The
# members have then finished all the same.
erase_beside() { # FOLDER
    "$program" erase --yes "$mnt/erasing/secret" "$1" >"$work/erased" ||
        grep 'on every member' "$work/erased"
}

# Ends at the first failure: the mount is gone.
keep_erasing() {
    step=1
    while folder=$mnt/w$(draw 4 "worker $step") && mkdir -p "$folder" && erase_beside "$folder" &&
        echo erased >>"$erasure_notes" && save_versions "$round.$step"; do
        step=$((step + 1))
    done
} >"$work/eraser.log" 2>&1

has_acknowledged_erasure() { grep -qx erased "$erasure_notes" || has_ended "$eraser"; }

has_applied_erasure() {
    ! cat "$mnt/.snapshot/$first_saved/erasing/secret" >/dev/null || has_ended "$eraser"
}

# The power fails soon after this returns: before the first erasure is applied, during its scrub, or
# after it was acknowledged.
start_eraser() {
    mkdir -p "$mnt/erasing"
    save_versions "$round.a" || die "round $round: cannot save"
    first_saved=$saved
    save_versions "$round.b" || die "round $round: cannot save"
    keep_erasing &
    eraser=$!
    # The writers enlarge the store while a round waits, so later rounds skip the wait for the scrub.
    case $((round % 10)) in
    2) [ "$round" -gt 20 ] || until_true "an erasure ends" has_acknowledged_erasure ;;
    1 | 4 | 6 | 8) until_true "an erasure is applied" has_applied_erasure ;;
    esac
}

# Prints whether the snapshot has the right content or none. Anything else is a wrong read.
read_version() { # FILE REVISION NAME SIZE
    if LC_ALL=C cat "$mnt/.snapshot/$2/erasing/$1" >"$work/version" 2>"$work/version.error"; then
        version_text "$1" "$3" "$4" | cmp -s - "$work/version" && echo right || echo "wrong content"
    elif grep -q 'No data available' "$work/version.error"; then
        echo erased
    else
        cat "$work/version.error"
    fi
}

# An erasure that was interrupted may have taken any old version of "secret". The notes are used up.
check_erasures() {
    [ -f "$erasure_notes" ] || return 0
    awk '$1 == "saved" { line[++count] = $2 " " $3 " " $4 } $1 == "erased" { gone = count - 1 }
         END { for (i = 1; i <= count; i++) print line[i], i <= gone ? "gone" : "either" }' \
        "$erasure_notes" >"$work/versions"
    while read -r saved name size fate; do
        kept=$(read_version kept "$saved" "$name" "$size")
        secret=$(read_version secret "$saved" "$name" "$size")
        case $kept,$secret,$fate in
        right,erased,*) erased_count=$((erased_count + 1)) ;;
        right,right,either) ;;
        *) KEEP=1 && die "round $round: revision $saved: kept: $kept; secret ($fate): $secret" ;;
        esac
        if [ "$fate" = gone ] && grep -rlF "<secret-$name>" "$data" 2>/dev/null; then
            KEEP=1 && die "round $round: the erased secret of revision $saved is on the disk"
        fi
    done <"$work/versions"
    rm "$erasure_notes"
}
