/* Closes that may not be the last one (fs/open/verdict.h), and the mark of an unfinished file
 * that they leave (fs/open/mark.h). The mount is in doubt if /proc hides the descriptors of the
 * closer, or the whole process. Such an invisible process sends requests with the id 0. */
#include "fs/open/handles.h"
#include "fs/open/verdict.h"
#include "tests/unit/fs/files/rewrite_fixture.h"

/* A negative id is an invisible process that only its lock owner distinguishes from others. */
#define INVISIBLE_SHELL (-1)
#define INVISIBLE_CHILD (-2)

/* Returns true if the record of "f" marks its present content as unfinished. */
static bool is_marked(struct sim_mount *mount)
{
    struct arena arena = {0};
    struct kv_range_result value, record;
    kv_rev revision;
    assert_ok(store_range(mount->direct.store, &(struct kv_range){.key = BYTES_LITERAL("/f")},
                          &arena, &value, &revision, NULL));
    assert_ok(store_range(mount->direct.store,
                          &(struct kv_range){.key = BYTES_LITERAL(KV_META_PREFIX "/f")}, &arena,
                          &record, &revision, NULL));
    bool has_mark =
        record.count && meta_unfinished_value(record.items->value, record.items->mod_revision) ==
                            value.items->mod_revision;
    arena_release(&arena);
    return has_mark;
}

static void assert_finished(struct sim_mount *mount, const char *expected)
{
    assert_value(mount, "/f", expected);
    assert_false(is_marked(mount));
    assert_int_equal(conflicts_count(mount->fs), 0);
}

/* Makes pid a child of parent. /proc does not show which file its descriptor 2 refers to, so
 * that may be the rewritten one. */
static void refuse_descriptors(struct sim_mount *mount, pid_t pid, pid_t parent)
{
    mount->fs->sight = FS_SIGHT_NO_DESCRIPTORS;
    *sim_process(mount, pid) =
        (struct sim_process){.parent = parent, .scan = SCAN_PARTIAL, .refused = descriptors_bit(2)};
}

/* Opens the file as a shell does for `>f`: it closes the first descriptor after dup2. That close
 * must not save the empty file. */
static struct sim_file redirect(struct sim_mount *mount, pid_t shell)
{
    if (shell > 0)
        refuse_descriptors(mount, shell, 0);
    struct sim_file file = begin_rewrite(mount, shell > 0 ? shell : 0, "");
    file.pid = shell;
    assert_after_flush(mount, &file, shell, "old");
    return file;
}

/* Plays `echo text >f` up to a close in doubt, which saves. No RELEASE has arrived yet. */
static struct sim_file echo(struct sim_mount *mount, pid_t shell, const char *text)
{
    struct sim_file file = redirect(mount, shell);
    assert_int_equal(sim_write(mount, &file, 0, text), 0);
    assert_after_flush(mount, &file, shell, text);
    return file;
}

static void each_combination_of_facts_has_its_verdict(void **state)
{
    (void)state;
    /* unwritten, written, interrupted, both */
    static const enum verdict verdicts[] = {
        VERDICT_SAVE,  VERDICT_SAVE,        VERDICT_DISCARD, VERDICT_DISCARD, /* not held */
        VERDICT_DEFER, VERDICT_SAVE_MARKED, VERDICT_DEFER,   VERDICT_DEFER,   /* perhaps */
        VERDICT_DEFER, VERDICT_DEFER,       VERDICT_DEFER,   VERDICT_DEFER,   /* certainly */
        VERDICT_DEFER, VERDICT_DEFER,       VERDICT_DEFER,   VERDICT_DEFER,   /* both */
    };
    for (unsigned i = 0; i < 16; i++) {
        struct close_facts facts = {.is_written = i & 1U,
                                    .is_interrupted = i & 2U,
                                    .may_be_held = i & 4U,
                                    .is_held = i & 8U};
        assert_int_equal(verdict_of(facts), verdicts[i]);
    }
}

