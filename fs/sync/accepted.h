/* The accepted trees that a sync client may still need, each with what it was made from.
 *
 * Changes are in memory until accepted_save. One thread at a time; the functions with an err block.
 */
#ifndef FS_SYNC_ACCEPTED_H
#define FS_SYNC_ACCEPTED_H

#include "fs/sync/stored_sets.h"

/* The numbers are stored. If two trees have the same origin, accepted_find returns the one with the
 * lower number. */
enum tree_role {
    TREE_CANDIDATE, /* it is not installed yet */
    TREE_INSTALLED,
    TREE_CONFIRMED, /* of the mirror's fallback */
    TREE_APPLIED,   /* the last earlier one on which the hook has succeeded */
    TREE_PREVIOUS,  /* the one installed before; kept since a crash may hide its success */
    TREE_ROLE_COUNT
};

struct tree_origin {
    struct file_digest source;
    uint64_t setup; /* a hash of the options that shape the tree; 0: there is no tree */
    uint64_t host;  /* a hash of what a renderer and the rules get from the host; 0 matches any */
};

struct accepted_tree {
    struct tree_origin origin;
    struct file_set *files;
};

/* Identifies a history. Revisions are comparable only within one, and another cluster or an
 * adoption of the mirror begins a new one. */
struct tree_history {
    uint64_t cluster_id;
    kv_time adopted; /* the time of the last adoption (proto/feed.h) */
};

/* Read-only for others. */
struct accepted {
    struct accepted_tree trees[TREE_ROLE_COUNT];
    struct file_set *source; /* of the installed tree */
    struct tree_history history;
    kv_rev output_changed; /* the last revision that changed the tree (host_report.h) */
    kv_rev fallback;       /* of TREE_CONFIRMED */
    kv_rev oldest_stored;  /* as in host_report, at the last scrub; the caller sets it */
    kv_rev erasure;        /* as in feed_source, at the last scrub or the first installation */
    bool is_withheld;      /* the directory has TREE_CONFIRMED instead; the caller sets it */
    struct stored_sets stored;
};

/* Release self after any result. Errors as for stored_sets_open; after CORRUPT it is empty. */
enum err_code accepted_open(struct accepted *self, const char *folder, struct err *err) MUST_USE;
void accepted_release(struct accepted *self);
enum err_code accepted_save(struct accepted *self, struct err *err) MUST_USE;

/* Returns the tree of origin, or NULL. */
const struct accepted_tree *accepted_find(const struct accepted *self,
                                          const struct tree_origin *origin);
bool accepted_has_origin(const struct accepted *self, enum tree_role role,
                         const struct tree_origin *origin);
bool accepted_has_files(const struct accepted *self, enum tree_role role,
                        const struct file_set *files);

/* Returns the fallback if it has a tree, and installing that would change files; otherwise 0. */
kv_rev accepted_return_revision(const struct accepted *self);

/* Sets the candidate. Like the next function, it takes references of its own. */
void accepted_propose(struct accepted *self, const struct accepted_tree *tree);

struct tree_installation {
    struct tree_history history;
    kv_rev revision, fallback, erasure; /* of the mirror */
    bool follows_success;               /* of the hook, on the tree that it replaces */
};
/* Returns true if the revision of how does not follow that of the installed tree. */
bool accepted_is_new_history(const struct accepted *self, const struct tree_installation *how);
/* Makes tree the installed one. It also replaces older renderings of its source. */
void accepted_note_installed(struct accepted *self, const struct accepted_tree *tree,
                             struct file_set *source, const struct tree_installation *how);
/* Drops all trees but the installed one, and that of the mirror's present fallback. */
void accepted_forget_old(struct accepted *self, kv_rev fallback);

#endif
