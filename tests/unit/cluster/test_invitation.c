/* A member's invitation can be used once, within an hour, and only under the name that it was made
 * for ("": any name). The second part tests its text form, the ticket. A number stands for the hash
 * of an invitation's secret. */
#include "cluster/membership/invitation.h"
#include "cluster/membership/ticket.h"
#include "tests/test.h"

#define HOUR_NS ((uint64_t)INVITATION_MAX_NS)
#define BEGIN_NS (100 * HOUR_NS)

static struct invitations all;

static int setup(void **state)
{
    (void)state;
    all = (struct invitations){0};
    return 0;
}

static struct invitation_change change_of(enum invitation_act act, uint8_t number, const char *name,
                                          uint64_t time_ns)
{
    struct invitation_change change = {.act = act, .hash = {number, 1}, .time_ns = time_ns};
    snprintf(change.name, sizeof change.name, "%s", name);
    return change;
}

static enum err_code try(const struct invitation_change *change)
{
    struct err err;
    enum err_code code = invitations_check(&all, change, &err);
    if (code == ERR_OK)
        invitations_apply(&all, change);
    return code;
}

static enum err_code make(uint8_t number, const char *name, uint64_t time_ns)
{
    const struct invitation_change change = change_of(INVITATION_MAKE, number, name, time_ns);
    return try(&change);
}

static enum err_code use(uint8_t number, const char *name, uint64_t time_ns)
{
    const struct invitation_change change = change_of(INVITATION_USE, number, name, time_ns);
    return try(&change);
}

static void test_once(void **state)
{
    (void)state;
    assert_err(use(1, "b", BEGIN_NS), DENIED);
    assert_ok(make(1, "", BEGIN_NS));
    assert_err(use(2, "b", BEGIN_NS), DENIED);
    assert_ok(use(1, "b", BEGIN_NS + 1));
    assert_err(use(1, "b", BEGIN_NS + 2), DENIED);
    assert_err(use(1, "c", BEGIN_NS + 2), DENIED);
}

static void test_within_an_hour(void **state)
{
    (void)state;
    assert_ok(make(1, "", BEGIN_NS));
    assert_ok(make(2, "", BEGIN_NS));
    assert_ok(use(1, "b", BEGIN_NS + HOUR_NS));
    assert_err(use(2, "c", BEGIN_NS + HOUR_NS + 1), DENIED);
    assert_ok(use(2, "c", BEGIN_NS - 5)); /* another leader, whose clock is a little behind */
}

static void test_for_a_name(void **state)
{
    (void)state;
    assert_ok(make(1, "b", BEGIN_NS));
    assert_err(use(1, "c", BEGIN_NS), DENIED);
    assert_ok(use(1, "b", BEGIN_NS));
}

static void test_so_many_within_an_hour(void **state)
{
    (void)state;
    for (int i = 0; i < INVITATIONS_MAX; i++)
        assert_ok(make((uint8_t)i, "", BEGIN_NS + (uint64_t)i));
    assert_err(make(200, "", BEGIN_NS + HOUR_NS), READ_ONLY);
    assert_ok(make(200, "", BEGIN_NS + HOUR_NS + 2)); /* two are over */
    assert_int_equal(all.count, INVITATIONS_MAX - 1);
    assert_err(use(1, "b", BEGIN_NS + HOUR_NS), DENIED);
}

static void test_wire_form(void **state)
{
    struct membership membership = {0}, back = {0};
    struct membership_context context = {.encryption = ENCRYPTION_PREFER, .replaces_key = true},
                              decoded;
    struct buf encoded = {0};
    struct err err;
    (void)state;
    assert_ok(make(1, "b", BEGIN_NS));
    assert_ok(make(2, "", BEGIN_NS + 7));
    assert_ok(use(2, "c", BEGIN_NS + 8));
    membership.invitations = all;
    membership.encryption = ENCRYPTION_REQUIRE;
    membership_encode(&membership, &encoded);
    assert_ok(membership_decode(buf_bytes(&encoded), &back, &err));
    assert_int_equal(back.encryption, ENCRYPTION_REQUIRE);
    assert_memory_equal(&back.invitations, &all, sizeof all);
    membership_release(&back);
    buf_clear(&encoded);
    context.invitation = change_of(INVITATION_USE, 9, "d", BEGIN_NS);
    membership_context_encode(&context, &encoded);
    assert_ok(membership_context_decode(buf_bytes(&encoded), &decoded));
    assert_memory_equal(&decoded.invitation, &context.invitation, sizeof decoded.invitation);
    assert_int_equal(decoded.encryption, ENCRYPTION_PREFER);
    assert_true(decoded.replaces_key);
    buf_release(&encoded);
}

/* ---- the line ---- */

static const char line[] =
    "concordfs-invitation/1/b/000102030405060708090a0b0c0d0e0f/[fd00::1]:2380="
    "ffeeddccbbaa99887766554433221100/host.example:1=00000000000000000000000000000001";

static void test_ticket(void **state)
{
    struct ticket ticket;
    struct buf text = {0};
    struct err err;
    (void)state;
    buf_append_format(&text, "\r\n \t%s \r\n\n", line);
    assert_ok(ticket_parse(buf_bytes(&text), &ticket, &err));
    assert_string_equal(ticket.name, "b");
    assert_int_equal(ticket.secret[15], 15);
    assert_int_equal(ticket.count, 2);
    assert_string_equal(ticket.doors[0].address, "[fd00::1]:2380");
    assert_int_equal(ticket.doors[1].key.bytes[15], 1);
    buf_clear(&text);
    ticket_format(&ticket, &text);
    assert_bytes_equal(buf_bytes(&text), bytes_of_text(line));
    buf_release(&text);
}

/* A truncated line is refused. A line with one byte changed is refused, or is another well-formed
 * ticket. */
static void test_damaged_tickets(void **state)
{
    struct ticket ticket;
    struct err err;
    char text[sizeof line];
    size_t second = (size_t)(strrchr(line, '/') - line);
    (void)state;
    for (size_t size = 0; size < sizeof line - 1; size++)
        if (size != second && size != second + 1) /* one member less is an invitation, too */
            assert_err(ticket_parse(bytes_of(line, size), &ticket, &err), INVALID);
    for (size_t i = 0; i < sizeof line - 1; i++)
        for (int letter = 0; letter < 256; letter++) {
            memcpy(text, line, sizeof line);
            text[i] = (char)letter;
            if (ticket_parse(bytes_of(text, sizeof line - 1), &ticket, &err) == ERR_OK)
                assert_in_range(ticket.count, 1, 2);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_once, setup),
        cmocka_unit_test_setup(test_within_an_hour, setup),
        cmocka_unit_test_setup(test_for_a_name, setup),
        cmocka_unit_test_setup(test_so_many_within_an_hour, setup),
        cmocka_unit_test_setup(test_wire_form, setup),
        cmocka_unit_test(test_ticket),
        cmocka_unit_test(test_damaged_tickets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
