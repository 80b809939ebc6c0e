/* Which close saves a rewrite (fs/open/closing.h), who takes part in it (rewrite.h), and what
 * readers and writers see of other hosts' saves (catch_up.h, write_check.h).
 *
 * P1 opens the file, and P2 and P3 are its descendants or unrelated processes. A user is a
 * process that still has the rewrite open, and so delays its save. A relative is a user or its
 * descendant, whose opens join the rewrite; a stranger's do not. An orphan is a child that still
 * has the file after its parent has exited, and delays the save only briefly (orphans.h). */
#include "fs/open/catch_up.h"
#include "fs/open/rewrite.h"
#include "tests/unit/fs/files/rewrite_fixture.h"

static void assert_size(struct sim_mount *mount, const struct sim_file *file, off_t size)
{
    mount->fs->status_ms = 0;
    assert_int_equal(sim_getattr(mount, file->node, file->pid), 0);
    assert_int_equal(mount->attr.st_size, size);
}

static void assert_read_at(struct sim_mount *mount, const struct sim_file *file, off_t offset,
                           const char *expected)
{
    mount->fs->status_ms = 0;
    assert_int_equal(sim_read(mount, file, offset, 1000), 0);
    assert_bytes_equal(buf_bytes(&mount->data), bytes_of_text(expected));
}

static struct handle *handle_of_file(struct sim_mount *mount, const struct sim_file *file)
{
    return handle_by_id(mount->fs->handles, file->handle);
}

/* ---- users ---- */

static void a_closed_duplicate_saves_nothing(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "a");
    assert_int_equal(sim_flush_duplicate(mount, &file, P1), 0);
    assert_value(mount, "/f", "old");
    assert_after_flush(mount, &file, P1, "a");
}

static void a_descriptor_of_another_handle_does_not_count(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file other = open_as(mount, "f", O_WRONLY | O_APPEND, P2);
    sim_process(mount, P1)->descriptors = 1; /* inherited */
    struct sim_file file = open_as(mount, "f", O_WRONLY | O_TRUNC, P1);
    assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
    assert_after_flush(mount, &other, P3, "old"); /* a child had it too */
    assert_after_flush(mount, &file, P1, "a");
}

/* Once an ordinary program has written, its descendant counts only if the file is one of its
 * standard descriptors (.number = 1). */
static void a_background_job_delays_the_save_and_an_idle_fork_does_not(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "a");
    *sim_process(mount, P2) = (struct sim_process){.parent = P1, .descriptors = 1};
    assert_after_flush(mount, &file, P1, "a");
    release(mount, &file);

    file = begin_rewrite(mount, P1, "b");
    *sim_process(mount, P2) = (struct sim_process){.parent = P1};
    *sim_process(mount, P3) = (struct sim_process){.parent = P2, .descriptors = 1, .number = 1};
    assert_after_flush(mount, &file, P1, "old");
    sim_process(mount, P3)->descriptors = 0;
    assert_after_flush(mount, &file, P3, "b");
}

static void any_descriptor_of_a_child_counts_while_nothing_is_written(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "");
    *sim_process(mount, P2) = (struct sim_process){.parent = P1, .descriptors = 1};
    assert_after_flush(mount, &file, P1, "old");
    sim_process(mount, P2)->descriptors = 0;
    assert_after_flush(mount, &file, P2, "");
}

static void a_background_job_is_found_without_a_list_of_children(void **state)
{
    struct sim_mount *mount = *state;
    sim_process(mount, P1)->hides_children = true;
    for (int has_job = 0; has_job <= 1; has_job++) {
        struct sim_file file = begin_rewrite(mount, P1, "");
        assert_int_equal(sim_flush_duplicate(mount, &file, P1), 0);
        assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
        *sim_process(mount, P2) =
            (struct sim_process){.parent = has_job ? P1 : P3, .descriptors = 1, .number = 1};
        assert_after_flush(mount, &file, P1, has_job ? "old" : "a");
        release(mount, &file);
    }
}

static void a_killed_writer_leaves_the_old_version(void **state)
{
    struct sim_mount *mount = *state;
    *sim_process(mount, P2) = (struct sim_process){.scan = SCAN_EXITING, .is_killed = true};
    struct sim_file file = begin_rewrite(mount, P2, "half");
    assert_after_flush(mount, &file, P2, "old");
    assert_int_equal(conflicts_count(mount->fs), 1);
    assert_int_equal(sim_write(mount, &file, 4, "late"), -EIO);
    release(mount, &file);

    file = begin_rewrite(mount, P1, ""); /* dash keeps the file open for its child */
    struct sim_file child = file;
    child.pid = P2;
    assert_int_equal(sim_write(mount, &child, 0, "half"), 0);
    assert_after_flush(mount, &file, P2, "old");
    assert_after_flush(mount, &file, P1, "old");
    release(mount, &file);
    assert_value(mount, "/f", "old");
    assert_int_equal(conflicts_count(mount->fs), 2);
}

