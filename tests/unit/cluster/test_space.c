/* One member whose disk is short of space or inodes: its history, its alarm and its backups.
 *
 * The numbers follow from cluster/member/storage/shortage.h. A disk is low below 96 MiB, and has
 * enough at 192 MiB. A low one wants what it lacks plus 16 MiB of slack, so with 92 MiB free it
 * wants 116. A tight one wants at most half of what the history exceeds its space above 96 MiB. */
#include "tests/unit/cluster/node_fixture.h"

#include "cluster/member/node_internal.h"

#define VALUE_SIZE 60000 /* the log of the fixture takes no much larger record */
#define MIB64 ((uint64_t)MIB)

static struct store_history history_of(struct fixture *fixture)
{
    struct store_history history;
    store_history_get(node_store(fixture->node), &history);
    return history;
}

static const struct kv_status *status_of(struct fixture *fixture)
{
    static struct kv_status status;
    kv_status_get(node_kv(fixture->node), &status);
    return &status;
}

static void put_files(struct fixture *fixture, int count, bool are_different)
{
    static char value[VALUE_SIZE];
    char key[32];
    memset(value, 'x', sizeof(value) - 1);
    for (int i = 0; i < count; i++) {
        snprintf(key, sizeof(key), "/files/%d", are_different ? i : 0);
        put_now(fixture, key, value);
    }
}

/* Sets the free space of the disk, and lets so many seconds pass. */
static void leave(struct fixture *fixture, uint64_t bytes, int64_t seconds)
{
    home_memory_set_free(fixture->home, bytes);
    sleep_through(fixture, seconds * NS_PER_S);
}

/* ---- what one disk wants ---- */

static uint64_t wanted(enum disk_state state, uint64_t free_mib, uint64_t history_mib)
{
    return shortage_wanted_by(&(struct disk_report){state, OBSTACLE_NONE, free_mib * MIB},
                              history_mib * MIB);
}

static void a_disk_wants_only_history_that_helps(void **state)
{
    (void)state;
    assert_int_equal(wanted(DISK_FINE, 0, 1000), 0);
    assert_int_equal(wanted(DISK_LOW, 92, 99), SHORTAGE_HOPELESS);
    assert_int_equal(wanted(DISK_LOW, 92, 100), 100 * MIB64);
    assert_int_equal(wanted(DISK_LOW, 92, 1000), 116 * MIB64);
    assert_int_equal(wanted(DISK_LOW, 500, 1000), SHORTAGE_HOPELESS);
    assert_int_equal(wanted(DISK_TIGHT, 160, 3), 0);
    assert_int_equal(wanted(DISK_TIGHT, 97, 3), 0);
    assert_int_equal(wanted(DISK_TIGHT, 160, 64), 0);
    assert_int_equal(wanted(DISK_TIGHT, 116, 40), 10 * MIB64);
    assert_int_equal(wanted(DISK_TIGHT, 190, 1000), 18 * MIB64);
    struct disk_report report = {DISK_LOW, OBSTACLE_READER, SPACE_LOW};
    assert_int_equal(shortage_wanted_by(&report, 1000 * MIB64), SHORTAGE_HOPELESS);
    report.state = DISK_TIGHT;
    assert_int_equal(shortage_wanted_by(&report, 1000 * MIB64), 0);
}

/* ---- what a majority wants; this member is one of three ---- */

/* Delivers the first size bytes of a report from member from about its disk. A report has 10 bytes,
 * and a later release may append more. */
static void report(struct fixture *fixture, raft_id from, uint8_t state, uint64_t free_mib,
                   size_t size)
{
    uint8_t frame[12] = {state};
    put_le64(frame + 2, free_mib * MIB);
    shortage_part.on_frame(&fixture->node->shortage, from, shortage_part.frame_first,
                           bytes_of(frame, size));
}

