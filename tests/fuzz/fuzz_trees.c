/* The stored file sets of "concordfs sync". The input is read as their journal, and then twice as
 * one payload, which needs no checksum. */
#include "fs/sync/stored_sets.h"
#include "proto/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Building the set anew validates every entry. */
static void check_set(const struct file_set *set)
{
    struct file_edits edits = {0};
    struct file_set *rebuilt = NULL;
    for (size_t i = 0; i < file_set_count(set); i++)
        file_edits_put(&edits, file_set_at(set, i));
    CHECK(file_set_edit(NULL, &edits, &rebuilt, NULL) == ERR_OK);
    CHECK(file_set_equal(set, rebuilt));
    file_set_unref(rebuilt);
}

static bool decode(void *context, struct bytes payload)
{
    struct stored_sets *sets = context;
    bool is_valid = stored_sets_decode(sets, payload);
    for (size_t i = 0; i < STORED_SETS_MAX; i++)
        check_set(sets->slots[i].files);
    return is_valid;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct stored_sets sets = {.log = {.folder = "", .name = "", .format = 1}};
    enum err_code code = frame_log_decode(&sets.log, bytes_of(data, size), decode, &sets, NULL);
    CHECK(sets.log.size <= (code ? 0 : size));
    if (decode(&sets, bytes_of(data, size)))
        decode(&sets, bytes_of(data, size));
    stored_sets_release(&sets);
    return 0;
}
