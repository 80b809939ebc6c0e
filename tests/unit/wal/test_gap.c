/* Damage in the durable part of a log (FORMAT, section 6): it is skipped where later records
 * replace it, and an accepted log is always exactly the undamaged one.
 *
 * Each test writes a log, notes offsets with here(), and then damages the bytes between them.
 * Adding RECORD_HEADER_SIZE to such an offset skips the FLUSH record that begins the next write.
 * A "released" log is one as the releases up to 0.3 wrote it: no summary after a MARK repeats
 * the last state and note. */
#include "tests/unit/wal/wal_fixture.h"

#include "wal/wal_internal.h"

#define FIRST "wal/0000000000000001.seg"
#define SECOND "wal/0000000000000002.seg"
#define NOTE "a start history of some length"

struct log {
    struct sim_disk *sim;
    struct wal *wal;
    struct err err;
    /* What a recovery must find. The helpers below update these as they write. */
    struct hard_state state;
    raft_index mark, last;
    const char *note;
};

static uint64_t here(const struct log *log)
{
    return log->wal->place.offset;
}

static void flush(struct log *log)
{
    assert_good(wal_flush(log->wal, &log->err), log->err);
}

static void reopen(struct log *log)
{
    struct wal_options options = fixture_options(sim_disk_door(log->sim));
    struct wal_recovery recovery;
    assert_good(wal_open(&options, &log->wal, &recovery, &log->err), log->err);
    wal_recovery_release(&recovery);
}

static void vote(struct log *log, raft_id id)
{
    log->state = (struct hard_state){1, id, log->last};
    assert_ok(wal_append(log->wal, &log->state, NULL, 0, NULL));
    flush(log);
}

static void append(struct log *log, size_t size)
{
    assert_ok(fixture_append(log->wal, ++log->last, 1, 1, size, NULL));
}

/* Appends an entry and a STATE that commits it, in one flush. */
static void save(struct log *log)
{
    append(log, 30);
    vote(log, log->state.vote);
}

static void note(struct log *log, const char *text)
{
    log->note = text;
    assert_ok(wal_note(log->wal, bytes_of_text(text), false, NULL));
}

static void mark(struct log *log, raft_index index)
{
    log->mark = index;
    assert_ok(fixture_mark(log->wal, index, 1, "members", NULL));
    flush(log);
}

/* Releases up to 0.3 write no summary. */
static void mark_as_released(struct log *log, raft_index index)
{
    uint8_t fixed[16];
    put_le64(fixed, log->mark = index);
    put_le64(fixed + 8, 1);
    wal_frame(log->wal, RECORD_MARK, 0, bytes_of(fixed, sizeof fixed), BYTES_EMPTY);
    flush(log);
}

static void seal(struct log *log)
{
    assert_good(wal_close(log->wal, &log->err), log->err);
    log->wal = NULL;
}

/* Ends the log without a seal. Damage in the last flush would look like a torn write, so a flush
 * of mere padding comes last. */
static void kill_log(struct log *log)
{
    wal_frame(log->wal, RECORD_OPEN, RECORD_OPEN_PADDING, BYTES_EMPTY, BYTES_EMPTY);
    flush(log);
    wal_abandon(log->wal);
    log->wal = NULL;
}

static void flip(struct log *log, const char *name, uint64_t offset)
{
    uint64_t size;
    uint8_t byte = sim_disk_look(log->sim, name, &size)[offset] ^ (uint8_t)(1 << offset % 7);
    sim_disk_poke(log->sim, name, offset, &byte, 1);
}

static void zero(struct log *log, const char *name, uint64_t from, uint64_t to)
{
    void *zeros = calloc(1, to - from);
    sim_disk_poke(log->sim, name, from, zeros, to - from);
    free(zeros);
}

/* Returns true if a recovery accepts the damaged log. Fails the test if the accepted log differs
 * from what was written, or if a refusal does not name the damage. */
