/* Erasing old entries from the log's files, for a scrub, also with crashes and a full disk. */
#include "tests/unit/wal/wal_fixture.h"

#include "wal/disk.h"

#define SECRET "a secret of an old entry"

struct log {
    struct sim_disk *disk;
    struct wal *wal;
    uint64_t segment_size;
    raft_index last; /* of the last entry that was appended */
    raft_term term;
    size_t found; /* the result of count_files_with_secret */
};

static struct wal_recovery log_open(struct log *log)
{
    struct wal_options options = fixture_options(sim_disk_door(log->disk));
    struct wal_recovery recovery;
    struct err err = {0};
    options.segment_size = log->segment_size;
    assert_good(wal_open(&options, &log->wal, &recovery, &err), err);
    return recovery;
}

static void append_secret(struct log *log, size_t size)
{
    struct entry entry = fixture_entry(++log->last, log->term, size);
    memcpy(entry.payload->data + size - sizeof SECRET, SECRET, sizeof SECRET);
    assert_ok(wal_append(log->wal, NULL, &entry, 1, NULL));
    assert_ok(wal_flush(log->wal, NULL));
    assert_ok(fixture_prepare(log->wal, NULL));
    blob_unref(entry.payload);
}

/* The secret is in the active segment, in an older one, and in recycled ones. */
static struct log log_new(uint64_t segment_size)
{
    struct log log = {.disk = sim_disk_new(1), .segment_size = segment_size, .term = 1};
    struct wal_recovery recovery = log_open(&log);
    wal_recovery_release(&recovery);
    while (log.last < 16)
        append_secret(&log, segment_size / 4);
    assert_ok(fixture_mark(log.wal, 10, 1, NULL, NULL));
    assert_ok(wal_flush(log.wal, NULL));
    wal_release(log.wal, 10);
    assert_ok(fixture_prepare(log.wal, NULL));
    return log;
}

static void search_file(void *context, const char *name)
{
    struct log *log = context;
    char path[128];
    uint64_t size;
    snprintf(path, sizeof path, FIXTURE_FOLDER "/%s", name);
    const uint8_t *data = sim_disk_look(log->disk, path, &size);
    log->found += memmem(data, size, SECRET, sizeof SECRET) != NULL;
}

static size_t count_files_with_secret(struct log *log)
{
    log->found = 0;
    assert_ok(disk_list(sim_disk_door(log->disk), FIXTURE_FOLDER, search_file, log, NULL));
    return log->found;
}

/* Drives an erasure as a member does. Returns the first error, or BUSY if it does not end. */
static enum err_code erase(struct log *log)
{
    for (int round = 0; round < 100; round++) {
        raft_index mark;
        enum wal_erase_state state = wal_erase_step(log->wal, &mark);
        if (state == WAL_ERASE_DONE)
            return ERR_OK;
        enum err_code code = state == WAL_ERASE_NEEDS_MARK
                                 ? fixture_mark(log->wal, mark, log->term, NULL, NULL)
                                 : ERR_OK;
        assert_true(wal_pending_bytes(log->wal) < 600 * KIB);
        code = code ? code : wal_flush(log->wal, NULL);
        code = code ? code : fixture_prepare(log->wal, NULL);
        if (code)
            return code;
    }
    return ERR_BUSY;
}

/* After a loss of power, the log ends where it did. */
static void crash_and_open(struct log *log)
{
    wal_abandon(log->wal);
    /* Of 1,000 sectors that were not flushed, 500 stay and 100 tear. */
    sim_disk_crash(log->disk, 500, 100);
    struct wal_recovery recovery = log_open(log);
    assert_int_equal(recovery.mark.index + recovery.entry_count, log->last);
    wal_recovery_release(&recovery);
}

static void erase_and_end(struct log *log)
{
    wal_erase_begin(log->wal);
    assert_ok(erase(log));
    assert_int_equal(count_files_with_secret(log), 0);
    assert_ok(fixture_append(log->wal, ++log->last, log->term, 1, 100, NULL));
    assert_ok(wal_flush(log->wal, NULL));
    crash_and_open(log);
    assert_int_equal(count_files_with_secret(log), 0);
    wal_abandon(log->wal);
    sim_disk_free(log->disk);
}

static void large_segments_end_in_small_flushes(void **state)
{
    (void)state;
    struct log log = log_new(4 * MIB);
    assert_true(count_files_with_secret(&log) >= 4);
    erase_and_end(&log);
}

static void replaced_entries_need_no_mark(void **state)
{
    (void)state;
    struct log log = log_new(SEGMENT_SIZE_MIN);
    log.last = 10;
    log.term = 2;
    append_secret(&log, 100);
    erase_and_end(&log);
}

static void a_crash_in_any_call_keeps_the_log(void **state)
{
    (void)state;
    enum err_code code = ERR_IO;
    /* Stops the disk at each call of the erasure in turn, until one erasure ends before that. */
    for (uint64_t call = 1; code; call++) {
        struct log log = log_new(SEGMENT_SIZE_MIN);
        sim_disk_stop(log.disk, sim_disk_calls(log.disk) + call);
        wal_erase_begin(log.wal);
        code = erase(&log);
        assert_true(code == ERR_IO || (code == ERR_OK && call > 10));
        crash_and_open(&log);
        erase_and_end(&log);
    }
}

static void a_full_disk_only_delays(void **state)
{
    (void)state;
    struct log log = log_new(SEGMENT_SIZE_MIN);
    sim_disk_copy_on_write(log.disk, true);
    sim_disk_limit(log.disk, 1);
    wal_erase_begin(log.wal);
    assert_int_equal(erase(&log), ERR_NO_SPACE);
    assert_false(wal_is_dead(log.wal));
    sim_disk_limit(log.disk, 0);
    erase_and_end(&log);
}

static void entries_may_be_replaced_during_an_erasure(void **state)
{
    (void)state;
    struct log log = log_new(SEGMENT_SIZE_MIN);
    raft_index mark;
    wal_erase_begin(log.wal);
    while (wal_erase_step(log.wal, &mark) == WAL_ERASE_WORKING) {
        assert_ok(wal_flush(log.wal, NULL));
        assert_ok(fixture_prepare(log.wal, NULL));
    }
    log.last = 11;
    log.term = 2;
    assert_ok(fixture_append(log.wal, log.last, log.term, 1, 100, NULL));
    assert_int_equal(wal_erase_step(log.wal, &mark), WAL_ERASE_NEEDS_MARK);
    assert_int_equal(mark, log.last);
    assert_ok(erase(&log));
    assert_int_equal(wal_erase_step(log.wal, &mark), WAL_ERASE_DONE);
    assert_int_equal(count_files_with_secret(&log), 0);
    erase_and_end(&log);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(large_segments_end_in_small_flushes),
        cmocka_unit_test(replaced_entries_need_no_mark),
        cmocka_unit_test(a_crash_in_any_call_keeps_the_log),
        cmocka_unit_test(a_full_disk_only_delays),
        cmocka_unit_test(entries_may_be_replaced_during_an_erasure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
