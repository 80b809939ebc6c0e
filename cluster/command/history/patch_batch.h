/* The next small contents that a patch will need, which are read with one request. A content that
 * the batch lacks must be read alone, which also gives the reason if it cannot be read. */
#ifndef CLUSTER_COMMAND_HISTORY_PATCH_BATCH_H
#define CLUSTER_COMMAND_HISTORY_PATCH_BATCH_H

#include "cluster/command/history/reader.h"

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

#endif
