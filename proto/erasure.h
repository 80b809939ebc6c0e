/* Erasures: HISTORY_ERASE drops the content of old versions, and HISTORY_ERASE_PLAN chooses them
 * (history.h). Keys, sizes, attributes, authors and times stay. mvcc/store/erase.h has the rules.
 *
 * A list of versions is part of a log entry. It has for each: the size of the key (varint; 0 for
 * the key of the previous version), the key, and the main and sub revision (varints).
 *
 * Pure.
 */
#ifndef PROTO_ERASURE_H
#define PROTO_ERASURE_H

#include "proto/kv.h"

#define ERASURE_VERSIONS_MAX 1000 /* in one entry, which delays all others for milliseconds */

/* Returns true if a request has failed because it needs erased content. The code is then COMPACTED,
 * which mounts and etcd's clients handle. */
static inline bool erased_is_cause(enum err_code code, const struct err *err)
{
    return code == ERR_COMPACTED && err->cause == ERR_CAUSE_ERASED;
}

/* ---- lists of versions ---- */

struct erasure_version {
    struct bytes key; /* not empty */
    kv_rev main;
    int64_t sub;
};

/* previous_key is that of the last version in list, or empty. */
void erasure_list_append(struct buf *list, struct bytes previous_key,
                         const struct erasure_version *version);

struct erasure_cursor {
    struct cursor list;             /* failed: it is malformed */
    struct erasure_version version; /* zeroed at first; borrows from the list */
};

/* Moves to the next version. Returns false at the end, and for malformed input. */
bool erasure_cursor_next(struct erasure_cursor *cursor);
/* Replaces ret by the next versions: at most count_max, and no more bytes than an entry or a query
 * takes. Returns false if none is left. */
bool erasure_cursor_take(struct erasure_cursor *cursor, size_t count_max, struct buf *ret);
/* Returns true if list is well-formed, and one entry takes it. */
bool erasure_list_fits_entry(struct bytes list);

/* ---- plans ---- */

enum erasure_kind {
    /* What loses content: */
    ERASURE_FILE,    /* old versions of key; none if it is an earlier name that is erased already */
    ERASURE_UNSAVED, /* pieces of no version, as a rule never saved; it has no key */
    ERASURE_OUTPUT,  /* what commands of hosts have printed; it has no key either */
    /* What keeps it, or may: */
    ERASURE_MOVED,   /* key was renamed to other, which is outside the paths */
    ERASURE_LINKED,  /* other is a hard link of key, outside the paths */
    ERASURE_COPY,    /* key is a backup or swap file that still exists */
    ERASURE_SHARED,  /* old versions of key have pieces of the files, and are outside the paths */
    ERASURE_SIMILAR, /* key is deleted, and only may have been a copy or an earlier name of a file */
    ERASURE_CURRENT, /* the current version of key has the text of a search */
    ERASURE_KIND_COUNT
};

struct erasure_item {
    enum erasure_kind kind;
    struct bytes key, other;
    uint64_t version_count; /* of the key itself */
    uint64_t bytes;         /* that return to the quota */
};

struct erasure_plan {
    /* Entries must take them in this order. Then a plan that is made after an interruption still
     * finds the rest, because no list of pieces is erased before its pieces. */
    struct bytes versions;
    kv_rev revision; /* for the entries: it has superseded all versions */
    kv_rev floor;    /* what it has superseded may be compacted or erased already */
    const struct erasure_item *items;
    size_t item_count;
};

void erasure_plan_encode(const struct erasure_plan *plan, struct buf *ret);
/* ret borrows from from, and its items live in arena. Returns false for malformed input. */
bool erasure_plan_decode(struct bytes from, struct arena *arena, struct erasure_plan *ret) MUST_USE;

/* ---- pages of a search ---- */

struct erasure_page {
    struct bytes versions; /* that have the text. Such lists can be concatenated */
    struct bytes unpacked; /* current versions that have it only among their overwritten bytes */
    struct bytes bookmark; /* for the next page; empty: this is the last one */
    uint64_t searched_bytes;
};

void erasure_page_encode(const struct erasure_page *page, struct buf *ret);
/* ret borrows from from. Returns false for malformed input. */
bool erasure_page_decode(struct bytes from, struct erasure_page *ret) MUST_USE;

#endif