static void a_script_may_go_on_after_a_killed_command(void **state)
{
    struct sim_mount *mount = *state;
    *sim_process(mount, P2) = (struct sim_process){.scan = SCAN_EXITING, .is_killed = true};
    struct sim_file file = begin_rewrite(mount, P1, "");
    assert_after_flush(mount, &file, P2, "old");
    assert_int_equal(sim_write(mount, &file, 0, "failed"), 0);
    assert_after_flush(mount, &file, P1, "failed");
    assert_int_equal(conflicts_count(mount->fs), 0);
}

static void a_script_does_not_wait_for_a_job_that_it_has_killed(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "a"), job = file;
    job.pid = P2;
    assert_int_equal(sim_write(mount, &job, 1, "b"), 0);
    *sim_process(mount, P2) =
        (struct sim_process){.scan = SCAN_EXITING, .is_killed = true, .is_ending = true};
    assert_after_flush(mount, &file, P1, "ab");
    assert_after_flush(mount, &file, P2, "ab");
    release(mount, &file);
    assert_int_equal(conflicts_count(mount->fs), 0);
}

static void a_refused_size_ends_the_rewrite(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "start");
    assert_int_equal(sim_truncate(mount, file.node, &file, INT64_MAX / 2, P1), -EFBIG);
    assert_int_equal(sim_write(mount, &file, 5, "more"), -EFBIG);
    assert_after_flush(mount, &file, P1, "old");
    release(mount, &file);
    assert_value(mount, "/f", "old");
}

/* ---- rewrites ---- */

static void a_relative_joins_and_a_stranger_is_earlier(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "a");
    sim_process(mount, P2)->parent = P1;
    struct sim_file relative = open_as(mount, "f", O_WRONLY | O_APPEND, P2);
    struct sim_file stranger = open_as(mount, "f", O_WRONLY | O_APPEND, P3);
    assert_int_equal(sim_write(mount, &relative, 3, "b"), 0);
    assert_int_equal(sim_write(mount, &stranger, 3, "c"), 0);
    assert_int_equal(sim_close(mount, &relative), 0);
    assert_int_equal(sim_close(mount, &stranger), 0);
    pass_time(mount);
    /* The stranger has appended to the old version. The rewrite then replaces that. */
    assert_value(mount, "/f", "oldc");
    assert_after_flush(mount, &file, P1, "ab");
}

static void a_second_truncation_joins_only_an_unwritten_rewrite_of_its_thread(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file out = begin_rewrite(mount, P1, "");
    struct sim_file errors = open_as(mount, "f", O_WRONLY | O_TRUNC, P1);
    struct sim_file other = open_as(mount, "f", O_WRONLY | O_TRUNC, P1 + 1);
    assert_int_equal(sim_write(mount, &out, 0, "output"), 0);
    assert_int_equal(sim_write(mount, &errors, 0, "E"), 0);
    assert_int_equal(sim_write(mount, &other, 0, "thread"), 0);
    assert_after_flush(mount, &other, P1 + 1, "thread");
    assert_after_flush(mount, &out, P1, "thread");
    assert_after_flush(mount, &errors, P1, "Eutput");
}

static void a_writer_that_another_thread_opens_changes_no_reader_s_size(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "longer");
    struct sim_file reader = open_as(mount, "f", O_RDONLY, P1), writer;
    kv_direct_other_put(&mount->direct, "/f", "new");
    assert_int_equal(sim_open(mount, reader.node, O_WRONLY, P1 + 1, &writer), -ESTALE);
    assert_int_equal(sim_open(mount, reader.node, O_WRONLY, P1 + 1, &writer), 0);
    assert_size(mount, &reader, 6);
    assert_size(mount, &writer, 3);
}

