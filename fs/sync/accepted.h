/* The accepted trees that a sync client may still need. A tree is the set of files that is made for
 * the directory from a source, the set exported from a mirror. Each tree is kept with its origin,
 * which identifies the source and the options that it was made from.
 *
 * Changes are in memory until accepted_save. One thread at a time. Functions that take an err
 * parameter may block.
 */
#ifndef FS_SYNC_ACCEPTED_H
#define FS_SYNC_ACCEPTED_H

#include "fs/sync/stored_sets.h"

/* The numbers are stored. If two trees have the same origin, accepted_find returns the one with the
 * lower number. */
enum tree_role {
    TREE_CANDIDATE, /* it is not installed yet */
    TREE_INSTALLED,
    TREE_CONFIRMED, /* made from the confirmed files, the mirror's fallback during a trial */
    TREE_APPLIED,   /* the last tree before the installed one on which the hook has succeeded */
    /* The tree that was installed before the present one. It is kept because a crash may lose the
     * fact that the hook has succeeded on it. */
    TREE_PREVIOUS,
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

/* Read-only outside accepted.c, except for the fields that the caller sets. */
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

/* Release self also after an error. Errors as for stored_sets_open; after CORRUPT, self has no
 * trees. */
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

/* Returns the revision of the confirmed tree, if that tree was made with the same options as the
 * installed one and has other files. Otherwise returns 0. */
kv_rev accepted_return_revision(const struct accepted *self);

/* Makes tree the candidate. This function and accepted_note_installed take their own references to
 * the sets. */
void accepted_propose(struct accepted *self, const struct accepted_tree *tree);

struct tree_installation {
    struct tree_history history;
    kv_rev revision, fallback, erasure; /* of the mirror */
    bool follows_success;               /* the hook has succeeded on the tree being replaced */
};
/* Returns true if how->revision does not continue the history of the installed tree: nothing is
 * installed yet, the revision is below output_changed, or the tree_history differs. */
bool accepted_is_new_history(const struct accepted *self, const struct tree_installation *how);
/* Makes tree the installed one. It also replaces the tree of each other role that was made from the
 * same source, such as an older rendering. */
void accepted_note_installed(struct accepted *self, const struct accepted_tree *tree,
                             struct file_set *source, const struct tree_installation *how);
/* Drops all trees except the installed one. The confirmed tree stays too if it still belongs to the
 * mirror's present fallback, which the caller passes. */
void accepted_forget_old(struct accepted *self, kv_rev fallback);

#endif
