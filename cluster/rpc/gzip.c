#include "cluster/rpc/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

#include "proto/base/check.h"

#define GZIP_FORMAT (16 + MAX_WBITS)

enum err_code gzip_inflate(struct bytes from, size_t size_max, struct buf *ret)
{
    uint8_t chunk[16384];
    z_stream stream = {.next_in = from.data, .avail_in = (uInt)from.size};
    CHECK(stream.avail_in == from.size);
    CHECK(inflateInit2(&stream, GZIP_FORMAT) == Z_OK);
    int result = Z_OK;
    bool fits = true;
    while (result == Z_OK && fits) {
        stream.next_out = chunk;
        stream.avail_out = sizeof(chunk);
        result = inflate(&stream, Z_NO_FLUSH);
        size_t size = sizeof(chunk) - stream.avail_out;
        fits = ret->size + size <= size_max;
        if (fits)
            buf_append(ret, bytes_of(chunk, size));
        if (result == Z_STREAM_END && stream.avail_in) /* another member follows */
            result = inflateReset(&stream);
    }
    (void)inflateEnd(&stream);
    if (!fits)
        return ERR_TOO_BIG;
    return result == Z_STREAM_END ? ERR_OK : ERR_INVALID;
}
