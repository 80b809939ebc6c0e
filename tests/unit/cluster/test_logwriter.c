/* cluster/logwriter on a disk without room: what waits, and what may be let go. */
#include "tests/unit/wal/wal_fixture.h"

#include "cluster/write/logwriter.h"
#include "proto/base/mem.h"
#include "tests/sim/door/sim_worker.h"
#include "wal/folder.h"

#define SELF 1
#define LEADER 2

struct fixture {
    struct sim_disk *disk;
    struct wal_options options;
    struct wal *wal;
    struct raftlog raftlog;
    struct mem mem;
    struct sim_worker worker;
    struct sim_clock clock;
    struct logwriter writer;
    size_t told;                /* answers that went to the leader */
};

static uint64_t clock_reads;

/* The log reads this clock after each slice of zeros, so it counts them. */
static uint64_t counting_now_ns(void)
{
    return ++clock_reads;
}

static void progressed(struct logwriter *writer) { (void)writer; }

static void send(struct logwriter *writer, const struct raft_message *message)
{
    assert_int_equal(message->to, LEADER);
    container_of(writer, struct fixture, writer)->told++;
}

static void open_log(struct fixture *fixture, struct wal_recovery *ret)
{
    struct err err = {0};
    assert_good(wal_open(&fixture->options, &fixture->wal, ret, &err), err);
}

static int setup_with(void **state, uint64_t segment_size, uint64_t (*now_ns)(void))
{
    struct fixture *fixture = mem_xzalloc(sizeof *fixture);
    struct wal_recovery recovery;
    fixture->disk = sim_disk_new(1);
    fixture->options = fixture_options(sim_disk_door(fixture->disk));
    fixture->options.segment_size = segment_size;
    fixture->options.now_ns = now_ns;
    sim_worker_init(&fixture->worker);
    sim_clock_init(&fixture->clock);
    open_log(fixture, &recovery);
    raftlog_init(&fixture->raftlog, 0, 0, &(struct hard_state){0}, &(struct raft_conf_state){0});
    fixture->writer = (struct logwriter){
        .wal = fixture->wal, .raftlog = &fixture->raftlog, .mem = &fixture->mem,
        .worker = &fixture->worker.door, .clock = &fixture->clock.door,
        .progressed = progressed, .send = send};
    logwriter_begin(&fixture->writer, &recovery);
    wal_recovery_release(&recovery);
    *state = fixture;
    return 0;
}

static int setup(void **state)
{
    return setup_with(state, SEGMENT_SIZE_MIN, NULL);
}

#define SLICE_COUNT 20

static int setup_counting(void **state)
{
    return setup_with(state, SLICE_COUNT * FOLDER_SLICE_SIZE, counting_now_ns);
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;
    logwriter_release(&fixture->writer);
    raftlog_release(&fixture->raftlog);
    wal_abandon(fixture->wal);
    sim_disk_free(fixture->disk);
    assert_int_equal(fixture->mem.live, 0);
    free(fixture);
    return 0;
}

static void queue_state(struct fixture *fixture, raft_term term, raft_id vote, raft_index commit)
{
    assert_ok(logwriter_queue(&fixture->writer,
                              &(struct raft_message){.type = RAFT_MSG_STORAGE_APPEND, .from = SELF,
                                                     .term = term, .vote = vote, .commit = commit}));
}

/* Of a term that was told before: nothing but entry and answer. */
static void queue_entry(struct fixture *fixture, raft_index index, raft_term term)
{
    struct entry entry = fixture_entry(index, term, 100);
    struct raft_message answer = {.type = RAFT_MSG_APP_RESP, .from = SELF, .to = LEADER, .term = term,
                                  .index = index};
    assert_ok(logwriter_queue(&fixture->writer,
                              &(struct raft_message){.type = RAFT_MSG_STORAGE_APPEND, .from = SELF,
                                                     .entries = &entry, .entry_count = 1,
                                                     .responses = &answer, .response_count = 1}));
    blob_unref(entry.payload);
}

static void settle(struct fixture *fixture)
{
    sim_clock_advance(&fixture->clock, 10 * NS_PER_S);
    while (logwriter_turn(&fixture->writer, 0) || sim_worker_run_all(&fixture->worker) > 0)
        ;
    assert_ok(fixture->writer.code);
}