static void only_a_majority_gets_history(void **state)
{
    struct fixture *fixture = *state;
    const struct shortage *shortage = &fixture->node->shortage;
    report(fixture, 8, DISK_LOW, 92, 10);
    assert_int_equal(shortage_wanted(shortage, 1000 * MIB64, 0), 0);
    /* Both are ignored: one is too short, and the other has an unknown state. */
    report(fixture, 9, DISK_LOW, 42, 9);
    report(fixture, 9, DISK_LOW + 1, 42, 10);
    assert_int_equal(shortage_wanted(shortage, 1000 * MIB64, 0), 0);
    report(fixture, 9, DISK_LOW, 42, 12);
    assert_int_equal(shortage_wanted(shortage, 1000 * MIB64, 0), 116 * MIB64);
    assert_int_equal(shortage_wanted(shortage, 99 * MIB64, 0), 0);
    sleep_through(fixture, SPACE_MEMORY_NS);
    assert_int_equal(shortage_wanted(shortage, 1000 * MIB64, 0), 0);
}

static void one_member_gets_the_history_beyond_the_quota(void **state)
{
    struct fixture *fixture = *state;
    const struct shortage *shortage = &fixture->node->shortage;
    struct disk_round round = {0};
    struct store_history history = {
        .revision = 1000, .live = 500 * MIB64, .used = 1000 * MIB64, .limit = 950 * MIB64};
    report(fixture, 8, DISK_LOW, 92, 10);
    assert_int_equal(shortage_wanted(shortage, 1000 * MIB64, 500 * MIB64), 116 * MIB64);
    assert_int_equal(shortage_wanted(shortage, 99 * MIB64, 99 * MIB64), 0);
    assert_int_equal(disk_round_step(&round, shortage, &history, NS_PER_S), 50 * MIB64);
    history.used = history.limit;
    history.live = 0; /* all files were deleted */
    assert_int_equal(disk_round_step(&round, shortage, &history, NS_PER_S), 0);
}

static void a_member_that_is_gone_has_no_space(void **state)
{
    struct fixture *fixture = *state;
    const struct shortage *shortage = &fixture->node->shortage;
    report(fixture, 8, DISK_LOW, 92, 10);
    report(fixture, 9, DISK_LOW, 92, 10);
    assert_true(shortage_wanted(shortage, 1000 * MIB64, 0) > 0);
    fixture->node->shortage.began_ns -= SHORTAGE_ABSENT_NS;
    assert_int_equal(shortage_wanted(shortage, 1000 * MIB64, 0), 0);
}

/* ---- rounds ---- */

static void history_that_cannot_end_the_alarm_stays(void **state)
{
    struct fixture *fixture = *state;
    put_files(fixture, 50, false);
    leave(fixture, SPACE_LOW + MIB, 60);
    leave(fixture, SPACE_LOW - 1, 60);
    assert_true(status_of(fixture)->is_alarmed);
    assert_int_equal(history_of(fixture).floor, 0);
}

/* The deleted files are the newest history, so all older revisions are in the way. */
static void deleted_files_are_freed_at_once(void **state)
{
    struct fixture *fixture = *state;
    struct call del = {
        .op = {.kind = KV_OP_DELETE,
               .del = {.key = BYTES_LITERAL("/files/"), .range_end = BYTES_LITERAL("/files0")}}};
    put_files(fixture, 400, true);
    leave(fixture, SPACE_LOW - 1, 6);
    leave(fixture, SPACE_ENOUGH - 2 * MIB, 2);
    assert_int_equal(history_of(fixture).floor, 0);
    submit_op(fixture, &del);
    settle(fixture);
    assert_ok(del.code);
    kv_request_release(&del.request);
    assert_int_equal(history_of(fixture).reason, KV_HISTORY_DISK);
    assert_true(history_of(fixture).used < MIB);
    leave(fixture, SPACE_ENOUGH, 2);
    assert_false(status_of(fixture)->is_alarmed);
}

