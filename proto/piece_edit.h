/* Small changes of values in chunks (pieces.h), available from LEVEL_MOUNTS. Their cost in the log
 * and in the store depends on what has changed, and hardly on the size of the value.
 *
 * A patch describes a list by its differences from another list, the base. It alternates between a
 * varint and an extent in the encoding of lists, and may end after either. The varint is the number
 * of bytes that the value keeps from the base, at the same offset.
 *
 *     base     a1[0, 262144) a2[0, 262144) a3[0, 1000)
 *     patch    keep 8192, a7[0, 4096), keep 513000, a8[0, 100)
 *     list     a1[0, 8192) a7[0, 4096) a1[12288, 262144) a2[0, 262144) a3[0, 1000) a8[0, 100)
 *
 * Patches are used in two forms. Each begins with bytes that no list begins with.
 *
 * An edit takes the place of the list in a put. Its base is the current version of the key, and it
 * carries its new chunks, so a small save is one log entry (mvcc/store/edit.h):
 *
 *     00 02, base varint, value_id varint, list_hash (8), size of the patch varint, patch,
 *     and for each new chunk: id varint, size varint, bytes
 *
 * A patched list takes the place of a long list in the store. Its base is the content of a chunk,
 * and is never a patched list itself. Readers get the whole list (mvcc/index/large.h):
 *
 *     00 01, id of that chunk (8), patch
 *
 * The store calls piece_patch_make and piece_patch_apply when it applies an entry, so their output
 * must not change without a new feature level.
 *
 * Pure.
 */
#ifndef PROTO_PIECE_EDIT_H
#define PROTO_PIECE_EDIT_H

#include "proto/pieces.h"

/* ---- patches ---- */

/* Appends the patch that turns base into list. Both are well-formed, and base may be empty. */
void piece_patch_make(struct bytes base, struct bytes list, struct buf *ret);
/* Appends the list that patch makes of base. Extents that continue each other become one. Returns
 * false if the input is malformed, or the list would be empty or too long for a request. */
bool piece_patch_apply(struct bytes base, struct bytes patch, struct buf *ret) MUST_USE;
/* As piece_cursor_next, for the extents of a patch. */
bool piece_patch_next(struct piece_cursor *cursor, struct piece_extent *ret);

/* ---- patched lists ---- */

void piece_patched_encode(uint64_t base_id, struct bytes patch, struct buf *ret);
/* Returns false if stored is not a patched list. *ret_patch borrows from it. */
bool piece_patched_decode(struct bytes stored, uint64_t *ret_base_id, struct bytes *ret_patch);

/* ---- edits ---- */

struct piece_edit {
    kv_rev base; /* the mod revision that the key must have; 0: the base is empty */
    /* Not 0: the base version is not in chunks. Its value becomes the chunk with this id, without
     * being copied, and the base is the list of that one chunk. */
    uint64_t value_id;
    uint64_t list_hash; /* of the result, so that a writer with a wrong base changes nothing */
    struct bytes patch;
    struct bytes pieces; /* see piece_edit_append_piece */
};

uint64_t piece_list_hash(struct bytes list);

void piece_edit_encode(const struct piece_edit *edit, struct buf *ret);
/* Returns false if value is not a well-formed edit. *ret borrows from it. */
bool piece_edit_decode(struct bytes value, struct piece_edit *ret) MUST_USE;

/* Appends a new chunk of 1 to PIECE_SIZE_MAX bytes. The ids of an edit ascend, from value_id on. */
void piece_edit_append_piece(struct buf *pieces, uint64_t id, struct bytes bytes);
/* Reads the next new chunk. Returns false at the end, and for malformed input. */
bool piece_edit_next_piece(struct cursor *pieces, uint64_t *ret_id, struct bytes *ret_bytes);

#endif
