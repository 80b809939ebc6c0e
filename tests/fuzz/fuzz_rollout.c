/* The stored keys of rollouts. The input is taken as each of them. */
#include "proto/base/check.h"
#include "proto/rollout_actions.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void take_record(struct bytes from)
{
    struct rollout_record record, again;
    struct buf encoded = {0}, encoded_again = {0};
    if (!rollout_record_decode(from, &record))
        return;
    CHECK(rollout_policy_is_valid(&record.policy) && record.result_count <= ROLLOUT_RESULTS_MAX);
    CHECK(!rollout_has_target(&record) || record.confirmed < record.target);
    CHECK(rollout_phase_name(rollout_phase_of(&record, from.size % 2)));
    const struct rollout_result *result = rollout_result_of(&record, record.confirmed);
    CHECK(!result || result->first <= result->target);
    rollout_record_encode(&record, &encoded);
    CHECK(rollout_record_decode(buf_bytes(&encoded), &again));
    rollout_record_encode(&again, &encoded_again);
    CHECK(bytes_equal(buf_bytes(&encoded), buf_bytes(&encoded_again)));
    buf_release(&encoded);
    buf_release(&encoded_again);
}

static void take_admitted(struct bytes from)
{
    struct rollout_admitted admitted;
    if (!rollout_admitted_decode(from, &admitted))
        return;
    for (size_t at = 0; at < admitted.hosts.size; at += ROLLOUT_ADMISSION_SIZE)
        CHECK(
            rollout_admitted_find(&admitted, rollout_host_number(bytes_skip(admitted.hosts, at))));
}

static void take_names(struct bytes from)
{
    struct buf name = {0};
    struct bytes folder;
    for (struct cursor list = cursor_of(from); rollout_folders_next(&list, &folder);)
        CHECK(folder.size < from.size);
    kv_rev revision = rollout_pin_revision(from);
    rollout_pin_name(revision, &name);
    CHECK(!revision || bytes_equal(buf_bytes(&name), from));
    buf_release(&name);
}

static void take_actions(struct bytes from)
{
    struct rollout_action action = {.kind = ROLLOUT_ACTION_ABORT};
    struct buf list = {0};
    struct bytes folder;
    size_t count = 0;
    rollout_actions_add(from, BYTES_LITERAL("/app/"), &action, &list);
    for (struct cursor cursor = cursor_of(buf_bytes(&list));
         rollout_actions_next(&cursor, BYTES_EMPTY, &folder, &action); count++)
        CHECK(rollout_action_name(action.kind) && strlen(action.reason) <= ROLLOUT_REASON_MAX);
    CHECK(count >= 1 && count <= ROLLOUT_ACTIONS_MAX);
    buf_release(&list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    take_actions(bytes_of(data, size));
    take_record(bytes_of(data, size));
    take_admitted(bytes_of(data, size));
    take_names(bytes_of(data, size));
    return 0;
}
