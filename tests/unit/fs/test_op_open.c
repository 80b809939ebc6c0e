/* What a program finds when it opens or looks up a file that others of this host have open. */
#include "tests/unit/fs/op_file_fixture.h"

#include "fs/open/handles.h"
#include "fs/tree/fs.h"

/* Makes /f on another host and opens it here with flags, without a look at its size. */
static struct sim_file opened(struct sim_mount *mount, int flags)
{
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", flags, P1, &file), 0);
    return file;
}

/* While a program reads a version, its node stays at that version, and a LOOKUP gets another
 * node. A write-only handle does not hold its node back. */
static void test_readers_alone_keep_a_version(void **state)
{
    struct sim_mount *mount = *state;
    uint64_t node;
    struct sim_file file = opened(mount, O_WRONLY);
    kv_direct_other_put(&mount->direct, "/f", "newer");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
    assert_int_equal(node, file.node);
    sim_release(mount, &file);

    file = opened(mount, O_RDONLY);
    kv_direct_other_put(&mount->direct, "/f", "newer");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
    assert_int_not_equal(node, file.node);
    assert_reads(mount, &file, "old");
    sim_release(mount, &file);
}

/* wait(); stat(): a rewrite is seen by nobody until it is saved, so a LOOKUP after RELEASE waits
 * for that. */
static void test_a_released_rewrite_is_awaited(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = opened(mount, O_WRONLY | O_TRUNC);
    assert_int_equal(sim_write(mount, &file, 0, "rewritten"), 0);
    assert_int_equal(sim_flush(mount, &file, P2), 0);
    mount->direct.hold_writes = true;
    sim_release(mount, &file);
    struct kernel_request request = {
        .kind = KERNEL_LOOKUP, .node = NODE_ROOT, .pid = P2, .name = BYTES_LITERAL("f")};
    struct sim_call *call = sim_mount_send(mount, &request);
    sim_mount_settle(mount);
    assert_false(call->answered);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_int_equal(mount->attr.st_size, 9);
}

/* A name that is not saved yet has no version that a rewrite could leave to others: all see it
 * empty at once. */
static void test_a_pending_name_is_emptied_for_all(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file, other;
    assert_int_equal(sim_open_path(mount, "new", O_RDWR | O_CREAT, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "first"), 0);
    assert_int_equal(sim_open_path(mount, "new", O_WRONLY | O_TRUNC, P2, &other), 0);
    assert_reads(mount, &file, "");
    assert_int_equal(sim_write(mount, &other, 0, "2"), 0);
    assert_reads(mount, &file, "2");
    assert_int_equal(sim_close(mount, &other), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/new", "2");
}

/* A log that was there before is saved while its writer goes on, like a new one. */
static void test_appends_to_an_old_file_are_saved(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = opened(mount, O_WRONLY | O_APPEND);
    assert_int_equal(sim_write(mount, &file, 3, " line"), 0);
    assert_value(mount, "/f", "old");
    sim_mount_expire_timers(mount);
    assert_value(mount, "/f", "old line");
    assert_int_equal(sim_close(mount, &file), 0);
}

/* A thread gets ESTALE only once, because the kernel retries only once. When the table of such
 * threads is full, only an old entry gives way to a new one. */
static void test_estale_is_remembered_for_a_while(void **state)
{
    struct sim_mount *mount = *state;
    struct handles *handles = mount->fs->handles;
    for (pid_t thread = 1; thread <= ESTALE_THREADS_MAX; thread++)
        assert_true(estale_may_answer(handles, thread));
    assert_false(estale_may_answer(handles, 1));
    assert_false(estale_may_answer(handles, ESTALE_THREADS_MAX + 1));
    handles->estale[0].at_ms -= 60000;
    assert_true(estale_may_answer(handles, ESTALE_THREADS_MAX + 1));
    assert_false(estale_may_answer(handles, ESTALE_THREADS_MAX + 2));
    assert_false(estale_may_answer(handles, 2));
    assert_int_equal(handles->estale_count, ESTALE_THREADS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_MOUNT(test_readers_alone_keep_a_version),
        WITH_MOUNT(test_a_released_rewrite_is_awaited),
        WITH_MOUNT(test_a_pending_name_is_emptied_for_all),
        WITH_MOUNT(test_appends_to_an_old_file_are_saved),
        WITH_MOUNT(test_estale_is_remembered_for_a_while),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
