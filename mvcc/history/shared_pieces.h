/* Finds the deleted chunks that an erasure must spare, because old versions of other files use
 * them. Renames, hard links, restores and saves of open files all make several keys use the same
 * chunk.
 *
 * The store counts only the current users of a chunk, so the search has to find the former ones.
 * Each of them has stopped using the chunk at some revision. For the last user, that is the
 * revision that has deleted the chunk. For the others, mvcc/index/piece_changes.h lists the change.
 * If the chunk is older than the start of that list, the search reads all changes from the creation
 * of the chunk up to that start.
 */
#ifndef MVCC_HISTORY_SHARED_PIECES_H
#define MVCC_HISTORY_SHARED_PIECES_H

#include "mvcc/history/lives.h"

/* Examines the deleted chunks in the array. Sets is_spared of a chunk's life if a readable version
 * uses the chunk during that life, and the erasure has not listed that version. If the payer of the
 * chunk is a file, appends the key of the version to ret_users, as struct bytes in the arena of
 * lives.
 *
 * The copy in a released pin is an exception, because only open files still read it: it spares only
 * chunks whose payer is no file.
 */
enum err_code shared_pieces_spare(struct lives *lives, struct loaded_key *const *pieces,
                                  size_t count, struct buf *ret_users) MUST_USE;

#endif
