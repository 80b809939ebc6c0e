/* Erasures: HISTORY_ERASE drops the content of old versions, and HISTORY_ERASE_PLAN chooses them
 * (history.h). Keys, sizes, attributes, authors and times stay. mvcc/store/erase.h has the rules.
 *
 * A list of versions is part of a log entry. Each version is encoded as the size of its key
 * (varint; 0 repeats the key of the previous version), the key, and the main and sub revision
 * (varints).
 *
 * Pure.
 */
#ifndef PROTO_ERASURE_H
#define PROTO_ERASURE_H

#include "proto/kv.h"

/* The most versions in one log entry. Applying so many delays all other entries for
 * milliseconds. */
#define ERASURE_VERSIONS_MAX 1000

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

/* previous_key is the key of the last version in list, or empty. */
void erasure_list_append(struct buf *list, struct bytes previous_key,
                         const struct erasure_version *version);

struct erasure_cursor {
    struct cursor list;             /* failed: it is malformed */
    struct erasure_version version; /* zeroed at first; borrows from the list */
};

/* Moves to the next version. Returns false at the end, and for malformed input. */
bool erasure_cursor_next(struct erasure_cursor *cursor);
/* Replaces ret by a list of the next versions: at most count_max, and few enough bytes to fit into
 * one log entry or query. Returns false if no version is left. */
bool erasure_cursor_take(struct erasure_cursor *cursor, size_t count_max, struct buf *ret);
/* Returns true if list is well-formed, and has at most ERASURE_VERSIONS_MAX versions. */
bool erasure_list_fits_entry(struct bytes list);

/* ---- plans ---- */

enum erasure_kind {
    /* Items whose content is erased: */
    /* Old versions of key. An earlier name of a file gets an item even if it has nothing left to
     * erase. */
    ERASURE_FILE,
    ERASURE_UNSAVED, /* chunks that no version uses, as a rule never saved; has no key */
    ERASURE_OUTPUT,  /* the output of failed commands of hosts; has no key */
    /* Remarks: items about files that keep the content, or may keep it. */
    ERASURE_MOVED,   /* key was renamed to other, which is outside the paths */
    ERASURE_LINKED,  /* other is a hard link of key, outside the paths */
    ERASURE_COPY,    /* key is a backup or swap file that still exists */
    ERASURE_SHARED,  /* key is outside the paths; its old versions share chunks with the files */
    ERASURE_SIMILAR, /* key is deleted; it may or may not have been a copy or an earlier name */
    ERASURE_CURRENT, /* the current version of key contains the text that was searched for */
    ERASURE_KIND_COUNT
};

struct erasure_item {
    enum erasure_kind kind;
    struct bytes key, other;
    uint64_t version_count; /* of key itself, without its chunks and its copies in pins */
    uint64_t bytes;         /* that the erasure returns to the quota */
};

struct erasure_plan {
    /* The versions must be erased in this order, which puts each chunk before the lists that refer
     * to it. A plan finds chunks through these lists. So if an erasure is interrupted, the next
     * plan still finds the remaining chunks. */
    struct bytes versions;
    /* For the log entries: all versions were superseded at or before this revision. */
    kv_rev revision;
    /* Versions that were superseded at or before this revision may be compacted or erased
     * already. */
    kv_rev floor;
    const struct erasure_item *items;
    size_t item_count;
};

void erasure_plan_encode(const struct erasure_plan *plan, struct buf *ret);
/* ret borrows from from, and its items live in arena. Returns false for malformed input. */
bool erasure_plan_decode(struct bytes from, struct arena *arena, struct erasure_plan *ret) MUST_USE;

/* ---- pages of a search ---- */

struct erasure_page {
    struct bytes versions; /* those that contain the text; the lists of pages can be concatenated */
    /* Current versions of large files that contain the text only in overwritten bytes, which their
     * chunks still hold. */
    struct bytes unpacked;
    struct bytes bookmark; /* for the next page; empty: this is the last one */
    uint64_t searched_bytes;
};

void erasure_page_encode(const struct erasure_page *page, struct buf *ret);
/* ret borrows from from. Returns false for malformed input. */
bool erasure_page_decode(struct bytes from, struct erasure_page *ret) MUST_USE;

#endif
