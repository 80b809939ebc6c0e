/* .snapshot/@history, in which each file is a folder that lists its versions, the newest first. */
#include "fs/special/past_list.h"
#include "tests/unit/fs/history/fixture.h"

#define MANY (2 * PAST_LIST_PAGE + 10)

static struct listed listed;

/* Looks up the version of path at revision, with the results of walk. Only the revision in the
 * name counts, so the time is arbitrary. */
static int64_t version(struct sim_mount *mount, uid_t uid, const char *path, kv_rev revision)
{
    return walk(mount, uid, ".snapshot/@history/%s/2026-01-01T00:00:00Z_r%" PRId64, path, revision);
}

static void test_versions_of_a_deleted_file(void **state)
{
    struct sim_mount *mount = *state;
    /* "one" appears twice, because the chmod makes a version too. */
    static const char *const contents[] = {"three", "two", "one", "one"};
    kv_direct_other_put(&mount->direct, "/d/stays", "");
    kv_rev first = kv_direct_other_put(&mount->direct, "/d/f", "one");
    set_mode(mount, "d/f", 0664);
    kv_direct_other_put(&mount->direct, "/d/f", "two");
    kv_rev deleted = kv_direct_other_delete(&mount->direct, "/d/f");
    kv_direct_other_put(&mount->direct, "/d/f", "three");
    kv_direct_other_delete(&mount->direct, "/d/f");
    assert_int_equal(list(mount, OTHER, "d/.snapshot/@history/f", &listed), 4);
    for (size_t i = 0; i < listed.count; i++) {
        assert_true(walk(mount, OTHER, "d/.snapshot/%" PRId64 "/f", listed_revision(&listed, i)) >
                    0);
        const struct stat expected = mount->attr;
        int64_t node = walk(mount, OTHER, "d/.snapshot/@history/f/%s", listed.at[i].name);
        assert_memory_equal(&mount->attr, &expected, sizeof(expected));
        assert_int_equal(listed.at[i].entry.ino, expected.st_ino);
        assert_int_equal(listed.at[i].entry.mode, S_IFREG);
        assert_content(mount, OTHER, node, contents[i]);
    }
    assert_int_equal(version(mount, ROOT, "d/f", deleted), -ENOENT);
    assert_int_equal(version(mount, ROOT, "d/f", newest(mount) + 1), -ENOENT);
    assert_int_equal(version(mount, ROOT, "d", first), -ENOENT);
    assert_int_equal(walk(mount, ROOT, "d/.snapshot/@history/never"), -ENOENT);

    struct sim_file file;
    uint64_t node = (uint64_t)version(mount, ROOT, "d/f", first);
    assert_int_equal(sim_open(mount, node, O_WRONLY, P1, &file), -EROFS);
    node = node_at(mount, "d/.snapshot/@history");
    assert_int_equal(ask_name(mount, ROOT, KERNEL_MKDIR, node, "new"), -EROFS);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_UNLINK, node, "stays"), -EROFS);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_RMDIR, node, "stays"), -EROFS);
}

static void test_folders(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/sub/f", "deep");
    kv_rev odd = kv_direct_other_put(&mount->direct, "/d/2026-01-01T00:00:00Z_r2", "odd");
    assert_int_equal(list(mount, OTHER, ".snapshot/@history/d", &listed), 2);
    assert_string_equal(listed.at[1].name, "sub");
    node_at(mount, ".snapshot/@history/d/sub");
    assert_int_equal(listed.at[1].entry.ino, mount->attr.st_ino);
    assert_content(mount, OTHER, version(mount, OTHER, "d/2026-01-01T00:00:00Z_r2", odd), "odd");

    set_mode(mount, "d/sub", 0755);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_UNLINK, node_at(mount, "d/sub"), "f"), 0);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_RMDIR, node_at(mount, "d"), "sub"), 0);
    assert_int_equal(list(mount, OTHER, "d/.snapshot/@history", &listed), 1);
    assert_int_equal(list(mount, OTHER, "d/.snapshot/@history/sub", &listed), 0);
    assert_int_equal(list(mount, OTHER, "d/.snapshot/@history/sub/f", &listed), 1);
    assert_content(mount, OTHER, version(mount, OTHER, "d/sub/f", odd), "deep");
}

