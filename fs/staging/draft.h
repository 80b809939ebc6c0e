/* A draft holds the bytes of one chunk, in memory or in the spill file (spill.h). They are charged
 * to a program's share (share.h).
 *
 * Loop thread only.
 */
#ifndef FS_DRAFT_H
#define FS_DRAFT_H

#include "fs/staging/share.h"
#include "proto/base/arena.h"

struct draft;

/* ---- loans: the memory of a response, which drafts show without a copy ---- */

struct loan;

/* Takes the memory of arena, which is empty afterwards. The caller has one reference. */
struct loan *loan_take(struct arena *arena);
void loan_unref(struct loan *loan); /* NULL is fine */

/* ---- life ---- */

/* An empty one. share may be NULL: then it is in memory and not counted. */
struct draft *draft_new(struct share *share);
/* One that has bytes, which lie in loan. It is not counted, and must not be written to. */
struct draft *draft_borrow(struct loan *loan, struct bytes bytes);
void draft_free(struct draft *draft); /* NULL is fine */

/* ---- use ---- */

/* Returns what was written; borrowed until the next write. */
struct bytes draft_bytes(const struct draft *draft);
/* Writes data, which lies elsewhere, at an offset that is no further than what was written before.
 * NO_SPACE: the share is used up, or the disk; nothing has changed. IO: the disk has failed. */
enum err_code draft_write(struct draft *draft, size_t offset, struct bytes data) MUST_USE;

#endif
