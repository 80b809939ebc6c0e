/* The rule for locks (fs/open/coherence.h), fencing (fs/lock/fence.h), and the order of one
 * host's changes. FIRST usually holds the lock, and SECOND is an unrelated process of the same
 * host. Content that the mount gives up saving is kept as a conflict, which conflicts_count
 * shows. */
#include <sys/file.h>

#include "fs/lock/table.h"
#include "fs/open/conflict.h"
#include "tests/unit/fs/files/fixture.h"

/* Sets or removes an fcntl lock for the process of file. Size 0 reaches to the end. */
static int lock_range(struct sim_mount *mount, const struct sim_file *file, short type, off_t start,
                      off_t size)
{
    struct kernel_request request = {.kind = KERNEL_SETLK,
                                     .node = file->node,
                                     .has_handle = true,
                                     .handle = file->handle,
                                     .pid = file->pid,
                                     .lock_owner = (uint64_t)file->pid,
                                     .lock = {.l_type = type, .l_start = start, .l_len = size}};
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

static int lock(struct sim_mount *mount, const struct sim_file *file, short type)
{
    return lock_range(mount, file, type, 0, 0);
}

/* Ends the lease of the locks, and returns before the mount has noticed. */
static void expire(struct sim_mount *mount)
{
    int64_t lease = 0;
    assert_true(count_keys(mount, KV_LOCK_PREFIX, &lease) > 0);
    kv_direct_expire(&mount->direct, lease);
}

static void a_lock_moves_the_descriptors_of_its_process_only(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file first = open_as(mount, "f", O_RDONLY, FIRST);
    struct sim_file bystander = open_as(mount, "f", O_RDONLY, SECOND);
    kv_direct_other_put(&mount->direct, "/f", "new");
    struct sim_file second = open_as(mount, "f", O_RDWR, FIRST);
    assert_int_not_equal(first.node, second.node);
    assert_int_equal(lock(mount, &second, F_WRLCK), 0);
    assert_int_equal(sim_write(mount, &second, 0, "N"), 0);
    assert_reads(mount, &first, "New");
    assert_reads(mount, &bystander, "old");
    assert_int_equal(lock(mount, &second, F_UNLCK), 0);
    assert_value(mount, "/f", "New");

    /* P3 has inherited both descriptors, so its lock moves that of the bystander too. */
    second.pid = bystander.pid = P3;
    assert_int_equal(lock(mount, &second, F_RDLCK), 0);
    assert_reads(mount, &bystander, "New");
}

static void a_holder_opens_the_newest_version(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file first = open_as(mount, "f", O_RDONLY, FIRST);
    assert_int_equal(lock(mount, &first, F_RDLCK), 0);
    kv_direct_other_put(&mount->direct, "/f", "newer");
    struct sim_file second = open_as(mount, "f", O_RDONLY, FIRST);
    assert_reads(mount, &second, "newer");
    assert_reads(mount, &first, "newer");
}

/* flock f sh -c 'COMMAND >f' */
static void a_holder_truncates_for_all_holders_at_once(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file locked = open_as(mount, "f", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &locked, F_WRLCK), 0);
    sim_process(mount, P3)->parent = FIRST;
    struct sim_file rewriter = open_as(mount, "f", O_WRONLY | O_TRUNC, P3);
    assert_reads(mount, &locked, "");
    assert_int_equal(sim_write(mount, &rewriter, 0, "head"), 0);
    assert_int_equal(sim_write(mount, &locked, 4, "body"), 0);
    assert_int_equal(sim_getattr(mount, locked.node, P3), 0);
    assert_int_equal(mount->attr.st_size, 8);
    /* SECOND is no holder, and still sees the size of "old". */
    assert_int_equal(sim_getattr(mount, locked.node, SECOND), 0);
    assert_int_equal(mount->attr.st_size, 3);
    assert_value(mount, "/f", "old");
    assert_int_equal(sim_fsync(mount, &locked), 0);
    assert_int_equal(sim_write(mount, &rewriter, 0, "H"), 0);
    assert_reads(mount, &locked, "Headbody");
    assert_int_equal(lock(mount, &locked, F_UNLCK), 0);
    assert_value(mount, "/f", "Headbody");
}

