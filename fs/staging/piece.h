/* A chunk (struct piece): up to PIECE_SIZE_MAX bytes of file content, held on this host or in the
 * store (proto/pieces.h).
 *
 *     OPEN ──▶ SEALED ──▶ QUEUED ──▶ SENT ──▶ PUBLISHED
 *                 ▲──────────┘ the upload failed
 *
 * Up to and including QUEUED, a chunk holds its bytes. From SENT on, it has an id and holds its
 * bytes only while they are cached, or if it was kept because the store deletes it.
 *
 * Loop thread only.
 */
#ifndef FS_PIECE_H
#define FS_PIECE_H

#include "fs/staging/draft.h"
#include "proto/base/hash_table.h"
#include "proto/base/list.h"

/* The cache of a mount can be small: a reader needs one chunk at a time, and the store has a cache
 * too. */
#define PIECES_CACHED_MAX (16LL * MIB)

enum piece_state {
    PIECE_OPEN,   /* one rope has it, and writes into it */
    PIECE_SEALED, /* it never changes again */
    PIECE_QUEUED,
    PIECE_SENT, /* the mount's lease keeps it in the store */
    PIECE_PUBLISHED,
};

/* The pieces of a mount that have an id. */
struct pieces {
    struct hash_table by_id;
    struct list cached; /* the longest unused first */
    uint64_t cached_bytes;
    uint64_t sent_count;
    uint32_t load_count; /* in flight (ahead.h) */
    /* Reports that the piece with this id was sent and is not needed. */
    void (*abandoned)(struct pieces *pieces, uint64_t id);
};

struct piece {
    enum piece_state state;
    uint32_t references;
    bool is_kept;            /* draft is not in the cache, and stays */
    struct draft *draft;     /* NULL: the bytes are not here */
    struct list link;        /* in the queue of upload.c, or in the cache */
    struct piece_load *load; /* that is reading its bytes (ahead.h), or NULL */
    uint64_t id;
    struct pieces *of; /* NULL until it has an id */
    struct hash_link by_id;
};

/* Makes an empty OPEN piece, with one reference. Its bytes count in share, which may be NULL. */
struct piece *piece_new(struct share *share);
/* Returns the published piece with this id, with a reference for the caller. */
struct piece *piece_get(struct pieces *pieces, uint64_t id);
struct piece *piece_ref(struct piece *piece); /* NULL is fine, here and in the next */
void piece_unref(struct piece *piece);

static inline bool piece_is_stored(const struct piece *piece)
{
    return piece->state >= PIECE_SENT;
}
/* Returns the bytes of a piece that has them; borrowed until any piece is written to or cached. */
struct bytes piece_bytes(struct piece *piece);
/* Keeps bytes, which the store has for piece, for a while. They may lie in loan, or that is NULL.
 */
void piece_cache(struct piece *piece, struct bytes bytes, struct loan *loan);
/* Drops the bytes of piece if they are only cached. */
void piece_uncache(struct piece *piece);
/* Keeps the bytes of a PUBLISHED piece for its whole life, charged to share. Errors as draft_write.
 */
enum err_code piece_keep(struct piece *piece, struct share *share, struct bytes bytes) MUST_USE;
/* Notes that the store has a QUEUED piece by its id, and frees its bytes. */
void piece_on_sent(struct piece *piece, struct pieces *pieces);
/* Notes that an earlier daemon has sent the piece, which piece_get has returned, and not published
 * it. Can be repeated. */
void piece_on_resumed(struct piece *piece);
/* Notes that a saved value names a stored piece. */
void piece_on_published(struct piece *piece);

#endif