static void a_disk_that_is_tight_for_a_moment_gets_no_history(void **state)
{
    struct fixture *fixture = *state;
    const struct shortage *shortage = &fixture->node->shortage;
    struct disk_round round = {0};
    struct store_history history = {.revision = 1000, .used = 40 * MIB64};
    leave(fixture, SPACE_LOW + MIB, 6);
    assert_int_equal(disk_round_step(&round, shortage, &history, NS_PER_S), 0);
    assert_true(disk_round_step(&round, shortage, &history, NS_PER_S + DISK_ROUND_CONFIRM_NS) > 0);
}

/* As if a snapshot of the filesystem kept the files. */
static void rounds_that_free_nothing_become_rare(void **state)
{
    struct fixture *fixture = *state;
    struct disk_round round = {0};
    struct store_history history = {
        .revision = 1000, .used = 10000 * MIB64, .limit = 10000 * MIB64};
    int64_t began_s[8];
    size_t count = 0;
    leave(fixture, SPACE_LOW - 4 * MIB, 6);
    for (int64_t s = 0; s < 500; s++) {
        uint64_t bytes = disk_round_step(&round, &fixture->node->shortage, &history, s * NS_PER_S);
        if (!bytes)
            continue;
        assert_int_equal(bytes, 116 * MIB64);
        assert_true(count < ARRAY_COUNT(began_s));
        began_s[count++] = s;
        history.used -= bytes;
        assert_int_equal(disk_round_step(&round, &fixture->node->shortage, &history, s * NS_PER_S),
                         0);
    }
    assert_int_equal(count, 5);
    /* The pause begins at 5 s, and grows fourfold (retainer.h). */
    assert_memory_equal(began_s, ((int64_t[]){0, 5, 25, 105, 425}), 5 * sizeof(int64_t));
    leave(fixture, 0, 2); /* another need is met at once */
    assert_true(disk_round_step(&round, &fixture->node->shortage, &history, 500 * NS_PER_S) > 0);
}

/* Returns what a round asks for after it has met its first need, and the files have grown by 50
 * MiB. Files and history take 1,000 MiB at first. */
static uint64_t displaced_by_files(struct fixture *fixture, uint64_t quota_mib)
{
    const struct shortage *shortage = &fixture->node->shortage;
    struct disk_round round = {0};
    struct store_history history = {
        .revision = 1000, .used = 1000 * MIB64, .limit = quota_mib * MIB64};
    assert_int_equal(disk_round_step(&round, shortage, &history, NS_PER_S), 20 * MIB64);
    history.used -= 20 * MIB64;
    assert_int_equal(disk_round_step(&round, shortage, &history, NS_PER_S), 0);
    history.used += 50 * MIB64;
    history.live += 50 * MIB64;
    return disk_round_step(&round, shortage, &history, 2 * NS_PER_S) / MIB64;
}

static void files_displace_only_history_beyond_the_quota(void **state)
{
    struct fixture *fixture = *state;
    leave(fixture, SPACE_ENOUGH - 4 * MIB, 6);
    assert_int_equal(displaced_by_files(fixture, 900), 50);
    assert_int_equal(displaced_by_files(fixture, 1000), 30);
    assert_int_equal(displaced_by_files(fixture, 2000), 0);
}

/* ---- inodes ---- */

static void a_disk_without_inodes_is_low(void **state)
{
    struct fixture *fixture = *state;
    struct call put;
    put_files(fixture, 50, false);
    home_memory_set_inodes(fixture->home, SPACE_INODES_LOW - 1);
    leave(fixture, SPACE_ENOUGH - KIB, 6);
    assert_true(status_of(fixture)->is_alarmed && status_of(fixture)->members[0].lacks_inodes);
    submit_put(fixture, &put, "/a", "1");
    settle(fixture);
    assert_err(put.code, NO_SPACE);
    kv_request_release(&put.request);
    home_memory_set_inodes(fixture->home, 2 * SPACE_INODES_LOW - 1);
    sleep_through(fixture, 10 * NS_PER_S);
    assert_true(status_of(fixture)->is_alarmed);
    assert_int_equal(history_of(fixture).floor, 0);
    home_memory_set_inodes(fixture->home, 2 * SPACE_INODES_LOW);
    sleep_through(fixture, 2 * NS_PER_S);
    put_now(fixture, "/a", "1");
}

