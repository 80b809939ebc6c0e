/* Locks of a member that is not alone, when leases end and transactions fail. Such a mount
 * publishes its locks on a file as a key below KV_LOCK_PREFIX, which is attached to its lease.
 * If the lease expires, the locks are lost. */
#include <sys/file.h>

#include "fs/lock/op_lock.h"
#include "fs/lock/table.h"
#include "fs/open/conflict.h"
#include "tests/unit/fs/files/fixture.h"

static void set_alone(struct sim_mount *mount, bool is_alone)
{
    mount->direct.status.alone = is_alone;
    mount->fs->status_ms = 0;
}

static struct sim_file open_file(struct sim_mount *mount)
{
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    set_alone(mount, false);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, FIRST, &file), 0);
    return file;
}

static struct sim_call *lock_begin(struct sim_mount *mount, const struct sim_file *file, int how)
{
    return sim_mount_send(mount, &(struct kernel_request){.kind = KERNEL_FLOCK,
                                                          .node = file->node,
                                                          .has_handle = true,
                                                          .handle = file->handle,
                                                          .lock_owner = file->handle,
                                                          .lock_op = how});
}

static int lock(struct sim_mount *mount, const struct sim_file *file, int how)
{
    return sim_mount_wait(mount, lock_begin(mount, file, how));
}

/* Writes the lock key of another mount, whose lease is 7: an exclusive flock, or no lock. */
static void other_locks(struct sim_mount *mount, const struct sim_file *file, bool holds)
{
    struct arena arena = {0};
    struct buf value = {0};
    if (holds)
        lock_encode(
            &(struct lock){
                .kind = LOCK_KIND_FLOCK, .is_write = true, .owner = 1, .end = LOCK_OFFSET_LAST},
            &value);
    uint64_t ino = node_by_id(&mount->fs->nodes, file->node)->told.attr.st_ino;
    struct kv_op op = {.kind = KV_OP_PUT,
                       .put = {.key = table_key(ino, 7, &arena), .value = buf_bytes(&value)}};
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = &op, .success_count = 1});
    buf_release(&value);
    arena_release(&arena);
}

static void a_waiter_asks_nothing_until_the_holder_leaves(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount);
    other_locks(mount, &file, true);
    assert_int_equal(lock(mount, &file, LOCK_SH | LOCK_NB), -EAGAIN);
    struct sim_call *call = lock_begin(mount, &file, LOCK_EX);
    sim_mount_settle(mount);
    uint64_t requests = mount->direct.requests;
    pass_time(mount);
    assert_int_equal(mount->direct.requests, requests + 1); /* the lease is renewed */
    kv_direct_other_put(&mount->direct, "/f", "theirs");
    other_locks(mount, &file, false);
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_reads(mount, &file, "theirs");
    assert_int_equal(sim_close(mount, &file), 0);
}

static void of_two_that_found_it_free_one_gets_it(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount);
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    assert_int_equal(lock(mount, &file, LOCK_UN), 0);
    mount->direct.hold_writes = true;
    struct sim_call *call = lock_begin(mount, &file, LOCK_EX | LOCK_NB);
    kv_direct_turn(&mount->direct);
    other_locks(mount, &file, true);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_mount_wait(mount, call), -EAGAIN);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void a_lost_lock_overwrites_nothing(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount), writer;
    int64_t lease;
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, &lease), 1);
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, SECOND, &writer), 0);
    assert_int_equal(sim_write(mount, &writer, 0, "late"), 0);
    struct sim_call *call = sim_flush_begin(mount, &writer, SECOND);
    kv_direct_expire(&mount->direct, lease);
    assert_int_equal(sim_mount_wait(mount, call), -ESTALE);
    assert_value(mount, "/f", "old");
    assert_int_equal(lock(mount, &file, LOCK_EX), -ENOLCK);
    assert_int_equal(lock(mount, &file, LOCK_UN), 0);
    kv_direct_other_put(&mount->direct, "/f", "theirs");
    assert_int_equal(sim_close(mount, &writer), -ESTALE);
    assert_value(mount, "/f", "theirs");
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void output_under_a_lost_lock_fails_at_its_write(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount), writer;
    int64_t lease;
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, &lease), 1);
    kv_direct_expire(&mount->direct, lease);
    pass_time(mount);
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, SECOND, &writer), 0);
    assert_int_equal(sim_write(mount, &writer, 0, "late"), -ESTALE);
    (void)sim_close(mount, &writer);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "old");
    assert_int_equal(conflicts_count(mount->fs), 1);
}

