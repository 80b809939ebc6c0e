/* A full quota or disk. Programs must get the error from open or write, because few check the
 * result of close. */
#include "tests/unit/fs/op_file_fixture.h"

#include "fs/request/filesystem.h"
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

static void test_no_room_is_told_before_close_at_the_old_level(void **state)
{
    static const size_t step = 3, enough = 150;
    (void)state;
    /* left is the free quota in bytes. Odd values try a new file, and even ones an existing
     * file. */
    for (size_t left = 0; left <= enough; left += step) {
        struct sim_mount mount;
        sim_mount_init(&mount);
        hold_old_quota(&mount.direct);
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

static void test_no_room_for_a_larger_size_at_the_old_level(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    hold_old_quota(&mount->direct);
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

/* ---- the limit of the files ---- */

#define LARGE (3UL * MIB / 2) /* is saved in chunks */

/* A change of the file "f", which adds growth bytes to the files. */
struct change {
    size_t old_size; /* 0: the file is new */
    int flags;
    size_t offset, size; /* of what is written; size 0: the file is truncated to offset */
    size_t growth;
};

/* Returns the first error. */
static int write_bytes(struct sim_mount *mount, const struct sim_file *file, size_t offset,
                       size_t size)
{
    static char text[128 * KIB + 1];
    int answer = 0;
    memset(text, 'x', sizeof text - 1);
    for (size_t done = 0, part; done < size && !answer; done += part) {
        part = size - done < sizeof text - 1 ? size - done : sizeof text - 1;
        answer = sim_write(mount, file, (off_t)(offset + done), text + sizeof text - 1 - part);
        sim_mount_settle(mount);
    }
    return answer;
}

/* Returns the error of open, write or ftruncate; close must succeed. */
static int try_change(struct sim_mount *mount, const char *name, struct change change)
{
    struct sim_file file;
    int answer = sim_open_path(mount, name, O_WRONLY | O_CREAT | change.flags, P1, &file);
    if (answer)
        return answer;
    answer = change.size ? write_bytes(mount, &file, change.offset, change.size)
                         : sim_truncate(mount, file.node, &file, (off_t)change.offset, P1);
    assert_int_equal(sim_close(mount, &file), 0);
    sim_mount_settle(mount);
    return answer;
}

/* Sets the quota to left bytes more than the files have. */
static void leave(struct sim_mount *mount, int64_t left)
{
    struct store_history history;
    char text[24];
    /* The setting counts too, so it first gets its length. */
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "quota", "9999999");
    store_history_get(mount->direct.store, &history);
    (void)snprintf(text, sizeof text, "%lld", (long long)history.files + left);
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "quota", text);
    mount->fs->status_ms = 0;
}

static void begin_with_files(struct sim_mount *mount, size_t old_size)
{
    sim_mount_init(mount);
    assert_int_equal(try_change(mount, "fill", (struct change){.size = 2UL * MIB}), 0);
    if (old_size)
        assert_int_equal(try_change(mount, "f", (struct change){.size = old_size}), 0);
}

static void end_mount(struct sim_mount *mount)
{
    fs_stop(mount->fs);
    sim_mount_expire_timers(mount);
    sim_mount_settle(mount);
    sim_mount_release(mount);
}

static int change_with(struct change change, int64_t left)
{
    struct sim_mount mount;
    struct buf value = {0};
    begin_with_files(&mount, change.old_size);
    leave(&mount, left);
    int answer = try_change(&mount, "f", change);
    if (!answer) {
        assert_true(kv_direct_value(&mount.direct, "/f", &value));
        assert_true(value.size >= change.offset + change.size);
    }
    buf_release(&value);
    end_mount(&mount);
    return answer;
}

static void test_the_mount_refuses_what_the_store_would(void **state)
{
    static const struct change changes[] = {
        {0, 0, 0, 5, sizeof "/f" - 1 + 5},
        {0, 0, 0, LARGE, sizeof "/f" - 1 + LARGE},
        {100, O_APPEND, 100, 5, 5},
        {100, O_TRUNC, 0, 105, 5},
        {100, 0, 200, 0, 100},
        {LARGE, O_APPEND, LARGE, 5000, 5000},
        {LARGE, O_TRUNC, 0, LARGE + 5, 5},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        int64_t growth = (int64_t)changes[i].growth;
        if (change_with(changes[i], growth) != 0 || change_with(changes[i], growth - 1) != -ENOSPC)
            fail_msg("change %zu", i);
    }
}

static void test_what_does_not_grow_needs_no_quota(void **state)
{
    static const struct change changes[] = {
        {100, O_TRUNC, 0, 100, 0}, {100, 0, 50, 50, 0},           {100, 0, 50, 0, 0},
        {LARGE, 0, 4096, 4096, 0}, {LARGE, O_TRUNC, 0, LARGE, 0},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++)
        if (change_with(changes[i], 0) != 0 || change_with(changes[i], -100000) != 0)
            fail_msg("change %zu", i);
}

static void test_a_new_name_is_refused_at_open(void **state)
{
    struct sim_mount mount;
    struct sim_file file;
    (void)state;
    begin_with_files(&mount, 0);
    leave(&mount, 1);
    assert_int_equal(sim_open_path(&mount, "f", O_WRONLY | O_CREAT, P1, &file), -ENOSPC);
    end_mount(&mount);
}

static void test_holes_count_when_they_are_filled(void **state)
{
    struct sim_mount mount;
    (void)state;
    begin_with_files(&mount, 0);
    leave(&mount, MIB);
    assert_int_equal(try_change(&mount, "f", (struct change){.offset = 9UL * MIB, .size = 1}), 0);
    assert_int_equal(try_change(&mount, "f", (struct change){.size = MIB / 2}), 0);
    assert_int_equal(try_change(&mount, "f", (struct change){.offset = MIB, .size = MIB}), -ENOSPC);
    end_mount(&mount);
}

static void test_open_large_files_share_the_quota(void **state)
{
    struct sim_mount mount;
    struct sim_file first;
    (void)state;
    begin_with_files(&mount, 0);
    leave(&mount, 4L * MIB);
    assert_int_equal(sim_open_path(&mount, "first", O_WRONLY | O_CREAT, P2, &first), 0);
    assert_int_equal(write_bytes(&mount, &first, 0, 3UL * MIB), 0);
    assert_int_equal(try_change(&mount, "f", (struct change){.size = LARGE}), -ENOSPC);
    assert_int_equal(sim_close(&mount, &first), 0);
    end_mount(&mount);
}

/* ---- disks ---- */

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
        cmocka_unit_test(test_no_room_is_told_before_close_at_the_old_level),
        WITH_MOUNT(test_no_room_for_a_larger_size_at_the_old_level),
        cmocka_unit_test(test_the_mount_refuses_what_the_store_would),
        cmocka_unit_test(test_what_does_not_grow_needs_no_quota),
        cmocka_unit_test(test_a_new_name_is_refused_at_open),
        cmocka_unit_test(test_holes_count_when_they_are_filled),
        cmocka_unit_test(test_open_large_files_share_the_quota),
        WITH_MOUNT(test_a_full_disk_refuses_o_trunc_at_open),
        WITH_MOUNT(test_a_low_disk_takes_only_what_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
