/* A client mount with --check in a constructed situation. The simulated host reads strictly all the
 * time, and ends the process if such a read is stale (tests/sim/mirror/checked.h). */
#include "tests/test.h"

#include "tests/sim/door/sim_worker.h"
#include "tests/sim/mirror/checked.h"

struct fixture {
    struct sim_clock clock;
    struct rand rand;
    struct source source;
    struct host host;
    struct checked checked;
};

static void run_for_a_minute(struct fixture *fixture)
{
    for (int i = 0; i < 3000; i++) {
        sim_clock_advance(&fixture->clock, 20 * NS_PER_MS);
        for (size_t member = 0; member < SOURCE_MEMBERS; member++)
            source_run_member(&fixture->source, &fixture->source.members[member], 1,
                              clock_monotonic_ns(&fixture->clock.door) / NS_PER_MS);
        host_step(&fixture->host);
    }
}

static void publish(struct fixture *fixture, const char *value)
{
    char key[64];
    snprintf(key, sizeof key, "%sfile", prefixes[fixture->host.prefix]);
    struct kv_op put = {.kind = KV_OP_PUT,
                        .put = {.key = bytes_of_text(key), .value = bytes_of_text(value)}};
    source_append(
        &fixture->source,
        (struct entry_request){.kind = ENTRY_TXN, .txn = {.success = &put, .success_count = 1}});
    run_for_a_minute(fixture);
    assert_true(host_is_current(&fixture->host));
}

static void strict_reads_wait_until_the_first_state_after_a_start_is_stored(void **state)
{
    (void)state;
    static struct fixture fixture;
    struct host *host = &fixture.host;
    sim_clock_init(&fixture.clock);
    rand_init(&fixture.rand, 1);
    source_init(&fixture.source, &fixture.rand, false);
    host_init(host, &fixture.source, 0, &fixture.clock.door);
    checked_init(&fixture.checked, host);
    fixture.checked.accepts_all = true;
    publish(&fixture, "shown");

    host->checked = NULL;
    publish(&fixture, "only received");
    host->checked = &fixture.checked;
    host_stop(host);
    host_fill_disk(host, true);
    run_for_a_minute(&fixture);
    assert_true(fixture.checked.accepted != fixture.checked.content);

    host_fill_disk(host, false);
    run_for_a_minute(&fixture);
    assert_true(host_is_current(host));
    host_release(host);
    checked_release(&fixture.checked);
    source_release(&fixture.source);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strict_reads_wait_until_the_first_state_after_a_start_is_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
