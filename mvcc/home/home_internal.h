/* What the implementations of the door share, and the parts of the one on LevelDB. */
#ifndef MVCC_HOME_INTERNAL_H
#define MVCC_HOME_INTERNAL_H

#include "mvcc/home/home.h"

/* home_manifest.c */

#define HOME_ID_SEED 0x686f6d65         /* of the hash that is a list's id: "home" */

/* Computes the id of a list that is complete. */
void home_manifest_seal(struct home_manifest *manifest);
bool home_manifest_equal(const struct home_manifest *left, const struct home_manifest *right);
void home_manifest_copy(const struct home_manifest *from, struct home_manifest *ret);

/* Whether size bytes at offset lie within a file of the list; a failing one is INVALID. */
enum err_code home_manifest_bounds(const struct home_manifest *manifest, size_t file,
                                   uint64_t offset, uint64_t size, struct err *err) MUST_USE;
/* The part of from, bytes of a file at offset, that is not there yet; empty: all of it is. INVALID: out
 * of bounds, or bytes before it are missing. */
enum err_code home_position_rest(const struct home_manifest *manifest,
                                 const struct home_position *position, size_t file,
                                 uint64_t offset, struct bytes *from, struct err *err) MUST_USE;
/* That many bytes more are there. True when they end a file. */
bool home_position_advance(const struct home_manifest *manifest, struct home_position *position,
                           uint64_t size);

/* home_leveldb_copy.c */

/* Links the tables of an open store into a new folder, and lists what is in it. What a failure leaves there
 * is the caller's to remove, as is folder-peek. Errors as home_copy_open. */
enum err_code leveldb_copy_make(const char *store, struct backend *backend, const char *folder,
                                struct home_manifest *ret_manifest, struct store_mark *ret_mark,
                                struct err *err) MUST_USE;
/* Makes folder a store with the durable rows of an open one, by hard links. Its content is durable, but not its name. The
 * caller removes what a failure leaves. IO, NO_SPACE, CORRUPT, TOO_BIG. */
enum err_code leveldb_clone(const char *store, struct backend *backend, const char *folder, struct err *err) MUST_USE;
/* Whether a list names what such a copy consists of: CURRENT, its MANIFEST, tables, value files. INVALID. */
enum err_code leveldb_copy_check(const struct home_manifest *manifest, struct err *err) MUST_USE;
/* Whether the MANIFEST in a folder names the tables of a list that was checked, each and no other, and has
 * nothing behind its last edit (LevelDB takes that for a tear, and drops the edit). CORRUPT. */
enum err_code leveldb_copy_fits(const char *folder, const struct home_manifest *manifest,
                                struct err *err) MUST_USE;

struct manifest;
/* Lists the tables that an open store has now. CORRUPT, TOO_BIG, IO. */
enum err_code leveldb_tables_read(const char *store, struct manifest *ret, struct err *err) MUST_USE;

/* Refuses a MANIFEST of which LevelDB would silently read only a part, and then delete the newer tables. CORRUPT. */
enum err_code leveldb_check_before_open(const char *store, struct err *err) MUST_USE;

/* home_leveldb_check.c */

/* Verifies the table of that size at path. CORRUPT, NOT_FOUND, IO. */
enum err_code leveldb_check_table(const char *path, uint64_t size, struct err *err) MUST_USE;
/* As home_check_step, for the open store in a folder. */
enum err_code leveldb_check_step(const char *store, struct home_check *check, struct err *err) MUST_USE;

/* home_leveldb_rewrite.c: as the calls of home.h, for the open store in a folder. */

enum err_code leveldb_rewrite_select(const char *store, struct backend *backend, uint64_t free_bytes,
                                     struct home_rewrite *rewrite, struct err *err) MUST_USE;
enum err_code leveldb_rewrite_merge(const char *store, struct backend *backend, struct home_rewrite *rewrite,
                                    struct err *err) MUST_USE;

#endif