static void a_lock_that_was_refused_does_not_stay_published(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount);
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    assert_int_equal(lock(mount, &file, LOCK_UN), 0);
    /* The lock is stored, but the response is lost, so the mount has to remove it again. */
    mount->direct.lose_answers = ERR_TIMEOUT;
    mount->direct.lose_count = 1;
    assert_int_equal(lock(mount, &file, LOCK_EX), -ENOLCK);
    pass_time(mount);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 0);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void a_new_file_without_space_cannot_be_locked(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    set_alone(mount, false);
    assert_int_equal(sim_open_path(mount, "new", O_RDWR | O_CREAT, FIRST, &file), 0);
    mount->direct.refuse_writes = ERR_NO_SPACE;
    assert_int_equal(lock(mount, &file, LOCK_EX), -ENOSPC);
    mount->direct.refuse_writes = ERR_OK;
    (void)sim_close(mount, &file);
}

static void locks_are_published_when_a_second_member_comes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount);
    set_alone(mount, true);
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    pass_time(mount);
    assert_int_equal(writes(mount), 0);
    set_alone(mount, false);
    pass_time(mount);
    pass_time(mount);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 1);
    assert_int_equal(sim_close(mount, &file), 0);
    sim_mount_settle(mount);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 0);
}

/* Sets or removes an fcntl lock on the whole file, as SQLite does; lock() uses flock. */
static int lock_bytes(struct sim_mount *mount, const struct sim_file *file, short type)
{
    struct kernel_request request = {.kind = KERNEL_SETLK,
                                     .node = file->node,
                                     .has_handle = true,
                                     .handle = file->handle,
                                     .pid = file->pid,
                                     .lock_owner = (uint64_t)file->pid,
                                     .lock.l_type = type};
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

/* SQLite makes its log and sets the owner; another host does the same, and is faster. */
static void a_database_is_taken_over_with_all_its_files(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file log, memory;
    set_alone(mount, false);
    assert_int_equal(sim_open_path(mount, "db-wal", O_RDWR | O_CREAT, FIRST, &log), 0);
    assert_int_equal(
        sim_setattr(mount, log.node, &log, KERNEL_SET_MODE, &(struct stat){.st_mode = 0600}, FIRST),
        0);
    assert_int_equal(sim_open_path(mount, "db-shm", O_RDWR | O_CREAT, FIRST, &memory), 0);
    kv_direct_other_put(&mount->direct, "/db-wal", "one row");
    assert_int_equal(lock_bytes(mount, &memory, F_WRLCK), 0);
    assert_reads(mount, &log, "one row");
    assert_int_equal(lock_bytes(mount, &memory, F_UNLCK), 0);
    assert_int_equal(lock_bytes(mount, &memory, F_RDLCK), 0);
    assert_int_equal(lock_bytes(mount, &memory, F_UNLCK), 0);

    kv_direct_other_put(&mount->direct, "/db-wal", "two rows");
    assert_int_equal(lock_bytes(mount, &memory, F_RDLCK), -EAGAIN);
    assert_int_equal(lock_bytes(mount, &memory, F_RDLCK), -EAGAIN);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 0);
    assert_int_equal(lock_bytes(mount, &memory, F_WRLCK), 0);
    assert_int_equal(lock_bytes(mount, &memory, F_RDLCK), 0);
    assert_reads(mount, &log, "two rows");
    assert_int_equal(sim_close(mount, &memory), 0);
    assert_int_equal(sim_close(mount, &log), 0);
}

