/* The format of large values. The data is stored in chunks ("pieces" in names), which are keys in
 * the system range. The value's own key holds a list of extents.
 *
 *     .concordfs/piece/00000000000000a1 = 256 KiB     put with a lease while the file is written
 *     .concordfs/piece/00000000000000a7 = 4 KiB       a page that was changed later
 *     /db = a1[0, 8192) a7[0, 4096) a1[12288, 262144) zeros[1 MiB]
 *
 * A list encodes each extent as three varints:
 *
 *   - the chunk id minus the id of the previous chunk in the list (zigzag encoded);
 *   - the offset in the chunk plus 1 (0: a run of zeros, without a chunk);
 *   - the size (0: PIECE_SIZE).
 *
 * Pure.
 */
#ifndef PROTO_PIECES_H
#define PROTO_PIECES_H

#include "proto/base/limits.h"
#include "proto/kv.h"

#define PIECE_KEY_SIZE (sizeof KV_PIECE_PREFIX - 1 + 16)
#define PIECE_EXTENT_SIZE_MIN 3 /* encoded */

struct piece_extent {
    uint64_t id; /* 0: zeros */
    uint64_t offset, size;
};

/* Returns the key of the piece with this id, in arena. */
struct bytes piece_key(uint64_t id, struct arena *arena);
/* Returns the id for which piece_key returns key, or 0. */
uint64_t piece_id_of_key(struct bytes key);
static inline bool piece_is_key(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(KV_PIECE_PREFIX));
}

/* Appends extent, which is not empty, to list. *last_id is 0 before the first one. */
void piece_list_append(struct buf *list, uint64_t *last_id, const struct piece_extent *extent);

struct piece_cursor {
    struct cursor list; /* failed: it is malformed */
    uint64_t last_id;
    uint64_t end; /* in the value, of the extent that was read last */
};

/* Reads the next extent. Returns false at the end, and for one that is malformed or ends above
 * FILE_SIZE_LIMIT. */
bool piece_cursor_next(struct piece_cursor *cursor, struct piece_extent *ret);
/* Returns the size of the value that list describes; 0 if it is malformed. */
uint64_t piece_list_size(struct bytes list);
/* Returns how many of those bytes are in runs of zeros. */
uint64_t piece_list_hole_bytes(struct bytes list);

#endif
