/* Formats changes as a unified diff with git's extended headers, which "patch -p1" applies.
 *
 * What a patch cannot express is named in a comment, which patch ignores:
 *
 *     # app.conf: owner root:root -> www:www
 *     # keys: created with mode 0700, owner www:www
 *     # logo.png: binary file changed, 5120 -> 5377 bytes
 *     # token: modified, but the old content was erased
 *
 * A file that replaces a folder, and the files of a folder that replaces a file, are also only
 * named, because patch deletes last and would fail to create them.
 */
#ifndef CLUSTER_COMMAND_HISTORY_PATCH_H
#define CLUSTER_COMMAND_HISTORY_PATCH_H

#include "cluster/command/arguments/location.h"
#include "cluster/command/history/patch_batch.h"
#include "proto/base/limits.h"

#define PATCH_FILE_SIZE_MAX (16 * MIB) /* larger files are not read */

/* One patch. Fill in the first two or three fields, and zero the others. */
struct patch_writer {
    struct client *client;
    const struct location *location;
    /* Replaces ret by the new content of a file. NULL: it is read from the change's revision. */
    enum err_code (*read_after)(struct patch_writer *writer, struct bytes key, struct buf *ret,
                                struct err *err);
    /* May be set: the changes that will probably follow those of the next call. */
    const struct file_change *expected;
    size_t expected_count;
    bool hides_content;         /* of the next change: a private file is only named */
    bool has_met_erased;        /* set by patch_append: a content of its change is erased */
    struct buf before, after;   /* contents */
    struct change_list retyped; /* keys that have changed between file and folder */
    struct patch_batch batch;
};

/* Appends the part of the patch for changes[index], which is nothing if only its time or its link
 * count has changed. Calls must come in the order of keys. It may already read the contents of later
 * changes. Errors: those of reader.h, also for such a later change. */
enum err_code patch_append(struct patch_writer *writer, const struct file_change *changes,
                           size_t count, size_t index, struct buf *ret, struct err *err) MUST_USE;
/* Begins another patch, whose keys have an order of their own. */
void patch_writer_restart(struct patch_writer *writer);
void patch_writer_release(struct patch_writer *writer);

#endif
