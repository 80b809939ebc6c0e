/* A journal: a private file of checksummed frames (fs/hook/state_frame.h), which grows by appending
 * and is replaced atomically. Its first frame is a whole state, and each further one a change.
 *
 * Invariants
 *   - A frame is durable when its write has succeeded. After a crash or a failed write, it is
 *     either whole or absent.
 *   - A torn last append is dropped silently. Damage before that is reported.
 *
 * Errors: IO, NO_SPACE. Blocking; one thread at a time.
 */
#ifndef FS_SYNC_FRAME_LOG_H
#define FS_SYNC_FRAME_LOG_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* Set the first four fields, and zero the others. It holds no resources. */
struct frame_log {
    const char *folder, *name; /* borrowed; the folder exists */
    uint8_t format;            /* of new payloads, from 1; visit must accept lower ones too */
    /* A higher format that can be read too, or 0. Reading a frame in this format raises format to
     * it. */
    uint8_t optional_format;
    uint64_t size;       /* of the intact frames; 0: the next write must replace the file */
    uint64_t first_size; /* of the first frame */
    bool has_torn_tail;  /* bytes may follow size; the next append cuts them off */
};

/* Receives one payload, which is valid only during the call. Returns false if the payload is
 * malformed. */
typedef bool frame_log_visit(void *context, struct bytes payload);

/* Visits the frames in order, and makes them durable; an absent file has none. OUTDATED: the format
 * is newer. CORRUPT: the frames before the damage were visited, and the file may be replaced. */
enum err_code frame_log_read(struct frame_log *log, frame_log_visit *visit, void *context,
                             struct err *err) MUST_USE;
/* Like frame_log_read, for a file whose content is in memory. Pure. */
enum err_code frame_log_decode(struct frame_log *log, struct bytes file, frame_log_visit *visit,
                               void *context, struct err *err) MUST_USE;

/* Returns true if the file is absent or damaged, or its changes outweigh its first frame. */
bool frame_log_needs_replace(const struct frame_log *log);
/* Replaces the file by one frame. Two flushes. */
enum err_code frame_log_replace(struct frame_log *log, struct bytes payload,
                                struct err *err) MUST_USE;
/* Requires a size above 0. One flush. */
enum err_code frame_log_append(struct frame_log *log, struct bytes payload,
                               struct err *err) MUST_USE;

#endif
