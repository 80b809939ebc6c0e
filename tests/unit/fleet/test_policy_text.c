/* The number of waves, of which "rollout set" warns. */
#include "cluster/command/fleet/policy_text.h"
#include "tests/test.h"

#define HOSTS_MAX 1000

/* Besides the connected hosts of the folder, the roster has an absent one, one of another folder,
 * and a member's own mount. */
static size_t count_waves(size_t connected, uint32_t limit, uint32_t percent)
{
    static struct roster_host hosts[HOSTS_MAX + 3];
    struct rollout_policy policy = {.max_parallel = limit, .max_parallel_percent = percent};
    for (size_t i = 0; i < connected + 3; i++)
        hosts[i] = (struct roster_host){
            .number = i + 1, .prefix = BYTES_LITERAL("/app/"), .presence.is_connected = true};
    hosts[0].presence.is_connected = false;
    hosts[1].prefix = BYTES_LITERAL("/other/");
    hosts[2].number = 0;
    return policy_count_waves(&policy, BYTES_LITERAL("/app/"),
                              &(struct roster_view){.hosts = hosts, .count = connected + 3});
}

static void the_last_wave_may_be_smaller(void **state)
{
    (void)state;
    assert_int_equal(count_waves(0, 1, 0), 0);
    assert_int_equal(count_waves(HOSTS_MAX, 0, 0), 1);
    assert_int_equal(count_waves(400, 2, 0), 200);
    assert_int_equal(count_waves(401, 2, 0), 201);
    assert_int_equal(count_waves(5, 0, 10), 5);
}

/* The warning promises this. */
static void one_percent_makes_fewer_than_200(void **state)
{
    (void)state;
    for (size_t connected = 1; connected <= HOSTS_MAX; connected++)
        assert_in_range(count_waves(connected, 0, 1), 1, 199);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_wave_may_be_smaller),
        cmocka_unit_test(one_percent_makes_fewer_than_200),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
