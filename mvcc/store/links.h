/* Hard links, from LEVEL_FILES on. The names of a file are ordinary keys, each with a record of its
 * own, so reading needs no rule for them. A txn changes one name, and at its end the store makes
 * the others equal.
 *
 * Invariants, after each txn
 *   K1  column n lists, by file id, exactly the keys whose record has a count of links. A file
 *       stays listed when only one name is left: a mount that has it open by another name finds it
 *       so.
 *   K2  these keys have one value row, and records that say the same; the count is their number.
 *   K3  their value counts once among the live bytes.
 *
 * Threads: the writer, but for what takes a view. Errors of all: IO, CORRUPT.
 */
#ifndef MVCC_LINKS_H
#define MVCC_LINKS_H

#include "mvcc/store/txn.h"

/* Checks a link. *ret_bytes: about what it adds to the quota. NOT_FOUND, EXISTS, INVALID; TOO_WIDE:
 * LINKS_MAX. */
enum err_code links_validate(struct txn *txn, const struct kv_rename *link, uint64_t *ret_bytes,
                             struct err *err) MUST_USE;
/* Gives the file at link->from the name link->to as well. */
enum err_code links_apply(struct txn *txn, const struct kv_rename *link, struct err *err) MUST_USE;
/* Follows a put that was applied: the other names get the value too, or the key becomes a file of
 * its own. */
enum err_code links_value_put(struct txn *txn, const struct kv_put *put, struct err *err) MUST_USE;
/* Follows the record of key; record NULL: it was deleted. */
enum err_code links_record_changed(struct txn *txn, struct bytes key, const struct bytes *record,
                                   struct err *err) MUST_USE;
/* Restores K2 and K3 for the files that the txn has touched. */
enum err_code links_settle(struct txn *txn, struct err *err) MUST_USE;

/* Finds the first name of a file that begins with prefix; in arena. NOT_FOUND (no text). */
enum err_code links_find(const struct view *view, uint64_t file_id, struct bytes prefix,
                         struct arena *arena, struct bytes *ret, struct err *err) MUST_USE;
/* Finds out whether any file is listed. */
enum err_code links_exist(const struct view *view, bool *ret, struct err *err) MUST_USE;
/* Adds up the bytes that K3 takes off the sum over all live keys. */
enum err_code links_shared_bytes(const struct view *view, uint64_t *ret, struct err *err) MUST_USE;

#endif
