/* The steps of a policy, as --steps has them. */
#include "cluster/command/fleet/policy_text.h"
#include "proto/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rollout_policy policy = {0}, again = {0};
    struct buf text = {0}, text_again = {0};
    struct err err = {0};
    if (policy_parse_steps(bytes_of(data, size), &policy, &err) != ERR_OK) {
        CHECK(policy.step_count == 0);
        return 0;
    }
    CHECK(rollout_policy_is_valid(&policy));
    policy_format_steps(&policy, &text);
    CHECK(policy_parse_steps(buf_bytes(&text), &again, &err) == ERR_OK);
    policy_format_steps(&again, &text_again);
    CHECK(again.step_count == policy.step_count);
    CHECK(bytes_equal(buf_bytes(&text), buf_bytes(&text_again)));
    buf_release(&text);
    buf_release(&text_again);
    return 0;
}
