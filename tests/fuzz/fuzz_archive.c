/* Backups from anywhere: one that is accepted has the size of its file. */
#include "cluster/member/backup/archive.h"
#include "proto/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf input = {0};
    struct archive_summary summary;
    struct err err = {0};
    buf_append(&input, BYTES_LITERAL("concordfs backup 1\n"));
    memset(buf_extend(&input, 32), 0, 32);
    buf_append(&input, bytes_of(data, size));
    struct backend *backend = backend_memory_lone();
    FILE *file = fmemopen(input.data, input.size, "r");
    CHECK(file);
    enum err_code code = archive_read(file, backend, &summary, &err);
    CHECK(code == ERR_OK ? summary.size == input.size : code == ERR_CORRUPT);
    fclose(file);
    backend_close(backend);
    buf_release(&input);
    return 0;
}
