/* What decides how an attempt ends: jobs, withdrawals and repeated failures. */
#include <stdio.h>

#include "cluster/fleet/rollout/repeats.h"
#include "proto/job.h"
#include "mvcc/store/rollout_edits.h"
#include "tests/test.h"

#define NOW (1000 * REPEATS_DELAY_NS)

static struct history_difference changed(const char *key, unsigned aspects)
{
    return (struct history_difference){.key = bytes_of_text(key),
                                       .aspects = aspects,
                                       .before = {.exists = true, .size = 1},
                                       .after.exists = true};
}

/* content is a digest: equal numbers stand for equal content. */
static struct history_difference saved(const char *key, uint64_t content)
{
    struct history_difference difference = changed(key, HISTORY_CONTENT | HISTORY_MTIME);
    difference.digest = content;
    return difference;
}

static struct history_difference leased(uint64_t content)
{
    struct history_difference difference = saved("/leased", content);
    difference.after.has_lease = true;
    return difference;
}

static struct change_extent extents[2];

static struct change_extent *fill(size_t place, struct history_difference *differences,
                                  size_t count)
{
    extent_release(&extents[place]);
    extent_add(&extents[place], BYTES_LITERAL("/"),
               &(struct history_result){.differences = differences, .count = count});
    return &extents[place];
}

#define LIST(...) ((struct history_difference[]){__VA_ARGS__})
/* TARGET is the extent of an attempt, and LATER that of a newer state. Both list differences from
 * the confirmed state, so a file that LATER omits is back at that state. Each use overwrites the
 * previous extent of its kind. */
#define TARGET(...)                                                                                \
    fill(0, LIST(__VA_ARGS__), sizeof LIST(__VA_ARGS__) / sizeof(struct history_difference))
#define LATER(...)                                                                                 \
    fill(1, LIST(__VA_ARGS__), sizeof LIST(__VA_ARGS__) / sizeof(struct history_difference))

static void a_file_is_withdrawn_by_its_confirmed_content(void **state)
{
    (void)state;
    struct change_extent *target = TARGET(saved("/.a.swp", 1), saved("/a", 1), leased(1));
    assert_int_equal(extent_fate_in(target, LATER(saved("/a", 2))), EXTENT_OVERWRITTEN);
    assert_int_equal(extent_fate_in(target, LATER(changed("/a", HISTORY_EXISTENCE))),
                     EXTENT_OVERWRITTEN);
    assert_int_equal(extent_fate_in(target, LATER(changed("/a", HISTORY_MTIME))), EXTENT_WITHDRAWN);
    assert_int_equal(extent_fate_in(target, LATER(changed("/a", HISTORY_MODE))), EXTENT_WITHDRAWN);

    target = TARGET(changed("/a", HISTORY_MODE), changed("/b", HISTORY_MTIME));
    assert_int_equal(extent_fate_in(target, LATER(changed("/a", HISTORY_MODE))), EXTENT_KEPT);
    assert_int_equal(extent_fate_in(target, LATER(saved("/a", 1))), EXTENT_WITHDRAWN);

    target = TARGET(saved("/a", 1), saved("/a.bak", 2));
    assert_int_equal(extent_fate_in(target, LATER(saved("/a", 1))), EXTENT_PARTLY_WITHDRAWN);
    assert_int_equal(extent_fate_in(target, LATER(saved("/a.bak", 2))), EXTENT_WITHDRAWN);
}

static void unfinished_files_are_scratch(void **state)
{
    (void)state;
    struct history_difference file = saved("/a", 1);
    file.after.meta.is_unfinished = true;
    assert_int_equal(TARGET(file)->fragment, EXTENT_FRAGMENT_REPLACEMENT);
    file.before = (struct history_state){0};
    assert_int_not_equal(TARGET(file)->fragment, EXTENT_FRAGMENT_REPLACEMENT);
    assert_int_equal(TARGET(saved("/.a.swp", 1), file)->kind, EXTENT_SCRATCH);
    assert_int_equal(TARGET(file, leased(1))->kind, EXTENT_FILES);
}