static bool is_accepted(struct log *log)
{
    struct recover recover;
    if (recover_read(&recover, sim_disk_door(log->sim), FIXTURE_FOLDER, &FIXTURE_IDENTITY,
                     &log->err)) {
        assert_int_equal(log->err.code, ERR_CORRUPT);
        assert_non_null(strstr(log->err.text, "is damaged at offset"));
        return false;
    }
    const struct replay *replay = &recover.replay;
    assert_true(recover.skipped_count > 0);
    assert_true(hard_state_equal(&replay->state, &log->state));
    assert_bytes_equal(buf_bytes(&replay->note), bytes_of_text(log->note));
    assert_int_equal(replay->mark.index, log->mark);
    assert_int_equal(replay->count, log->last - log->mark);
    for (size_t i = 0; i < replay->count; i++)
        fixture_check_entry(&replay->entries[i], log->mark + 1 + i);
    recover_release(&recover);
    return true;
}

/* Flips each byte in turn, and returns how many flips were accepted. */
static uint64_t sweep(struct log *log, const char *name, uint64_t from, uint64_t to)
{
    uint64_t accepted = 0;
    for (uint64_t offset = from; offset < to; offset++) {
        flip(log, name, offset);
        accepted += is_accepted(log);
        flip(log, name, offset);
    }
    return accepted;
}

#define assert_skipped(log, name, from, to)                                                        \
    assert_int_equal(sweep(log, name, from, to), (to) - (from))
#define assert_refused(log, name, from, to) assert_int_equal(sweep(log, name, from, to), 0)

static int setup(void **state)
{
    struct log *log = calloc(1, sizeof *log);
    log->sim = sim_disk_new(1);
    reopen(log);
    note(log, NOTE);
    vote(log, 2);
    *state = log;
    return 0;
}

static int teardown(void **state)
{
    struct log *log = *state;
    wal_abandon(log->wal);
    sim_disk_free(log->sim);
    free(log);
    return 0;
}

static void a_clean_stop_needs_only_its_last_mark(void **state)
{
    struct log *log = *state;
    save(log);
    mark(log, 1);
    save(log);
    vote(log, 3);
    /* The last MARK lies from needed to covered. Its summary follows until end, and begins with
     * an empty record that may be lost. */
    uint64_t needed = here(log) + RECORD_HEADER_SIZE;
    mark(log, 2);
    uint64_t covered = needed + record_size_of(16 + strlen("members")), end = here(log);
    seal(log);
    /* The HEAD has 80 bytes. Only the 8 that state the length of the file are needed. */
    assert_int_equal(sweep(log, FIRST, 0, 80), 72);
    assert_skipped(log, FIRST, 80, needed);
    assert_refused(log, FIRST, needed, covered);
    assert_skipped(log, FIRST, covered, covered + RECORD_HEADER_SIZE);
    assert_refused(log, FIRST, covered + RECORD_HEADER_SIZE, end);
    assert_skipped(log, FIRST, end, end + 100); /* FLUSH, SEAL, unused space */
    assert_skipped(log, "wal/seal", 0, SEAL_SIZE);
    zero(log, FIRST, 100, needed);
    assert_true(is_accepted(log));
}

/* A member without peers never writes a note. */
static void a_log_without_a_note_skips_a_lost_sector(void **state)
{
    struct log *log = *state;
    wal_abandon(log->wal);
    sim_disk_free(log->sim);
    *log = (struct log){.sim = sim_disk_new(1), .note = ""};
    reopen(log);
    while (here(log) < 2000)
        save(log);
    mark(log, log->last);
    seal(log);
    zero(log, FIRST, 512, 1024);
    assert_true(is_accepted(log));
}

static void entries_above_the_mark_are_needed(void **state)
{
    struct log *log = *state;
    save(log);
    save(log);
    uint64_t needed = here(log) + RECORD_HEADER_SIZE;
    append(log, 30);
    append(log, 8); /* of the size of a STATE */
    uint64_t end = here(log);
    mark(log, 2);
    kill_log(log);
    assert_skipped(log, FIRST, 80, needed);
    assert_refused(log, FIRST, needed, end);
    zero(log, FIRST, needed - 200, end);
    assert_false(is_accepted(log));
}

