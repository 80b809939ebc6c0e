/* Which points are in the past of a disk (cluster/member/rollback/lineage.h), and the encodings of
 * notes and reports. */
#include "tests/test.h"

#include "cluster/member/rollback/lineage.h"
#include "wal/wal.h"

/* Returns true if a peer can have seen this point of a member that is now in start 9, at position
 * 900 and beat 5. */
static bool contains(const struct lineage *lineage, uint64_t start, uint64_t position,
                     uint64_t beat)
{
    return lineage_contains(lineage, &(struct point){9, 900, 5},
                            &(struct point){start, position, beat});
}

static void only_the_own_past_is_contained(void **state)
{
    struct lineage lineage = {0};
    (void)state;
    /* Start N ends at position N * 100. Only the last LINEAGE_STARTS are remembered. */
    for (uint64_t start = 1; start <= 9; start++) {
        lineage_advance(&lineage, start, start * 100 - 50);
        lineage_advance(&lineage, start, start * 100);
    }
    for (uint64_t start = 0; start <= 9; start++)
        assert_true(contains(&lineage, start, start * 100, 5));
    assert_true(contains(&lineage, 8, 800, 1000)); /* beats count only in the present start */
    assert_false(contains(&lineage, 8, 801, 0));
    assert_false(contains(&lineage, 77, 750, 0)); /* a start that this disk never had */
    assert_false(contains(&lineage, 9, 901, 5));
    assert_false(contains(&lineage, 9, 900, 6));
}

static void the_largest_note_fits_and_comes_back(void **state)
{
    struct lineage lineage = {.sighting_count = RAFT_MEMBERS_MAX,
                              .retirement = RETIRED_CLONE,
                              .retired_by = 3,
                              .retired_time = 4};
    struct lineage back;
    struct buf note = {0};
    (void)state;
    for (uint64_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        lineage_advance(&lineage, i + 1, i + 100);
        lineage.sightings[i] = (struct sighting){i + 1, {i + 2, i + 3, i + 4}, 5};
    }
    lineage_encode(&lineage, &note);
    assert_true(note.size <= WAL_NOTE_SIZE_MAX);
    assert_true(lineage_decode(buf_bytes(&note), &back));
    assert_memory_equal(&back, &lineage, offsetof(struct lineage, retirement));
    assert_true(back.retirement == RETIRED_CLONE && back.retired_by == 3 && back.retired_time == 4);
    assert_false(lineage_decode(bytes_of(note.data, note.size - 1), &back));
    buf_release(&note);
}

static void a_report_of_a_later_version_is_read(void **state)
{
    uint8_t room[LINEAGE_REPORT_SIZE_MAX + 8] = {0};
    struct lineage_report report = {.is_confirmed = true,
                                    .retirement = RETIRED_OLDER,
                                    .voters = 1,
                                    .own = {2, 3, 4},
                                    .seen = {5, 6, 7},
                                    .seen_time = 8};
    (void)state;
    (void)lineage_report_encode(&report, room);
    struct lineage_report back = lineage_report_decode(bytes_of(room, sizeof room));
    assert_true(back.is_confirmed && !back.is_at_home && back.retirement == RETIRED_OLDER);
    assert_true(back.voters == 1 && back.own.beat == 4 && back.seen.position == 6 &&
                back.seen_time == 8);
    assert_int_equal(lineage_report_decode(bytes_of(room, LINEAGE_REPORT_SIZE - 1)).own.start, 0);
}

static void a_recovery_point_extends_a_report(void **state)
{
    uint8_t room[LINEAGE_REPORT_SIZE_MAX];
    struct lineage_report report = {.recovery = {true, 9, 10}};
    (void)state;
    struct bytes encoded = lineage_report_encode(&report, room);
    struct recovery_point back = lineage_report_decode(encoded).recovery;
    assert_true(back.is_known && back.revision == 9 && back.time == 10);
    assert_false(lineage_report_decode(bytes_of(room, encoded.size - 1)).recovery.is_known);
    report.recovery.is_known = false;
    assert_int_equal(lineage_report_encode(&report, room).size, LINEAGE_REPORT_SIZE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_own_past_is_contained),
        cmocka_unit_test(the_largest_note_fits_and_comes_back),
        cmocka_unit_test(a_report_of_a_later_version_is_read),
        cmocka_unit_test(a_recovery_point_extends_a_report),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
