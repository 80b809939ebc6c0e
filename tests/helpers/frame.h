/* Finds the frames in a stream between peers. */
#ifndef TESTS_HELPERS_FRAME_H
#define TESTS_HELPERS_FRAME_H

#include "cluster/peer/frame.h"

/* Whether from begins with a whole frame, and its size with its header (else 0); true if the stream
 * may go on without it, or with it twice: a frame of messages. For nets that play tricks. */
static inline bool frame_measure(struct bytes from, size_t *ret_size)
{
    struct frame_header header;
    *ret_size = 0;
    if (from.size < FRAME_HEADER_SIZE || frame_header_decode(from.data, &header, NULL) != ERR_OK ||
        from.size - FRAME_HEADER_SIZE < header.size)
        return false;
    *ret_size = FRAME_HEADER_SIZE + header.size;
    return header.kind == FRAME_MESSAGES;
}

#endif