static void a_holder_replaces_the_stuck_rewrite_of_its_child(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file locked = open_as(mount, "f", O_RDONLY, FIRST);
    assert_int_equal(lock(mount, &locked, F_WRLCK), 0);
    sim_process(mount, P3)->parent = FIRST;
    struct sim_file stuck = open_as(mount, "f", O_WRONLY | O_TRUNC, P3);
    assert_int_equal(sim_write(mount, &stuck, 0, "h"), 0);
    assert_int_equal(sim_setattr(mount, stuck.node, NULL, KERNEL_SET_MODE,
                                 &(struct stat){.st_mode = 0600}, SECOND),
                     0);
    assert_int_equal(sim_getattr(mount, stuck.node, SECOND), 0);
    assert_int_equal(mount->attr.st_size, 3);
    struct sim_file file = open_as(mount, "f", O_WRONLY | O_TRUNC, FIRST);
    assert_int_equal(sim_write(mount, &file, 0, "good"), 0);
    assert_int_equal(sim_flush(mount, &file, FIRST), 0);
    assert_value(mount, "/f", "good");
}

static void the_exit_of_a_killed_holder_does_not_save_its_rewrite(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file locked = open_as(mount, "f", O_RDONLY, FIRST);
    assert_int_equal(lock(mount, &locked, F_WRLCK), 0);
    struct sim_file rewriter = open_as(mount, "f", O_WRONLY | O_TRUNC, FIRST);
    assert_int_equal(sim_write(mount, &rewriter, 0, "ha"), 0);
    *sim_process(mount, FIRST) = (struct sim_process){.scan = SCAN_EXITING, .is_killed = true};
    struct kernel_request close = {.kind = KERNEL_FLUSH,
                                   .node = locked.node,
                                   .has_handle = true,
                                   .handle = locked.handle,
                                   .pid = FIRST,
                                   .has_lock_owner = true,
                                   .lock_owner = FIRST};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &close)), 0);
    assert_int_equal(count_keys(mount, KV_LOCK_PREFIX, NULL), 0);
    assert_int_equal(sim_close(mount, &rewriter), 0);
    sim_release(mount, &locked);
    sim_mount_settle(mount);
    assert_value(mount, "/f", "old");
    assert_int_equal(conflicts_count(mount->fs), 1);
}

static void changes_under_disjoint_locks_are_merged(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "........");
    struct sim_file file = open_as(mount, "f", O_RDWR, FIRST);
    assert_int_equal(lock_range(mount, &file, F_WRLCK, 0, 4), 0);
    assert_int_equal(sim_write(mount, &file, 0, "AAAA"), 0);
    kv_direct_other_put(&mount->direct, "/f", "....BBBB");
    assert_int_equal(lock_range(mount, &file, F_UNLCK, 0, 4), 0);
    assert_value(mount, "/f", "AAAABBBB");
}

static void an_allocation_keeps_what_another_host_writes_behind_it(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "....");
    struct sim_file file = open_as(mount, "f", O_RDWR, FIRST);
    struct kernel_request request = {.kind = KERNEL_FALLOCATE,
                                     .node = file.node,
                                     .has_handle = true,
                                     .handle = file.handle,
                                     .offset = 4,
                                     .length = 2};
    assert_int_equal(lock_range(mount, &file, F_WRLCK, 4, 4), 0);
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &request)), 0);
    /* This host only grows the file, so its zeros must not replace the other host's bytes. */
    assert_int_equal(sim_truncate(mount, file.node, &file, 8, FIRST), 0);
    kv_direct_other_put(&mount->direct, "/f", "........BBBB");
    assert_int_equal(lock(mount, &file, F_UNLCK), 0);
    assert_value(mount, "/f", "........BBBB");
}

static void an_unlock_saves_the_rewrite_of_its_holder_only(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "f", O_RDWR, FIRST);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(lock(mount, &file, F_WRLCK), 0);
        struct sim_file rewrite = open_as(mount, "f", O_WRONLY | O_TRUNC, i ? SECOND : FIRST);
        assert_int_equal(sim_write(mount, &rewrite, 0, i ? "half" : "own"), 0);
        assert_int_equal(lock(mount, &file, F_UNLCK), 0);
        assert_value(mount, "/f", "own");
    }
}

static void a_rewrite_that_outlives_a_lost_lock_replaces_nothing(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "f", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    struct sim_file rewrite = open_as(mount, "f", O_WRONLY | O_TRUNC, SECOND);
    assert_int_equal(sim_write(mount, &rewrite, 0, "stale"), 0);
    expire(mount);
    pass_time(mount);
    kv_direct_other_put(&mount->direct, "/f", "theirs");
    assert_int_equal(lock(mount, &file, F_UNLCK), 0);
    assert_int_equal(sim_close(mount, &rewrite), -ESTALE);
    assert_value(mount, "/f", "theirs");
}