/* ---- backups ---- */

struct reader {
    struct backup_receiver receiver;
    struct backup *backup; /* NULL: it has failed */
    size_t size;           /* of the last chunk */
};

static void on_chunk(struct backup_receiver *receiver, struct bytes bytes, uint64_t left)
{
    assert_true(left > 0);
    container_of(receiver, struct reader, receiver)->size = bytes.size;
}

static void on_failed(struct backup_receiver *receiver, const struct err *err)
{
    assert_err(err->code, TIMEOUT);
    container_of(receiver, struct reader, receiver)->backup = NULL;
}

static void read_after(struct fixture *fixture, struct reader *reader, int64_t ns)
{
    sleep_through(fixture, ns);
    assert_non_null(reader->backup);
    backup_next(reader->backup);
    settle(fixture);
}

static void begin_backup(struct fixture *fixture, struct reader *reader)
{
    put_files(fixture, 40, false);
    *reader = (struct reader){.receiver = {on_chunk, on_failed}};
    assert_ok(backup_open(node_backups(fixture->node), &reader->receiver, "there", &reader->backup,
                          NULL));
    read_after(fixture, reader, 0);
}

static void assert_notice(struct fixture *fixture, const char *text)
{
    const char *notice = status_of(fixture)->notices[KV_NOTICE_BACKUP];
    if (text ? !notice || !strstr(notice, text) : notice != NULL)
        fail_msg("the notice: %s", notice ? notice : "none");
}

static void a_stalled_backup_is_named_and_ends(void **state)
{
    struct fixture *fixture = *state;
    struct reader reader;
    begin_backup(fixture, &reader);
    sleep_through(fixture, BACKUP_STALL_NS);
    assert_notice(fixture, "for there is not being read");
    read_after(fixture, &reader, 0);
    assert_notice(fixture, NULL);
    sleep_through(fixture, BACKUP_STALL_MAX_NS - 1);
    assert_non_null(reader.backup);
    sleep_through(fixture, 1);
    assert_null(reader.backup);
    assert_notice(fixture, "for there was ended");
    assert_int_equal(fixture->node->space.backup_count, 0);
}

static void a_full_disk_ends_a_stalled_backup_and_no_slow_one(void **state)
{
    struct fixture *fixture = *state;
    struct reader reader;
    begin_backup(fixture, &reader);
    leave(fixture, SPACE_LOW - 1, 6);
    home_memory_set_free(fixture->home, SPACE_ENOUGH - MIB);
    read_after(fixture, &reader, 0);
    for (int i = 0; i < 25; i++) {
        read_after(fixture, &reader, BACKUP_STALL_NS - 1);
        assert_true(reader.size < 2 * VALUE_SIZE);
    }
    assert_notice(fixture, "the backup for there keeps deleted data");
    assert_int_equal(history_of(fixture).floor, 0); /* it would free nothing */
    sleep_through(fixture, BACKUP_STALL_NS + NS_PER_S);
    assert_null(reader.backup);
    assert_notice(fixture, "a disk that is nearly full");
    assert_true(history_of(fixture).floor > 0);
}

#define OF_THREE(test) cmocka_unit_test_setup_teardown(test, setup_of_three, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_wants_only_history_that_helps),
        OF_THREE(only_a_majority_gets_history),
        OF_THREE(one_member_gets_the_history_beyond_the_quota),
        OF_THREE(a_member_that_is_gone_has_no_space),
        MEMBER(history_that_cannot_end_the_alarm_stays),
        MEMBER(deleted_files_are_freed_at_once),
        MEMBER(a_disk_that_is_tight_for_a_moment_gets_no_history),
        MEMBER(rounds_that_free_nothing_become_rare),
        MEMBER(files_displace_only_history_beyond_the_quota),
        MEMBER(a_disk_without_inodes_is_low),
        MEMBER(a_stalled_backup_is_named_and_ends),
        MEMBER(a_full_disk_ends_a_stalled_backup_and_no_slow_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