static void a_group_is_saved_whole_by_the_close_of_its_shell(void **state)
{
    struct sim_mount *mount = *state;
    for (int is_visible = 0; is_visible <= 1; is_visible++) {
        struct sim_file shell = redirect(mount, is_visible ? P1 : INVISIBLE_SHELL), child = shell;
        child.pid = is_visible ? P2 : INVISIBLE_CHILD;
        refuse_descriptors(mount, P2, P1);
        assert_int_equal(sim_write(mount, &child, 0, "a"), 0);
        assert_after_flush(mount, &child, child.pid, "old");
        assert_after_flush(mount, &shell, shell.pid, "a");
        assert_true(is_marked(mount));
        release(mount, &shell);
        assert_finished(mount, "a");
        *sim_process(mount, P2) = (struct sim_process){0};
    }
}

static void a_background_job_is_saved_by_its_own_close(void **state)
{
    struct sim_mount *mount = *state;
    for (int is_visible = 0; is_visible <= 1; is_visible++) {
        struct sim_file shell = redirect(mount, is_visible ? P1 : INVISIBLE_SHELL), job = shell;
        job.pid = is_visible ? P2 : INVISIBLE_CHILD;
        refuse_descriptors(mount, P2, P1);
        assert_after_flush(mount, &shell, shell.pid, "old");
        assert_int_equal(sim_write(mount, &job, 0, "a"), 0);
        assert_after_flush(mount, &job, job.pid, "a");
        release(mount, &shell);
        *sim_process(mount, P2) = (struct sim_process){0};
    }
}

/* Only in the variant REFUSED is the close known to be the last: the hidden descriptor was there
 * before the open. DUPLICATING gains one after it, and OTHER_USER hides all. */
static void only_a_plain_program_needs_no_mark(void **state)
{
    struct sim_mount *mount = *state;
    enum { INVISIBLE, REFUSED, DUPLICATING, OTHER_USER, VARIANTS };
    refuse_descriptors(mount, P1, 0);
    for (int variant = INVISIBLE; variant < VARIANTS; variant++) {
        sim_process(mount, P1)->refused |= variant == OTHER_USER ? UINT64_MAX : 0;
        struct sim_file file = begin_rewrite(mount, variant == INVISIBLE ? 0 : P1, "a");
        sim_process(mount, P1)->refused |= variant == DUPLICATING ? descriptors_bit(4) : 0;
        assert_after_flush(mount, &file, file.pid, "a");
        assert_int_equal(is_marked(mount), variant != REFUSED);
        release(mount, &file);
        assert_finished(mount, "a");
    }
    struct sim_file file;
    assert_int_equal(sim_unlink(mount, "f"), 0);
    assert_int_equal(sim_create(mount, "f", O_WRONLY | O_CREAT | O_EXCL, 0644, 0, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "tar"), 0);
    assert_int_equal(sim_flush(mount, &file, 0), 0);
    assert_finished(mount, "tar");
}

static void an_invisible_writer_opens_after_the_truncation_of_another(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file first = open_as(mount, "f", O_WRONLY, 0);
    /* The second OPEN waits only for a while for the truncation (fs/request/op_open.c). A time in
     * the future keeps it waiting, however slowly the test runs. */
    handle_by_id(mount->fs->handles, first.handle)->checked_ms += 3600000;
    struct sim_call *second = sim_mount_send(
        mount,
        &(struct kernel_request){.kind = KERNEL_OPEN, .node = first.node, .flags = O_WRONLY});
    pass_time(mount);
    assert_int_equal(sim_truncate(mount, first.node, NULL, 0, 0), 0);
    pass_time(mount);
    assert_int_equal(sim_mount_wait(mount, second), 0);
    assert_int_equal(sim_write(mount, &first, 0, "a"), 0);
    assert_after_flush(mount, &first, 0, "a");
}

static void an_invisible_reader_is_sent_away_from_an_older_one_once(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file older = open_as(mount, "f", O_RDONLY, 0), newer;
    kv_direct_other_put(&mount->direct, "/f", "longer");
    assert_int_equal(sim_open(mount, older.node, O_RDONLY, 0, &newer), -ESTALE);
    assert_int_equal(sim_open(mount, older.node, O_RDONLY, 0, &newer), 0);
    assert_reads(mount, &newer, "longer");
}