static void fill_the_disk(struct fixture *fixture)
{
    struct hard_state state = {4, LEADER, 0};
    enum err_code code = ERR_OK;
    settle(fixture);
    sim_disk_limit(fixture->disk, 1);
    while (code == ERR_OK)
        code = wal_append(fixture->wal, &state, NULL, 0, NULL);
    assert_int_equal(code, ERR_NO_SPACE);
}

/* The power goes; what the log still knows is compared with state. */
static void expect_after_crash(struct fixture *fixture, struct hard_state state, raft_index last)
{
    struct wal_recovery recovery;
    wal_abandon(fixture->wal);
    sim_disk_crash(fixture->disk, 0, 0);
    open_log(fixture, &recovery);
    assert_true(hard_state_equal(&recovery.state, &state));
    assert_int_equal(recovery.entry_count, last);
    wal_recovery_release(&recovery);
}

/* A heartbeat of a new leader raises the term, with nothing to keep beside it and nobody to answer. An
 * entry of that term, acknowledged once there is room, rests on it. */
static void a_term_is_not_let_go(void **state)
{
    struct fixture *fixture = *state;
    queue_state(fixture, 4, LEADER, 0);
    fill_the_disk(fixture);
    queue_state(fixture, 5, RAFT_NOBODY, 0);
    assert_true(fixture->writer.no_space);
    queue_entry(fixture, 1, 5);
    settle(fixture);
    assert_int_equal(fixture->told, 0);
    sim_disk_limit(fixture->disk, 0);
    settle(fixture);
    assert_int_equal(fixture->told, 1);
    expect_after_crash(fixture, (struct hard_state){5, RAFT_NOBODY, 0}, 1);
}

static void a_vote_is_not_let_go(void **state)
{
    struct fixture *fixture = *state;
    queue_state(fixture, 4, LEADER, 0);
    fill_the_disk(fixture);
    queue_state(fixture, 4, SELF, 0);
    assert_true(fixture->writer.no_space);
    sim_disk_limit(fixture->disk, 0);
    settle(fixture);
    queue_entry(fixture, 1, 4);
    settle(fixture);
    expect_after_crash(fixture, (struct hard_state){4, SELF, 0}, 1);
}

/* The log has all its spares, so no prepare follows the refusal. */
static void an_append_of_many_segments_is_retried(void **state)
{
    struct fixture *fixture = *state;
    struct entry entries[16];
    struct raft_message answer = {.type = RAFT_MSG_APP_RESP, .from = SELF, .to = LEADER, .term = 4, .index = 16};
    queue_state(fixture, 4, LEADER, 0);
    settle(fixture);
    sim_disk_limit(fixture->disk, 1);
    for (size_t i = 0; i < ARRAY_COUNT(entries); i++)
        entries[i] = fixture_entry(i + 1, 4, fixture_options(NULL).segment_size / 2);
    assert_ok(logwriter_queue(&fixture->writer,
                              &(struct raft_message){.type = RAFT_MSG_STORAGE_APPEND, .from = SELF,
                                                     .entries = entries, .entry_count = ARRAY_COUNT(entries),
                                                     .responses = &answer, .response_count = 1}));
    for (size_t i = 0; i < ARRAY_COUNT(entries); i++)
        blob_unref(entries[i].payload);
    settle(fixture);
    assert_true(fixture->writer.no_space && !wal_prepare_is_due(fixture->wal));
    sim_disk_limit(fixture->disk, 0);
    settle(fixture);
    settle(fixture);
    assert_int_equal(fixture->told, 1);
    assert_false(fixture->writer.no_space);
}

/* The first entry is dropped with the failure, so the second one would leave a gap. */
static void nothing_is_appended_after_a_failure(void **state)
{
    struct fixture *fixture = *state;
    queue_state(fixture, 4, LEADER, 0);
    fill_the_disk(fixture);
    queue_entry(fixture, 1, 4);
    queue_entry(fixture, 2, 4);
    settle(fixture);
    assert_int_equal(fixture->writer.stalled_count, 2);
    sim_disk_limit(fixture->disk, 0);
    sim_disk_fail(fixture->disk, sim_disk_calls(fixture->disk) + 1, ERR_IO, true);
    sim_clock_advance(&fixture->clock, 10 * NS_PER_S);
    logwriter_turn(&fixture->writer, 0);
    sim_worker_run_all(&fixture->worker);
    assert_err(fixture->writer.code, IO);
    assert_int_equal(fixture->writer.stalled_count, 0);
    assert_int_equal(fixture->told, 0);
}

