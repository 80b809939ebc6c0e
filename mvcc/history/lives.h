/* Loads all readable versions of stored keys into memory, without their values. The versions of a
 * key are grouped into lives: a life lasts from a creation of the key to its deletion. Each key is
 * read only once. The structs also have fields in which an erasure records its decisions
 * (erasure_list.h, erasure_plan.h). */
#ifndef MVCC_HISTORY_LIVES_H
#define MVCC_HISTORY_LIVES_H

#include "mvcc/history/source.h"
#include "proto/base/hash_table.h"

struct life_version {
    struct revision mod, place;
    uint64_t stored_size;
    kv_rev ended; /* the revision that has superseded it; 0: it is current */
    bool is_inline, is_list, is_erased, has_lease;
    bool is_listed; /* it is in the erasure's list of versions */
};

/* The versions of a key from its creation to its deletion. */
struct key_life {
    struct loaded_key *key;
    /* The first and last revision at which the key exists. first > last if one revision has both
     * created and deleted it. */
    kv_rev first, last;
    struct life_version *versions; /* newest first */
    size_t count;
    bool is_taken; /* the erasure has chosen this life */
    /* The life has no content left to erase, and may be an earlier name of a taken file (see doubt
     * in erasure_plan.c). */
    bool is_doubted;
    bool is_spared; /* of a chunk: a version that is not erased uses it, so it must stay */
    struct key_life *next_taken;
};

struct loaded_key {
    struct hash_link link;
    struct bytes key;
    struct key_life *lives; /* oldest first */
    size_t count;

    /* How many of the oldest lives take_deleted and take_uncertain have examined
     * (erasure_plan.c). */
    size_t examined, examined_as_copy;
    bool is_earlier_name;          /* outside the paths, but is or may be another name of a file */
    uint64_t version_count, bytes; /* as in erasure_item */
    /* Of a chunk: the file under which the plan reports its bytes, which is the first that was
     * found to use it. A payer with an empty key stands for no file. */
    struct loaded_key *payer;
    /* Of a chunk: it holds the base of a patched list (proto/piece_edit.h). */
    bool is_base;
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
/* Returns the version whose mod revision is exactly mod, or NULL. */
struct life_version *lives_find_version(const struct loaded_key *key, struct revision mod);

/* Marks life as taken and queues it, unless it is taken already. */
void lives_take(struct lives *lives, struct key_life *life);
/* Loads key. If the key existed at revision and has been deleted since, takes that life. */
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

/* Find the name that the file or folder had just before life began, or has just after life ended,
 * through a rename or as a hard link. *ret is empty if there is none, and otherwise a user's key in
 * the source's arena. */
enum err_code life_find_previous_name(const struct history_source *source,
                                      const struct key_life *life, struct bytes *ret) MUST_USE;
enum err_code life_find_next_name(const struct history_source *source, const struct key_life *life,
                                  struct bytes *ret) MUST_USE;
/* Returns the user's key of the file or folder of life. For a folder, that is the key of its record
 * without the prefix. *ret_kind tells files and folders apart. */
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

/* Visits every key that has a version or a tombstone. A cursor that is zeroed except for lives is
 * positioned before the first key. */
struct key_cursor {
    struct lives *lives;
    struct buf key;   /* empty at the end */
    struct head head; /* of the key's newest version, unless key_cursor_next_row has moved on */
    struct view_iterator *rows;
};

/* Moves to the first key at or after from. Does nothing if the cursor is there or beyond
 * already. */
enum err_code key_cursor_seek(struct key_cursor *cursor, struct bytes from) MUST_USE;
/* As key_cursor_seek, but also moves backwards. */
enum err_code key_cursor_seek_anywhere(struct key_cursor *cursor, struct bytes from) MUST_USE;
bool key_cursor_is_before(const struct key_cursor *cursor, struct bytes end);
/* Loads the key at the cursor, and moves to the next key. */
enum err_code key_cursor_load(struct key_cursor *cursor, struct loaded_key **ret) MUST_USE;
/* Moves to the next older version, or else to the next key. Do not call key_cursor_load afterwards:
 * it expects the cursor at the newest version of a key. */
enum err_code key_cursor_next_row(struct key_cursor *cursor) MUST_USE;
void key_cursor_release(struct key_cursor *cursor);

#endif