static void a_refused_write_leaves_a_new_file_to_its_other_writer(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file creator = open_as(mount, "f", O_WRONLY | O_CREAT, FIRST);
    struct sim_file other = open_as(mount, "f", O_WRONLY, SECOND);
    assert_int_equal(sim_write(mount, &creator, 0, "lost"), 0);
    assert_int_equal(sim_write(mount, &creator, INT64_MAX / 2, "x"), -EFBIG);
    assert_int_equal(sim_close(mount, &creator), 0);
    assert_int_equal(sim_write(mount, &other, 0, "ok"), 0);
    assert_int_equal(sim_close(mount, &other), 0);
    assert_value(mount, "/f", "ok");
}

static void changes_without_a_lock_are_not_merged_by_a_later_one(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "........");
    struct sim_file file = open_as(mount, "f", O_RDWR, FIRST);
    assert_int_equal(sim_write(mount, &file, 0, "AAAA"), 0);
    kv_direct_other_put(&mount->direct, "/f", "....BBBB");
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    assert_reads(mount, &file, "....BBBB");
    assert_int_equal(conflicts_count(mount->fs), 1);
    assert_int_equal(sim_close(mount, &file), -ESTALE);
}

static void an_unlock_fails_with_its_save_and_nothing_is_saved_later(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "f", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    expire(mount);
    assert_int_equal(lock(mount, &file, F_UNLCK), -ESTALE);
    assert_int_equal(conflicts_count(mount->fs), 1);
    assert_int_equal(sim_fsync(mount, &file), -ESTALE);
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    assert_reads(mount, &file, "old");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "old");
}

static void the_close_of_a_killed_holder_saves_once(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "f", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    /* The kernel interrupts the FLUSH, as for a killed caller. The save still takes place. */
    mount->kernel.interrupts_next = true;
    assert_int_equal(sim_close(mount, &file), -EINTR);
    assert_value(mount, "/f", "new");
}

/* A bare truncation is an O_TRUNC after which nothing was written. */
static void a_bare_truncation_yields_to_a_later_save(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "f", O_RDWR | O_TRUNC, FIRST);
    kv_direct_other_put(&mount->direct, "/f", "later");
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    assert_reads(mount, &file, "later");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "later");

    file = open_as(mount, "f", O_RDWR | O_TRUNC, FIRST);
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    assert_int_equal(lock(mount, &file, F_UNLCK), 0);
    assert_value(mount, "/f", "");
}

static void a_bare_truncation_keeps_what_another_host_saves_after_it(void **state)
{
    struct sim_mount *mount = *state;
    const char *later[] = {"appended", "old and longer", "rewritten", "o", "old "};
    for (size_t i = 0; i < ARRAY_COUNT(later); i++) {
        kv_direct_other_put(&mount->direct, "/f", "old ");
        struct sim_file file = open_as(mount, "f", O_WRONLY | O_TRUNC, FIRST);
        if (i == 0)
            other_append(mount, "/f", later[i]);
        else
            kv_direct_other_put(&mount->direct, "/f", later[i]);
        assert_int_equal(sim_close(mount, &file), 0);
        sim_mount_settle(mount);
        assert_value(mount, "/f", later[i]);
    }
}

static void a_truncation_removes_earlier_appends_and_keeps_later_ones(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old ");
    struct sim_file log = open_as(mount, "f", O_WRONLY | O_APPEND, FIRST);
    assert_int_equal(sim_write(mount, &log, 0, "earlier "), 0);
    struct sim_file cutter = open_as(mount, "f", O_WRONLY | O_TRUNC, SECOND);
    assert_int_equal(sim_write(mount, &log, 0, "later "), 0);
    assert_int_equal(sim_close(mount, &cutter), 0);
    assert_int_equal(sim_write(mount, &log, 0, "last"), 0);
    assert_int_equal(sim_close(mount, &log), 0);
    assert_value(mount, "/f", "later last");
}

static void appends_through_two_versions_keep_their_order(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "0");
    struct sim_file early = open_as(mount, "f", O_RDWR | O_APPEND, FIRST);
    kv_direct_other_put(&mount->direct, "/f", "1");
    struct sim_file late = open_as(mount, "f", O_WRONLY | O_APPEND, SECOND);
    assert_int_equal(sim_write(mount, &early, 0, "2"), 0);
    assert_int_equal(sim_write(mount, &late, 0, "3"), 0);
    assert_int_equal(sim_close(mount, &late), 0);
    assert_int_equal(sim_close(mount, &early), 0);
    assert_value(mount, "/f", "123");
}

