/* Companions are the files that SQLite keeps beside a database NAME: NAME-journal, NAME-wal and
 * NAME-shm. A lock of the database also protects them (fs/lock/fence.h). Pure. */
#ifndef PROTO_COMPANION_H
#define PROTO_COMPANION_H

#include "proto/base/bytes.h"

#define COMPANION_JOURNAL "-journal"
#define COMPANION_WAL "-wal"
#define COMPANION_SHM "-shm"
#define COMPANION_COUNT 3

static inline struct bytes companion_suffix(size_t index)
{
    static const char *const suffixes[COMPANION_COUNT] = {COMPANION_JOURNAL, COMPANION_WAL,
                                                          COMPANION_SHM};
    return bytes_of_text(suffixes[index]);
}

/* Returns name without its suffix; empty if it has none. */
static inline struct bytes companion_stem(struct bytes name)
{
    for (size_t i = 0; i < COMPANION_COUNT; i++) {
        struct bytes suffix = companion_suffix(i);
        if (name.size > suffix.size &&
            bytes_equal(bytes_skip(name, name.size - suffix.size), suffix))
            return bytes_of(name.data, name.size - suffix.size);
    }
    return BYTES_EMPTY;
}

#endif
