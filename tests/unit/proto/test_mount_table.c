/* proto/base/mount_table.c. The tables are text, so none of their mount points exists. */
#include "proto/base/mount_table.h"

#include <sys/sysmacros.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "tests/test.h"

static struct mount_table parse(const char *text)
{
    struct mount_table table;
    char *copy = mem_xstrdup(text);
    assert_true(mount_table_take_file(fmemopen(copy, strlen(copy), "r"), &table));
    free(copy);
    return table;
}

static void test_fields(void **state)
{
    (void)state;
    struct mount_table table = parse("1 0 259:70000 / / rw - ext4 /dev/sda rw\n"
                                     "2 1 0:40 /sub /a rw shared:1 master:2 unbindable - "
                                     "fuse.concordfs concordfs:/app/ rw,user_id=0\n"
                                     "3 1 0:41 / /b rw shared:3 - fuse concordfs:/ rw\n"
                                     "4 1 0:42 / /c rw - fuse.concordfs other rw\n"
                                     "5 1 0:43 / /d rw - fuse.concordfs2 concordfs:/ rw\n"
                                     "6 1 0:44 / /e rw - tmpfs  rw");
    const struct mount_entry *entries = table.entries;
    assert_int_equal(table.count, 6);
    assert_int_equal(entries[0].device, makedev(259, 70000));
    assert_int_equal(entries[1].id, 2);
    assert_int_equal(entries[1].parent_id, 1);
    assert_string_equal(entries[1].root, "/sub");
    assert_string_equal(entries[1].mountpoint, "/a");
    /* concordfs is recognized by its type, or by its source under the type "fuse". Entry 1 is a
     * bind mount of a subfolder, and so is not a root. */
    const char *prefixes[] = {"none", "/app/", "/", "/", "none", "none"};
    for (size_t i = 0; i < table.count; i++) {
        assert_string_equal(entries[i].prefix ? entries[i].prefix : "none", prefixes[i]);
        assert_int_equal(entries[i].has_our_type, i == 1 || i == 3);
        assert_int_equal(mount_entry_is_our_root(&entries[i]), i == 2 || i == 3);
    }
    mount_table_release(&table);
}

/* The kernel writes special characters as a backslash and three octal digits. Other backslashes
 * stay. */
static void test_escapes(void **state)
{
    (void)state;
    struct mount_table table = parse("1 0 0:1 /r\\040s /a\\040-\\040b\\011\\012\\134040 rw - "
                                     "fuse.concordfs concordfs:/p\\043 rw\n"
                                     "2 0 0:2 / /\\08\\04\\ rw - tmpfs none rw\n");
    assert_int_equal(table.count, 2);
    assert_string_equal(table.entries[0].root, "/r s");
    assert_string_equal(table.entries[0].mountpoint, "/a - b\t\n\\040");
    assert_string_equal(table.entries[0].prefix, "/p#");
    assert_string_equal(table.entries[1].mountpoint, "/\\08\\04\\");
    mount_table_release(&table);
}

static void test_long_lines_and_tables(void **state)
{
    (void)state;
    struct buf text = {0};
    buf_append_format(&text, "1 0 0:1 / /%0*d rw - overlay none %0*d\n", 70000, 0, 70000, 0);
    for (int id = 2; id <= 500; id++)
        buf_append_format(&text, "%d 1 0:%d / /%d rw - tmpfs none rw\n", id, id, id);
    buf_append_u8(&text, 0);
    struct mount_table table = parse((const char *)text.data);
    assert_int_equal(table.count, 500);
    assert_int_equal(strlen(table.entries[0].mountpoint), 70001);
    assert_string_equal(table.entries[499].mountpoint, "/500");
    mount_table_release(&table);
    buf_release(&text);
}

static void test_malformed_lines(void **state)
{
    (void)state;
    struct mount_table table = parse("\n"
                                     "1 0 0:1\n"
                                     "2 0 0:2 / /short\n"
                                     "3 0 0:3 / /no-separator rw tmpfs none rw\n"
                                     "4 0 0:4 / /no-source rw - tmpfs\n"
                                     "5 0 5 / /no-minor rw - tmpfs none rw\n"
                                     "6 0 0:6 / /valid rw - tmpfs none rw\n"
                                     "7 0 0:7 / /cut rw -");
    assert_int_equal(table.count, 1);
    assert_string_equal(table.entries[0].mountpoint, "/valid");
    mount_table_release(&table);
}