/* The companions of "db" are SQLite's files beside it, which its lock protects too. Each attempt
 * begins before the mount knows of the loss. */
static void a_lost_lock_changes_no_companion(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file other;
    kv_direct_other_put(&mount->direct, "/db", "data");
    kv_direct_other_put(&mount->direct, "/db-journal", "theirs");
    struct sim_file db = open_as(mount, "db", O_RDWR, FIRST);
    for (int attempt = 0; attempt < 4; attempt++) {
        assert_int_equal(lock(mount, &db, F_WRLCK), 0);
        expire(mount);
        if (attempt == 0)
            assert_int_equal(sim_unlink(mount, "db-journal"), -ESTALE);
        if (attempt == 1)
            assert_int_equal(sim_rename(mount, "db-journal", "aside"), -ESTALE);
        if (attempt == 2)
            assert_int_equal(sim_create(mount, "db-wal", O_RDWR | O_EXCL, 0644, FIRST, &other),
                             -ESTALE);
        if (attempt == 3) {
            other = open_as(mount, "db-journal", O_RDWR, FIRST);
            assert_int_equal(sim_write(mount, &other, 0, "stale"), 0);
        }
        assert_int_equal(lock(mount, &db, F_UNLCK), attempt == 3 ? -ESTALE : 0);
        pass_time(mount);
    }
    assert_int_equal(sim_close(mount, &other), -ESTALE);
    assert_value(mount, "/db-journal", "theirs");
    assert_value(mount, "/db-wal", NULL);
}

/* SQLite on the next host removes the log after a checkpoint. */
static void a_lost_lock_confirms_no_removed_file(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/db", "data");
    kv_direct_other_put(&mount->direct, "/db-wal", "log");
    struct sim_file db = open_as(mount, "db", O_RDWR, FIRST);
    struct sim_file log = open_as(mount, "db-wal", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &db, F_RDLCK), 0);
    assert_int_equal(sim_write(mount, &log, 3, "commit"), 0);
    expire(mount);
    kv_direct_other_delete(&mount->direct, "/db-wal");
    assert_int_equal(sim_fsync(mount, &log), -ESTALE);
    pass_time(mount);
    assert_int_equal(sim_write(mount, &log, 9, "more"), 0);
    assert_int_equal(sim_fsync(mount, &log), -ESTALE);
    assert_int_equal(sim_close(mount, &log), -ESTALE);
    assert_int_equal(sim_close(mount, &db), 0);
}

static void a_held_lock_confirms_a_removed_file(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/db", "data");
    kv_direct_other_put(&mount->direct, "/db-wal", "log");
    struct sim_file db = open_as(mount, "db", O_RDWR, FIRST);
    struct sim_file log = open_as(mount, "db-wal", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &db, F_RDLCK), 0);
    assert_int_equal(sim_write(mount, &log, 3, "commit"), 0);
    kv_direct_other_delete(&mount->direct, "/db-wal");
    assert_int_equal(sim_fsync(mount, &log), 0);
    assert_int_equal(sim_close(mount, &log), 0);
    assert_int_equal(sim_close(mount, &db), 0);
}