static void the_users_of_a_database_share_its_nodes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file early, late, early_memory, late_memory;
    set_alone(mount, false);
    kv_direct_other_put(&mount->direct, "/db", "old");
    kv_direct_other_put(&mount->direct, "/db-shm", "index");
    assert_int_equal(sim_open_path(mount, "db", O_RDWR, FIRST, &early), 0);
    assert_int_equal(sim_open_path(mount, "db-shm", O_RDWR, FIRST, &early_memory), 0);
    kv_direct_other_put(&mount->direct, "/db", "new");
    assert_int_equal(sim_open_path(mount, "db", O_RDWR, SECOND, &late), 0);
    assert_int_equal(sim_open_path(mount, "db-shm", O_RDWR, SECOND, &late_memory), 0);
    assert_int_not_equal(early.node, late.node);
    assert_int_equal(lock_bytes(mount, &early_memory, F_WRLCK), -ENOLCK);
    assert_int_equal(lock_bytes(mount, &late_memory, F_WRLCK), 0);
    assert_int_equal(lock_bytes(mount, &late_memory, F_RDLCK), 0);
    assert_int_equal(lock_bytes(mount, &early_memory, F_RDLCK), -ENOLCK);
    assert_int_equal(sim_close(mount, &early), 0);
    assert_int_equal(lock_bytes(mount, &early_memory, F_RDLCK), 0);
    assert_int_equal(sim_close(mount, &early_memory) + sim_close(mount, &late_memory) +
                         sim_close(mount, &late),
                     0);
}

static void a_failed_upgrade_keeps_the_read_lock(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount);
    assert_int_equal(lock_bytes(mount, &file, F_RDLCK), 0);
    const struct locked *locked =
        table_find(mount->fs->locks, node_by_id(&mount->fs->nodes, file.node));
    kv_direct_other_put(&mount->direct, "/f", "theirs");
    struct sim_call *call =
        sim_mount_send(mount, &(struct kernel_request){.kind = KERNEL_SETLK,
                                                       .node = file.node,
                                                       .has_handle = true,
                                                       .handle = file.handle,
                                                       .lock_owner = locked->held.items[0].owner,
                                                       .lock.l_type = F_WRLCK});
    while (!locked->held.items[0].is_write)
        assert_true(kv_direct_turn(&mount->direct));
    mount->direct.refuse_reads = ERR_TIMEOUT;
    assert_int_equal(sim_mount_wait(mount, call), -ENOLCK);
    mount->direct.refuse_reads = ERR_OK;
    assert_int_equal(mount->fs->locks->count, 1);
    assert_false(locked->held.items[0].is_write);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* ---- lock files ---- */

/* Locks the empty file "lock", and returns it. The file "f" exists. */
static struct sim_file hold_lock_file(struct sim_mount *mount)
{
    kv_direct_other_put(&mount->direct, "/lock", "");
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "lock", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    return file;
}

static void expire(struct sim_mount *mount)
{
    int64_t lease;
    assert_true(count_keys(mount, KV_LOCK_PREFIX, &lease) > 0);
    kv_direct_expire(&mount->direct, lease);
}

static void other_takes_turn(struct sim_mount *mount, const struct sim_file *file)
{
    struct arena arena = {0};
    uint64_t ino = node_by_id(&mount->fs->nodes, file->node)->told.attr.st_ino;
    struct kv_op op = {.kind = KV_OP_DELETE, .del.key = table_key(ino, 7, &arena)};
    other_locks(mount, file, true);
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = &op, .success_count = 1});
    arena_release(&arena);
}

static bool status_has(struct sim_mount *mount, uid_t uid, const char *text)
{
    struct buf status = {0};
    locks_write_status(mount->fs, &(struct status_writer){.text = &status, .uid = uid});
    buf_append_u8(&status, 0);
    bool has = strstr((const char *)status.data, text) != NULL;
    buf_release(&status);
    return has;
}

static void assert_stopped_until_unlock(struct sim_mount *mount, const struct sim_file *file)
{
    assert_int_equal(sim_unlink(mount, "f"), -ESTALE);
    pass_time(mount);
    assert_int_equal(sim_rename(mount, "f", "g"), -ESTALE);
    assert_true(status_has(mount, 0, "lost locks: \"/lock\" by process 5000100"));
    assert_true(status_has(mount, 4321, "lost locks: 1 not named here"));
    assert_int_equal(lock(mount, file, LOCK_UN), 0);
    assert_false(status_has(mount, 0, "lost locks"));
    assert_int_equal(sim_unlink(mount, "f"), 0);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 0);
}