static void only_the_writing_descriptor_has_the_size_of_the_rewrite(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "longer"), child = file;
    /* call is the system call that /proc shows: a stat by name, or an fstat of a reading or
     * writing descriptor. The old version has 3 bytes, and the rewrite 6. */
    sim_process(mount, P1)->call.kind = CALL_STAT_NAME;
    assert_size(mount, &file, 3);
    struct sim_file reader = open_as(mount, "f", O_RDONLY, P1);
    sim_process(mount, P1)->call.kind = CALL_STAT_READER;
    assert_size(mount, &reader, 3);
    assert_size(mount, &reader, 3);
    assert_reads(mount, &reader, "old");
    sim_process(mount, P1)->call.kind = CALL_STAT_WRITER;
    assert_size(mount, &file, 6);
    child.pid = P2;
    *sim_process(mount, P2) = (struct sim_process){.parent = P1, .call.kind = CALL_STAT_WRITER};
    assert_size(mount, &child, 6);
}

static bool status_has(struct sim_mount *mount, uid_t uid, const char *wanted)
{
    struct buf text = {0};
    rewrites_write_status(mount->fs, &(struct status_writer){.text = &text, .uid = uid});
    bool has = text.size && memmem(text.data, text.size, wanted, strlen(wanted));
    buf_release(&text);
    return has;
}

static void a_long_rewrite_is_named_and_can_be_synced(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "running");
    struct sim_file sync = open_as(mount, "f", O_RDONLY, P2);
    assert_false(status_has(mount, 0, "rewrites"));
    handle_of_file(mount, &file)->image->rewrite_ms -= REWRITE_LONG_MS;
    pass_time(mount);
    assert_value(mount, "/f", "old");
    assert_non_null(memmem(mount->said.data, mount->said.size, "\"/f\" by process 5000100", 23));
    assert_true(status_has(mount, 0, "\"/f\" by process 5000100"));
    assert_true(status_has(mount, 7, "rewrites: 1 not named here"));
    /* The fsync of a user who may not write the file saves nothing. */
    struct kernel_request by_stranger = {.kind = KERNEL_FSYNC,
                                         .node = sync.node,
                                         .has_handle = true,
                                         .handle = sync.handle,
                                         .uid = 7};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &by_stranger)), 0);
    assert_value(mount, "/f", "old");
    assert_int_equal(sim_fsync(mount, &sync), 0);
    assert_value(mount, "/f", "running");
    assert_false(status_has(mount, 0, "rewrites"));
}

/* ---- readers ---- */

/* Returns a reader that has waited at the end of the file for FOLLOWS_MS, as `tail -f` does. */
static struct sim_file begin_following(struct sim_mount *mount, const char *content)
{
    kv_direct_other_put(&mount->direct, "/f", content);
    struct sim_file file = open_as(mount, "f", O_RDONLY, P1);
    assert_reads(mount, &file, content);
    assert_read_at(mount, &file, (off_t)strlen(content), "");
    handle_of_file(mount, &file)->asks_since_ms -= FOLLOWS_MS;
    return file;
}

static void a_reader_continues_only_in_an_extension(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_following(mount, "one ");
    other_append(mount, "/f", "two ");
    other_append(mount, "/f", "three ");
    assert_read_at(mount, &file, 4, "two three ");
    kv_direct_other_put(&mount->direct, "/f", "a rewrite ");
    other_append(mount, "/f", "that was extended");
    assert_read_at(mount, &file, 14, "");
    assert_size(mount, &file, 14);
}

/* The size 0 makes tail begin again at offset 0. A follower that still reads at its old end is
 * shown the size 1, because the tail of BusyBox ignores 0 (enum handle_reading). */
static void a_follower_sees_an_empty_file_and_then_the_new_version(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_following(mount, "old");
    kv_direct_other_put(&mount->direct, "/f", "longer");
    assert_read_at(mount, &file, 3, "");
    assert_size(mount, &file, 0);
    assert_size(mount, &file, 6);
    assert_read_at(mount, &file, 3, "");
    assert_size(mount, &file, 1);
    assert_size(mount, &file, 1);
    assert_read_at(mount, &file, 0, "longer");
    assert_size(mount, &file, 6);
}

static void a_read_in_the_middle_ends_following(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_following(mount, "archive");
    kv_direct_other_put(&mount->direct, "/f", "another one");
    assert_size(mount, &file, 0);
    assert_read_at(mount, &file, 3, "hive");
    assert_read_at(mount, &file, 0, "archive");
}

