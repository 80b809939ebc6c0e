/* Backups from anywhere: one that is accepted has the size of its file, and has the same rows when
 * it is read in place. Also the names that --keep gives them. */
#include <openssl/sha.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "cluster/command/backup/backup_series.h"
#include "cluster/member/backup/archive_backend.h"
#include "proto/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void begin(struct buf *backup)
{
    buf_append(backup, BYTES_LITERAL("concordfs backup 1\n"));
    memset(buf_extend(backup, 32), 0, 32);
}

static FILE *open_copy(const struct buf *backup)
{
    FILE *file = fdopen(memfd_create("backup", MFD_CLOEXEC), "r+");
    CHECK(file && fwrite(backup->data, backup->size, 1, file) == 1);
    CHECK(fseek(file, 0, SEEK_SET) == 0);
    return file;
}

static void read_bytes(struct bytes data)
{
    struct buf input = {0};
    struct archive_summary summary;
    struct err err = {0};
    begin(&input);
    buf_append(&input, data);
    struct backend *backend = backend_memory_lone();
    FILE *file = fmemopen(input.data, input.size, "r");
    CHECK(file);
    enum err_code code = archive_read(file, backend, &summary, &err);
    CHECK(code == ERR_OK ? summary.size == input.size : code == ERR_CORRUPT);
    fclose(file);
    backend_close(backend);
    buf_release(&input);
}

/* Makes a valid backup with a row for each byte of data, and the same rows in model. */
static void make_backup(struct bytes data, struct backend *model, struct buf *ret)
{
    static const uint8_t zeros[255 * 64];
    begin(ret);
    for (size_t i = 0; i < data.size && i < 64; i++) {
        const uint8_t key[] = {'v', (uint8_t)(2 * i + 1)};
        size_t size = (size_t)data.data[i] * (data.data[i] % 4 ? 4 : 64);
        struct backend_op row = {bytes_of(key, sizeof key), bytes_of(zeros, size), false};
        buf_append_le32(ret, sizeof key);
        buf_append_le32(ret, (uint32_t)size);
        buf_append(ret, row.key);
        buf_append(ret, row.value);
        CHECK(model->ops->write(model, &row, 1, NULL) == ERR_OK);
    }
    buf_append_le64(ret, 0);
    buf_append(ret, bytes_of(zeros, (512 - ret->size % 512) % 512));
    uint8_t digest[ARCHIVE_DIGEST_SIZE];
    SHA256(ret->data, ret->size, digest);
    buf_append(ret, bytes_of(digest, sizeof digest));
}

/* Moves the iterator as choice says. Rows have the odd keys below 128, so a seek can hit a row, a
 * gap, or the end. */
static void step(struct backend_iterator *iterator, uint8_t choice)
{
    if (choice == UINT8_MAX)
        iterator->ops->seek_last(iterator);
    else if (choice < 130 || !iterator->ops->valid(iterator))
        iterator->ops->seek(iterator, bytes_of((uint8_t[]){'v', choice % 130}, 2));
    else
        (choice % 2 ? iterator->ops->next : iterator->ops->previous)(iterator);
}

static void compare_with_model(struct bytes data)
{
    struct buf backup = {0};
    struct archive_summary summary;
    struct backend *model = backend_memory_lone(), *archive = NULL;
    make_backup(data, model, &backup);
    CHECK(archive_open_backend(open_copy(&backup), &archive, &summary, NULL) == ERR_OK);
    struct backend_iterator *wanted = model->ops->iterator_new(model, NULL);
    struct backend_iterator *got = archive->ops->iterator_new(archive, NULL);
    for (size_t i = 0; i < data.size; i++) {
        step(wanted, data.data[i]);
        step(got, data.data[i]);
        CHECK(got->ops->valid(got) == wanted->ops->valid(wanted));
        if (!got->ops->valid(got))
            continue;
        CHECK(bytes_equal(got->ops->key(got), wanted->ops->key(wanted)));
        CHECK(bytes_equal(got->ops->value(got), wanted->ops->value(wanted)));
    }
    CHECK(got->ops->status(got, NULL) == ERR_OK);
    wanted->ops->free(wanted);
    got->ops->free(got);
    backend_close(model);
    backend_close(archive);
    buf_release(&backup);
}

/* A name with one other byte is refused, or means something else. */
static void change_name(size_t place, uint8_t byte)
{
    const struct backup_name name = {.cluster_id = 0xc0, .number = 7, .time = 1795000000};
    struct backup_name parsed;
    char *text = backup_name_format(&name), *at = text + place % strlen(text);
    bool is_same = *at == (char)byte;
    *at = (char)byte;
    CHECK(is_same == (backup_name_parse(text, &parsed) && parsed.cluster_id == name.cluster_id &&
                      parsed.number == name.number && parsed.time == name.time &&
                      !parsed.has_history && !parsed.is_stale));
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_bytes(bytes_of(data, size));
    if (size % 32 == 31) /* it is slow */
        compare_with_model(bytes_of(data, size < 256 ? size : 256));
    if (size >= 2)
        change_name(data[0], data[1]);
    return 0;
}
