/* The author that a mount gives each of its changes. */
#include <sys/file.h>

#include "proto/author.h"
#include "tests/unit/fs/history/fixture.h"

/* Intercepts the requests from the mount to the store, and its lookups of processes. A test sets
 * gone, and reads the counters. */
static struct {
    struct kv_ops ops;
    void (*submit)(struct kv *kv, struct kv_request *request); /* the original function */
    struct author last;        /* of the last request that had one */
    unsigned named, anonymous; /* writes with and without an author */
    unsigned lookups;          /* calls of describe */
    pid_t gone;                /* a process that has ended, so its program is unknown */
} spy;

/* Replaces the lookup in /proc. The program is the number of the process: "1" for P1. */
static struct author describe(pid_t thread, uid_t uid, bool may_resolve)
{
    (void)may_resolve;
    struct author author = {.has_uid = true, .uid = uid};
    spy.lookups++;
    if (thread != spy.gone)
        snprintf(author.program, sizeof(author.program), "%d", thread / 100 % 10);
    return author;
}

static void spy_on(struct kv *kv, struct kv_request *request)
{
    if (request->author) {
        spy.last = *request->author;
        spy.named++;
    } else if (request->kind == KV_TXN || request->kind == KV_HISTORY_CHANGE) {
        spy.anonymous++;
    }
    spy.submit(kv, request);
}

static int setup_spy(void **state)
{
    setup_files(state);
    struct sim_mount *mount = *state;
    memset(&spy, 0, sizeof(spy));
    spy.ops = *mount->direct.kv.ops;
    spy.submit = spy.ops.submit;
    spy.ops.submit = spy_on;
    mount->direct.kv.ops = &spy.ops;
    mount->fs->hooks.author_of = describe;
    return 0;
}

/* Asserts that there was one change with an author since the last call. */
static void assert_author(const char *program, uid_t uid)
{
    assert_int_equal(spy.named, 1);
    assert_string_equal(spy.last.program, program);
    assert_int_equal(spy.last.uid, uid);
    spy.named = 0;
}

static void test_changes_of_names_and_attributes(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "");
    const uint64_t file = node_at(mount, "f"), snapshots = node_at(mount, ".snapshot");
    const struct bytes name = BYTES_LITERAL("a"), other = BYTES_LITERAL("b");
    const struct bytes xattr = BYTES_LITERAL("user.a");
    struct kernel_request requests[] = {
        {.kind = KERNEL_MKDIR, .node = NODE_ROOT, .name = name},
        {.kind = KERNEL_RMDIR, .node = NODE_ROOT, .name = name},
        {.kind = KERNEL_SYMLINK, .node = NODE_ROOT, .name = name, .data = other},
        {.kind = KERNEL_RENAME,
         .node = NODE_ROOT,
         .name = name,
         .new_parent = NODE_ROOT,
         .new_name = other},
        {.kind = KERNEL_UNLINK, .node = NODE_ROOT, .name = other},
        {.kind = KERNEL_MKNOD, .node = NODE_ROOT, .name = other, .mode = S_IFIFO},
        {.kind = KERNEL_SETATTR, .node = file, .set = KERNEL_SET_MODE},
        {.kind = KERNEL_SETATTR, .node = file, .set = KERNEL_SET_SIZE, .attr.st_size = 3},
        {.kind = KERNEL_SETXATTR, .node = file, .name = xattr, .data = other},
        {.kind = KERNEL_REMOVEXATTR, .node = file, .name = xattr},
        {.kind = KERNEL_LINK, .node = file, .new_parent = NODE_ROOT, .new_name = name},
        {.kind = KERNEL_MKDIR, .node = snapshots, .name = name},
        {.kind = KERNEL_RMDIR, .node = snapshots, .name = name}};
    for (size_t i = 0; i < ARRAY_COUNT(requests); i++) {
        requests[i].pid = i % 2 ? P2 : P3;
        assert_int_equal(send_as(mount, ROOT, requests[i], NULL), 0);
        assert_author(i % 2 ? "2" : "3", ROOT);
    }
    assert_int_equal(spy.anonymous, 0);
    assert_int_equal(spy.lookups, ARRAY_COUNT(requests));
}

/* As in `sudo cat >f`. */
static void test_the_writer_replaces_the_opener(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    for (int round = 0; round < 2; round++) {
        assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_CREAT | O_TRUNC, P1, &file), 0);
        struct sim_file inherited = file;
        inherited.pid = P2;
        mount->is_root = true;
        spy.lookups = 0;
        for (int i = 0; i < 5; i++)
            assert_int_equal(sim_write(mount, &inherited, i, "x"), 0);
        mount->is_root = false;
        assert_int_equal(sim_close(mount, &file), 0);
        assert_author("2", ROOT);
        assert_int_equal(spy.lookups, 1);
    }
}

static void test_saves_after_the_process_has_ended(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &file), 0);
    spy.gone = P1;
    sim_release(mount, &file);
    sim_mount_settle(mount);
    assert_value(mount, "/f", "");
    assert_author("1", OWNER);

    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_APPEND, P2, &file), 0);
    for (file.pid = P2; file.pid <= P3; file.pid += P3 - P2) {
        assert_int_equal(sim_write(mount, &file, 0, "line\n"), 0);
        spy.gone = file.pid;
        pass_time(mount);
        assert_author(file.pid == P2 ? "2" : "3", OWNER);
    }
    sim_release(mount, &file);
}

static void test_mapped_pages_belong_to_the_opener(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P2, &file), 0);
    struct kernel_request request = {.kind = KERNEL_READ,
                                     .node = file.node,
                                     .handle = file.handle,
                                     .has_handle = true,
                                     .size = 4096};
    assert_int_equal(send_as(mount, ROOT, request, NULL), 0);
    request.kind = KERNEL_WRITE;
    request.is_page = true;
    request.data = BYTES_LITERAL("new");
    assert_int_equal(send_as(mount, ROOT, request, NULL), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_author("2", OWNER);
}

static void test_locks_and_pieces_have_no_author(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    static char block[128 * KIB + 1];
    mount->direct.status.alone = false; /* else locks are not stored */
    memset(block, 'x', sizeof(block) - 1);
    kv_direct_other_put(&mount->direct, "/f", "");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &file), 0);
    const struct kernel_request lock = {.kind = KERNEL_FLOCK,
                                        .node = file.node,
                                        .handle = file.handle,
                                        .has_handle = true,
                                        .lock_owner = P1,
                                        .lock_op = LOCK_EX};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &lock)), 0);
    assert_true(spy.anonymous > 0);
    spy.anonymous = 0;
    for (off_t offset = 0; offset < 3 * MIB; offset += 128 * KIB)
        assert_int_equal(sim_write(mount, &file, offset, block), 0);
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_true(spy.anonymous > 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_author("1", OWNER);
}

#define WITH_SPY(test) cmocka_unit_test_setup_teardown(test, setup_spy, teardown_files)

int main(void)
{
    const struct CMUnitTest tests[] = {WITH_SPY(test_changes_of_names_and_attributes),
                                       WITH_SPY(test_the_writer_replaces_the_opener),
                                       WITH_SPY(test_saves_after_the_process_has_ended),
                                       WITH_SPY(test_mapped_pages_belong_to_the_opener),
                                       WITH_SPY(test_locks_and_pieces_have_no_author)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