static void a_read_saves_the_appends_that_it_reaches(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file reader = begin_following(mount, "1 ");
    struct sim_file appender = open_as(mount, "f", O_WRONLY | O_APPEND, P2);
    assert_int_equal(sim_write(mount, &appender, 2, "here "), 0);
    other_append(mount, "/f", "elsewhere ");
    assert_read_at(mount, &reader, 2, "elsewhere here ");

    assert_int_equal(sim_write(mount, &appender, 17, "again"), 0);
    kv_direct_other_put(&mount->direct, "/f", "a rewrite that is longer ");
    assert_read_at(mount, &reader, 17, "");
    assert_value(mount, "/f", "a rewrite that is longer again");
}

static void a_temporary_file_is_filled_by_its_name_until_it_is_read(void **state)
{
    struct sim_mount *mount = *state;
    enum { EMPTY, WITH_MODE, WITH_TEMPLATE, VARIANTS };
    for (int variant = EMPTY; variant < VARIANTS; variant++) {
        struct sim_file file;
        assert_int_equal(sim_create(mount, "f", O_RDWR | O_CREAT | O_EXCL, 0600, P1, &file), 0);
        if (variant == WITH_MODE)
            assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_MODE,
                                         &(struct stat){.st_mode = 0644}, P1),
                             0);
        if (variant == WITH_TEMPLATE)
            assert_int_equal(sim_write(mount, &file, 0, "template"), 0);
        const char *const outputs[] = {"first", "other"};
        for (size_t i = 0; i < ARRAY_COUNT(outputs); i++) {
            struct sim_file command = open_as(mount, "f", O_WRONLY | O_TRUNC, P2);
            assert_int_equal(sim_write(mount, &command, 0, outputs[i]), 0);
            assert_int_equal(sim_close(mount, &command), 0);
            assert_reads(mount, &file, "first");
        }
        release(mount, &file);
        assert_int_equal(sim_unlink(mount, "f"), 0);
    }
}

/* ---- writers ---- */

static void output_continues_after_what_another_host_has_appended(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file job = open_as(mount, "f", O_WRONLY | O_CREAT | O_TRUNC, P1);
    assert_int_equal(sim_write(mount, &job, 0, "1 "), 0);
    pass_time(mount);
    other_append(mount, "/f", "note ");
    assert_int_equal(sim_write(mount, &job, 2, "2 "), 0);
    sim_mount_expire_timers(mount);
    assert_int_equal(sim_write(mount, &job, 4, "3 "), 0); /* during that save */
    pass_time(mount);
    assert_int_equal(sim_write(mount, &job, 6, "4 "), 0);
    other_append(mount, "/f", "note ");
    assert_after_flush(mount, &job, P1, "1 note 2 3 note 4 ");
}

static void but_not_after_a_rewrite_that_overtakes_its_save(void **state)
{
    struct sim_mount *mount = *state;
    /* The other host's rewrite arrives after each possible number of steps of the save. */
    for (int turns = 0; turns < 8; turns++) {
        size_t conflicts = conflicts_count(mount->fs);
        struct sim_file job = open_as(mount, "f", O_WRONLY | O_CREAT | O_EXCL, P1);
        assert_int_equal(sim_write(mount, &job, 0, "output"), 0);
        other_append(mount, "/f", "note");
        struct sim_call *flush = sim_flush_begin(mount, &job, P1);
        for (int i = 0; i < turns; i++)
            (void)kv_direct_turn(&mount->direct);
        kv_direct_other_put(&mount->direct, "/f", "theirs");
        int result = sim_mount_wait(mount, flush);
        release(mount, &job);
        assert_value(mount, "/f", "theirs");
        assert_int_equal(conflicts_count(mount->fs), conflicts + (result != 0));
        assert_int_equal(sim_unlink(mount, "f"), 0);
    }
}

static void a_write_fails_once_its_save_is_bound_to_fail(void **state)
{
    struct sim_mount *mount = *state;
    for (size_t appends = 0; appends < 2; appends++) {
        kv_direct_other_put(&mount->direct, "/f", "old");
        struct sim_file file = open_as(mount, "f", O_RDWR, P1);
        assert_int_equal(sim_write(mount, &file, 3, "er"), 0);
        if (appends)
            other_append(mount, "/f", "est");
        else
            kv_direct_other_put(&mount->direct, "/f", "oldest");
        assert_int_equal(sim_write(mount, &file, 5, "!"), -ESTALE);
        assert_int_equal(sim_close(mount, &file), -ESTALE);
        sim_mount_settle(mount);
        assert_value(mount, "/f", "oldest");
        assert_int_equal(conflicts_get(mount->fs, appends)->size, 6);
    }
}

