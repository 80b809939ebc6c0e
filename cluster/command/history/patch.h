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
#include "cluster/command/history/reader.h"
#include "proto/base/limits.h"

/* ---- reading contents in batches ---- */

/* The next small contents that a patch will need, which are read with one request. A content that
 * the batch lacks must be read alone, which also gives the reason if it cannot be read. */

/* Zeroed memory is an empty batch. */
struct patch_batch {
    struct patch_batch_file *files;
    size_t count;
    uint64_t size;      /* of their keys and contents */
    size_t position;    /* the files before it were taken or skipped */
    size_t taken_count; /* since patch_batch_begin */
    bool is_refused;    /* the member does not know the query */
    struct arena arena;
};

/* Returns true for a file or link whose content is small, and neither empty nor erased. */
bool patch_batch_admits(const struct patch_batch *batch, const struct history_state *state);
/* Empties batch. Returns how many contents to add at most that may turn out not to be needed. */
size_t patch_batch_begin(struct patch_batch *batch);
bool patch_batch_is_full(const struct patch_batch *batch);
/* Adds the content of key at revision, unless batch is full or does not admit its state. */
void patch_batch_add(struct patch_batch *batch, struct bytes key, kv_rev revision,
                     const struct history_state *state);
/* Reads what was added. Errors: those of client_call. */
enum err_code patch_batch_read(struct patch_batch *batch, struct client *client,
                               struct err *err) MUST_USE;
/* Returns false if the content was not added. Otherwise it replaces ret by the content, or empties
 * ret if the member has not sent it. Contents must be taken in the order in which they were added. */
bool patch_batch_take(struct patch_batch *batch, struct bytes key, kv_rev revision,
                      struct buf *ret);
void patch_batch_release(struct patch_batch *batch);

/* ---- patches ---- */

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
