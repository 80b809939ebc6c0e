#include "fs/sync/frame_log.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "fs/hook/state_frame.h"
#include "proto/base/check.h"
#include "proto/base/file_io.h"
#include "proto/base/limits.h"

#define OBSOLETE_BYTES_MIN ((uint64_t)64 * KIB)

/* Returns true if an intact frame begins anywhere in rest. A damaged size hides where the next
 * frame begins, so this tries every offset, and computes the checksum only where the format byte is
 * plausible. */
static bool contains_frame(struct bytes rest, uint8_t format)
{
    for (struct bytes payload; rest.size > STATE_FRAME_HEAD_SIZE; rest = bytes_skip(rest, 1)) {
        struct cursor cursor = cursor_of(rest);
        uint8_t found = rest.data[STATE_FRAME_HEAD_SIZE];
        if (found && found <= format && state_frame_next(&cursor, &payload))
            return true;
    }
    return false;
}

static enum err_code damaged(const struct frame_log *log, uint64_t offset, struct err *err)
{
    return err_set_path(err, ERR_CORRUPT, "'%s/%s' is damaged at byte %" PRIu64, log->folder,
                        log->name, offset);
}

enum err_code frame_log_decode(struct frame_log *log, struct bytes file, frame_log_visit *visit,
                               void *context, struct err *err)
{
    struct cursor frames = cursor_of(file);
    size_t intact_size = 0;
    uint8_t format_max = log->optional_format ? log->optional_format : log->format;
    log->size = log->first_size = 0;
    for (struct bytes payload; state_frame_next(&frames, &payload);) {
        if (payload.data[0] > format_max)
            return err_set_path(err, ERR_OUTDATED,
                                "'%s/%s' was written by a newer version of concordfs", log->folder,
                                log->name);
        if (payload.data[0] > log->format)
            log->format = payload.data[0];
        if (!payload.data[0] || !visit(context, bytes_skip(payload, 1)))
            return damaged(log, intact_size, err);
        intact_size = file.size - frames.rest.size;
        if (!log->first_size)
            log->first_size = intact_size;
    }
    /* A crash can tear only the last append: the first frame is written atomically, and no append
     * begins before the previous one is durable. So a bad first frame is damage, and so is a bad
     * frame that an intact one follows. */
    if (!intact_size || contains_frame(bytes_skip(file, intact_size), format_max))
        return damaged(log, intact_size, err);
    log->size = intact_size;
    log->has_torn_tail = intact_size < file.size;
    return ERR_OK;
}

enum err_code frame_log_read(struct frame_log *log, frame_log_visit *visit, void *context,
                             struct err *err)
{
    struct buf file = {0};
    enum err_code code = ERR_OK;
    int error = file_io_load(log->folder, log->name, &file);
    log->size = 0;
    /* The last writer may have been killed before its flush. */
    if (!error)
        error = file_io_flush(log->folder, log->name);
    if (!error)
        error = file_io_flush(log->folder, ".");
    if (!error)
        code = frame_log_decode(log, buf_bytes(&file), visit, context, err);
    else if (error != ENOENT)
        code = err_set_errno(err, error, "cannot read '%s/%s'", log->folder, log->name);
    buf_release(&file);
    return code;
}

bool frame_log_needs_replace(const struct frame_log *log)
{
    return !log->size || log->size > 2 * log->first_size + OBSOLETE_BYTES_MIN;
}

static struct buf encode(const struct frame_log *log, struct bytes payload)
{
    struct buf frame = {0};
    size_t start = state_frame_begin(&frame);
    CHECK(log->format);
    buf_append_u8(&frame, log->format);
    buf_append(&frame, payload);
    state_frame_end(&frame, start);
    return frame;
}

static enum err_code write_result(const struct frame_log *log, int error, struct err *err)
{
    return error ? err_set_errno(err, error, "cannot write '%s/%s'", log->folder, log->name)
                 : ERR_OK;
}

enum err_code frame_log_replace(struct frame_log *log, struct bytes payload, struct err *err)
{
    struct buf frame = encode(log, payload);
    int error = file_io_replace(log->folder, log->name, buf_bytes(&frame));
    log->size = log->first_size = error ? 0 : frame.size;
    log->has_torn_tail = false;
    buf_release(&frame);
    return write_result(log, error, err);
}

static int cut_tail(const struct frame_log *log)
{
    int fd = file_io_open(log->folder, log->name, O_WRONLY);
    if (fd < 0)
        return errno;
    int error = ftruncate(fd, (off_t)log->size) != 0 || fdatasync(fd) != 0 ? errno : 0;
    close(fd);
    return error;
}

enum err_code frame_log_append(struct frame_log *log, struct bytes payload, struct err *err)
{
    CHECK(log->size);
    struct buf frame = encode(log, payload);
    int error = log->has_torn_tail ? cut_tail(log) : 0;
    if (!error)
        error = file_io_append(log->folder, log->name, buf_bytes(&frame));
    log->has_torn_tail = error != 0;
    if (!error)
        log->size += frame.size;
    else if (error == ENOENT)
        log->size = 0; /* the file is gone, so the next write must replace it */
    buf_release(&frame);
    return write_result(log, error, err);
}
