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

/* Checks that an opening fails with code and text, and writes nothing. */
static void assert_opening_fails(struct log *log, enum err_code code, const char *text)
{
    struct wal_options options = fixture_options(sim_disk_door(log->sim));
    struct wal_recovery recovery;
    uint64_t changes = sim_disk_changes(log->sim);
    options.create = false;
    assert_int_equal(wal_open(&options, &log->wal, &recovery, &log->err), code);
    if (!strstr(log->err.text, text))
        fail_msg("%s", log->err.text);
    assert_int_equal(sim_disk_changes(log->sim), changes);
}

/* Writes a record with a valid checksum into the first segment. */
static void forge(struct log *log, struct record_place place, enum record_type type,
                  struct bytes payload)
{
    struct buf record = {0};
    uint64_t offset = place.offset;
    record_append(&record, &place, type, 0, payload, BYTES_EMPTY);
    sim_disk_poke(log->sim, FIRST, offset, record.data, record.size);
    buf_release(&record);
}

static void a_header_of_another_format_is_refused(void **state)
{
    struct log *log = *state;
    struct record_place start = {.segment = 1, .opening = 1};
    uint8_t head[RECORD_HEAD_SIZE];
    kill_log(log);
    record_put_head(
        head, &(struct record_head){RECORD_VERSION + 1, true, SEGMENT_SIZE_MIN, FIXTURE_IDENTITY});
    forge(log, start, RECORD_HEAD, bytes_of(head, sizeof head));
    assert_opening_fails(log, ERR_INVALID, "use the version of concordfs that wrote it");
    forge(log, start, RECORD_HEAD, bytes_of(head, 8));
    assert_opening_fails(log, ERR_CORRUPT, "no valid segment header");
}

static void intact_records_that_do_not_fit_are_refused(void **state)
{
    struct log *log = *state;
    save(log);
    struct record_place place = log->wal->place;
    mark(log, 1);
    kill_log(log);
    forge(log, place, RECORD_END, BYTES_EMPTY);
    assert_opening_fails(log, ERR_CORRUPT, "the segment ends too early");
    place.previous++;
    forge(log, place, RECORD_FLUSH, BYTES_EMPTY);
    assert_opening_fails(log, ERR_CORRUPT, record_fault_text(RECORD_UNCHAINED));
}

static void a_mark_beyond_the_entries_is_refused(void **state)
{
    struct log *log = *state;
    save(log);
    mark(log, 1);
    mark_as_released(log, 2);
    kill_log(log);
    assert_opening_fails(log, ERR_CORRUPT, "beyond the end of the log");
}

static void a_damaged_seal_file_needs_the_seal_record(void **state)
{
    struct log *log = *state;
    uint64_t end = here(log);
    seal(log);
    flip(log, "wal/seal", 0);
    assert_true(is_accepted(log));
    zero(log, FIRST, end, SEGMENT_SIZE_MIN);
    assert_opening_fails(log, ERR_CORRUPT, "not the shutdown marker of this log");
}

static void a_wiped_log_is_not_taken_for_a_new_one(void **state)
{
    struct log *log = *state;
    kill_log(log);
    zero(log, FIRST, 0, SEGMENT_SIZE_MIN);
    assert_opening_fails(log, ERR_CORRUPT, FIRST "\" is damaged at offset 0");
    assert_ok(disk_rename(sim_disk_door(log->sim), FIRST, SECOND, NULL));
    assert_opening_fails(log, ERR_CORRUPT, SECOND "\" is damaged at offset 0");
}

static void a_seal_without_segments_is_refused(void **state)
{
    struct log *log = *state;
    seal(log);
    sim_disk_unlink(log->sim, FIRST);
    assert_opening_fails(log, ERR_CORRUPT, "its log segments are missing");
}

/* Lets each disk call of an opening fail in turn. The next opening must find everything. */
static void sweep_opening(const struct log *log)
{
    enum err_code code = ERR_IO;
    for (uint64_t call = 1; code; call++) {
        struct log copy = *log;
        struct wal_recovery recovery;
        copy.sim = sim_disk_clone(log->sim, call);
        struct wal_options options = fixture_options(sim_disk_door(copy.sim));
        uint64_t failing = sim_disk_calls(copy.sim) + call;
        sim_disk_fail(copy.sim, failing, ERR_IO, false);
        code = wal_open(&options, &copy.wal, &recovery, &copy.err);
        assert_int_equal(code, sim_disk_calls(copy.sim) >= failing ? ERR_IO : ERR_OK);
        if (code)
            assert_good(wal_open(&options, &copy.wal, &recovery, &copy.err), copy.err);
        assert_non_null(strstr(recovery.skipped_text, "the first of 2 places"));
        wal_recovery_release(&recovery);
        wal_abandon(copy.wal);
        sim_disk_kill(copy.sim);
        assert_true(is_accepted(&copy));
        sim_disk_free(copy.sim);
    }
}

static void a_disk_error_while_skipping_loses_nothing(void **state)
{
    struct log *log = *state;
    struct disk *disk = sim_disk_door(log->sim);
    struct disk_file *leftover;
    for (int i = 0; i < 2; i++) {
        uint64_t entry = here(log) + RECORD_HEADER_SIZE;
        save(log);
        flip(log, FIRST, entry);
    }
    mark(log, 2);
    save(log);
    kill_log(log);
    assert_ok(disk_open(disk, "wal/seal.tmp", DISK_CREATE, 0, &leftover, NULL, NULL));
    disk_close(disk, leftover);
    sweep_opening(log);
    reopen(log);
    seal(log);
    sweep_opening(log);
}

static void a_refused_mark_or_note_leaves_the_last_one(void **state)
{
    struct log *log = *state;
    static const uint8_t large[SEGMENT_SIZE_MIN / 8];
    struct snapshot_mark too_big = {1, 1, blob_copy(bytes_of(large, sizeof large))};
    assert_err(wal_mark(log->wal, &too_big, NULL), TOO_BIG);
    blob_unref(too_big.configuration);
    sim_disk_limit(log->sim, 1);
    while (here(log) + WAL_NOTE_SIZE_MAX < SEGMENT_SIZE_MIN)
        append(log, 1000);
    assert_err(wal_note(log->wal, bytes_of(large, WAL_NOTE_SIZE_MAX), false, NULL), NO_SPACE);
    sim_disk_limit(log->sim, 0);
    seal(log);
    reopen(log);
    assert_bytes_equal(wal_get_note(log->wal), bytes_of_text(NOTE));
    assert_int_equal(log->wal->mark.index, 0);
    assert_int_equal(log->wal->last_index, log->last);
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
        LOG_TEST(a_header_of_another_format_is_refused),
        LOG_TEST(intact_records_that_do_not_fit_are_refused),
        LOG_TEST(a_mark_beyond_the_entries_is_refused),
        LOG_TEST(a_damaged_seal_file_needs_the_seal_record),
        LOG_TEST(a_wiped_log_is_not_taken_for_a_new_one),
        LOG_TEST(a_seal_without_segments_is_refused),
        LOG_TEST(a_disk_error_while_skipping_loses_nothing),
        LOG_TEST(a_refused_mark_or_note_leaves_the_last_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
