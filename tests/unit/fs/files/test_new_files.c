/* A new file whose name is saved before its content, here or by another host
 * (fs/open/rewrite.h). P1 creates "f", which at first exists only on this mount. A pause of P1
 * (pass_time) normally saves its content. But if another host has created the file meanwhile,
 * that file must stay whole until P1 closes its own. */
#include "fs/open/conflict.h"
#include "tests/unit/fs/files/rewrite_fixture.h"

#define OTHER "that of another host"

static struct sim_file create(struct sim_mount *mount, int flags, const char *text)
{
    struct sim_file file = open_as(mount, "f", O_WRONLY | O_CREAT | O_TRUNC | flags, P1);
    if (*text)
        assert_int_equal(sim_write(mount, &file, 0, text), 0);
    return file;
}

static void other_creates(struct sim_mount *mount)
{
    kv_direct_other_put(&mount->direct, "/f", OTHER);
}

static void assert_others_file_stays(struct sim_mount *mount)
{
    pass_time(mount);
    assert_value(mount, "/f", OTHER);
    struct sim_file reader = open_as(mount, "f", O_RDONLY, P2);
    assert_reads(mount, &reader, OTHER);
    assert_int_equal(sim_close(mount, &reader), 0);
}

static void assert_close_leaves(struct sim_mount *mount, const struct sim_file *file,
                                const char *expected)
{
    assert_after_flush(mount, file, P1, expected);
    release(mount, file);
    assert_value(mount, "/f", expected);
    assert_int_equal(conflicts_count(mount->fs), 0);
}

static void late_output_replaces_the_whole_file(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "");
    other_creates(mount);
    assert_others_file_stays(mount);
    assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
    assert_others_file_stays(mount);
    assert_close_leaves(mount, &file, "a");
}

static void so_does_output_after_fsync_or_with_o_append(void **state)
{
    struct sim_mount *mount = *state;
    for (int appends = 0; appends < 2; appends++) {
        struct sim_file file = create(mount, appends ? O_APPEND : 0, "");
        other_creates(mount);
        assert_int_equal(sim_fsync(mount, &file), 0);
        assert_others_file_stays(mount);
        assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
        assert_close_leaves(mount, &file, "a");
        assert_int_equal(sim_unlink(mount, "f"), 0);
    }
}

static void no_output_replaces_nothing(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "");
    other_creates(mount);
    assert_others_file_stays(mount);
    assert_close_leaves(mount, &file, OTHER);
}

/* The other host saves before the pause, before the save of the name, or after that. */
static void a_pause_publishes_no_part(void **state)
{
    struct sim_mount *mount = *state;
    for (int variant = 0; variant < 3; variant++) {
        struct sim_file file = create(mount, 0, variant ? "a" : "ab");
        if (variant < 2)
            other_creates(mount);
        if (variant)
            write_a_second_later(mount, &file, 1, "b");
        if (variant == 2)
            other_creates(mount);
        assert_others_file_stays(mount);
        assert_int_equal(sim_write(mount, &file, 2, "c"), 0);
        assert_others_file_stays(mount);
        assert_close_leaves(mount, &file, "abc");
        assert_int_equal(sim_unlink(mount, "f"), 0);
    }
}

static void a_close_during_the_save_of_a_pause_publishes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "a");
    other_creates(mount);
    mount->direct.hold_writes = true;
    pass_time(mount);
    struct sim_call *flush = sim_flush_begin(mount, &file, P1);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_mount_wait(mount, flush), 0);
    assert_value(mount, "/f", "a");
    release(mount, &file);
}

static void a_killed_writer_replaces_nothing(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "a");
    other_creates(mount);
    pass_time(mount);
    sim_process(mount, P1)->is_killed = true;
    exit_process(mount, &file, P1);
    release(mount, &file);
    assert_others_file_stays(mount);
}

static void a_mode_that_precedes_the_output_is_kept(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "");
    assert_int_equal(
        sim_setattr(mount, file.node, &file, KERNEL_SET_MODE, &(struct stat){.st_mode = 0600}, P1),
        0);
    other_creates(mount);
    assert_others_file_stays(mount);
    assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
    assert_close_leaves(mount, &file, "a");
    assert_int_equal(sim_getattr(mount, file.node, P2), 0);
    assert_int_equal(mount->attr.st_mode & 0777, 0600);
}

static void strangers_continue_in_the_other_file(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "");
    struct sim_file reader = open_as(mount, "f", O_RDONLY, P2);
    struct sim_file appender = open_as(mount, "f", O_WRONLY | O_APPEND, P3);
    other_creates(mount);
    pass_time(mount);
    assert_reads(mount, &reader, OTHER);
    assert_int_equal(sim_write(mount, &appender, 0, "+"), 0);
    assert_int_equal(sim_close(mount, &appender), 0);
    assert_int_equal(sim_close(mount, &reader), 0);
    assert_close_leaves(mount, &file, OTHER "+");
}

static void writes_without_o_trunc_are_not_mixed_into_it(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_as(mount, "f", O_WRONLY | O_CREAT, P1);
    other_creates(mount);
    write_a_second_later(mount, &file, 0, "a");
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    assert_value(mount, "/f", OTHER);
}

/* Writes far beyond the largest file size, which fails, and closes file. */
static void refuse_a_write(struct sim_mount *mount, const struct sim_file *file)
{
    assert_int_equal(sim_write(mount, file, INT64_MAX / 2, "x"), -EFBIG);
    (void)sim_close(mount, file);
    sim_mount_settle(mount);
}

static void a_refused_write_removes_the_saved_name(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "a");
    write_a_second_later(mount, &file, 1, "b");
    assert_value(mount, "/f", "");
    refuse_a_write(mount, &file);
    assert_value(mount, "/f", NULL);
}

static void a_refused_write_keeps_what_a_pause_has_saved(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "a");
    pass_time(mount);
    assert_int_equal(sim_write(mount, &file, 1, "b"), 0);
    refuse_a_write(mount, &file);
    assert_value(mount, "/f", "a");
}

/* The save of the content refers to the revision of the name, so that an undo removes both. */
static void the_content_continues_the_saved_name(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = create(mount, 0, "a");
    const struct image *image = handle_by_id(mount->fs->handles, file.handle)->image;
    write_a_second_later(mount, &file, 1, "b");
    assert_int_equal(sim_write(mount, &file, 2, "c"), 0);
    assert_true(image->author.continues > 0);
    assert_int_equal(image->author.continues, image->file.mod_revision);
    assert_close_leaves(mount, &file, "abc");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(late_output_replaces_the_whole_file),
        WITH_FILES(so_does_output_after_fsync_or_with_o_append),
        WITH_FILES(no_output_replaces_nothing),
        WITH_FILES(a_pause_publishes_no_part),
        WITH_FILES(a_close_during_the_save_of_a_pause_publishes),
        WITH_FILES(a_killed_writer_replaces_nothing),
        WITH_FILES(a_mode_that_precedes_the_output_is_kept),
        WITH_FILES(strangers_continue_in_the_other_file),
        WITH_FILES(writes_without_o_trunc_are_not_mixed_into_it),
        WITH_FILES(a_refused_write_removes_the_saved_name),
        WITH_FILES(a_refused_write_keeps_what_a_pause_has_saved),
        WITH_FILES(the_content_continues_the_saved_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
