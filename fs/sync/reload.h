/* Passes the paths that the installer has changed to the hook, which runs --on-change. A path stays
 * pending in the installer until the hook's ledger has it durably, so no crash loses a reload.
 *
 * Loop thread only.
 */
#ifndef FS_SYNC_RELOAD_H
#define FS_SYNC_RELOAD_H

#include "fs/sync/engine.h"

struct reload {
    struct hook *hook; /* NULL: there is no command */
    /* How far the installer's pending paths have come. NEW: they are not in the hook's ledger yet.
     * ENTERED: the ledger has them in memory. RECORDED: the ledger has them durably. The engine
     * then clears them in the installer, and sets NONE. */
    enum { PENDING_NONE, PENDING_NEW, PENDING_ENTERED, PENDING_RECORDED } stage;
    bool has_succeeded; /* the hook has succeeded on the installed files at least once */

    /* private */
    const struct engine_options *options;
    struct file_set *files, *entered; /* the installed set; the set that the ledger has */
    struct buf paths, kept_seeds;
    struct engine_position position;
    kv_rev files_revision;
    enum hook_news news;
};

void reload_init(struct reload *self, const struct engine_options *options);
/* Call it after hook_close. */
void reload_release(struct reload *self);

/* Call it when an installation begins. No command of the hook starts until reload_set_position. */
void reload_pause(struct reload *self);
/* Takes the content of paths, which is from installer_take_kept_seeds. reload_set_files follows. */
void reload_take_kept_seeds(struct reload *self, struct buf *paths);
/* Call it when the installation of files has succeeded. Takes the content of pending, which is from
 * installer_list_pending. */
void reload_set_files(struct reload *self, struct file_set *files, struct buf *pending);
/* Reports that the directory has the complete files of position, so commands may start again. */
void reload_set_position(struct reload *self, const struct engine_position *position);

#endif
