/* Damages the files of a LevelDB store. A check must find the damage (mvcc/home/table_check.h), and
 * a read must not miss a row because of it (mvcc/backend/table_fault.h). */
#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#include "mvcc/backend/findings.h"
#include "mvcc/backend/table_fault.h"
#include "mvcc/home/home.h"
#include "mvcc/home/home_files.h"
#include "mvcc/home/table_check.h"
#include "proto/base/mem.h"
#include "tests/test.h"

/* A LevelDB table ends with four varints, padding, and a magic number of 8 bytes. Each block
 * before that ends with a byte for its compression and a checksum of 4 bytes. */
#define FOOTER_SIZE 48

struct rig {
    char *folder;
    struct home *home;
    struct backend *backend;
};

/* Long, similar keys, so that the index is compressed. */
static void add_table(struct rig *rig, int count)
{
    static const char value[300];
    for (int i = 0; i < count; i++) {
        char *key = mem_xformat("k/some/folder/with/a/long/name/%06d", i);
        struct backend_op op = {bytes_of_text(key), bytes_of(value, sizeof value), false};
        assert_ok(rig->backend->ops->write(rig->backend, &op, 1, NULL));
        free(key);
    }
    assert_ok(rig->backend->ops->flush(rig->backend, NULL));
}

static int set_up(void **state)
{
    struct rig *rig = *state = mem_xzalloc(sizeof *rig);
    rig->folder = test_folder_new();
    assert_ok(home_leveldb_new(rig->folder, &rig->home, NULL));
    assert_ok(home_open(rig->home, true, &rig->backend, NULL));
    add_table(rig, 100);
    return 0;
}

static int tear_down(void **state)
{
    struct rig *rig = *state;
    backend_close(rig->backend);
    home_leveldb_free(rig->home);
    test_folder_remove(rig->folder);
    free(rig);
    return 0;
}

/* Returns the path of the first such file of the store, and reads it. */
static char *read_file(const struct rig *rig, const char *name, struct buf *ret)
{
    glob_t found;
    char *pattern = mem_xformat("%s/store/%s", rig->folder, name);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    char *path = mem_xstrdup(found.gl_pathv[0]);
    globfree(&found);
    free(pattern);
    assert_ok(files_read(path, ret, NULL));
    return path;
}

static void write_byte(const char *path, size_t offset, uint8_t byte)
{
    int fd = open(path, O_WRONLY);
    assert_int_equal(pwrite(fd, &byte, 1, (off_t)offset), 1);
    close(fd);
}

static size_t count_damaged_tables(struct rig *rig)
{
    struct home_check check = {0};
    size_t count = 0;
    while (!check.is_done) {
        enum err_code code = home_check_step(rig->home, rig->backend, &check, NULL);
        assert_true(code == ERR_OK || code == ERR_CORRUPT);
        count += code == ERR_CORRUPT;
    }
    return count;
}

static void each_changed_byte_is_found(void **state)
{
    struct buf table = {0};
    free(read_file(*state, "*.ldb", &table));
    assert_ok(table_check(buf_bytes(&table), NULL));
    struct cursor footer = cursor_of(bytes_skip(buf_bytes(&table), table.size - FOOTER_SIZE));
    for (int i = 0; i < 4; i++)
        (void)cursor_varint(&footer);
    assert_int_equal(table.data[table.size - FOOTER_SIZE - 5], 1); /* the index is compressed */
    for (size_t i = 0; i < table.size; i++) {
        bool is_padding = i >= table.size - footer.rest.size && i < table.size - 8;
        table.data[i] ^= (uint8_t)(1 << i % 8);
        assert_int_equal(table_check(buf_bytes(&table), NULL), is_padding ? ERR_OK : ERR_CORRUPT);
        table.data[i] ^= (uint8_t)(1 << i % 8);
        assert_err(table_check(bytes_of(table.data, i), NULL), CORRUPT);
    }
    buf_release(&table);
}

static void a_check_sees_what_the_cache_hides(void **state)
{
    struct rig *rig = *state;
    struct buf table = {0}, value = {0};
    struct bytes key = BYTES_LITERAL("k/some/folder/with/a/long/name/000000");
    char *path = read_file(rig, "*.ldb", &table);
    assert_ok(rig->backend->ops->get(rig->backend, NULL, key, &value, NULL));
    assert_int_equal(count_damaged_tables(rig), 0);
    write_byte(path, 10, table.data[10] ^ 1);
    assert_int_equal(count_damaged_tables(rig), 1);

    backend_close(rig->backend);
    assert_ok(home_open(rig->home, false, &rig->backend, NULL));
    assert_false(findings_explain(rig->backend->findings, ERR_CORRUPT));
    assert_err(rig->backend->ops->get(rig->backend, NULL, key, &value, NULL), CORRUPT);
    assert_true(findings_explain(rig->backend->findings, ERR_CORRUPT));
    assert_int_equal(unlink(path), 0);
    assert_int_equal(count_damaged_tables(rig), 1);
    buf_release(&table);
    buf_release(&value);
    free(path);
}

/* LevelDB verifies its filter and index only when it opens a table. */
static void damage_in_an_open_table_hides_no_row(void **state)
{
    struct rig *rig = *state;
    struct buf table = {0}, value = {0};
    struct bytes key = BYTES_LITERAL("k/some/folder/with/a/long/name/000099");
    char *path = read_file(rig, "*.ldb", &table);
    table_fault_catch();
    assert_true(table.size < 4096); /* so the data blocks are in the copied page, too */
    for (size_t i = 0; i < table.size; i++) {
        write_byte(path, i, (uint8_t)~table.data[i]);
        assert_ok(rig->backend->ops->get(rig->backend, NULL, key, &value, NULL));
        write_byte(path, i, table.data[i]);
    }
    assert_int_equal(truncate(path, 0), 0);
    assert_ok(rig->backend->ops->get(rig->backend, NULL, key, &value, NULL));
    buf_release(&table);
    buf_release(&value);
    free(path);
}

/* LevelDB would take the record for unfinished, and delete the table that it names. */
static void a_wrong_size_in_the_manifest_costs_no_table(void **state)
{
    struct rig *rig = *state;
    struct buf manifest = {0}, table = {0};
    char *path = read_file(rig, "MANIFEST-*", &manifest);
    size_t last = 0;
    /* Finds the last record. A header has 7 bytes, with the size in bytes 4 and 5. All sizes
     * here are below 256, so setting byte 5 makes the record reach beyond the file. */
    for (size_t at = 0; at < manifest.size; at += 7 + (size_t)manifest.data[at + 4])
        last = at;
    write_byte(path, last + 5, 1);
    assert_int_equal(count_damaged_tables(rig), 1);
    backend_close(rig->backend);
    rig->backend = NULL;
    assert_err(home_open(rig->home, false, &rig->backend, NULL), CORRUPT);
    free(read_file(rig, "*.ldb", &table));
    buf_release(&manifest);
    buf_release(&table);
    free(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_changed_byte_is_found, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_check_sees_what_the_cache_hides, set_up, tear_down),
        cmocka_unit_test_setup_teardown(damage_in_an_open_table_hides_no_row, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_wrong_size_in_the_manifest_costs_no_table, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