static void failed_files_wait_until_one_changes(void **state)
{
    (void)state;
    static const int minutes[] = {1, 2, 4, 8, 15, 15};
    struct rollout_repeats repeats = {0};
    repeats_add_failure(&repeats, TARGET(saved("/a", 1)), NOW);
    assert_false(repeats_must_wait(&repeats, TARGET(saved("/a", 1)), NOW));
    for (size_t i = 0; i < ARRAY_COUNT(minutes); i++) {
        kv_time until = NOW + minutes[i] * REPEATS_DELAY_NS;
        repeats_add_failure(&repeats, TARGET(saved("/a", 1), saved("/busy", i)), NOW);
        const struct change_extent *next = TARGET(saved("/a", 1), saved("/busy", i + 1));
        assert_true(repeats_must_wait(&repeats, next, until - 1));
        assert_false(repeats_must_wait(&repeats, next, until));
        assert_false(repeats_must_wait(&repeats, next, 0)); /* the clock was set back */
        assert_false(repeats_must_wait(&repeats, TARGET(saved("/a", 2), saved("/busy", i)), NOW));
    }
    repeats_add_failure(&repeats, TARGET(leased(1)), NOW);
    assert_false(repeats_must_wait(&repeats, TARGET(leased(1)), NOW));
    repeats_add_failure(&repeats, TARGET(leased(1)), NOW);
    assert_true(repeats_must_wait(&repeats, TARGET(leased(1)), NOW));
}

static void any_correction_of_many_files_ends_the_wait(void **state)
{
    (void)state;
    enum { COUNT = 2 * ROLLOUT_SAMPLES_MAX };
    struct rollout_repeats repeats = {0};
    struct history_difference files[COUNT];
    char names[COUNT][8];
    for (size_t i = 0; i < COUNT; i++) {
        (void)snprintf(names[i], sizeof names[i], "/%02zu", i);
        files[i] = saved(names[i], 1);
    }
    repeats_add_failure(&repeats, fill(0, files, COUNT), NOW);
    repeats_add_failure(&repeats, fill(0, files, COUNT), NOW);
    for (size_t i = 0; i < COUNT; i++) {
        assert_true(repeats_must_wait(&repeats, fill(0, files, COUNT), NOW));
        files[i].digest++;
        assert_false(repeats_must_wait(&repeats, fill(0, files, COUNT), NOW));
        files[i].digest--;
    }
}

/* Adds a revision to the stored edits, and returns them as decoded. Their last_of_others is the
 * last revision of an earlier job. A job ends with a pause, a publish or another session. */
static struct rollout_edits add(struct buf *stored, kv_rev revision, kv_time time, struct note note)
{
    struct rollout_edits edits = rollout_edits_decode(buf_bytes(stored));
    struct buf next = {0};
    rollout_edits_add(&edits, revision, time, &note);
    rollout_edits_encode(&edits, &next);
    buf_release(stored);
    *stored = next;
    return rollout_edits_decode(buf_bytes(stored));
}

static void stored_edits_tell_jobs_apart(void **state)
{
    (void)state;
    struct buf stored = {0};
    struct note save = {.host = BYTES_LITERAL("a"), .author = {.has_uid = true, .session = 7}};
    struct note rollback = {.author.program = ROLLOUT_AUTHOR, .action = HISTORY_RESTORE};
    struct note publish = save;
    publish.action = HISTORY_PUBLISH;
    assert_int_equal(add(&stored, 2, 0, save).last_of_others, 0);
    assert_int_equal(add(&stored, 3, JOB_PAUSE_NS, save).last_of_others, 0);
    assert_int_equal(add(&stored, 4, NOW, save).last_of_others, 3);
    assert_int_equal(add(&stored, 5, NOW, publish).last_of_others, 4);
    assert_int_equal(add(&stored, 6, NOW, save).last_of_others, 5);
    save.author.session++;
    assert_int_equal(add(&stored, 7, NOW, save).last_of_others, 6);
    struct rollout_edits edits = add(&stored, 8, NOW, rollback);
    assert_int_equal(edits.last, 7);
    assert_int_equal(edits.last_command, 5);
    assert_int_equal(edits.last_rollback, 8);
    buf_release(&stored);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_is_withdrawn_by_its_confirmed_content),
        cmocka_unit_test(unfinished_files_are_scratch),
        cmocka_unit_test(failed_files_wait_until_one_changes),
        cmocka_unit_test(any_correction_of_many_files_ends_the_wait),
        cmocka_unit_test(stored_edits_tell_jobs_apart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
