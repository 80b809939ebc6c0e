/* A full quota or disk. Programs must get the error from open or write, because few check the
 * result of close. */
#include "tests/unit/fs/op_file_fixture.h"

#include "proto/base/limits.h"
#include "proto/base/mem.h"

/* What a mount reserves to extend "/port": its record, of at most 48 bytes, is written too. */
#define RECORD_BYTES (sizeof(KV_META_PREFIX "/port") + 48)

/* echo 9090 > NAME. Returns true if it was saved; a refusal comes from open or write, never from
 * close. */
static bool echo(struct sim_mount *mount, const char *name)
{
    struct sim_file file;
    int answer = sim_open_path(mount, name, O_WRONLY | O_CREAT | O_TRUNC, P1, &file);
    if (answer == 0) {
        answer = sim_write(mount, &file, 0, "9090\n");
        assert_int_equal(sim_close(mount, &file), 0);
    }
    sim_mount_settle(mount);
    assert_true(answer == 0 || answer == -ENOSPC);
    return answer == 0;
}

static void test_no_room_is_told_before_close(void **state)
{
    static const size_t step = 3, enough = 150;
    (void)state;
    /* left is the free quota in bytes. Odd values try a new file, and even ones an existing
     * file. */
    for (size_t left = 0; left <= enough; left += step) {
        struct sim_mount mount;
        sim_mount_init(&mount);
        kv_direct_other_put(&mount.direct, "/port", "8080\n");
        fill_quota(&mount.direct, left);
        bool is_made = left % 2 && echo(&mount, "new");
        bool is_saved = left % 2 == 0 && echo(&mount, "port");
        assert_value(&mount, "/new", is_made ? "9090\n" : NULL);
        assert_value(&mount, "/port", is_saved ? "9090\n" : "8080\n");
        /* The last two rounds must succeed. */
        assert_true(is_made || is_saved || left + step < enough);
        assert_false(left < strlen("/port9090\n") && (is_made || is_saved));
        sim_mount_release(&mount);
    }
}

static void test_no_room_for_a_larger_size(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/port", "8080\n");
    fill_quota(&mount->direct, RECORD_BYTES + 100);
    assert_int_equal(sim_open_path(mount, "port", O_RDWR, P1, &file), 0);
    /* The 5 bytes of the key "/port" count too, so 95 of the 100 remain for the content. */
    assert_int_equal(sim_truncate(mount, file.node, &file, 96, P1), -ENOSPC);
    assert_int_equal(sim_truncate(mount, file.node, &file, 95, P1), 0);
    assert_int_equal(sim_truncate(mount, file.node, &file, 2, P1), 0);
    assert_int_equal(sim_write(mount, &file, 2, "81"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/port", "8081");
}

/* A little history does not count as free: a compaction leaves the newest note. */
static void test_not_all_history_is_room(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/port", "an old version of more than forty bytes\n");
    kv_direct_other_put(&mount->direct, "/port", "8080\n");
    fill_quota(&mount->direct, RECORD_BYTES + 100);
    assert_int_equal(sim_open_path(mount, "port", O_RDWR, P1, &file), 0);
    assert_int_equal(sim_truncate(mount, file.node, &file, 96, P1), -ENOSPC);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* An empty file still opens, as a lock file needs. */
static void test_a_full_disk_refuses_o_trunc_at_open(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/port", "8080\n");
    kv_direct_other_put(&mount->direct, "/lock", "");
    mount->direct.status.refuses_space = true;
    /* The kernel sends an open with O_TRUNC as these two requests. */
    assert_int_equal(sim_open_path(mount, "port", O_WRONLY, P1, &file), 0);
    assert_int_equal(sim_truncate(mount, file.node, NULL, 0, P1), -ENOSPC);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/port", "8080\n");
    assert_int_equal(sim_open_path(mount, "lock", O_WRONLY | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* Without an alarm, as on a follower. */
static void test_a_low_disk_takes_only_what_fits(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/port", "8080\n");
    mount->direct.status.is_disk_low = true;
    mount->direct.status.disk_free = 3000; /* a byte needs three on the disk (quota_room.c) */
    assert_int_equal(sim_open_path(mount, "port", O_RDWR, P1, &file), 0);
    assert_int_equal(sim_truncate(mount, file.node, &file, 1000, P1), -ENOSPC);
    assert_int_equal(sim_truncate(mount, file.node, &file, 900, P1), 0);
    assert_int_equal(sim_close(mount, &file), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_room_is_told_before_close),
        WITH_MOUNT(test_no_room_for_a_larger_size),
        WITH_MOUNT(test_not_all_history_is_room),
        WITH_MOUNT(test_a_full_disk_refuses_o_trunc_at_open),
        WITH_MOUNT(test_a_low_disk_takes_only_what_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
