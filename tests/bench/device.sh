# shellcheck shell=sh

# Prints the bytes that the disk of a folder has taken. What /proc counts for a process is far more: a whole folio for each
# small write.
device_bytes() { # FOLDER
    awk '{ printf "%.0f\n", $7 * 512 }' "/sys/dev/block/$(findmnt -nro MAJ:MIN -T "$1")/stat" 2>/dev/null || echo 0
}
