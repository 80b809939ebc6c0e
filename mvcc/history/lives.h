/* Loads all readable versions of stored keys into memory, grouped into lives, without their values.
 * Each key is read once, and has room for the marks of erasure_list.h and erasure_plan.h. */
#ifndef MVCC_HISTORY_LIVES_H
#define MVCC_HISTORY_LIVES_H

#include "mvcc/history/source.h"
#include "proto/base/hash_table.h"

struct life_version {
    struct revision mod, place;
    uint64_t stored_size;
    kv_rev ended; /* the revision that has superseded it; 0: it is current */
    bool is_inline, is_list, is_erased, has_lease;
    bool is_listed; /* by an erasure */
};

/* The versions of a key from its creation to its deletion. */
struct key_life {
    struct loaded_key *key;
    kv_rev first, last; /* the revisions at which it exists; none if one revision has done both */
    struct life_version *versions; /* newest first */
    size_t count;
    bool is_taken; /* by an erasure */
    bool
        is_doubted; /* by an erasure: it is erased already, and may be an earlier life of a taken one */
    bool is_spared; /* of a piece: a version that stays uses it */
    struct key_life *next_taken;
};

struct loaded_key {
    struct hash_link link;
    struct bytes key;
    struct key_life *lives; /* oldest first */
    size_t count;

    size_t examined, examined_as_copy; /* the first lives */
    bool is_earlier_name;
    uint64_t version_count, bytes; /* as in erasure_item */
    struct loaded_key *payer; /* of a piece: a file that has used it; with an empty key, none */
    bool is_base;             /* of a piece: it holds a list */
};

/* Zeroed memory with a source is empty. All keys live until lives_release. */
struct lives {
    const struct history_source *source;
    struct hash_table keys;
    struct arena arena;
    struct key_life *queue, *queue_end; /* taken, and not yet returned by lives_next_taken */
};

void lives_release(struct lives *lives);
/* A key without versions has no lives. */
enum err_code lives_load(struct lives *lives, struct bytes key, struct loaded_key **ret) MUST_USE;
/* Returns NULL unless key is loaded. */
struct loaded_key *lives_find(const struct lives *lives, struct bytes key);
/* Returns the life that exists at revision, or NULL. */
struct key_life *lives_find_at(const struct loaded_key *key, kv_rev revision);
/* Returns that very version, or NULL. */
struct life_version *lives_find_version(const struct loaded_key *key, struct revision mod);

/* Marks life as taken and queues it, unless it is taken already. */
void lives_take(struct lives *lives, struct key_life *life);
/* Loads key, and takes the life that it had at revision, if that has ended. */
enum err_code lives_take_ended(struct lives *lives, struct bytes key, kv_rev revision,
                               struct loaded_key **ret) MUST_USE;
/* Removes the first life from the queue, and returns it; NULL if there is none. */
struct key_life *lives_next_taken(struct lives *lives);

static inline bool life_is_current(const struct key_life *life)
{
    return !life->versions[0].ended;
}

static inline bool lives_have_current(const struct loaded_key *key)
{
    return key->count && life_is_current(&key->lives[key->count - 1]);
}

/* Finds the name that the file or folder of life had before it, or got after it, by a rename or as
 * a hard link. *ret is empty if there is none, and otherwise a user's key in the source's arena. */
enum err_code life_find_previous_name(const struct history_source *source,
                                      const struct key_life *life, struct bytes *ret) MUST_USE;
enum err_code life_find_next_name(const struct history_source *source, const struct key_life *life,
                                  struct bytes *ret) MUST_USE;
/* Returns the user's key of a value or of a folder's record, and its kind. */
struct bytes life_name(const struct key_life *life, enum kv_life *ret_kind);

/* ---- walking over keys ---- */

/* The keys from first on, and before end. An empty end is the end of all keys. */
struct key_interval {
    struct bytes first, end;
};

/* Returns the interval that has only key, in arena. */
struct key_interval key_interval_of(struct arena *arena, struct bytes key);
/* Returns the interval of the keys that begin with key and "/", in arena. */
struct key_interval key_interval_below(struct arena *arena, struct bytes key);
/* For qsort: compares the first keys. */
int key_interval_compare(const void *left, const void *right);

/* Visits every key that has a version or a tombstone. Zeroed memory with lives stands before all
 * keys. */
struct key_cursor {
    struct lives *lives;
    struct buf key;   /* empty at the end */
    struct head head; /* of its newest version */
    struct view_iterator *rows;
};

/* Moves to the first key at or after from, unless it is there or further already. */
enum err_code key_cursor_seek(struct key_cursor *cursor, struct bytes from) MUST_USE;
/* The same, also backwards. */
enum err_code key_cursor_seek_anywhere(struct key_cursor *cursor, struct bytes from) MUST_USE;
bool key_cursor_is_before(const struct key_cursor *cursor, struct bytes end);
/* Loads the key on which it stands, and moves to the next one. */
enum err_code key_cursor_load(struct key_cursor *cursor, struct loaded_key **ret) MUST_USE;
/* Moves to the next older version, or else to the next key. No key can be loaded afterwards. */
enum err_code key_cursor_next_row(struct key_cursor *cursor) MUST_USE;
void key_cursor_release(struct key_cursor *cursor);

#endif