static void a_shell_that_moves_its_output_aside_leaves_no_orphans(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = echo(mount, P1, "a");
    refuse_descriptors(mount, P2, P1);
    sim_process(mount, P1)->refused |= descriptors_bit(10);
    sim_process(mount, P1)->has_closed_output = true;
    assert_after_flush(mount, &file, P1, "a");
    pass_time(mount);
    assert_true(is_marked(mount));
}

static void a_relative_continues_a_marked_rewrite(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = echo(mount, P1, "a");
    kv_direct_other_put(&mount->direct, "/f", "other");
    struct sim_file relative = open_as(mount, "f", O_WRONLY | O_APPEND, P1);
    assert_int_equal(sim_write(mount, &relative, 1, "b"), 0);
    assert_int_equal(sim_close(mount, &relative), 0);
    assert_after_flush(mount, &file, P1, "ab");
}

static void a_close_in_doubt_reports_its_failure(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = redirect(mount, P1);
    assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
    mount->direct.refuse_writes = ERR_NO_LEADER;
    assert_int_equal(sim_flush(mount, &file, P1), -EROFS);
    mount->direct.refuse_writes = ERR_OK;
    release(mount, &file);
    assert_value(mount, "/f", "old");
    assert_int_equal(conflicts_count(mount->fs), 1);
}

/* The sizes are 1 and 40,000. The larger file gets chunks, which the other host's save deletes. */
static void a_marked_rewrite_still_replaces_the_whole_file(void **state)
{
    struct sim_mount *mount = *state;
    static char text[64 * KIB];
    for (size_t size = 1; size < sizeof text; size *= 40000) {
        memset(text, 'a', size);
        struct sim_file file = echo(mount, P1, text);
        for (size_t end = size; end < size + 2; end++) {
            text[end] = 'b';
            assert_int_equal(sim_write(mount, &file, (off_t)end, "b"), 0);
            assert_after_flush(mount, &file, P1, text);
            assert_true(is_marked(mount));
            if (end == size)
                kv_direct_other_put(&mount->direct, "/f", "other");
        }
        release(mount, &file);
        assert_finished(mount, text);
    }
}

static void the_last_close_leaves_later_saves_alone(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file first = echo(mount, P1, "first"), second = echo(mount, P2, "half");
    release(mount, &first);
    assert_true(is_marked(mount));
    kv_rev revision = kv_direct_other_put(&mount->direct, "/f", "other");
    release(mount, &second);
    assert_finished(mount, "other");
    assert_int_equal(store_revision(mount->direct.store), revision);
}

static void the_last_close_may_overtake_the_marked_save(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = redirect(mount, P1);
    assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
    mount->direct.hold_writes = true;
    struct sim_call *first = sim_flush_begin(mount, &file, P1);
    sim_process(mount, P1)->scan = SCAN_EXITING;
    struct sim_call *last = sim_flush_begin(mount, &file, P1 + 1);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_mount_wait(mount, first), 0);
    assert_int_equal(sim_mount_wait(mount, last), 0);
    assert_finished(mount, "a");
}

static void a_temporary_file_is_read_while_its_mark_is_removed(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_create(mount, "f", O_RDWR | O_CREAT | O_EXCL, 0600, P1, &file), 0);
    struct sim_file command = open_as(mount, "f", O_WRONLY | O_TRUNC, 0);
    assert_int_equal(sim_write(mount, &command, 0, "output"), 0);
    assert_after_flush(mount, &command, 0, "output");
    mount->direct.hold_writes = true;
    sim_release(mount, &command);
    struct sim_call *call = sim_mount_send(
        mount, &(struct kernel_request){.kind = KERNEL_GETATTR, .node = file.node, .pid = P1});
    sim_mount_settle(mount);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_int_equal(mount->attr.st_size, 6);
}

