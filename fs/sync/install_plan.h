/* Decides what an installation does at each path, or refuses it. It changes nothing there. */
#ifndef FS_SYNC_INSTALL_PLAN_H
#define FS_SYNC_INSTALL_PLAN_H

#include <sys/stat.h>

#include "fs/sync/install_state.h"

enum install_action {
    /* These change only the manifest. */
    INSTALL_ADOPT, /* what is there */
    INSTALL_SHARE, /* an existing folder */
    INSTALL_FORGET,
    /* These change the directory. */
    INSTALL_ADD,
    INSTALL_REPLACE,
    INSTALL_OVERWRITE, /* a mount point */
    INSTALL_ADJUST,    /* the attributes of a folder */
    INSTALL_REMOVE,
    INSTALL_CONVERT,   /* a file into a folder, or the reverse */
    INSTALL_ADD_LATER, /* below a converted path */
};

/* Of what was found at a path. */
enum install_origin { ORIGIN_FOREIGN, ORIGIN_INSTALLED, ORIGIN_EDITED };

struct install_step {
    char *path;
    const struct file_entry *entry; /* NULL: not in the set */
    struct file_entry *original;    /* or NULL; entry then points to it (install_loans.h) */
    enum install_action action;
    enum install_origin origin;
    struct target_file found;
    bool is_read;                 /* found has its digest */
    bool keeps_access;            /* for the return of a removed path */
    bool may_take_over;           /* a foreign file */
    bool is_stray;                /* install_strays.h */
    bool is_tolerated;            /* install_review.h */
    bool is_borrowed;             /* a loan begins, or entry is the lent content, or it stays */
    bool loses_owner;             /* or group, for lack of privileges */
    uint64_t identity;            /* of what was found, or 0 */
    bool is_substitute;           /* this and the next two: install_access.h */
    bool is_withheld;             /* from whoever has planted it or its folder */
    const char *untrusted_folder; /* at or above it, in the place of a private one; or NULL */
    struct file_access access;    /* that the path keeps; unknown: that of any new file there */
    struct file_version wanted;
    struct file_owner owner;
    uint32_t mode_limit; /* these two as in manifest_record */
    struct file_owner local_owner;
    struct bytes base;              /* the nearest folder above it that exists */
    struct manifest_record *record; /* of a change, once that is recorded */
};

/* Steps are ordered by their paths. */
struct install_plan {
    struct install_step *steps;
    size_t count;
};

/* Borrows files. Release the plan also after an error. Errors: those of installer_vet. */
enum err_code install_plan_init(struct install_plan *plan, struct installer *installer,
                                struct file_set *files, struct err *err) MUST_USE;
void install_plan_release(struct install_plan *plan);

static inline bool install_step_is_change(const struct install_step *step)
{
    return step->action >= INSTALL_ADD;
}

#endif
