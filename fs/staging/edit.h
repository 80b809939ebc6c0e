/* Builds the edit that saves a small change (proto/piece_edit.h).
 *
 *     edit_begin ──▶ { edit_find_merge, rope_merge } ──▶ edit_carry ──▶ upload ──▶ edit_encode
 *
 * The steps replace extents of the content that is saved, but never change a chunk that other ropes
 * have. So nothing has to be undone if the save fails. The chunks that an edit creates count as
 * published from the start; nobody reads them before the save has succeeded.
 *
 * Loop thread only.
 */
#ifndef FS_STAGING_EDIT_H
#define FS_STAGING_EDIT_H

#include "fs/staging/upload.h"

/* A file up to this size is saved as one value, and so many bytes of holes may be filled. */
#define EDIT_WHOLE_MAX (8 * KIB)

/* Zeroed memory is an edit that has not begun. */
struct edit {
    bool has_begun;
    kv_rev base;                  /* the mod revision of the version that it patches; 0: none */
    uint64_t base_size, value_id; /* value_id: under which a base of one value becomes a chunk */
    struct buf base_list, pieces; /* the list of that version; the new chunks that it carries */
    struct buf encoded;           /* the result; empty: the list is put instead */
};

void edit_release(struct edit *edit);

/* Begins an edit of base, the version with this mod revision. If base is one value and content has
 * kept most of it, content then refers to that value as a stored chunk. */
void edit_begin(struct edit *edit, struct uploads *uploads, struct rope *content,
                const struct rope *base, kv_rev revision);
/* Finds a range of content that should become one chunk, so that its list stays short and
 * few unused bytes are kept. The range may be all of content. */
bool edit_find_merge(const struct edit *edit, const struct rope *content, struct extent *ret);
/* Moves the bytes of content that are not stored into the edit. Returns false and changes nothing
 * if there are too many, or some are being uploaded. */
bool edit_carry(struct edit *edit, struct uploads *uploads, struct rope *content);
/* Sets edit->encoded for the list of the content. */
void edit_encode(struct edit *edit, struct bytes list);

#endif
