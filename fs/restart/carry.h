/* Carries content that the store cannot supply through an upgrade: that of deleted files which are
 * still open, and of open versions that history no longer has.
 *
 * It can be large, so it is not in the table, but in DATA/open-files. That file exists only between
 * the two daemons, and is not flushed. The table describes these images as a crash would leave
 * them, so without the file they are lost as after a crash (lost.h).
 *
 *     file     the lease of uploads, a count, each image, CRC-32C of all that
 *     image    IMAGE_ENTRY_FIELDS, ATTRIBUTE_FIELDS, each xattr, the view, the version
 *     rope     a count, and for each extent EXTENT_FIELDS and its bytes
 *
 * Chunks that are in the store are carried by their ids. Loop thread only.
 */
#ifndef FS_RESTART_CARRY_H
#define FS_RESTART_CARRY_H

#include "fs/restart/state.h"

struct carried;

/* Returns true if image has something for the file, and the next program can read that. */
bool carry_takes(const struct image *image);
/* Writes the file, if any image needs it. No save runs. Errors: NO_SPACE, IO; there is no file
 * then.
 */
enum err_code carry_write(struct fs *fs, struct err *err) MUST_USE;
void carry_remove(const struct fs *fs);

/* Reads the file. Returns NULL if there is none, or after a warning. */
struct carried *carry_read(struct fs *fs);
/* The same for the content of the file, without a warning. */
struct carried *carry_decode(struct fs *fs, struct bytes file);
/* In these, carried may be NULL. */
bool carry_has(const struct carried *carried, uint64_t image_number);
/* Gives a restored image what was carried for it. */
void carry_restore(struct carried *carried, struct image *image);
void carry_free(struct carried *carried);

#endif
