/* cluster/audit: the line of an administrative command. tests/script/audit runs the commands. */
#include "tests/test.h"

#include <stdlib.h>

#include "cluster/audit/audit.h"

#define NO_SUCH_USER 3999999999U

static void count_line(void *context, enum log_level level, const char *line)
{
    (void)level, (void)line;
    ++*(int *)context;
}

static const struct audit_log of_a = {.host = "a"};
static const struct audit_user bob = {.name = {(const uint8_t *)"bob", 3}, .address = "[::1]:7"};

/* Releases command. */
static void assert_line(const struct audit_user *user, struct buf *command, const char *wanted)
{
    char *line = audit_format(&of_a, user, buf_bytes(command));
    assert_string_equal(line, wanted);
    free(line);
    buf_release(command);
}

static void no_name_can_pass_for_another_user(void **state)
{
    (void)state;
    struct buf none = {0};
    struct author sudo = {.uid = NO_SUCH_USER, .has_login_uid = true, .login_uid = 3999999998U};
    assert_line(&(struct audit_user){.process = &sudo}, &none,
                "admin: 3999999999@a (login 3999999998):");
    sudo.login_uid = sudo.uid;
    assert_line(&(struct audit_user){.process = &sudo}, &none, "admin: 3999999999@a:");
    assert_line(&(struct audit_user){.address = "h:1"}, &none, "admin: (anonymous)@h:1:");
    assert_line(&(struct audit_user){.name = BYTES_LITERAL("(anonymous)"), .address = "h:1"}, &none,
                "admin: \"(anonymous)\"@h:1:");
    assert_line(&(struct audit_user){.name = BYTES_LITERAL("root@a"), .address = "h:1"}, &none,
                "admin: \"root@a\"@h:1:");
}

static void words_are_escaped(void **state)
{
    (void)state;
    struct buf command = {0};
    audit_add_text(&command, "");
    audit_add_text(&command, "admin:");
    audit_add(&command, BYTES_LITERAL("\0\r\x1b\xc2\x85\xff"));
    audit_add_text(&command, "\\x0a\" \xc3\xa4");
    assert_line(&bob, &command,
                "admin: bob@[::1]:7: \"\" \"admin:\" \"\\x00\\x0d\\x1b\\xc2\\x85\\xff\" "
                "\"\\\\x0a\\\" \xc3\xa4\"");
}

static void long_words_and_lines_are_cut(void **state)
{
    (void)state;
    static const uint8_t zeros[2 * AUDIT_LINE_MAX];
    struct buf command = {0};
    audit_add(&command, bytes_of(zeros, sizeof zeros));
    audit_add_text(&command, "next");
    for (int i = 0; i < AUDIT_LINE_MAX; i++)
        audit_add_text(&command, "x");
    char *line = audit_format(&of_a, &bob, buf_bytes(&command));
    assert_non_null(strstr(line, "\\x00\"... next x"));
    assert_true(strlen(line) <= AUDIT_LINE_MAX);
    assert_string_equal(line + strlen(line) - strlen(" x ..."), " x ...");
    free(line);
    buf_release(&command);
}

static int lines_after(enum err_code code)
{
    int count = 0;
    const struct audit_log log = {.say = count_line, .context = &count};
    audit_finish(&log, audit_format(&log, &bob, BYTES_EMPTY), code);
    return count;
}

static void only_what_may_have_happened_is_logged(void **state)
{
    (void)state;
    assert_int_equal(lines_after(ERR_OK), 1);
    assert_int_equal(lines_after(ERR_TIMEOUT), 1);
    assert_int_equal(lines_after(ERR_CANCELED), 1);
    assert_int_equal(lines_after(ERR_IO), 1);
    assert_int_equal(lines_after(ERR_DENIED), 0);
    assert_int_equal(lines_after(ERR_NO_LEADER), 0);
}

static void a_transaction_shows_only_its_settings(void **state)
{
    (void)state;
    struct buf command = {0};
    struct kv_op unset = {.kind = KV_OP_DELETE, .del.key = BYTES_LITERAL(KV_CONFIG_PREFIX "quota")};
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT,
         .put = {.key = BYTES_LITERAL("/password"), .value = BYTES_LITERAL("sesame")}},
        {.kind = KV_OP_TXN, .txn = {.failure = &unset, .failure_count = 1}},
    };
    struct kv_request request = {.kind = KV_TXN,
                                 .txn = {.success = ops, .success_count = ARRAY_COUNT(ops)}};
    audit_describe_request(&request, &command);
    assert_int_equal(command.size, 0);
    request.privileged = true;
    audit_describe_request(&request, &command);
    assert_line(&bob, &command, "admin: bob@[::1]:7: config unset quota");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_name_can_pass_for_another_user),
        cmocka_unit_test(words_are_escaped),
        cmocka_unit_test(long_words_and_lines_are_cut),
        cmocka_unit_test(only_what_may_have_happened_is_logged),
        cmocka_unit_test(a_transaction_shows_only_its_settings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