static void other_files_are_fenced_by_option_only(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/lock", "content");
    kv_direct_other_put(&mount->direct, "/a", "a");
    kv_direct_other_put(&mount->direct, "/b", "b");
    struct sim_file file = open_as(mount, "lock", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    expire(mount);
    assert_int_equal(sim_unlink(mount, "a"), 0);
    mount->fs->options.fence = FS_FENCE_MOUNT;
    assert_int_equal(sim_unlink(mount, "b"), -ESTALE);
    assert_int_equal(lock(mount, &file, F_UNLCK), 0);
    assert_int_equal(sim_unlink(mount, "b"), 0);
}

static void lmdb_is_known_by_the_content_of_its_lock_file(void **state)
{
    struct sim_mount *mount = *state;
    /* LMDB's magic number, and a zero that ends it as a string. */
    const uint32_t magic[] = {0xBEEFC0DE, 0};
    kv_direct_other_put(&mount->direct, "/cache.db-lock", (const char *)magic);
    kv_direct_other_put(&mount->direct, "/deploy-lock", "1234");
    const char *names[] = {"deploy-lock", "cache.db-lock"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        struct sim_file file = open_as(mount, names[i], O_RDWR, FIRST);
        assert_int_equal(lock_range(mount, &file, F_RDLCK, 0, 1), 0);
        struct node *node = node_by_id(&mount->fs->nodes, file.node);
        assert_int_equal(table_find(mount->fs->locks, node)->shared != NULL, i == 1);
    }
}

static bool is_shared_memory(struct sim_mount *mount, const char *key)
{
    kv_direct_other_put(&mount->direct, key, "");
    struct sim_file file = open_as(mount, key + 1, O_RDWR, FIRST);
    assert_int_equal(lock_range(mount, &file, F_RDLCK, 0, 1), 0);
    return table_find(mount->fs->locks, node_by_id(&mount->fs->nodes, file.node))->shared != NULL;
}

static void lock_mdb_is_a_whole_name(void **state)
{
    assert_true(is_shared_memory(*state, "/lock.mdb"));
    assert_true(is_shared_memory(*state, "/clock.mdb-lock")); /* with MDB_NOSUBDIR */
    assert_false(is_shared_memory(*state, "/timeclock.mdb"));
}

/* The first OPEN gets ESTALE, which makes the kernel resolve the path again. The kernel does
 * that only once, so the second OPEN has to succeed, with the removed file. */
static void a_lock_file_that_is_removed_twice_during_an_open_has_no_links(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t node;
    for (int walk = 0; walk < 2; walk++) {
        kv_direct_other_put(&mount->direct, "/f", "");
        assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
        assert_int_equal(sim_unlink(mount, "f"), 0);
        assert_int_equal(sim_open(mount, node, O_RDWR, FIRST, &file), walk ? 0 : -ESTALE);
    }
    assert_int_equal(lock(mount, &file, F_WRLCK), 0);
    assert_int_equal(sim_getattr(mount, node, FIRST), 0);
    assert_int_equal(mount->attr.st_nlink, 0);
}

static void a_rename_onto_itself_does_nothing(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "text");
    assert_int_equal(sim_rename(mount, "f", "f"), 0);
    assert_value(mount, "/f", "text");
}

/* ---- files that a separate lock file guards ---- */

static struct sim_file write_guarded(struct sim_mount *mount, const char *key, pid_t pid,
                                     const char *text)
{
    kv_direct_other_put(&mount->direct, key, "old");
    struct sim_file file = open_as(mount, key + 1, O_WRONLY | O_TRUNC, pid);
    if (*text)
        assert_int_equal(sim_write(mount, &file, 0, text), 0);
    return file;
}

static void an_unlock_saves_only_what_its_process_began_under_it(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/guard", "");
    struct sim_file guard = open_as(mount, "guard", O_RDWR, FIRST);
    (void)write_guarded(mount, "/earlier", FIRST, "half");
    assert_int_equal(lock_range(mount, &guard, F_WRLCK, 0, 1), 0);
    (void)write_guarded(mount, "/own", FIRST, "new");
    (void)write_guarded(mount, "/unwritten", FIRST, "");
    (void)write_guarded(mount, "/foreign", SECOND, "half");
    assert_int_equal(lock_range(mount, &guard, F_WRLCK, 5, 1), 0);
    assert_int_equal(lock_range(mount, &guard, F_UNLCK, 5, 1), 0);
    assert_value(mount, "/own", "old");
    assert_int_equal(lock(mount, &guard, F_WRLCK), 0);
    assert_int_equal(lock(mount, &guard, F_UNLCK), 0);
    assert_value(mount, "/own", "new");
    assert_value(mount, "/earlier", "old");
    assert_value(mount, "/unwritten", "old");
    assert_value(mount, "/foreign", "old");
}

/* A lock file is empty, or is locked up to its end and not by another thread of the writer
 * (fs/lock/release.c). expected is the content of the guarded file after the unlock. */
