/* The frames of a host's state files: the size of the payload (64 bits), its CRC-32C, and the
 * payload, whose first byte is its format. Numbers are little-endian. Pure. */
#ifndef FS_HOOK_STATE_FRAME_H
#define FS_HOOK_STATE_FRAME_H

#include "proto/base/crc32c.h"

#define STATE_FRAME_HEAD_SIZE 12

/* Returns the start for state_frame_end. Append the payload in between. */
static inline size_t state_frame_begin(struct buf *file)
{
    buf_extend(file, STATE_FRAME_HEAD_SIZE);
    return file->size - STATE_FRAME_HEAD_SIZE;
}

static inline void state_frame_end(struct buf *file, size_t start)
{
    struct bytes payload = bytes_skip(buf_bytes(file), start + STATE_FRAME_HEAD_SIZE);
    put_le64(file->data + start, payload.size);
    put_le32(file->data + start + sizeof(uint64_t), crc32c(0, payload));
}

/* Reads the next payload. Returns false if its frame is incomplete or damaged. */
static inline bool state_frame_next(struct cursor *file, struct bytes *ret)
{
    uint64_t size = cursor_le64(file);
    uint32_t sum = cursor_le32(file);
    *ret = cursor_take(file, size);
    return !file->failed && size && crc32c(0, *ret) == sum;
}

#endif
