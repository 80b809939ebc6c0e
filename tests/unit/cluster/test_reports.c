/* A member's copies of the other members' reports end with the records of their hosts. */
#include "cluster/fleet/report_table.h"
#include "cluster/fleet/reports.h"
#include "tests/unit/cluster/cluster_fixture.h"

#define HOST BYTES_LITERAL("host")

/* The reports of two members. The host is connected to feeder by stream, and observer fetches
 * copies from feeder. */
static struct reports *feeder, *observer;
static struct reporter stream;

static const struct report_table *survey(void)
{
    return reports_survey(observer, &(struct report_page){0});
}

static bool observer_finds_host(void)
{
    (void)survey();
    run_for(NS_PER_S);
    return report_table_find(survey(), HOST, NULL) != NULL;
}

/* Leaves a request of the observer in flight. */
static void connect_host(void)
{
    feeder = reports_new(hosts[0].node);
    observer = reports_new(hosts[1].node);
    reports_connect(feeder, &stream, HOST, "web");
    run_for(NS_PER_S);
    assert_true(observer_finds_host());
}

static int stop(void **state)
{
    int result = teardown(state);
    reports_free(feeder);
    reports_free(observer);
    stream = (struct reporter){0};
    return result;
}

static void a_host_that_is_forgotten_between_two_surveys_leaves_no_entry(void **state)
{
    (void)state;
    connect_host();
    reports_disconnect(feeder, &stream);
    reports_forget(feeder, HOST);
    reports_forget(observer, HOST);
    run_for(NS_PER_S);
    assert_false(observer_finds_host());
}

static void a_host_that_has_enrolled_again_is_fetched_again(void **state)
{
    (void)state;
    connect_host();
    reports_forget(feeder, HOST);
    reports_forget(observer, HOST);
    run_for(NS_PER_S);
    assert_true(observer_finds_host());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            a_host_that_is_forgotten_between_two_surveys_leaves_no_entry, setup, stop),
        cmocka_unit_test_setup_teardown(a_host_that_has_enrolled_again_is_fetched_again, setup,
                                        stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