static void a_commit_index_is_let_go(void **state)
{
    struct fixture *fixture = *state;
    queue_state(fixture, 4, LEADER, 0);
    fill_the_disk(fixture);
    queue_state(fixture, 4, LEADER, 1);
    assert_false(fixture->writer.no_space);
    assert_false(logwriter_commit_is_durable(&fixture->writer, 1));
    sim_disk_limit(fixture->disk, 0);
    settle(fixture);
    queue_entry(fixture, 1, 4);
    settle(fixture);
    assert_false(logwriter_commit_is_durable(&fixture->writer, 1));
    queue_state(fixture, 4, LEADER, 1);
    assert_false(logwriter_commit_is_durable(&fixture->writer, 1));     /* asks for a flush */
    settle(fixture);
    assert_true(logwriter_commit_is_durable(&fixture->writer, 1));
    expect_after_crash(fixture, (struct hard_state){4, LEADER, 1}, 1);
}

/* A response without entries, which is no repeated acknowledgement. */
static void queue_commit(struct fixture *fixture, raft_term term, raft_index commit)
{
    struct raft_message answer = {.type = RAFT_MSG_APP_RESP, .from = SELF, .to = LEADER, .term = term, .reject = true};
    assert_ok(logwriter_queue(&fixture->writer,
                              &(struct raft_message){.type = RAFT_MSG_STORAGE_APPEND, .from = SELF, .term = term,
                                                     .commit = commit, .responses = &answer, .response_count = 1}));
}

static void a_commit_index_is_flushed_after_its_response(void **state)
{
    struct fixture *fixture = *state;
    queue_state(fixture, 4, RAFT_NOBODY, 0);
    queue_entry(fixture, 1, 4);
    settle(fixture);
    queue_commit(fixture, 4, 1);
    assert_true(logwriter_turn(&fixture->writer, 0));
    assert_int_equal(fixture->told, 2);
    assert_int_equal(fixture->writer.commit_durable, 0);
    assert_int_equal(logwriter_next_wake_ns(&fixture->writer), clock_monotonic_ns(&fixture->clock.door) + COMMIT_FLUSH_NS);
    settle(fixture);
    assert_int_equal(logwriter_next_wake_ns(&fixture->writer), INT64_MAX);
    expect_after_crash(fixture, (struct hard_state){4, RAFT_NOBODY, 1}, 1);
}

/* With two requests waiting, a flush runs on the disk thread. */
static void a_response_without_entries_waits_for_earlier_ones(void **state)
{
    struct fixture *fixture = *state;
    queue_state(fixture, 4, RAFT_NOBODY, 0);
    queue_entry(fixture, 1, 4);
    assert_false(logwriter_turn(&fixture->writer, 2));
    queue_commit(fixture, 4, 1);
    assert_false(logwriter_turn(&fixture->writer, 2));
    assert_int_equal(fixture->told, 0);
    sim_worker_run_all(&fixture->worker);
    assert_true(logwriter_turn(&fixture->writer, 2));
    assert_int_equal(fixture->told, 2);
    settle(fixture);
}

static void a_response_without_entries_waits_for_its_term(void **state)
{
    struct fixture *fixture = *state;
    queue_state(fixture, 4, RAFT_NOBODY, 0);
    queue_commit(fixture, 4, 0);
    assert_false(logwriter_turn(&fixture->writer, 2));
    assert_int_equal(fixture->told, 0);
    settle(fixture);
    queue_commit(fixture, 4, 0);
    queue_state(fixture, 5, RAFT_NOBODY, 0);
    settle(fixture);
    assert_int_equal(fixture->told, 2);
    expect_after_crash(fixture, (struct hard_state){5, RAFT_NOBODY, 0}, 0);
}

