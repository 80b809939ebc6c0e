/* Names: any bytes as a key have a path that leads back, and any path that leads to a key is its
 * only one. */
#include "proto/layout.h"
#include "proto/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_key(struct bytes key)
{
    struct buf path = {0}, again = {0};
    CHECK(layout_path_of_key(BYTES_EMPTY, key, &path));
    CHECK(layout_key_of_path(BYTES_EMPTY, buf_bytes(&path), &again));
    CHECK(bytes_equal(buf_bytes(&again), key));
    buf_release(&path);
    buf_release(&again);
}

static void check_path(struct bytes path)
{
    struct buf key = {0}, again = {0};
    if (layout_key_of_path(BYTES_EMPTY, path, &key)) {
        CHECK(layout_path_of_key(BYTES_EMPTY, buf_bytes(&key), &again));
        /* The one exception: a folder shows the value of its own key as a file inside it. */
        if (!bytes_equal(buf_bytes(&again), path))
            buf_append(&again, BYTES_LITERAL("/" LAYOUT_OWN_VALUE));
        CHECK(bytes_equal(buf_bytes(&again), path));
    }
    buf_release(&key);
    buf_release(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size <= KEY_SIZE_MAX)
        check_key(bytes_of(data, size));
    check_path(bytes_of(data, size));
    return 0;
}
