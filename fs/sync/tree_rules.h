/* Writes the words of the published rules (proto/sync_rules.h) into the entries of a tree, with
 * this host's numbers for users and groups. So the rules are stored, compared and brought back
 * together with their tree, and a return to an earlier tree needs no name service.
 *
 * The last result is kept. While the rules and those numbers stay the same, only the entries that
 * have changed are matched.
 *
 * Blocking; one thread at a time.
 */
#ifndef FS_SYNC_TREE_RULES_H
#define FS_SYNC_TREE_RULES_H

#include "fs/sync/objects.h"

/* Zeroed memory has no rules. */
struct tree_rules {
    struct sync_rules rules; /* read-only */
    bool defers_unknown;     /* tree_rules_apply leaves unknown names to tree_rules_vet */

    /* private */
    bool ignores_owners;
    struct file_digest digest;       /* of the file of the rules */
    struct file_set *input, *output; /* of the last tree_rules_apply */
    struct buf accounts;             /* the user and group names in output, with their numbers */
};

/* Replaces the rules by those of source, which may have none. INVALID: they have a mistake. Other
 * errors: those of objects_read. */
enum err_code tree_rules_load(struct tree_rules *self, const struct file_set *source,
                              struct objects *objects, struct err *err) MUST_USE;
void tree_rules_release(struct tree_rules *self);

/* Returns files with the words in their entries, and without the rules' own file. INVALID: this
 * host lacks a user or group that an entry needs. */
enum err_code tree_rules_apply(struct tree_rules *self, struct file_set *files, bool ignores_owners,
                               struct file_set **ret, struct err *err) MUST_USE;
/* With defers_unknown, call it for the entries that tree_rules_apply has returned. INVALID: this
 * host lacks a user or group that entry needs. */
enum err_code tree_rules_vet(struct tree_rules *self, const struct file_entry *entry,
                             struct err *err) MUST_USE;
/* Returns a reference to files without the rules' own file. */
struct file_set *tree_rules_strip(struct file_set *files);

#endif
