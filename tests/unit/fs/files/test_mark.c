/* The mark of unfinished files (fs/open/mark.h), and their list (fs/tree/unfinished.h). */
#include "fs/open/conflict.h"
#include "fs/open/handles.h"
#include "fs/tree/unfinished.h"
#include "tests/unit/fs/files/rewrite_fixture.h"

/* Creates "f" anew for P1, and writes text unless it is empty. */
static struct sim_file create(struct sim_mount *mount, int flags, const char *text)
{
    struct sim_file file;
    (void)sim_unlink(mount, "f");
    assert_int_equal(sim_create(mount, "f", O_CREAT | flags, 0644, P1, &file), 0);
    if (*text)
        assert_int_equal(sim_write(mount, &file, 0, text), 0);
    return file;
}

static bool status_has(struct sim_mount *mount, uid_t uid, const char *wanted)
{
    struct buf text = {0};
    unfinished_write_status(mount->fs, &(struct status_writer){.text = &text, .uid = uid});
    bool has = text.size && memmem(text.data, text.size, wanted, strlen(wanted));
    buf_release(&text);
    return has;
}

/* Lets the writer pause, which saves a new file. Then searches the store for unfinished files as
 * a new daemon does, and returns true if "f" is one. */
static bool is_marked(struct sim_mount *mount)
{
    pass_time(mount);
    unfinished_rescan(mount->fs);
    pass_time(mount);
    return status_has(mount, 0, "unfinished: \"/f\"");
}

/* Checks that the last close leaves no mark, and makes exactly so many revisions. */
static void assert_close_finishes(struct sim_mount *mount, const struct sim_file *file,
                                  kv_rev revisions)
{
    kv_rev expected = store_revision(mount->direct.store) + revisions;
    assert_int_equal(sim_flush(mount, file, P1), 0);
    assert_int_equal(store_revision(mount->direct.store), expected);
    sim_release(mount, file);
    assert_false(status_has(mount, 0, "unfinished"));
    assert_false(is_marked(mount));
    assert_int_equal(store_revision(mount->direct.store), expected);
}

static void the_last_close_finishes_in_one_revision(void **state)
{
    struct sim_mount *mount = *state;
    mount->fs->handles->is_clock_off = true; /* or the first save would correct its times */
    /* Bit 0: O_EXCL instead of O_TRUNC. Bit 1: with content. Bit 2: the writer pauses. */
    for (unsigned variant = 0; variant < 8; variant++) {
        struct sim_file file =
            create(mount, O_WRONLY | (variant & 1U ? O_EXCL : O_TRUNC), variant & 2U ? "a" : "");
        assert_int_equal(sim_flush_duplicate(mount, &file, P1), 0);
        if (variant & 4U)
            assert_true(is_marked(mount));
        assert_close_finishes(mount, &file, 1);
    }
}

static void logs_locks_and_synced_files_are_finished(void **state)
{
    struct sim_mount *mount = *state;
    const int flags[] = {O_WRONLY | O_APPEND, O_WRONLY | O_APPEND | O_EXCL, O_RDONLY | O_EXCL};
    for (size_t i = 0; i < ARRAY_COUNT(flags); i++) {
        struct sim_file file = create(mount, flags[i], "");
        assert_false(is_marked(mount));
        assert_close_finishes(mount, &file, 0);
    }
    struct sim_file file = create(mount, O_WRONLY | O_EXCL, "");
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
    assert_false(is_marked(mount));
    assert_close_finishes(mount, &file, 0);
}

static void a_put_finishes_and_a_reader_does_not(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, O_WRONLY | O_EXCL, "a");
    struct sim_file reader = open_as(mount, "f", O_RDWR, P2);
    assert_int_equal(sim_close(mount, &reader), 0);
    assert_true(is_marked(mount));
    /* User 7 is an ordinary user, who gets the number of such files but not this name. */
    assert_true(status_has(mount, 7, "unfinished: 1 not named here"));
    kv_direct_other_put(&mount->direct, "/f", "other");
    assert_false(is_marked(mount));
    assert_int_equal(sim_close(mount, &file), 0);
    assert_false(is_marked(mount));
    assert_value(mount, "/f", "other");
}

static void a_close_finishes_after_a_running_or_uncertain_save(void **state)
{
    struct sim_mount *mount = *state;
    /* Bit 0: O_EXCL instead of O_TRUNC. Bit 1: the save of the pause is still running at the
     * close, instead of having lost its response. */
    for (unsigned variant = 0; variant < 4; variant++) {
        struct sim_file file = create(mount, O_WRONLY | (variant & 1U ? O_EXCL : O_TRUNC), "a");
        mount->direct.hold_writes = variant & 2U;
        mount->direct.lose_answers = variant & 2U ? ERR_OK : ERR_TIMEOUT;
        pass_time(mount);
        mount->direct.lose_answers = ERR_OK;
        struct sim_call *flush = sim_flush_begin(mount, &file, P1);
        mount->direct.hold_writes = false;
        assert_int_equal(sim_mount_wait(mount, flush), 0);
        assert_close_finishes(mount, &file, 0);
        assert_value(mount, "/f", "a");
    }
}

static void a_file_that_has_lost_writes_stays_unfinished_until_a_sync(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, O_WRONLY | O_EXCL, "");
    struct handle *handle = handle_by_id(mount->fs->handles, file.handle);
    handle->refused = EIO; /* as after a crash of the daemon that has lost writes */
    users_clear(&handle->users);
    sim_release(mount, &file);
    assert_true(is_marked(mount));
    file = open_as(mount, "f", O_RDONLY, P2);
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_false(is_marked(mount));
}

static void a_replacement_that_never_pauses_gets_its_name(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    for (int fails = 0; fails < 2; fails++) {
        struct sim_file file = create(mount, O_WRONLY | O_TRUNC, "a");
        mount->direct.hold_writes = fails;
        write_a_second_later(mount, &file, 1, "b");
        if (!fails)
            assert_value(mount, "/f", "");
        sim_release(mount, &file);
        mount->direct.refuse_writes = fails ? ERR_NO_SPACE : ERR_OK;
        mount->direct.hold_writes = false;
        sim_mount_settle(mount);
        assert_int_equal(conflicts_count(mount->fs), fails);
        if (!fails)
            assert_value(mount, "/f", "ab");
    }
}

static void a_new_file_that_never_pauses_gets_its_name(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, O_WRONLY | O_TRUNC, "a");
    assert_int_equal(sim_write(mount, &file, 1, "b"), 0);
    sim_mount_settle(mount);
    assert_int_equal(count_keys(mount, "/f", NULL), 0);
    write_a_second_later(mount, &file, 2, "c");
    assert_value(mount, "/f", "");
    assert_true(is_marked(mount));
    assert_close_finishes(mount, &file, 1);
    assert_value(mount, "/f", "abc");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(the_last_close_finishes_in_one_revision),
        WITH_FILES(logs_locks_and_synced_files_are_finished),
        WITH_FILES(a_put_finishes_and_a_reader_does_not),
        WITH_FILES(a_close_finishes_after_a_running_or_uncertain_save),
        WITH_FILES(a_file_that_has_lost_writes_stays_unfinished_until_a_sync),
        WITH_FILES(a_replacement_that_never_pauses_gets_its_name),
        WITH_FILES(a_new_file_that_never_pauses_gets_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
