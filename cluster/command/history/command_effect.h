/* Computes the net changes of a command from its revisions. */
#ifndef CLUSTER_COMMAND_HISTORY_COMMAND_EFFECT_H
#define CLUSTER_COMMAND_HISTORY_COMMAND_EFFECT_H

#include "cluster/command/history/change_log.h"
#include "cluster/command/history/read_ahead.h"

struct effect_part;

struct effect_move {
    struct effect_move *next;
    kv_rev revision;
    struct bytes from, to;
};

/* What the steps of one command have changed. Zeroed memory has no steps. */
struct command_effect {
    struct effect_part *parts;     /* the revisions, by the name that a scope had */
    struct effect_move *moves;     /* ascending */
    struct effect_move *all_moves; /* also replacements and exchanges, with their whole names */
    struct arena arena;
};

/* Adds a step, which is not later than the previous ones. Its scope must outlive effect. */
void command_effect_add(struct command_effect *effect, const struct log_step *step);
/* Adds the revisions as a run, if they are all of the scope of ahead, and at most room. Returns how
 * many it has added. */
size_t command_effect_read_ahead(const struct command_effect *effect, struct read_ahead *ahead,
                                 size_t room);
/* Replaces ret by the net changes, in the order of keys. They borrow from effect. note is that of
 * the command. It sends no request for what ahead has. Errors: those of client_call. */
enum err_code command_effect_read(const struct command_effect *effect, struct client *client,
                                  struct read_ahead *ahead, const struct note *note,
                                  struct change_list *ret, struct err *err) MUST_USE;
void command_effect_release(struct command_effect *effect);

/* Returns, in arena, the reverse of descending, which is an array of kv_rev. */
kv_rev *revisions_ascending(struct bytes descending, struct arena *arena);
/* For qsort: orders struct file_change by key, files first, then by before_revision. */
int file_change_compare(const void *one, const void *other);

#endif
