/* Finds the deleted pieces that an erasure must spare, because old versions of other files use them.
 * Renames, hard links, restores and saves of open files all give pieces to other keys.
 *
 * The store counts only the current users of a piece. But each user has given it up, either in the
 * revision that has deleted the piece, or in one of the changes of mvcc/index/piece_changes.h. For the
 * part of its life before their start, the search reads all changes.
 */
#ifndef MVCC_HISTORY_SHARED_PIECES_H
#define MVCC_HISTORY_SHARED_PIECES_H

#include "mvcc/history/lives.h"

/* Sets is_spared of each life of the deleted pieces in which a readable version uses them that is
 * not listed. Appends the keys of such versions to ret_users, as struct bytes in the arena of
 * lives, unless the pieces have no file as their payer. A released pin, which only open files
 * still read, spares only such pieces. */
enum err_code shared_pieces_spare(struct lives *lives, struct loaded_key *const *pieces,
                                  size_t count, struct buf *ret_users) MUST_USE;

#endif
