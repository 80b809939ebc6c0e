/* A rope represents file content as a sequence of extents. Each extent is either part of a chunk
 * (piece.h) or a run of zeros. Copying, truncating and appending move no bytes, so they also work
 * on content that is in the store.
 *
 *     offsets   0            8192    12288               262144
 *     extents   | chunk a    | b     | chunk a           | zeros       |
 *
 * Offsets are divided into windows of PIECE_SIZE bytes. A new chunk does not extend past the end of
 * its window. A window in which many extents begin is "crowded"; rewriting its bytes merges them
 * into one extent.
 *
 * Invariants
 *   - Extents are contiguous from 0 to size. None is empty, and each holds a reference to its
 *     chunk.
 *   - Chunks copied from another rope are sealed, so a write to either rope does not affect the
 *     other.
 *
 * Zeroed memory is an empty rope. Performs no I/O except through drafts. Loop thread only.
 */
#ifndef FS_ROPE_H
#define FS_ROPE_H

#include "fs/staging/piece.h"

struct extent {
    uint64_t start, size;
    struct piece *piece; /* NULL: zeros */
    uint64_t offset;     /* in the piece */
};

struct rope {
    struct extent *extents;
    size_t count, capacity;
    uint64_t size;
};

/* Makes rope empty. */
void rope_release(struct rope *rope);

/* ---- changing. A gap before offset reads as zeros. ---- */

/* Cuts rope, or adds zeros. */
void rope_resize(struct rope *rope, uint64_t size);
/* Puts extent, whose piece gets a reference, in the place of what stands there. */
void rope_set(struct rope *rope, struct extent extent);
/* Writes data at offset; its bytes count in share. Errors as draft_write; none if share is NULL. */
enum err_code rope_write(struct rope *rope, struct share *share, uint64_t offset,
                         struct bytes data) MUST_USE;
/* The same as one new piece, for what rope_find_crowd has named. */
enum err_code rope_merge(struct rope *rope, struct share *share, uint64_t offset,
                         struct bytes data) MUST_USE;
/* Puts up to size bytes of another rope, from its offset start on, at offset. */
void rope_copy(struct rope *rope, uint64_t offset, const struct rope *from, uint64_t start,
               uint64_t size);
/* Replaces the parts of pieces that rope has in common with old, at the same offsets, by what now
 * has there. now is as large as old. */
void rope_follow(struct rope *rope, const struct rope *old, const struct rope *now);
/* Makes rope equal to another one, or to bytes. */
void rope_assign(struct rope *rope, const struct rope *from);
void rope_assign_bytes(struct rope *rope, struct bytes bytes);

/* ---- reading ---- */

/* Returns the place of the extent that has offset; count if there is none. */
size_t rope_index(const struct rope *rope, uint64_t offset);
/* Returns what is left of that extent from offset on, up to size bytes. offset is below the rope's
 * size. */
struct extent rope_part(const struct rope *rope, uint64_t offset, uint64_t size);
/* Returns the bytes of an extent whose piece is here. */
static inline struct bytes extent_bytes(const struct extent *extent)
{
    return bytes_of(piece_bytes(extent->piece).data + extent->offset, extent->size);
}
/* Copies the bytes of extent. Returns false if they are not here (fetch.h). */
bool extent_read(const struct extent *extent, uint8_t *to);
/* Returns true if a piece of rope is in the store. */
bool rope_is_stored(const struct rope *rope);
/* Returns the size of the extents whose pieces are neither stored nor queued. */
uint64_t rope_unsent_size(const struct rope *rope);
/* Returns how many bytes are in runs of zeros. */
uint64_t rope_hole_bytes(const struct rope *rope);
/* Returns the first offset from start on that is in a hole, or that is not; the size if there is
 * none. As on a disk, a hole consists of whole blocks, or ends the file. */
uint64_t rope_seek(const struct rope *rope, uint64_t start, bool wants_hole);
/* Appends all bytes of a rope that has no piece in the store. */
void rope_flatten(const struct rope *rope, struct buf *ret);
/* Returns true if rope is known to have all of part at offset: by the same pieces, or by equal
 * bytes that are here. */
bool rope_has_at(const struct rope *rope, uint64_t offset, const struct rope *part);
/* Returns the first offset from start on at which two ropes are not known to be equal, or the
 * size of the shorter one. */
uint64_t rope_equal_until(const struct rope *left, const struct rope *right, uint64_t start);
/* Returns true if two ropes have the same parts of the same pieces. */
bool rope_is_same(const struct rope *left, const struct rope *right);
/* Finds the first crowded window among those that have the offsets first to last. ret's start and
 * size say what to merge. is_edited: saves do not repeat the list (edit.h), so it may be longer. */
bool rope_find_crowd(const struct rope *rope, uint64_t first, uint64_t last, bool is_edited,
                     struct extent *ret);

/* ---- as a list of the store (proto/pieces.h) ---- */

/* Appends the list of a rope whose pieces are all in the store. */
void rope_encode(const struct rope *rope, struct buf *ret);
/* Makes rope the content that list describes. */
void rope_decode(struct rope *rope, struct pieces *pieces, struct bytes list);
/* Notes that its list was saved. */
void rope_on_published(const struct rope *rope);

#endif