static void a_log_that_two_hosts_create_is_read_in_its_final_order(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t node;
    mount->direct.status.alone = false;
    mount->fs->status_ms = 0;
    assert_int_equal(sim_create(mount, "f", O_RDWR | O_APPEND, 0644, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "own"), 0);
    kv_direct_other_put(&mount->direct, "/f", "other");
    assert_int_equal(sim_lookup(mount, 1, "f", &node), 0);
    assert_int_equal(sim_read(mount, &file, 0, 3), 0);
    assert_bytes_equal(buf_bytes(&mount->data), bytes_of_text("oth"));
}

/* ---- orphans ---- */

/* P1 writes text and exits. Returns the file as its child P2 has it. */
static struct sim_file leave_orphan(struct sim_mount *mount, const char *text)
{
    struct sim_file file = begin_rewrite(mount, P1, text);
    *sim_process(mount, P2) = (struct sim_process){.parent = P1, .descriptors = 1, .number = 1};
    exit_process(mount, &file, P1);
    assert_value(mount, "/f", "old");
    file.pid = P2;
    return file;
}

static void strangers_wait_for_the_save_that_an_orphan_delays(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = leave_orphan(mount, "newer");
    assert_size(mount, &file, 3);
    struct sim_call *call = sim_mount_send(
        mount, &(struct kernel_request){.kind = KERNEL_GETATTR, .node = file.node, .pid = P3});
    pass_time(mount);
    assert_value(mount, "/f", "newer");
    pass_time(mount);
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_int_equal(mount->attr.st_size, 5);
    kv_direct_other_put(&mount->direct, "/f", "corrected");
    exit_process(mount, &file, P2);
    release(mount, &file);
    assert_value(mount, "/f", "corrected");
    assert_int_equal(conflicts_count(mount->fs), 0);
}

static void a_closed_output_leaves_orphans_and_a_restored_one_does_not(void **state)
{
    struct sim_mount *mount = *state;
    for (int closes = 0; closes <= 1; closes++) {
        struct sim_file file = begin_rewrite(mount, P1, "a");
        *sim_process(mount, P2) = (struct sim_process){.parent = P1, .descriptors = 1, .number = 1};
        sim_process(mount, P1)->has_closed_output = closes;
        assert_after_flush(mount, &file, P1, "old");
        pass_time(mount);
        assert_value(mount, "/f", closes ? "a" : "old");
        release(mount, &file);
    }
}

static void the_orphan_of_an_unwritten_rewrite_is_awaited(void **state)
{
    struct sim_mount *mount = *state;
    (void)leave_orphan(mount, "");
    pass_time(mount);
    assert_value(mount, "/f", "old");
}

static void an_orphan_whose_child_writes_is_awaited(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = leave_orphan(mount, "a");
    sim_process(mount, P3)->parent = P2;
    file.pid = P3;
    assert_int_equal(sim_write(mount, &file, 1, "b"), 0);
    exit_process(mount, &file, P3);
    pass_time(mount);
    assert_value(mount, "/f", "old");
    exit_process(mount, &file, P2);
    assert_value(mount, "/f", "ab");
}

static void a_killed_orphan_discards_nothing(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = leave_orphan(mount, "a");
    sim_process(mount, P2)->is_killed = true;
    exit_process(mount, &file, P2);
    assert_value(mount, "/f", "a");
}

static void the_orphan_of_a_killed_writer_saves_nothing(void **state)
{
    struct sim_mount *mount = *state;
    sim_process(mount, P1)->is_killed = true;
    struct sim_file file = leave_orphan(mount, "half");
    pass_time(mount);
    exit_process(mount, &file, P2);
    assert_value(mount, "/f", "old");
}

static void late_output_follows_an_append_and_spares_a_rewrite(void **state)
{
    struct sim_mount *mount = *state;
    for (int rewrites = 0; rewrites <= 1; rewrites++) {
        struct sim_file file = leave_orphan(mount, "a");
        pass_time(mount);
        struct sim_file next = open_as(mount, "f", O_WRONLY | (rewrites ? O_TRUNC : O_APPEND), P3);
        assert_int_equal(sim_write(mount, &next, !rewrites, "next"), 0);
        assert_int_equal(sim_flush(mount, &next, P3), 0);
        release(mount, &next);
        assert_int_equal(sim_write(mount, &file, 1, "b"), 0);
        sim_process(mount, P2)->descriptors = 0;
        (void)sim_flush(mount, &file, P2);
        release(mount, &file);
        assert_value(mount, "/f", rewrites ? "next" : "anextb");
        assert_int_equal(conflicts_count(mount->fs), rewrites);
    }
}