/* The core passes the state only when it has changed. */
static void only_a_new_commit_index_is_not_acknowledged_again(void **state)
{
    struct fixture *fixture = *state;
    struct raft_message answer = {.type = RAFT_MSG_APP_RESP, .from = SELF, .to = LEADER, .term = 4, .index = 1};
    struct raft_message probe = {.type = RAFT_MSG_STORAGE_APPEND, .from = SELF, .responses = &answer, .response_count = 1};
    struct raft_message commit = probe;
    commit.term = 4;
    commit.commit = 1;
    queue_state(fixture, 4, RAFT_NOBODY, 0);
    queue_entry(fixture, 1, 4);
    assert_ok(logwriter_queue(&fixture->writer, &commit));
    settle(fixture);
    assert_int_equal(fixture->told, 1);
    assert_ok(logwriter_queue(&fixture->writer, &probe));
    settle(fixture);
    assert_int_equal(fixture->told, 2);
    answer.term = commit.term = 5;
    assert_ok(logwriter_queue(&fixture->writer, &commit));
    settle(fixture);
    assert_int_equal(fixture->told, 3);
}

static void on_a_slow_disk_entries_wait_for_the_next_segment(void **state)
{
    struct fixture *fixture = *state;
    struct wal_stats stats;
    raft_index last = 0;
    queue_state(fixture, 4, LEADER, 0);
    fixture->writer.flush_took_ns[0] = NS_PER_S;
    while (!fixture->writer.stalled_count && last < 10000)
        queue_entry(fixture, ++last, 4);
    assert_int_equal(fixture->writer.stalled_count, 1);
    assert_false(fixture->writer.no_space);
    wal_get_stats(fixture->wal, &stats);
    assert_int_equal(stats.inline_count, 1);    /* the first one */
    settle(fixture);
    assert_int_equal(fixture->told, last);
    expect_after_crash(fixture, (struct hard_state){4, LEADER, 0}, last);
}

static void entries_wait_briefly_for_zeros(void **state)
{
    struct fixture *fixture = *state;
    raft_index last = 0;
    assert_true(clock_reads > SLICE_COUNT); /* no entry has waited for the first segment */
    queue_state(fixture, 4, LEADER, 0);
    while (!fixture->writer.stalled_count)
        queue_entry(fixture, ++last, 4);
    int64_t hurry_ns = logwriter_next_wake_ns(&fixture->writer);
    assert_true(hurry_ns <= clock_monotonic_ns(&fixture->clock.door) + 2 * NS_PER_S);
    sim_clock_advance(&fixture->clock, 2 * NS_PER_S);
    clock_reads = 0;
    while (fixture->writer.stalled_count) {
        logwriter_turn(&fixture->writer, 0);
        sim_worker_run_all(&fixture->worker);
    }
    assert_true(clock_reads < SLICE_COUNT);
    settle(fixture);
    expect_after_crash(fixture, (struct hard_state){4, LEADER, 0}, last);
}

static void no_segment_is_prepared_after_the_stop(void **state)
{
    struct fixture *fixture = *state;
    assert_true(wal_prepare_is_due(fixture->wal));
    logwriter_stop(&fixture->writer);
    logwriter_turn(&fixture->writer, 0);
    const struct logwriter *writer = &fixture->writer;
    assert_false(writer->flush || writer->must_flush || writer->commit_flush_ns);
    assert_false(writer->prepare || writer->installing);
}

#define WRITER(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WRITER(a_term_is_not_let_go),
        WRITER(a_vote_is_not_let_go),
        WRITER(on_a_slow_disk_entries_wait_for_the_next_segment),
        cmocka_unit_test_setup_teardown(entries_wait_briefly_for_zeros, setup_counting, teardown),
        WRITER(no_segment_is_prepared_after_the_stop),
        WRITER(an_append_of_many_segments_is_retried),
        WRITER(nothing_is_appended_after_a_failure),
        WRITER(a_commit_index_is_let_go),
        WRITER(a_commit_index_is_flushed_after_its_response),
        WRITER(a_response_without_entries_waits_for_earlier_ones),
        WRITER(a_response_without_entries_waits_for_its_term),
        WRITER(only_a_new_commit_index_is_not_acknowledged_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
