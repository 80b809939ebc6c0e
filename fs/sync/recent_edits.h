/* Remembers which paths were found edited in the last 24 hours, for the warning "edited"
 * (proto/host_warning.h). They are stored, because the next run with --once, or the next start,
 * would otherwise end the warning before anybody has seen it.
 *
 *     DATA/sync/edited    one frame (frame_log.h) with, for each path: le64 time, the path, a NUL
 *
 * Times are Unix times in seconds. Blocking; one thread at a time.
 */
#ifndef FS_SYNC_RECENT_EDITS_H
#define FS_SYNC_RECENT_EDITS_H

#include "fs/sync/frame_log.h"

#define RECENT_EDITS_LIFETIME_S 86400

/* Zeroed memory is empty. */
struct recent_edits {
    bool has_changed; /* paths have come or gone; the owner clears it */

    /* private */
    struct buf entries; /* the payload of the frame; each path occurs once */
    struct frame_log log;
};

/* Reads the file in folder, which is borrowed. After an error, self is empty and usable. Errors:
 * those of frame_log_read. */
enum err_code recent_edits_open(struct recent_edits *self, const char *folder,
                                struct err *err) MUST_USE;
void recent_edits_release(struct recent_edits *self);
/* Replaces the entries by those of a frame's payload. Returns false if it is malformed. Pure. */
bool recent_edits_decode(struct recent_edits *self, struct bytes payload) MUST_USE;

/* Adds or renews paths, each with a NUL. After an error, which is IO or
 * NO_SPACE, they are only in memory. */
enum err_code recent_edits_add(struct recent_edits *self, const struct buf *paths, int64_t now_s,
                               struct err *err) MUST_USE;
/* Forgets the paths that are older than the lifetime, and those that a wrong clock has dated more
 * than the lifetime ahead. Pure. */
void recent_edits_expire(struct recent_edits *self, int64_t now_s);
/* Appends the paths, each with a NUL. */
void recent_edits_list(const struct recent_edits *self, struct buf *ret);

#endif
