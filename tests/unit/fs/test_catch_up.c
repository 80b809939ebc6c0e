/* When an open handle moves on to a newer version of its file, in a cluster without generations. */
#include "tests/unit/fs/op_file_fixture.h"

#include "fs/open/handles.h"

/* Opens "f" and reads it to the end, as `tail -f` does. */
static struct sim_file opened_at_end(struct sim_mount *mount, const char *content)
{
    struct sim_file file;
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, P1, &file), 0);
    assert_reads(mount, &file, content);
    return file;
}

/* Saves "f" as another host, and makes the mount notice at once: it caches the store's revision
 * for 50 ms. */
static void other_put(struct sim_mount *mount, const char *value)
{
    kv_direct_other_put(&mount->direct, "/f", value);
    mount->fs->status_ms = 0;
}

static void assert_read_at(struct sim_mount *mount, const struct sim_file *file, off_t offset,
                           const char *expected)
{
    assert_int_equal(sim_read(mount, file, offset, 1000), 0);
    assert_true(sim_data_is(mount, expected));
}

/* Requests the size, and dates that back by more than FOLLOWS_MS. A reader that is at the end
 * then follows the file, as `tail -f` does (fs/open/catch_up.h). */
static void wait_at_end(struct sim_mount *mount, const struct sim_file *file)
{
    assert_int_equal(sim_getattr(mount, file->node, P1), 0);
    struct handle *handle = handle_by_id(mount->fs->handles, file->handle);
    if (handle->asks_since_ms)
        handle->asks_since_ms -= 1001;
}

static void test_appends_are_read_on(void **state)
{
    struct sim_mount *mount = *state;
    other_put(mount, "one\n");
    struct sim_file file = opened_at_end(mount, "one\n");
    assert_read_at(mount, &file, 4, "");
    other_put(mount, "one\ntwo\n");
    assert_read_at(mount, &file, 4, "two\n"); /* busybox tail reads */
    other_put(mount, "one\ntwo\nthree\n");
    assert_int_equal(sim_getattr(mount, file.node, P1), 0); /* coreutils tail asks for the size */
    assert_int_equal(mount->attr.st_size, 14);
    assert_read_at(mount, &file, 8, "three\n");
    sim_release(mount, &file);
}

/* A rewritten file is another text: a reader in the middle keeps its own, size included. */
static void test_a_rewrite_is_not_read_on(void **state)
{
    struct sim_mount *mount = *state;
    other_put(mount, "0123456789");
    struct sim_file file = opened_at_end(mount, "0123456789");
    other_put(mount, "another text");
    assert_read_at(mount, &file, 10, "");
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_int_equal(mount->attr.st_size, 10);
    assert_read_at(mount, &file, 5, "56789");
    sim_release(mount, &file);
}

/* The kernel asks for the attributes of a new file at once. What another host has written there by
 * then is no reason to write over it. */
static void test_maker_does_not_move(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_create(mount, "new", O_WRONLY | O_CREAT | O_EXCL, 0644, P1, &file), 0);
    kv_direct_other_put(&mount->direct, "/new", "another host's");
    mount->fs->status_ms = 0;
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), -ESTALE);
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    assert_value(mount, "/new", "another host's");
}

/* `tail -F` over logrotate's copytruncate. It reads exactly what is there, and may never read
 * beyond. */
static void test_who_waits_at_the_end_follows(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    other_put(mount, "0123456789");
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, P1, &file), 0);
    assert_int_equal(sim_read(mount, &file, 0, 10), 0);
    wait_at_end(mount, &file);
    other_put(mount, "");
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_int_equal(mount->attr.st_size, 0);
    other_put(mount, "new\n");
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_int_equal(mount->attr.st_size, 4);
    assert_read_at(mount, &file, 0, "new\n");
    sim_release(mount, &file);
}

/* Two programs show the same version until each asks for more. */
static void test_each_reader_moves(void **state)
{
    struct sim_mount *mount = *state;
    other_put(mount, "one\n");
    struct sim_file first = opened_at_end(mount, "one\n"), second;
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, P2, &second), 0);
    assert_reads(mount, &second, "one\n");
    other_put(mount, "one\ntwo\n");
    assert_read_at(mount, &first, 4, "two\n");
    assert_read_at(mount, &second, 4, "two\n");
    sim_release(mount, &first);
    sim_release(mount, &second);
}

/* The end of an archive is often what was read last, months ago. */
static void test_who_does_not_ask_keeps_its_version(void **state)
{
    struct sim_mount *mount = *state;
    other_put(mount, "0123456789");
    struct sim_file file = opened_at_end(mount, "0123456789");
    other_put(mount, "a newer one");
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_read_at(mount, &file, 3, "3456789");
    sim_release(mount, &file);
}

/* An archive reader looks at the end first, then elsewhere, and may keep the file open for
 * months. */
static void test_an_archive_keeps_its_version(void **state)
{
    struct sim_mount *mount = *state;
    other_put(mount, "0123456789");
    struct sim_file file = opened_at_end(mount, "0123456789");
    wait_at_end(mount, &file);
    assert_int_equal(sim_read(mount, &file, 0, 5), 0);
    other_put(mount, "a newer one");
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_int_equal(mount->attr.st_size, 10);
    assert_read_at(mount, &file, 3, "3456789");
    sim_release(mount, &file);
}

static void test_a_lock_shows_the_newest(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    other_put(mount, "balance 1");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &file), 0);
    assert_reads(mount, &file, "balance 1");
    other_put(mount, "balance 2");
    assert_reads(mount, &file, "balance 1");
    struct kernel_request lock = {.kind = KERNEL_SETLK,
                                  .node = file.node,
                                  .has_handle = true,
                                  .handle = file.handle,
                                  .pid = P1,
                                  .lock_owner = 7,
                                  .lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_pid = P1}};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &lock)), 0);
    assert_reads(mount, &file, "balance 2");
    assert_int_equal(sim_write(mount, &file, 8, "3"), 0);
    lock.lock.l_type = F_UNLCK; /* publishes */
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &lock)), 0);
    assert_value(mount, "/f", "balance 3");
    sim_release(mount, &file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_MOUNT(test_appends_are_read_on),
        WITH_MOUNT(test_a_rewrite_is_not_read_on),
        WITH_MOUNT(test_maker_does_not_move),
        WITH_MOUNT(test_who_waits_at_the_end_follows),
        WITH_MOUNT(test_each_reader_moves),
        WITH_MOUNT(test_who_does_not_ask_keeps_its_version),
        WITH_MOUNT(test_an_archive_keeps_its_version),
        WITH_MOUNT(test_a_lock_shows_the_newest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
