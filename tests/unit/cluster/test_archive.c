/* cluster/member/backup/archive.c: a backup is the same, wherever its chunks end. */
#include "cluster/member/backup/archive.h"

#include "mvcc/backend/values.h"
#include "mvcc/index/index.h"
#include "proto/base/mem.h"
#include "tests/unit/history/fixture.h"

#define LARGE (VALUE_INLINE_MAX + 1)

/* Returns the place of a renamed value, which is followed by the row of its owners. */
static struct revision fill(struct tree *tree)
{
    /* A backup needs this row, but leaves it out. */
    struct backend_op configuration = {.key = B(META_CONFIGURATION)};
    assert_ok(tree->backend->ops->write(tree->backend, &configuration, 1, NULL));
    assert_ok(put_file(tree, "/d/small", B("1")));
    assert_ok(announce(tree, newest(tree)));
    assert_ok(put_file(tree, "/d/part", filled(2, LARGE)));
    struct revision renamed = {newest(tree), 0};
    assert_ok(move(tree, "/d/part", "/d/renamed", false));
    return renamed;
}

/* Appends chunks of size bytes to ret, up to the end or an error. */
static enum err_code write_chunks(struct archive_writer *writer, size_t size, struct buf *ret)
{
    enum err_code code = ERR_OK;
    for (uint64_t left = 1; !code && left;)
        code = archive_write(writer, size, ret, &left, NULL);
    return code;
}

static struct buf backup_of(struct tree *tree, size_t size)
{
    struct buf backup = {0};
    struct archive_writer *writer = archive_writer_new(tree->backend);
    assert_ok(write_chunks(writer, size, &backup));
    archive_writer_free(writer);
    return backup;
}

static void a_chunk_can_end_at_each_row(void **state)
{
    struct tree *tree = *state;
    fill(tree);
    assert_ok(move(tree, "/d/small", "/d/link", true));
    assert_ok(put_large(tree, "/d/chunked", filled(3, LARGE)));
    pin(tree, "/d", "keep");
    struct buf whole = backup_of(tree, MIB);
    for (size_t size = 1; size < 2 * whole.size; size *= 2) {
        struct buf chunked = backup_of(tree, size);
        assert_bytes_equal(buf_bytes(&chunked), buf_bytes(&whole));
        buf_release(&chunked);
    }
    buf_release(&whole);
}

static void damage_first_value(const struct tree *tree)
{
    char *path = mem_xformat("%s/000001.val", tree->folder);
    FILE *file = fopen(path, "r+");
    assert_non_null(file);
    assert_int_equal(fputc('!', file), '!');
    assert_int_equal(fclose(file), 0);
    free(path);
}

static void a_backup_continues_behind_a_repaired_value(void **state)
{
    struct tree *tree = tree_new_leveldb();
    uint8_t key[VALUE_ROW_SIZE];
    (void)state;
    values_enable(tree->backend);
    struct backend_op row = {.key = index_value_row(key, fill(tree)), .value = filled(2, LARGE)};
    struct buf whole = backup_of(tree, MIB), chunked = {0};
    damage_first_value(tree);
    struct archive_writer *writer = archive_writer_new(tree->backend);
    for (int attempt = 0; attempt < 2; attempt++)
        assert_err(write_chunks(writer, 1, &chunked), CORRUPT);
    assert_ok(tree->backend->ops->repair(tree->backend, &row, 1, NULL));
    assert_ok(write_chunks(writer, 1, &chunked));
    assert_bytes_equal(buf_bytes(&chunked), buf_bytes(&whole));
    archive_writer_free(writer);
    buf_release(&chunked);
    buf_release(&whole);
    tree_free(tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_chunk_can_end_at_each_row),
        cmocka_unit_test(a_backup_continues_behind_a_repaired_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
