/* The contents and hunks of the next modified files of a patch, for which one diff(1) is started.
 * Larger files are not admitted: for them, a process costs less than the comparison. */
#ifndef CLUSTER_COMMAND_HISTORY_PATCH_BATCH_H
#define CLUSTER_COMMAND_HISTORY_PATCH_BATCH_H

#include "cluster/command/history/hunks.h"
#include "cluster/command/history/reader.h"

/* Zeroed memory is an empty batch. */
struct patch_batch {
    struct patch_batch_file *files;
    size_t count;
    size_t position;    /* the files before it were taken or skipped */
    size_t taken_count; /* since patch_batch_begin */
    struct arena arena;
};

/* Returns true for a change of the content of a small file or link that keeps its name and type. */
bool patch_batch_admits(const struct file_change *change);
/* Empties batch. Returns how many files to add at most that may turn out not to be needed. */
size_t patch_batch_begin(struct patch_batch *batch);
bool patch_batch_is_full(const struct patch_batch *batch);
/* Copies the contents of an admitted change. batch must not be full. */
void patch_batch_add(struct patch_batch *batch, const struct file_change *change,
                     struct bytes before, struct bytes after);
/* Computes the hunks of all texts that differ, as far as hunks_compute_all can. */
void patch_batch_compare(struct patch_batch *batch);
/* Returns the contents of change, which live until patch_batch_begin; NULL if they were not added.
 * Files must be taken in the order in which they were added. */
const struct text_pair *patch_batch_take(struct patch_batch *batch,
                                         const struct file_change *change);
void patch_batch_release(struct patch_batch *batch);

#endif