static void test_the_floor(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/gone", "");
    kv_direct_other_put(&mount->direct, "/f", "compacted");
    kv_direct_other_put(&mount->direct, "/f", "at the floor");
    kv_direct_other_put(&mount->direct, "/later", "old");
    kv_direct_other_delete(&mount->direct, "/gone");
    kv_rev floor = kv_direct_other_put(&mount->direct, "/other", "");
    kv_direct_other_put(&mount->direct, "/f", "new");
    kv_direct_other_delete(&mount->direct, "/later");
    kv_direct_announce_compaction(&mount->direct, floor);
    /* Before and after the compaction has deleted its rows. */
    for (int round = 0; round < 2; round++) {
        assert_int_equal(list(mount, OTHER, ".snapshot/@history/f", &listed), 2);
        assert_int_equal(listed_revision(&listed, 1), floor);
        assert_content(mount, OTHER, version(mount, OTHER, "f", floor), "at the floor");
        assert_int_equal(version(mount, OTHER, "f", floor - 1), -ENOENT);
        assert_int_equal(list(mount, OTHER, ".snapshot/@history/other", &listed), 1);
        assert_content(mount, OTHER, version(mount, OTHER, "later", floor), "old");
        assert_int_equal(walk(mount, ROOT, ".snapshot/@history/gone"), -ENOENT);
        kv_direct_walk(&mount->direct);
    }
}

static void test_pages(void **state)
{
    struct sim_mount *mount = *state;
    struct kernel_request request;
    kv_rev last = 0;
    for (int i = 0; i < MANY; i++)
        last = kv_direct_other_put(&mount->direct, "/f", "x");
    assert_int_equal(list(mount, ROOT, ".snapshot/@history/f", &listed), MANY);
    for (size_t i = 0; i < MANY; i++)
        assert_int_equal(listed_revision(&listed, i), last - (kv_rev)i);
    off_t early = listed.at[9].entry.next, late = listed.at[MANY - 6].entry.next;
    assert_int_equal(open_folder(mount, ROOT, node_at(mount, ".snapshot/@history/f"), &request), 0);
    request.offset = late;
    list_rest(mount, ROOT, request, &listed);
    assert_int_equal(listed.count, 5);
    request.offset = early;
    list_rest(mount, ROOT, request, &listed);
    assert_int_equal(listed.count, MANY - 10);
    kv_direct_compact(&mount->direct, last);
    list_rest(mount, ROOT, request, &listed);
    assert_int_equal(listed.count, 0);
    close_folder(mount, request);
}

static void test_permissions_of_files(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev then = kv_direct_other_put(&mount->direct, "/f", "secret");
    set_mode(mount, "f", 0600);
    /* Before and after the file is deleted. */
    for (int round = 0; round < 2; round++) {
        assert_int_equal(list(mount, OTHER, ".snapshot/@history/f", &listed), -EACCES);
        assert_int_equal(read_as(mount, OTHER, version(mount, OTHER, "f", then)), -EACCES);
        assert_int_equal(list(mount, OWNER, ".snapshot/@history/f", &listed), 2);
        assert_content(mount, OWNER, version(mount, OWNER, "f", then), "secret");
        kv_direct_other_delete(&mount->direct, "/f");
    }
    kv_rev now = kv_direct_other_put(&mount->direct, "/f", "public");
    assert_content(mount, OTHER, version(mount, OTHER, "f", now), "public");
    assert_int_equal(read_as(mount, OTHER, version(mount, OTHER, "f", then)), -EACCES);
}

static void test_permissions_of_folders(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev open = kv_direct_other_put(&mount->direct, "/d/f", "public");
    set_mode(mount, "d", 0700);
    kv_direct_other_put(&mount->direct, "/d/hidden", "");
    kv_direct_other_delete(&mount->direct, "/d/hidden");
    kv_rev closed = 0;
    for (int i = 0; i < MANY; i++)
        closed = kv_direct_other_put(&mount->direct, "/d/f", "secret");
    assert_int_equal(walk(mount, OTHER, ".snapshot/@history/d/f"), -EACCES);
    assert_int_equal(walk(mount, OTHER, ".snapshot/@history/d/never"), -EACCES);
    assert_int_equal(list(mount, OTHER, ".snapshot/@history/d", &listed), -EACCES);
    assert_int_equal(list(mount, OTHER, "d/.snapshot/@history", &listed), -EACCES);
    assert_int_equal(list(mount, OTHER, ".snapshot/@history/d/f", &listed), -EACCES);
    assert_int_equal(read_as(mount, OTHER, version(mount, ROOT, "d/f", open)), -EACCES);

    set_mode(mount, "d", 0755);
    assert_int_equal(walk(mount, OTHER, "d/.snapshot/@history/hidden"), -ENOENT);
    assert_true(walk(mount, OWNER, "d/.snapshot/@history/hidden") > 0);
    assert_int_equal(version(mount, OTHER, "d/f", closed), -EACCES);
    assert_int_equal(list(mount, OTHER, ".snapshot/@history/d/f", &listed), 1);
    assert_int_equal(listed_revision(&listed, 0), open);
}

int main(void)
{
    const struct CMUnitTest tests[] = {WITH_HISTORY(test_versions_of_a_deleted_file),
                                       WITH_HISTORY(test_folders),
                                       WITH_HISTORY(test_the_floor),
                                       WITH_HISTORY(test_pages),
                                       WITH_HISTORY(test_permissions_of_files),
                                       WITH_HISTORY(test_permissions_of_folders)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