/* Mount 5 lies on top of mount 3, and so also hides mount 4. */
static void test_stacked_mounts(void **state)
{
    (void)state;
    struct mount_table table = parse("1 1 8:1 / / rw - ext4 /dev/sda rw\n"
                                     "2 1 0:2 /sub /bound rw - fuse.concordfs concordfs:/ rw\n"
                                     "3 1 0:2 / /a rw - fuse.concordfs concordfs:/ rw\n"
                                     "4 3 0:4 / /a/covered rw - tmpfs none rw\n"
                                     "5 3 0:5 / /a rw - tmpfs none rw\n"
                                     "6 5 0:6 / /a/b rw - tmpfs none rw\n");
    assert_int_equal(table.count, 6);
    assert_int_equal(mount_table_find(&table, "/")->id, 1);
    assert_int_equal(mount_table_find(&table, "/ab")->id, 1);
    assert_int_equal(mount_table_find(&table, "/a")->id, 5);
    assert_int_equal(mount_table_find(&table, "/a/covered/file")->id, 5);
    assert_int_equal(mount_table_find(&table, "/a/b/file")->id, 6);
    assert_int_equal(mount_table_find_root(&table, makedev(0, 2))->id, 3);
    assert_null(mount_table_find_root(&table, makedev(0, 5)));
    mount_table_release(&table);
}

/* As before Linux 6.5, mount 3 has replaced the dead mount 2. Mount 5 is only a bind mount of 4. */
static void test_replaced_mounts(void **state)
{
    (void)state;
    struct mount_table table = parse("1 1 8:1 / / rw - ext4 /dev/sda rw\n"
                                     "2 1 0:2 / /a rw - fuse.concordfs concordfs:/ rw\n"
                                     "3 2 0:3 / /a rw - fuse.concordfs concordfs:/ rw\n"
                                     "4 1 0:4 / /b rw - fuse.concordfs concordfs:/ rw\n"
                                     "5 4 0:4 / /b rw - fuse.concordfs concordfs:/ rw\n"
                                     "6 1 0:6 / /c rw - tmpfs none rw\n"
                                     "7 6 0:7 / /c rw - fuse.concordfs concordfs:/ rw\n"
                                     "8 7 0:8 / /c rw - tmpfs none rw\n");
    assert_int_equal(table.count, 8);
    for (size_t i = 0; i < table.count; i++)
        for (unsigned minor = 2; minor <= 7; minor++)
            assert_int_equal(mount_table_is_replaced(&table, &table.entries[i], makedev(0, minor)),
                             table.entries[i].id == 2 && minor == 3);
    mount_table_release(&table);
}

static void test_proc(void **state)
{
    (void)state;
    struct mount_table table;
    assert_true(mount_table_read(&table));
    assert_non_null(mount_table_find(&table, "/proc/self"));
    mount_table_release(&table);
    assert_true(mount_table_take_file(mount_table_open(getpid()), &table));
    assert_non_null(mount_table_find(&table, "/proc/self"));
    mount_table_release(&table);
    assert_false(mount_table_take_file(mount_table_open(INT32_MAX), &table));
    assert_null(mount_table_find(&table, "/"));
}

static void test_path_below(void **state)
{
    (void)state;
    assert_string_equal(path_below("/a/b", "/a"), "/b");
    assert_string_equal(path_below("/a", "/a"), "");
    assert_string_equal(path_below("/a", "/"), "/a");
    assert_string_equal(path_below("/", "/"), "");
    assert_null(path_below("/ab", "/a"));
    assert_null(path_below("/a", "/a/b"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fields),
        cmocka_unit_test(test_escapes),
        cmocka_unit_test(test_long_lines_and_tables),
        cmocka_unit_test(test_malformed_lines),
        cmocka_unit_test(test_stacked_mounts),
        cmocka_unit_test(test_replaced_mounts),
        cmocka_unit_test(test_proc),
        cmocka_unit_test(test_path_below),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
