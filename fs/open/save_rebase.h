/* Puts a running save on the newest version of its file, when the version that its image is based
 * on may be outdated: after a lost race, a rename, or a transaction with an unknown outcome. These
 * are the states LOOKING, SETTLING and FOLLOWING of save.h, which also lists the result for each
 * kind of change.
 *
 *     read the file ─▶ [resolve the open attempt] ─▶ [follow renames] ─▶ choose the basis
 *
 * If the save was to create a name that exists by now, the image continues on that file, as far as
 * its permissions and the kind of change allow.
 *
 * This module publishes nothing. Except for save_on_never, each function takes over the save, and
 * passes it on exactly once, maybe before it returns: to save_build or save_build_truncation for
 * another transaction, to save_on_happened, to recreate.h if the file is gone, or to save_end.
 *
 * Loop thread only.
 */
#ifndef FS_OPEN_SAVE_REBASE_H
#define FS_OPEN_SAVE_REBASE_H

struct image;

/* Reads the newest version into save->newest, and continues on it. */
void save_look_now(struct image *image);
/* The same after a lost race. After several lost races, it pauses first. After too many, the save
 * fails with CONFLICT. */
void save_look_again(struct image *image);
/* Continues on the version that is already in save->newest. The save fails with CONFLICT if the
 * frozen changes cannot be replayed on it. */
void save_rebase(struct image *image);
/* Ends the save of a bare truncation that a later save of the file has canceled. If image has been
 * written to meanwhile, the save continues as that of a rewrite. */
void save_yield(struct image *image);
/* Closes an open attempt (attempt.h) that has had no lasting effect, so that its changes are saved
 * again. */
void save_on_never(struct image *image);

#endif
