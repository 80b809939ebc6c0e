/* Which revisions are one command, and which files are not part of its effect.
 *
 * Two revisions belong together if one process made them without a pause:
 *
 *     writer                                        a pause is more than
 *     a tool that ends with its work: rm, cp, tar   60 s, because its input may be slow
 *     any other program: an editor, a daemon        2 s
 *     a shell                                       each redirection is a command
 *     restore, undo, publish                        each is a command
 *     a client of the etcd API, or an unknown one   each request is a command
 *
 * The saves of one redirection (author.continues) belong together after any pause.
 *
 * Notes of release 0.3 name no process. Such revisions belong together if they have the same
 * author, within 2 s.
 *
 * Pure.
 */
#ifndef CLUSTER_COMMAND_HISTORY_COMMAND_RULE_H
#define CLUSTER_COMMAND_HISTORY_COMMAND_RULE_H

#include "proto/author.h"

/* More revisions of others than this are a pause too, which bounds the search for a beginning. */
#define COMMAND_GAP_MAX 8192

struct command_step {
    kv_rev revision;
    kv_time time;
    const struct note *note; /* zeroed if there is none */
};

/* Returns false if neither earlier nor any revision before it can be in the command of step. */
bool command_may_reach(const struct command_step *step, const struct command_step *earlier);
/* Returns true if earlier is in the command of step. */
bool command_includes(const struct command_step *step, const struct command_step *earlier);
/* Returns how many revisions of a log, with those of others, an entry of this writer may span. */
size_t command_span_max(const struct note *note);
/* Returns true for a program that keeps swap files. Its revisions that change nothing else are in
 * no command, so they do not join two saves. */
bool command_is_editor(const struct note *note);
/* Returns true if key is a swap or lock file that an editor keeps for itself. If a tool such as rm,
 * a shell or a restore has changed such a file, the user meant it, and this returns false. */
bool command_is_swap_file(const struct note *note, struct bytes key);

#endif