static void output_whose_save_fails_is_kept_and_spares_a_correction(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = leave_orphan(mount, "a");
    mount->direct.refuse_writes = ERR_NO_LEADER;
    pass_time(mount);
    assert_int_equal(conflicts_count(mount->fs), 1);
    mount->direct.refuse_writes = ERR_OK;
    kv_direct_other_put(&mount->direct, "/f", "corrected");
    release(mount, &file);
    assert_value(mount, "/f", "corrected");
    assert_int_equal(conflicts_count(mount->fs), 1);
}

static void late_output_of_a_killed_writer_is_a_conflict(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = leave_orphan(mount, "a");
    pass_time(mount);
    assert_int_equal(sim_write(mount, &file, 1, "half"), 0);
    sim_process(mount, P2)->is_killed = true;
    exit_process(mount, &file, P2);
    assert_value(mount, "/f", "a");
    assert_int_equal(conflicts_count(mount->fs), 1);
}

static void the_child_of_an_ended_job_is_an_orphan(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_rewrite(mount, P1, "a");
    *sim_process(mount, P2) =
        (struct sim_process){.parent = P1, .descriptors = 1, .number = 1, .is_ending = true};
    *sim_process(mount, P3) = (struct sim_process){.parent = P2, .descriptors = 1, .number = 1};
    assert_after_flush(mount, &file, P1, "old");
    pass_time(mount);
    assert_value(mount, "/f", "a");
}

static void a_stop_saves_what_only_orphans_delay(void **state)
{
    struct sim_mount *mount = *state;
    (void)leave_orphan(mount, "a");
    fs_stop(mount->fs);
    sim_mount_settle(mount);
    assert_value(mount, "/f", "a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(a_closed_duplicate_saves_nothing),
        WITH_FILES(a_descriptor_of_another_handle_does_not_count),
        WITH_FILES(a_background_job_delays_the_save_and_an_idle_fork_does_not),
        WITH_FILES(any_descriptor_of_a_child_counts_while_nothing_is_written),
        WITH_FILES(a_background_job_is_found_without_a_list_of_children),
        WITH_FILES(a_killed_writer_leaves_the_old_version),
        WITH_FILES(a_script_may_go_on_after_a_killed_command),
        WITH_FILES(a_script_does_not_wait_for_a_job_that_it_has_killed),
        WITH_FILES(a_refused_size_ends_the_rewrite),
        WITH_FILES(a_relative_joins_and_a_stranger_is_earlier),
        WITH_FILES(a_second_truncation_joins_only_an_unwritten_rewrite_of_its_thread),
        WITH_FILES(a_writer_that_another_thread_opens_changes_no_reader_s_size),
        WITH_FILES(only_the_writing_descriptor_has_the_size_of_the_rewrite),
        WITH_FILES(a_long_rewrite_is_named_and_can_be_synced),
        WITH_FILES(a_reader_continues_only_in_an_extension),
        WITH_FILES(a_follower_sees_an_empty_file_and_then_the_new_version),
        WITH_FILES(a_read_in_the_middle_ends_following),
        WITH_FILES(a_read_saves_the_appends_that_it_reaches),
        WITH_FILES(output_continues_after_what_another_host_has_appended),
        WITH_FILES(but_not_after_a_rewrite_that_overtakes_its_save),
        WITH_FILES(a_write_fails_once_its_save_is_bound_to_fail),
        WITH_FILES(a_log_that_two_hosts_create_is_read_in_its_final_order),
        WITH_FILES(strangers_wait_for_the_save_that_an_orphan_delays),
        WITH_FILES(a_closed_output_leaves_orphans_and_a_restored_one_does_not),
        WITH_FILES(the_orphan_of_an_unwritten_rewrite_is_awaited),
        WITH_FILES(an_orphan_whose_child_writes_is_awaited),
        WITH_FILES(a_killed_orphan_discards_nothing),
        WITH_FILES(the_orphan_of_a_killed_writer_saves_nothing),
        WITH_FILES(late_output_follows_an_append_and_spares_a_rewrite),
        WITH_FILES(output_whose_save_fails_is_kept_and_spares_a_correction),
        WITH_FILES(late_output_of_a_killed_writer_is_a_conflict),
        WITH_FILES(the_child_of_an_ended_job_is_an_orphan),
        WITH_FILES(a_stop_saves_what_only_orphans_delay),
        WITH_FILES(a_temporary_file_is_filled_by_its_name_until_it_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
