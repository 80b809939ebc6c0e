/* Refuses a plan that is valid, but would probably do harm that its user has not meant:
 *
 *   - DIR looks like the parent of the intended folder. A subfolder goes, and either no file of DIR
 *     stays, or several and most of its subfolders go.
 *   - It adds files that git ignores, or about which git fails to answer.
 *   - All users could reach and read a file in the cluster, but not in the source, and no --chmod
 *     covers it. Unchanged files count too, so that a preview shows what the next commit will meet.
 *   - A --chmod without a pattern would open something private.
 *
 *     publish_safeguards_examine;  a dry run prints the differences;  publish_safeguards_print
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_SAFEGUARDS_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_SAFEGUARDS_H

#include "cluster/command/fleet/publish_plan.h"
#include "cluster/command/history/invocation.h"

/* Fill in the first field, and zero the others. */
struct publish_safeguards {
    bool deletes_folders; /* --delete-folders */

    /* private */
    const struct publish_plan *plan;
    struct buf refusals; /* lines of text */
    bool *ignored;       /* for each entry of the source; also if git has failed for it */
    bool has_warned;
};

/* Returns true if plan may be applied. A second call replaces the result, and plan is borrowed
 * until then. Warns once if git is missing. */
bool publish_safeguards_examine(struct publish_safeguards *self, const struct publish_plan *plan);
/* Returns true if a dry run must not print the content of a change of the plan, because many people
 * can read a log: not all users can read it in the cluster or in the source, or git ignores it. In
 * the source of a file whose mode is stated, it is enough that the group can, unless --ignored
 * admits it. */
bool publish_safeguards_is_secret(const struct publish_safeguards *self,
                                  const struct history_difference *change);
/* Prints every reason for the refusal, with its remedy, on standard error. */
void publish_safeguards_print(const struct publish_safeguards *self);
void publish_safeguards_release(struct publish_safeguards *self);

/* ---- limits of the cluster ---- */

/* Checks a publish against the limits of the cluster before anything is uploaded, because staged
 * data displaces history. The store checks again when it applies the change. */

/* Skips the limits that an older member does not report. Errors:
 *   TOO_BIG    a file exceeds max_file_size
 *   TOO_WIDE   the change exceeds rename_keys or rename_bytes
 *   NO_SPACE   it exceeds the quota, or the disk of the member
 *   and those of client_call */
enum err_code publish_limits_check(const struct publish_plan *plan, struct err *err) MUST_USE;

/* ---- pauses ---- */

/* What "rollout pause" (proto/rollout_pause.h) means for the command publish. Apply enforces a
 * pause. The command looks first only to warn, and to spare an upload that would be refused.
 *
 * pauses is the stored list, of which a credential gets the part that overlaps its prefix.
 */

/* Errors: DENIED if plan is a credential's, and changes a paused folder. */
enum err_code publish_pauses_check(struct bytes pauses, const struct publish_plan *plan,
                                   struct err *err) MUST_USE;
/* Writes a line to standard error for each paused folder that plan changes. */
void publish_pauses_warn(const struct invocation *invocation, struct bytes pauses,
                         const struct publish_plan *plan);

/* ---- mistaken patterns ---- */

/* Patterns of "publish --exclude" and "--chmod" that mean something else in git, rsync or tar. */

/* Refuses pattern if it is one, and returns an exit status (cmd.h). target has the words SOURCE and
 * DIR, and DIR open. A pattern that merely matches nothing is normal. */
int pattern_slips_check(const char *option, const char *pattern, struct invocation *target);

#endif
