/* What a command receives of a status. */
#include "proto/kv_pb.h"
#include "proto/status.h"
#include "tests/test.h"

/* Returns report as a command receives it. */
static struct status_report *transmit(struct status_report *report)
{
    struct buf frame = {0};
    struct socket_response response = {.kind = SOCKET_STATUS, .report = report};
    socket_response_encode(&response, &frame);
    /* Skips the frame's length. */
    struct bytes message = arena_copy(report->arena, bytes_skip(buf_bytes(&frame), 4));
    buf_release(&frame);
    assert_ok(socket_response_decode(message, report->arena, &response, NULL));
    assert_true(response.report && response.report != report);
    return response.report;
}

/* A number needs no text, and only the summary's two times are used. */
static void assert_same_fields(const struct status_report *one, const struct status_report *other)
{
    const struct status_field *a = one->fields, *b = other->fields;
    for (; a && b; a = a->next, b = b->next) {
        assert_string_equal(a->name, b->name);
        assert_int_equal(a->key, b->key);
        assert_int_equal(a->type, b->type);
        assert_int_equal(a->problem, b->problem);
        if (a->key != STATUS_CLOCK)
            assert_int_equal(a->number, b->number);
        if (a->type != STATUS_NUMBER)
            assert_string_equal(a->text, b->text);
    }
    assert_true(!a && !b);
}

/* Checks that a command gets the fields that the daemon has, with these codes of problems. */
static void check_status(const struct kv_status *status, struct bytes codes)
{
    struct arena arena = {0};
    struct buf text = {0}, found = {0};
    const struct status_writer to = {.text = &text, .report = status_report_new(&arena)};
    status_write(&to, status, "/data\nfolder");
    struct status_report *received = transmit(to.report);
    assert_same_fields(received, to.report);
    for (const struct status_field *field = received->fields; field; field = field->next)
        if (field->problem)
            buf_append_u8(&found, field->problem);
    assert_bytes_equal(buf_bytes(&found), codes);
    buf_release(&found);
    buf_release(&text);
    arena_release(&arena);
}

static void a_healthy_status_has_no_problem(void **state)
{
    static const struct kv_status status = {.member_id = 1,
                                            .leader_id = 1,
                                            .has_quorum = true,
                                            .alone = true,
                                            .client_access = KV_CLIENTS_USERS,
                                            .members = {{.id = 1, .scrub = KV_SCRUB_STORE}},
                                            .member_count = 1};
    (void)state;
    check_status(&status, BYTES_EMPTY);
}

static void problems_have_codes(void **state)
{
    static const uint8_t codes[] = {STATUS_PROBLEM_CLIENT_PORT,   STATUS_PROBLEM_DISK_FULL,
                                    STATUS_PROBLEM_CLIENT_ALARM,  STATUS_PROBLEM_QUOTA_FULL,
                                    STATUS_PROBLEM_SCRUB_STALLED, STATUS_PROBLEM_SCRUB_STALLED,
                                    STATUS_PROBLEM_HISTORY_QUOTA, STATUS_PROBLEM_STORE_DAMAGED};
    static const struct kv_damaged_name names[] = {{"/a"}, {"/b"}};
    static struct kv_status status = {
        .client_access = KV_CLIENTS_EVERYBODY,
        .quorum_lost_ns = INT64_C(3000000000),
        .key_count = UINT64_MAX,
        .is_alarmed = true,
        .is_quota_full = true,
        .alarms.count = 1,
        .compact_revision = 3,
        .clock = INT64_C(1763971200123000000),
        .history_since = INT64_C(1763971200123000000),
        .last_backup = INT64_C(1763971100000000000),
        .history_reason = KV_HISTORY_QUOTA,
        .history_s = 60,
        .clock_behind_ns = INT64_C(90000000000000),
        .damage = {.is_damaged = true, .file_count = 2, .names = names, .old_versions = 1},
        .last_error = "the store is damaged",
        .members = {{.id = 2, .name = "b", .mismatch = "another key", .scrub = KV_SCRUB_ABSENT},
                    {.id = 3, .is_damaged = true, .scrub = KV_SCRUB_NO_SPACE}},
        .member_count = 2};
    (void)state;
    for (size_t i = 0; i < KV_NOTICE_COUNT; i++)
        status.notices[i] = "a notice";
    check_status(&status, bytes_of(codes, sizeof codes));
    status.client_access = KV_CLIENTS_NOBODY;
    check_status(&status, bytes_of(codes, sizeof codes));
}

static void each_name_has_one_key(void **state)
{
    (void)state;
    for (enum status_key key = 0; key < STATUS_UNKNOWN; key++)
        assert_int_equal(status_key_of(status_table[key].name), key);
}

static void a_later_field_keeps_its_name(void **state)
{
    struct arena arena = {0};
    struct status_report *report = status_report_new(&arena);
    (void)state;
    status_report_add(
        report, &(struct status_field){
                    .key = STATUS_UNKNOWN, .name = "later", .type = STATUS_TEXT, .text = "value"});
    assert_same_fields(transmit(report), report);
    assert_int_equal(status_report_severity(report, STATUS_UNKNOWN), SEVERITY_INFO);
    arena_release(&arena);
}

static void members_survive_the_socket(void **state)
{
    const struct status_member members[] = {
        {.id = 1,
         .name = BYTES_LITERAL("a"),
         .address = BYTES_LITERAL("h:1"),
         .is_voter = true,
         .has_joined = true,
         .is_leader = true,
         .is_self = true},
        {.id = UINT64_C(0xff00000000000002),
         .has_match = true,
         .match_index = 7,
         .was_heard = true,
         .heard_ms = 5,
         .is_encrypted = true},
    };
    struct arena arena = {0};
    struct buf text = {0};
    struct status_report *report = status_report_new(&arena);
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(members); i++)
        status_report_add_member(report, &members[i]);
    for (const struct status_member *each = transmit(report)->members; each; each = each->next)
        status_write_member(&(struct status_writer){.text = &text}, each);
    assert_bytes_equal(
        buf_bytes(&text),
        BYTES_LITERAL(
            "0000000000000001 a                h:1                      voter leader self\n"
            "ff00000000000002 -                -                        learner not-joined match=7 "
            "heard=5ms encrypted\n"));
    buf_release(&text);
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_healthy_status_has_no_problem),
        cmocka_unit_test(problems_have_codes),
        cmocka_unit_test(each_name_has_one_key),
        cmocka_unit_test(a_later_field_keeps_its_name),
        cmocka_unit_test(members_survive_the_socket),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
