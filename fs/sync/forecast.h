/* Describes what an installation would do at each path, for "sync --dry-run".
 *
 * It passes on the content of a file only if all users may read it, both before and after the
 * change. The folders above the file must admit all users too: on the host up to the directory, and
 * in the cluster up to the prefix.
 *
 * Blocking; the installer's thread.
 */
#ifndef FS_SYNC_FORECAST_H
#define FS_SYNC_FORECAST_H

#include "fs/sync/install_target.h"

struct forecast_side {
    enum target_kind kind; /* TARGET_ABSENT: the rest is zero */
    uint32_t mode;
    struct file_owner owner;
    struct bytes content; /* of a file, or the target of a link */
};

/* Everything is borrowed during the visit. */
struct forecast_change {
    const char *path;    /* "." for the directory */
    const char *refusal; /* if set, the other fields are zero */
    struct forecast_side before, after;
    bool has_same_content; /* and the same kind; the contents are then left empty */
    const char *hidden;    /* why differing contents are left empty, or NULL */
};

struct forecast_visitor {
    /* Gets the changes in the order of their paths. Returns false to end the forecast. */
    bool (*visit)(void *context, const struct forecast_change *change);
    void *context;
    uint64_t content_size_max;
};

struct installer;
struct install_plan;

/* Visits the changes and refusals of plan. The installer's target must be open. */
void forecast_plan(struct installer *installer, const struct install_plan *plan,
                   const struct forecast_visitor *visitor);

#endif
