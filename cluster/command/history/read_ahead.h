/* Compares the next revisions or commands of a log in one request (HISTORY_EFFECTS).
 *
 * A *run* is the ascending revisions of one entry. Runs are added and taken in the descending order
 * of their last revisions, and no revision is in two of them. The log guesses which runs it will
 * need. It compares a run itself if the guess was wrong, or the member has left the run out.
 *
 * The first request is small, and each further one is at most twice as large as what the previous
 * one has yielded. So a short log reads little, and the first entries appear at once.
 */
#ifndef CLUSTER_COMMAND_HISTORY_READ_AHEAD_H
#define CLUSTER_COMMAND_HISTORY_READ_AHEAD_H

#include "cluster/command/history/reader.h"

/* Zeroed memory has no runs. */
struct read_ahead {
    struct history_scope scope;
    struct buf runs;    /* of kv_rev; after the request, only those that the member has compared */
    size_t taken_count; /* revisions since the request */
    struct change_list changes; /* its arena also has scope and priors */
    struct history_prior *priors;
    size_t prior_count;
    /* The run that was taken or skipped last has the indexes [first, end) in these three arrays. */
    struct read_ahead_span {
        size_t first, end;
    } run, run_changes, run_priors;
};

/* Returns true if a new request is needed for the run that ends with last. */
bool read_ahead_is_due(const struct read_ahead *ahead, struct history_scope scope, kv_rev last);
/* Forgets all runs. Returns how many revisions to add, which is not 0. */
size_t read_ahead_begin(struct read_ahead *ahead, struct history_scope scope);
void read_ahead_add(struct read_ahead *ahead, const kv_rev *revisions, size_t count);
/* Sends the request, if there are runs. Errors: those of client_call. */
enum err_code read_ahead_send(struct read_ahead *ahead, struct client *client, bool wants_priors,
                              struct err *err) MUST_USE;

/* Appends the changes of a run to ret, or returns false if they were not read. */
bool read_ahead_take(struct read_ahead *ahead, struct history_scope scope, const kv_rev *revisions,
                     size_t count, struct change_list *ret);
/* These two concern the run that was just taken. The results live until read_ahead_begin. The first
 * is zeroed if the file at key has not changed; the second is NULL if the member has sent none. */
struct history_difference read_ahead_file(const struct read_ahead *ahead, struct bytes key);
const struct history_prior *read_ahead_prior(const struct read_ahead *ahead, struct bytes key);
/* Returns the changes of the runs after it, and sets *ret_count. They live as long. */
const struct file_change *read_ahead_rest(const struct read_ahead *ahead, size_t *ret_count);

void read_ahead_release(struct read_ahead *ahead);

#endif