/* Each change begins before the mount knows of the expiry. */
static void a_lock_file_that_nobody_took_is_locked_again(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = hold_lock_file(mount), made;
    struct sim_file writer = open_as(mount, "f", O_WRONLY | O_TRUNC, SECOND);
    assert_int_equal(sim_write(mount, &writer, 0, "new"), 0);
    expire(mount);
    assert_int_equal(sim_close(mount, &writer), 0);
    expire(mount);
    assert_int_equal(sim_rename(mount, "f", "g"), 0);
    assert_value(mount, "/g", "new");
    expire(mount);
    assert_int_equal(sim_create(mount, "made", O_RDWR | O_EXCL, 0644, SECOND, &made), 0);
    assert_int_equal(sim_close(mount, &made), 0);
    expire(mount);
    assert_int_equal(sim_unlink(mount, "g"), 0);
    expire(mount);
    assert_int_equal(lock(mount, &file, LOCK_EX), 0);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 1);
    assert_false(status_has(mount, 0, "lost locks"));
    assert_int_equal(conflicts_count(mount->fs), 0);
}

static void a_lock_file_that_another_host_had_stops_all_changes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = hold_lock_file(mount);
    expire(mount);
    other_takes_turn(mount, &file);
    assert_stopped_until_unlock(mount, &file);
}

static void a_lock_file_can_be_lost_while_it_is_locked_again(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = hold_lock_file(mount);
    const struct locked *locked =
        table_find(mount->fs->locks, node_by_id(&mount->fs->nodes, file.node));
    expire(mount);
    /* Stops when the transaction that publishes the lock again is submitted. */
    for (int turn = 0; !locked->lapsed_lease || !locked->lease; turn++) {
        assert_true(turn < 100);
        fs_on_alarm(mount->fs);
        kv_direct_turn(&mount->direct);
    }
    other_takes_turn(mount, &file);
    assert_stopped_until_unlock(mount, &file);
}

static void a_gap_leaves_a_lock_file_in_doubt(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = hold_lock_file(mount);
    expire(mount);
    mount->fs->observer.reset(&mount->fs->observer);
    assert_stopped_until_unlock(mount, &file);
}

static void what_preceded_the_expiry_does_not_count(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = hold_lock_file(mount);
    other_takes_turn(mount, &file);
    mount->fs->observer.reset(&mount->fs->observer);
    expire(mount);
    assert_int_equal(sim_unlink(mount, "f"), 0);
}

static void assert_only_the_lock_is_lost(struct sim_mount *mount, const struct sim_file *file)
{
    expire(mount);
    assert_int_equal(sim_unlink(mount, "f"), 0);
    pass_time(mount);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 0);
    assert_false(status_has(mount, 0, "lost locks"));
    assert_int_equal(lock(mount, file, LOCK_UN), 0);
}

static void fence_file_knows_no_lock_files(void **state)
{
    struct sim_mount *mount = *state;
    mount->fs->options.fence = FS_FENCE_FILE;
    struct sim_file file = hold_lock_file(mount);
    assert_only_the_lock_is_lost(mount, &file);
}

static void a_read_lock_or_a_content_makes_no_lock_file(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = hold_lock_file(mount);
    assert_int_equal(lock(mount, &file, LOCK_SH), 0);
    assert_only_the_lock_is_lost(mount, &file);
    file = hold_lock_file(mount);
    assert_int_equal(sim_write(mount, &file, 0, "data"), 0);
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_only_the_lock_is_lost(mount, &file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(a_waiter_asks_nothing_until_the_holder_leaves),
        WITH_FILES(of_two_that_found_it_free_one_gets_it),
        WITH_FILES(a_database_is_taken_over_with_all_its_files),
        WITH_FILES(the_users_of_a_database_share_its_nodes),
        WITH_FILES(a_failed_upgrade_keeps_the_read_lock),
        WITH_FILES(a_lost_lock_overwrites_nothing),
        WITH_FILES(output_under_a_lost_lock_fails_at_its_write),
        WITH_FILES(a_lock_that_was_refused_does_not_stay_published),
        WITH_FILES(a_new_file_without_space_cannot_be_locked),
        WITH_FILES(locks_are_published_when_a_second_member_comes),
        WITH_FILES(a_lock_file_that_nobody_took_is_locked_again),
        WITH_FILES(a_lock_file_that_another_host_had_stops_all_changes),
        WITH_FILES(a_lock_file_can_be_lost_while_it_is_locked_again),
        WITH_FILES(a_gap_leaves_a_lock_file_in_doubt),
        WITH_FILES(what_preceded_the_expiry_does_not_count),
        WITH_FILES(fence_file_knows_no_lock_files),
        WITH_FILES(a_read_lock_or_a_content_makes_no_lock_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
