/* The data that a member sends for "--json" arrives whole. */
#include "proto/kv_pb.h"
#include "proto/status.h"
#include "tests/test.h"

/* Returns report as a command receives it. */
static const struct status_report *transmit(struct status_report *report)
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

/* Checks that the transmitted fields equal the written ones, and that there are
 * field_count of them. */
static void check_status(const struct kv_status *status, size_t field_count)
{
    struct arena arena = {0};
    struct buf text = {0};
    const struct status_writer to = {&text, status_report_new(&arena)};
    status_write(&to, status, "/data\nfolder");
    const struct status_field *sent = transmit(to.report)->fields;
    const struct status_field *written = to.report->fields;
    for (; sent && written; sent = sent->next, written = written->next, field_count--) {
        assert_bytes_equal(sent->name, written->name);
        assert_int_equal(sent->type, written->type);
        assert_int_equal(sent->number, written->number);
        if (sent->type == STATUS_TEXT)
            assert_bytes_equal(sent->text, written->text);
    }
    assert_true(!sent && !written);
    assert_int_equal(field_count, 0);
    buf_release(&text);
    arena_release(&arena);
}

static void status_keeps_its_fields(void **state)
{
    struct kv_status status = {
        .version = "0.2", .member_id = 1, .leader_id = 1, .has_quorum = true, .quota_limit = 9};
    (void)state;
    check_status(&status, 25);
    status = (struct kv_status){.version = "0.2",
                                .member_id = 1,
                                .quorum_lost_ns = INT64_C(3000000000),
                                .key_count = UINT64_MAX,
                                .compact_revision = 4,
                                .is_alarmed = true,
                                .clock_behind_ns = INT64_C(90000000000000),
                                .last_error = "disk: broken",
                                .members = {{.id = 2, .name = "b", .mismatch = "another key"}},
                                .member_count = 1};
    check_status(&status, 30); /* also quorum_lost_s, missing, alarm, peer b, clock_behind_s */
}

static void check_member(const struct status_member *member, const char *line)
{
    struct buf text = {0};
    status_write_member(&(struct status_writer){.text = &text}, member);
    assert_bytes_equal(buf_bytes(&text), bytes_of_text(line));
    buf_release(&text);
}

static void members_keep_their_lines(void **state)
{
    static const char *const lines[] = {
        "0000000000000001 a voter          h:1                      voter leader self\n",
        "ff00000000000002 -                -                        learner not-joined match=0\n",
        ("0000000000000003 c                h:3                      voter match=7 heard=5ms "
         "encrypted\n")};
    const struct status_member members[] = {{.id = 1,
                                             .name = BYTES_LITERAL("a voter"),
                                             .address = BYTES_LITERAL("h:1"),
                                             .is_voter = true,
                                             .has_joined = true,
                                             .is_leader = true,
                                             .is_self = true},
                                            {.id = 0xff00000000000002, .has_match = true},
                                            {.id = 3,
                                             .name = BYTES_LITERAL("c"),
                                             .address = BYTES_LITERAL("h:3"),
                                             .is_voter = true,
                                             .has_joined = true,
                                             .is_encrypted = true,
                                             .has_match = true,
                                             .was_heard = true,
                                             .match_index = 7,
                                             .heard_ms = 5}};
    struct arena arena = {0};
    (void)state;
    for (size_t i = 0; i < sizeof(lines) / sizeof(*lines); i++) {
        struct status_report *report = status_report_new(&arena);
        status_write_member(&(struct status_writer){.report = report}, &members[i]);
        check_member(&members[i], lines[i]);
        check_member(transmit(report)->members, lines[i]);
    }
    arena_release(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(status_keeps_its_fields),
        cmocka_unit_test(members_keep_their_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