static void a_released_log_skips_old_entries_and_states(void **state)
{
    struct log *log = *state;
    uint64_t first = here(log) + RECORD_HEADER_SIZE;
    append(log, 30);
    uint64_t old = here(log);
    save(log);
    save(log);
    uint64_t last_state = here(log) - RECORD_STATE_SIZE;
    mark_as_released(log, 3);
    uint64_t end = here(log);
    seal(log);
    assert_skipped(log, FIRST, old, last_state);
    assert_refused(log, FIRST, last_state, last_state + RECORD_STATE_SIZE);
    /* No earlier entry shows that the log grew in this record, so it might have been a note. */
    assert_refused(log, FIRST, first, old);
    (void)sweep(log, FIRST, 0, first);
    (void)sweep(log, FIRST, last_state, end);
    zero(log, FIRST, old, old + 200); /* may have been a note */
    assert_false(is_accepted(log));
}

static void a_released_log_needs_its_last_vote_and_note(void **state)
{
    struct log *log = *state;
    save(log);
    uint64_t needed = here(log) + RECORD_HEADER_SIZE;
    note(log, NOTE " and more");
    vote(log, 3);
    uint64_t end = here(log);
    append(log, 30);
    mark_as_released(log, 2);
    kill_log(log);
    assert_refused(log, FIRST, needed, end);
}

static void damage_may_span_segments(void **state)
{
    struct log *log = *state;
    while (log->wal->place.segment < 3)
        append(log, 50000);
    mark(log, log->last - 1);
    seal(log);
    assert_skipped(log, FIRST, SEGMENT_SIZE_MIN - 4, SEGMENT_SIZE_MIN);
    assert_skipped(log, SECOND, 44, 60);
    zero(log, FIRST, 4096, SEGMENT_SIZE_MIN);
    zero(log, SECOND, 0, SEGMENT_SIZE_MIN);
    assert_true(is_accepted(log));
    reopen(log);
    save(log);
    wal_release(log->wal, log->mark);
    assert_ok(fixture_prepare(log->wal, NULL));
    assert_false(sim_disk_has(log->sim, SECOND));
}

/* The gap is known to be an entry by the one before it, in a segment that is then released. */
static void an_accepted_log_stays_accepted(void **state)
{
    struct log *log = *state;
    while (log->wal->place.segment < 2)
        append(log, 50000);
    mark_as_released(log, log->last);
    seal(log);
    flip(log, SECOND, 1000);
    assert_true(is_accepted(log));
    reopen(log);
    wal_release(log->wal, log->mark);
    assert_ok(fixture_prepare(log->wal, NULL));
    assert_false(sim_disk_has(log->sim, FIRST));
    kill_log(log);
    assert_true(is_accepted(log));
}

static void a_damaged_seal_record_is_continued(void **state)
{
    struct log *log = *state;
    save(log);
    uint64_t record = here(log) + RECORD_HEADER_SIZE;
    seal(log);
    flip(log, FIRST, record + 2);
    reopen(log);
    save(log);
    kill_log(log);
    assert_true(is_accepted(log));
}

static void records_behind_a_seal_are_refused(void **state)
{
    struct log *log = *state;
    uint64_t size, end = here(log) + 2 * RECORD_HEADER_SIZE;
    seal(log);
    struct sim_disk *before = sim_disk_clone(log->sim, 1);
    reopen(log);
    save(log);
    seal(log);
    sim_disk_poke(log->sim, "wal/seal", 0, sim_disk_look(before, "wal/seal", &size), SEAL_SIZE);
    sim_disk_free(before);
    assert_false(is_accepted(log));
    assert_refused(log, FIRST, end, end + RECORD_HEADER_SIZE);
}

#define LOG_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        LOG_TEST(a_clean_stop_needs_only_its_last_mark),
        LOG_TEST(a_log_without_a_note_skips_a_lost_sector),
        LOG_TEST(entries_above_the_mark_are_needed),
        LOG_TEST(a_released_log_skips_old_entries_and_states),
        LOG_TEST(a_released_log_needs_its_last_vote_and_note),
        LOG_TEST(damage_may_span_segments),
        LOG_TEST(an_accepted_log_stays_accepted),
        LOG_TEST(a_damaged_seal_record_is_continued),
        LOG_TEST(records_behind_a_seal_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