static void a_killed_writer_leaves_the_mark(void **state)
{
    struct sim_mount *mount = *state;
    for (int goes_on = 0; goes_on <= 1; goes_on++) {
        struct sim_file file = echo(mount, P1, "a");
        if (goes_on)
            assert_int_equal(sim_write(mount, &file, 1, "b"), 0);
        sim_process(mount, P1)->is_killed = true;
        exit_process(mount, &file, P1);
        release(mount, &file);
        assert_value(mount, "/f", "a");
        assert_true(is_marked(mount));
        assert_int_equal(conflicts_count(mount->fs), goes_on);
    }
}

/* An orphan is a child that may still have the file after its parent has exited; here P3. It
 * delays the end of the rewrite by one second (fs/open/orphans.h). */
static void orphans_keep_the_mark_for_their_second(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file shell = redirect(mount, P1), command = shell;
    command.pid = P2;
    refuse_descriptors(mount, P3, P2);
    assert_int_equal(sim_write(mount, &command, 0, "a"), 0);
    exit_process(mount, &command, P2);
    assert_after_flush(mount, &shell, P1, "a");
    assert_after_flush(mount, &shell, P1, "a"); /* a second close, as with 2>&1 */
    assert_true(is_marked(mount));
    pass_time(mount);
    assert_finished(mount, "a");

    /* The rewrite has ended, so this open does not join it, and the append is not marked. */
    struct sim_file log = open_as(mount, "f", O_WRONLY | O_APPEND, P1);
    assert_int_equal(sim_write(mount, &log, 1, "b"), 0);
    pass_time(mount);
    assert_finished(mount, "ab");
}

static void a_job_beside_orphans_keeps_the_mark(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file shell = redirect(mount, P1);
    refuse_descriptors(mount, P3, P2);
    exit_process(mount, &shell, P2);
    refuse_descriptors(mount, P3 + 100, P1);
    assert_int_equal(sim_write(mount, &shell, 0, "a"), 0);
    assert_after_flush(mount, &shell, P1, "a");
    pass_time(mount);
    assert_true(is_marked(mount));
    exit_process(mount, &shell, P3 + 100);
    pass_time(mount);
    assert_finished(mount, "a");
}

static void the_mark_does_not_take_the_last_space_of_the_quota(void **state)
{
    (void)state;
    for (size_t left = 20; left < 300; left += 40) {
        void *fresh;
        setup_files(&fresh);
        struct sim_mount *mount = fresh;
        struct sim_file file = redirect(mount, P1);
        fill_quota(&mount->direct, left);
        mount->fs->status_ms = 0;
        assert_int_equal(sim_write(mount, &file, 0, "longer"), 0);
        assert_after_flush(mount, &file, P1, "longer");
        release(mount, &file);
        assert_finished(mount, "longer");
        teardown_files(&fresh);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_combination_of_facts_has_its_verdict),
        WITH_FILES(a_group_is_saved_whole_by_the_close_of_its_shell),
        WITH_FILES(a_background_job_is_saved_by_its_own_close),
        WITH_FILES(only_a_plain_program_needs_no_mark),
        WITH_FILES(an_invisible_writer_opens_after_the_truncation_of_another),
        WITH_FILES(an_invisible_reader_is_sent_away_from_an_older_one_once),
        WITH_FILES(a_shell_that_moves_its_output_aside_leaves_no_orphans),
        WITH_FILES(a_relative_continues_a_marked_rewrite),
        WITH_FILES(a_close_in_doubt_reports_its_failure),
        WITH_FILES(a_marked_rewrite_still_replaces_the_whole_file),
        WITH_FILES(the_last_close_leaves_later_saves_alone),
        WITH_FILES(the_last_close_may_overtake_the_marked_save),
        WITH_FILES(a_temporary_file_is_read_while_its_mark_is_removed),
        WITH_FILES(a_killed_writer_leaves_the_mark),
        WITH_FILES(a_job_beside_orphans_keeps_the_mark),
        WITH_FILES(orphans_keep_the_mark_for_their_second),
        cmocka_unit_test(the_mark_does_not_take_the_last_space_of_the_quota),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
