/* Lookups and listings that are served from memory, and the changes that end that. */
#include "fs/special/state_internal.h"
#include "tests/unit/fs/history/fixture.h"

/* The barrier of a pin is shared only briefly, in real time, so one of the tries must be fast. */
#define TRIES 100

static struct listed listed;

/* Returns the number of kv requests that a walk takes after a first one. */
static uint64_t requests_of_walk(struct sim_mount *mount, const char *path)
{
    node_at(mount, path);
    uint64_t before = mount->direct.requests;
    node_at(mount, path);
    return mount->direct.requests - before;
}

static void test_only_a_member_that_is_alone_skips_the_barrier(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/f", "1");
    assert_int_equal(requests_of_walk(mount, "d/f"), 0);
    mount->direct.status.alone = false;
    /* Each of the two LOOKUPs now waits for a barrier. */
    assert_int_equal(requests_of_walk(mount, "d/f"), 2);
    mount->fs->options.reads = FS_READS_LOCAL;
    assert_int_equal(requests_of_walk(mount, "d/f"), 0);
}

static void test_a_change_is_seen_at_once(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/f", "1");
    assert_content(mount, ROOT, walk(mount, ROOT, "d/f"), "1");
    assert_int_equal(list(mount, ROOT, "d", &listed), 1);
    kv_direct_other_put(&mount->direct, "/d/f", "22");
    assert_content(mount, ROOT, walk(mount, ROOT, "d/f"), "22");
    set_mode(mount, "d/f", 0600);
    node_at(mount, "d/f");
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0600);
    assert_int_equal(list(mount, ROOT, "d", &listed), 1);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_MKDIR, node_at(mount, "d"), "own"), 0);
    assert_int_equal(list(mount, ROOT, "d", &listed), 2);
    kv_direct_other_delete(&mount->direct, "/d/f");
    assert_int_equal(list(mount, ROOT, "d", &listed), 1);
    assert_int_equal(walk(mount, ROOT, "d/f"), -ENOENT);
}

/* Another thread applies entries, so the store may be ahead of what the mount has observed. */
static void test_a_change_counts_before_it_is_observed(void **state)
{
    struct sim_mount *mount = *state;
    struct kv_observer *observer = mount->direct.observer;
    kv_direct_other_put(&mount->direct, "/f", "1");
    node_at(mount, "f");
    mount->direct.observer = NULL;
    kv_direct_other_put(&mount->direct, "/f", "22");
    mount->direct.observer = observer;
    node_at(mount, "f");
    assert_int_equal(mount->attr.st_size, 2);
}

static void test_a_listing_is_read_once(void **state)
{
    struct sim_mount *mount = *state;
    char key[32];
    for (int i = 0; i < 300; i++) {
        snprintf(key, sizeof(key), "/d/%03d", i);
        kv_direct_other_put(&mount->direct, key, "");
    }
    mount->direct.status.alone = false;
    /* Only the first round reads the names, in two chunks of at most DIR_CHUNK_NAMES. */
    for (uint64_t chunks = 2, round = 0; round < 3; round++, chunks = 0) {
        uint64_t before = mount->direct.requests;
        assert_int_equal(list(mount, ROOT, "d", &listed), 300);
        assert_string_equal(listed.at[299].name, "299");
        assert_int_equal(mount->direct.requests - before, 2 + chunks); /* LOOKUP and OPENDIR */
    }
}

static void test_a_listing_of_the_past_serves_its_lookups(void **state)
{
    struct sim_mount *mount = *state;
    char path[64];
    snprintf(path, sizeof(path), ".snapshot/%" PRId64 "/d",
             kv_direct_other_put(&mount->direct, "/d/f", ""));
    uint64_t folder = node_at(mount, path);
    assert_int_equal(list(mount, ROOT, path, &listed), 1);
    kv_rev later = kv_direct_other_delete(&mount->direct, "/d/f");
    uint64_t before = mount->direct.requests;
    assert_int_equal(ask_name(mount, ROOT, KERNEL_LOOKUP, folder, "f"), 0);
    assert_int_equal(mount->direct.requests, before);
    kv_direct_announce_compaction(&mount->direct, later);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_LOOKUP, folder, "f"), -ENOENT);
}

static void test_a_pin_is_remembered_until_the_store_changes(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/f", "");
    uint64_t snapshots = node_at(mount, "d/.snapshot");
    assert_int_equal(ask_name(mount, ROOT, KERNEL_MKDIR, snapshots, "kept"), 0);
    assert_int_equal(requests_of_walk(mount, "d/.snapshot/kept/f"), 0);
    assert_int_equal(walk(mount, ROOT, "d/.snapshot/other"), -ENOENT);
    assert_int_equal(walk(mount, ROOT, ".snapshot/kept"), -ENOENT);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_RMDIR, snapshots, "kept"), 0);
    assert_int_equal(walk(mount, ROOT, "d/.snapshot/kept"), -ENOENT);
}

/* P1 looks the pin up with a quorum. Returns the result when thread does so right afterwards
 * without one, which succeeds only if it shares the barrier of the first lookup. */
static int look_up_pin_again(struct sim_mount *mount, uint64_t snapshots, pid_t thread)
{
    const struct kernel_request again = {
        .kind = KERNEL_LOOKUP, .node = snapshots, .name = BYTES_LITERAL("kept"), .pid = thread};
    assert_int_equal(ask_name(mount, ROOT, KERNEL_LOOKUP, snapshots, "kept"), 0);
    mount->direct.has_no_leader = true;
    int result = send_as(mount, ROOT, again, NULL);
    mount->direct.has_no_leader = false;
    return result;
}

static void test_one_thread_shares_the_barrier_of_a_pin(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/f", "");
    uint64_t snapshots = node_at(mount, "d/.snapshot");
    assert_int_equal(ask_name(mount, ROOT, KERNEL_MKDIR, snapshots, "kept"), 0);
    mount->direct.status.alone = false; /* only a member with peers can lack a quorum */
    int result = -1;
    for (int i = 0; i < TRIES && result; i++)
        result = look_up_pin_again(mount, snapshots, P1);
    assert_int_equal(result, 0);
    assert_int_equal(look_up_pin_again(mount, snapshots, P2), -ETIMEDOUT);
    mount->fs->special_state->pin.at_ms -= 1000;
    mount->direct.has_no_leader = true;
    assert_int_equal(ask_name(mount, ROOT, KERNEL_LOOKUP, snapshots, "kept"), -ETIMEDOUT);
    mount->direct.has_no_leader = false;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_HISTORY(test_only_a_member_that_is_alone_skips_the_barrier),
        WITH_HISTORY(test_a_change_is_seen_at_once),
        WITH_HISTORY(test_a_change_counts_before_it_is_observed),
        WITH_HISTORY(test_a_listing_is_read_once),
        WITH_HISTORY(test_a_listing_of_the_past_serves_its_lookups),
        WITH_HISTORY(test_a_pin_is_remembered_until_the_store_changes),
        WITH_HISTORY(test_one_thread_shares_the_barrier_of_a_pin)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