static void only_the_lock_of_a_lock_file_saves_other_files(void **state)
{
    struct sim_mount *mount = *state;
    static const struct {
        const char *content;
        off_t size;   /* of the lock */
        pid_t thread; /* that takes the lock; FIRST writes */
        const char *expected;
    } cases[] = {
        {"", 1, FIRST + 1, "new"},       {"4711", 0, FIRST, "new"},
        {"4711", 0, SECOND, "new"}, /* flock(1) */
        {"a database", 1, FIRST, "old"}, {"a log", 0, FIRST + 1, "old"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        kv_direct_other_put(&mount->direct, "/guard", cases[i].content);
        struct sim_file guard = open_as(mount, "guard", O_RDWR, FIRST);
        guard.pid = cases[i].thread;
        assert_int_equal(lock_range(mount, &guard, F_WRLCK, 0, cases[i].size), 0);
        struct sim_file file = write_guarded(mount, "/own", FIRST, "new");
        assert_int_equal(lock(mount, &guard, F_UNLCK), 0);
        assert_value(mount, "/own", cases[i].expected);
        assert_int_equal(sim_close(mount, &file), 0);
        assert_int_equal(sim_close(mount, &guard), 0);
    }
}

static void neither_a_read_lock_nor_a_killed_holder_saves_other_files(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/guard", "");
    struct sim_file guard = open_as(mount, "guard", O_RDWR, FIRST);
    for (int is_killed = 0; is_killed <= 1; is_killed++) {
        assert_int_equal(lock(mount, &guard, is_killed ? F_WRLCK : F_RDLCK), 0);
        (void)write_guarded(mount, "/own", FIRST, "half");
        sim_process(mount, FIRST)->is_killed = is_killed;
        assert_int_equal(lock(mount, &guard, F_UNLCK), 0);
        assert_value(mount, "/own", "old");
    }
}

static void an_unlock_ends_the_wait_for_orphans(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/guard", "");
    struct sim_file guard = open_as(mount, "guard", O_RDWR, FIRST);
    assert_int_equal(lock(mount, &guard, F_WRLCK), 0);
    struct sim_file file = write_guarded(mount, "/output", SECOND, "new");
    *sim_process(mount, P3) = (struct sim_process){.parent = SECOND, .descriptors = 1, .number = 1};
    sim_process(mount, SECOND)->scan = SCAN_EXITING;
    assert_int_equal(sim_flush(mount, &file, SECOND), 0);
    assert_value(mount, "/output", "old");
    assert_int_equal(lock(mount, &guard, F_UNLCK), 0);
    assert_value(mount, "/output", "new");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(a_lock_moves_the_descriptors_of_its_process_only),
        WITH_FILES(a_holder_opens_the_newest_version),
        WITH_FILES(a_holder_truncates_for_all_holders_at_once),
        WITH_FILES(a_holder_replaces_the_stuck_rewrite_of_its_child),
        WITH_FILES(the_exit_of_a_killed_holder_does_not_save_its_rewrite),
        WITH_FILES(changes_under_disjoint_locks_are_merged),
        WITH_FILES(an_allocation_keeps_what_another_host_writes_behind_it),
        WITH_FILES(an_unlock_saves_the_rewrite_of_its_holder_only),
        WITH_FILES(a_rewrite_that_outlives_a_lost_lock_replaces_nothing),
        WITH_FILES(a_refused_write_leaves_a_new_file_to_its_other_writer),
        WITH_FILES(changes_without_a_lock_are_not_merged_by_a_later_one),
        WITH_FILES(an_unlock_fails_with_its_save_and_nothing_is_saved_later),
        WITH_FILES(the_close_of_a_killed_holder_saves_once),
        WITH_FILES(a_bare_truncation_yields_to_a_later_save),
        WITH_FILES(a_bare_truncation_keeps_what_another_host_saves_after_it),
        WITH_FILES(a_truncation_removes_earlier_appends_and_keeps_later_ones),
        WITH_FILES(appends_through_two_versions_keep_their_order),
        WITH_FILES(a_lost_lock_changes_no_companion),
        WITH_FILES(a_lost_lock_confirms_no_removed_file),
        WITH_FILES(a_held_lock_confirms_a_removed_file),
        WITH_FILES(other_files_are_fenced_by_option_only),
        WITH_FILES(lmdb_is_known_by_the_content_of_its_lock_file),
        WITH_FILES(lock_mdb_is_a_whole_name),
        WITH_FILES(a_lock_file_that_is_removed_twice_during_an_open_has_no_links),
        WITH_FILES(a_rename_onto_itself_does_nothing),
        WITH_FILES(an_unlock_saves_only_what_its_process_began_under_it),
        WITH_FILES(only_the_lock_of_a_lock_file_saves_other_files),
        WITH_FILES(neither_a_read_lock_nor_a_killed_holder_saves_other_files),
        WITH_FILES(an_unlock_ends_the_wait_for_orphans),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
