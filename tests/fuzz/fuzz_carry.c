/* DATA/open-files: the deleted files that an upgrade passes on. */
#include "fs/restart/carry.h"
#include "proto/base/crc32c.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_progress(void *context)
{
    (void)context;
}

static void on_abandoned(struct pieces *pieces, uint64_t id)
{
    (void)pieces;
    (void)id;
}

/* The input is the file without its lease and its checksum. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct restart restart = {.calls.progress = on_progress};
    struct handles handles = {.uploads.pieces.abandoned = on_abandoned};
    struct fs fs = {.handles = &handles, .restart = &restart};
    struct pieces *pieces = &handles.uploads.pieces;
    struct buf file = {0};
    list_init(&pieces->cached);
    shares_init(&handles.shares, &fs);
    buf_append_le64(&file, 0);
    buf_append(&file, bytes_of(data, size));
    buf_append_le32(&file, crc32c(0, buf_bytes(&file)));

    carry_free(carry_decode(&fs, buf_bytes(&file)));
    CHECK(pieces->by_id.count == 0 && pieces->sent_count == 0);
    file.data[file.size / 2] ^= 1;
    CHECK(!carry_decode(&fs, buf_bytes(&file)));

    shares_release(&handles.shares);
    hash_table_release(&pieces->by_id);
    buf_release(&file);
    return 0;
}
