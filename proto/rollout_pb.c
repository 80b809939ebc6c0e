/* Encodes and decodes the stored record of a rollout, and its list of admitted hosts. rollout.h
 * explains the fields, and proto/schema/rollout.proto numbers them.
 *
 * flat_pb.h skips repeated fields, so the lists are written and read here, by the numbers FIELD_*.
 * Release 0.4 refuses enum values that it does not know. A newer value therefore has a field of its
 * own (is_withdrawn, exact_wait, wants_retry, wants_restart), and the enum's field gets a value
 * that 0.4 knows. */
#include "proto/rollout.h"

#include "proto/base/wire.h"
#include "proto/flat_pb.h"
#include "proto/rollout_actions.h"
#include "proto/schema/rollout.pb-c.h"

/* The stored kinds of a loss. LOSS_STOPS is only read. */
enum { LOSS_HARM, LOSS_STOPS, LOSS_UNATTRIBUTED };
enum {
    FIELD_STEPS = 1,
    FIELD_RESULTS = 14,
    FIELD_LOSSES = 24,
    FIELD_UNTESTED = 46,
    FIELD_WITHDRAWN = 47
};

#define NUMBER_SIZE sizeof(uint64_t)
#define HOSTS_SIZE_MAX (ROLLOUT_HOSTS_MAX * NUMBER_SIZE)
#define SAMPLE_SIZE (2 * NUMBER_SIZE)

/* ---- encoding ---- */

static void put_message(ProtobufCMessage *message, uint32_t field, struct buf *ret)
{
    struct buf encoded = {0};
    flat_encode(message, &encoded);
    wire_put_bytes(ret, field, buf_bytes(&encoded));
    buf_release(&encoded);
}

static void put_step(const struct rollout_step *step, struct buf *ret)
{
    Rollout__Step message = ROLLOUT__STEP__INIT;
    message.kind = step->kind;
    message.number = step->number;
    message.group = flat_text(step->group);
    put_message(&message.base, FIELD_STEPS, ret);
}

static void put_result(const struct rollout_result *result, uint32_t field, struct buf *ret)
{
    Rollout__Result message = ROLLOUT__RESULT__INIT;
    struct buf action = {0};
    rollout_action_encode(&result->action, &action);
    message.action = message_field(buf_bytes(&action));
    message.is_withdrawn = result->outcome == ROLLOUT_WITHDRAWN;
    message.outcome = message.is_withdrawn ? ROLLOUT_FAILED : result->outcome;
    message.first = result->first;
    message.target = result->target;
    message.undo = result->undo;
    message.time = result->time;
    message.step = result->step;
    message.concerned = result->concerned;
    message.admitted = result->admitted;
    message.applied = result->applied;
    message.failed = result->failed;
    message.excused = result->excused;
    message.unaffected = result->unaffected;
    message.departed = result->departed;
    message.silent = result->silent;
    message.is_inconclusive = result->is_inconclusive;
    message.repeats_harm = result->repeats_harm;
    message.outer_size = result->outer_size;
    message.cause = flat_text(result->cause);
    put_message(&message.base, field, ret);
    buf_release(&action);
}

static void encode_change(const struct rollout_change *change, struct buf *ret)
{
    Rollout__Change message = ROLLOUT__CHANGE__INIT;
    uint8_t samples[ROLLOUT_SAMPLES_MAX * SAMPLE_SIZE] = {0};
    for (size_t i = 0; i < change->sample_count; i++) {
        put_be64(samples + i * SAMPLE_SIZE, change->samples[i].path);
        put_be64(samples + i * SAMPLE_SIZE + NUMBER_SIZE, change->samples[i].content);
    }
    message.count = change->count;
    message.digest = change->digest;
    message.samples = flat_array(samples, change->sample_count * SAMPLE_SIZE);
    flat_encode(&message.base, ret);
}

/* The result borrows from space. */
static ProtobufCBinaryData encode_hosts(const struct rollout_hosts *hosts,
                                        uint8_t space[HOSTS_SIZE_MAX])
{
    for (size_t i = 0; i < hosts->count; i++)
        put_be64(space + i * NUMBER_SIZE, hosts->numbers[i]);
    return flat_array(space, hosts->count * NUMBER_SIZE);
}

static void put_loss(const struct rollout_loss *loss, struct buf *ret)
{
    Rollout__Loss message = ROLLOUT__LOSS__INIT;
    uint8_t hosts[HOSTS_SIZE_MAX] = {0};
    struct buf change = {0};
    encode_change(&loss->change, &change);
    message.target = loss->target;
    message.change = message_field(buf_bytes(&change));
    message.hosts = encode_hosts(&loss->hosts, hosts);
    message.kind = loss->is_unattributed ? LOSS_UNATTRIBUTED : LOSS_HARM;
    message.is_old = loss->is_old;
    put_message(&message.base, FIELD_LOSSES, ret);
    buf_release(&change);
}

static void encode_progress(const struct rollout_progress *progress, struct buf *ret)
{
    Rollout__Progress message = ROLLOUT__PROGRESS__INIT;
    if (progress->wait <= ROLLOUT_WAIT_SPACE)
        message.wait = progress->wait;
    else
        message.exact_wait = progress->wait;
    message.baked = progress->baked;
    message.concerned = progress->concerned;
    message.admitted = progress->admitted;
    message.applied = progress->applied;
    message.failed = progress->failed;
    message.excused = progress->excused;
    message.unaffected = progress->unaffected;
    message.silent = progress->silent;
    message.queued = progress->queued;
    message.outer_size = progress->outer_size;
    message.failed_hosts = flat_text(progress->failed_hosts);
    message.late_hosts = flat_text(progress->late_hosts);
    message.excused_hosts = flat_text(progress->excused_hosts);
    flat_encode(&message.base, ret);
}

static void put_waves(const struct rollout_record *record, Rollout__Record *message)
{
    message->max_parallel = record->policy.max_parallel;
    message->max_parallel_percent = record->policy.max_parallel_percent;
    message->is_at_once = record->is_at_once;
    message->is_promoted = record->is_promoted;
    message->overridden_pauses = record->overridden_pauses;
    message->way_back_listed = record->way_back.listed;
    message->way_back_total = record->way_back.total;
    message->way_back_left = record->way_back.left;
    message->way_back_undo = record->way_back.undo;
}

void rollout_record_encode(const struct rollout_record *record, struct buf *ret)
{
    struct buf progress = {0}, repeated = {0}, requested = {0}, ending = {0};
    Rollout__Record message = ROLLOUT__RECORD__INIT;
    uint8_t canaries[HOSTS_SIZE_MAX] = {0};
    encode_progress(&record->progress, &progress);
    encode_change(&record->repeats.last, &repeated);
    rollout_action_encode(&record->requested, &requested);
    rollout_action_encode(&record->ending, &ending);
    message.requested = message_field(buf_bytes(&requested));
    message.ending = message_field(buf_bytes(&ending));
    message.bake_ms = record->policy.bake_ms;
    message.max_failures = record->policy.max_failures;
    message.is_once = record->policy.is_once;
    message.wants_retry = record->request == ROLLOUT_REQUEST_RETRY;
    message.wants_restart = record->request == ROLLOUT_REQUEST_RESTART;
    message.request =
        record->request > ROLLOUT_REQUEST_UNSET ? ROLLOUT_REQUEST_NONE : record->request;
    message.restarted = record->restarted;
    message.state = record->state;
    message.confirmed = record->confirmed;
    message.base_revision = record->base;
    message.first = record->first;
    message.target = record->target;
    message.step = record->step;
    message.progress = message_field(buf_bytes(&progress));
    message.cause = flat_text(record->cause);
    message.confirmed_total = record->confirmed_total;
    message.failed_total = record->failed_total;
    message.max_failures_percent = record->policy.max_failures_percent;
    message.returned = record->returned;
    message.withdrawals = record->withdrawals;
    message.repeat_count = record->repeats.count;
    message.repeat_until = record->repeats.until;
    message.repeat_last = message_field(buf_bytes(&repeated));
    message.repeat_shared = record->repeats.shared;
    message.reverted = record->reverted;
    message.ignored = record->ignored;
    message.is_aborted = record->is_aborted;
    message.departed = record->departed;
    message.shutdowns = record->shutdowns;
    message.retries = record->losses.retries;
    message.lost = record->losses.lost;
    message.canaries = encode_hosts(&record->losses.canaries, canaries);
    message.lost_hosts = flat_text(record->losses.lost_hosts);
    message.lost_outer_size = record->losses.outer_size;
    put_waves(record, &message);
    flat_encode(&message.base, ret);
    for (size_t i = 0; i < record->policy.step_count; i++)
        put_step(&record->policy.steps[i], ret);
    for (size_t i = 0; i < record->result_count; i++)
        put_result(&record->results[i], FIELD_RESULTS, ret);
    if (record->untested.target)
        put_result(&record->untested, FIELD_UNTESTED, ret);
    if (record->withdrawn.target)
        put_result(&record->withdrawn, FIELD_WITHDRAWN, ret);
    for (size_t i = 0; i < record->losses.count; i++)
        put_loss(&record->losses.attempts[i], ret);
    buf_release(&ending);
    buf_release(&requested);
    buf_release(&repeated);
    buf_release(&progress);
}

void rollout_admitted_encode(const struct rollout_admitted *admitted, struct buf *ret)
{
    Rollout__Admitted message = ROLLOUT__ADMITTED__INIT;
    message.target = admitted->target;
    message.hosts = message_field(admitted->hosts);
    message.test = admitted->test;
    message.wave = message_field(admitted->wave);
    flat_encode(&message.base, ret);
}

/* ---- decoding ---- */

static uint32_t narrow(uint64_t number)
{
    return number < UINT32_MAX ? (uint32_t)number : UINT32_MAX;
}

static bool get_step(struct bytes from, struct rollout_step *ret)
{
    Rollout__Step message = ROLLOUT__STEP__INIT;
    if (!flat_decode(from, &message.base) || message.kind > ROLLOUT_STEP_GROUP)
        return false;
    *ret = (struct rollout_step){.kind = (enum rollout_step_kind)message.kind,
                                 .number = narrow(message.number)};
    return flat_copy_text(message.group, ret->group, sizeof ret->group);
}

static bool get_result(struct bytes from, struct rollout_result *ret)
{
    Rollout__Result message = ROLLOUT__RESULT__INIT;
    if (!flat_decode(from, &message.base) || message.outcome > ROLLOUT_FAILED)
        return false;
    *ret = (struct rollout_result){.outcome = (enum rollout_outcome)message.outcome,
                                   .first = message.first,
                                   .target = message.target,
                                   .undo = message.undo,
                                   .time = message.time,
                                   .step = narrow(message.step),
                                   .departed = narrow(message.departed),
                                   .is_inconclusive = message.is_inconclusive,
                                   .repeats_harm = message.repeats_harm,
                                   .concerned = narrow(message.concerned),
                                   .admitted = narrow(message.admitted),
                                   .applied = narrow(message.applied),
                                   .failed = narrow(message.failed),
                                   .excused = narrow(message.excused),
                                   .unaffected = narrow(message.unaffected),
                                   .silent = narrow(message.silent),
                                   .outer_size = narrow(message.outer_size),
                                   .action = rollout_action_decode(message_bytes(message.action))};
    if (message.is_withdrawn)
        ret->outcome = ROLLOUT_WITHDRAWN;
    return ret->first >= 0 && ret->target >= 0 && ret->undo >= 0 && ret->time >= 0 &&
           flat_copy_text(message.cause, ret->cause, sizeof ret->cause);
}

static bool get_progress(struct bytes from, struct rollout_progress *ret)
{
    Rollout__Progress message = ROLLOUT__PROGRESS__INIT;
    if (!flat_decode(from, &message.base) || message.wait > ROLLOUT_WAIT_SPACE)
        return false;
    *ret = (struct rollout_progress){.wait = (enum rollout_wait)message.wait,
                                     .baked = message.baked,
                                     .concerned = narrow(message.concerned),
                                     .admitted = narrow(message.admitted),
                                     .applied = narrow(message.applied),
                                     .failed = narrow(message.failed),
                                     .excused = narrow(message.excused),
                                     .unaffected = narrow(message.unaffected),
                                     .silent = narrow(message.silent),
                                     .queued = narrow(message.queued),
                                     .outer_size = narrow(message.outer_size)};
    if (message.exact_wait && message.exact_wait <= ROLLOUT_WAIT_WAY_BACK)
        ret->wait = (enum rollout_wait)message.exact_wait;
    return ret->baked >= 0 &&
           flat_copy_text(message.failed_hosts, ret->failed_hosts, sizeof ret->failed_hosts) &&
           flat_copy_text(message.late_hosts, ret->late_hosts, sizeof ret->late_hosts) &&
           flat_copy_text(message.excused_hosts, ret->excused_hosts, sizeof ret->excused_hosts);
}

static bool get_change(struct bytes from, struct rollout_change *ret)
{
    Rollout__Change message = ROLLOUT__CHANGE__INIT;
    if (!flat_decode(from, &message.base) || message.samples.len % SAMPLE_SIZE ||
        message.samples.len > ROLLOUT_SAMPLES_MAX * SAMPLE_SIZE)
        return false;
    *ret = (struct rollout_change){.count = message.count,
                                   .digest = message.digest,
                                   .sample_count = message.samples.len / SAMPLE_SIZE};
    for (size_t i = 0; i < ret->sample_count; i++) {
        const uint8_t *sample = message.samples.data + i * SAMPLE_SIZE;
        ret->samples[i] = (struct rollout_sample){get_be64(sample), get_be64(sample + NUMBER_SIZE)};
    }
    return true;
}

static bool get_hosts(ProtobufCBinaryData from, struct rollout_hosts *ret)
{
    if (from.len % NUMBER_SIZE || from.len > HOSTS_SIZE_MAX)
        return false;
    ret->count = from.len / NUMBER_SIZE;
    for (size_t i = 0; i < ret->count; i++)
        ret->numbers[i] = get_be64(from.data + i * NUMBER_SIZE);
    return true;
}

static bool get_loss(struct bytes from, struct rollout_loss *ret)
{
    Rollout__Loss message = ROLLOUT__LOSS__INIT;
    if (!flat_decode(from, &message.base) || message.kind > LOSS_UNATTRIBUTED)
        return false;
    /* The clean stops that 0.5 has recorded become a loss that blocks nothing. */
    *ret = (struct rollout_loss){.target = message.target,
                                 .is_unattributed = message.kind != LOSS_HARM,
                                 .is_old = message.is_old || message.kind == LOSS_STOPS};
    return ret->target > 0 && get_hosts(message.hosts, &ret->hosts) && ret->hosts.count &&
           get_change(message_bytes(message.change), &ret->change);
}

/* Reads the fields that came after release 0.4. */
static bool get_safeguards(const Rollout__Record *message, struct rollout_record *ret)
{
    if (message->wants_retry)
        ret->request = ROLLOUT_REQUEST_RETRY;
    else if (message->wants_restart)
        ret->request = ROLLOUT_REQUEST_RESTART;
    ret->restarted = message->restarted;
    ret->policy.max_failures_percent = narrow(message->max_failures_percent);
    ret->returned = message->returned;
    ret->withdrawals = narrow(message->withdrawals);
    ret->repeats.count = narrow(message->repeat_count);
    ret->repeats.until = message->repeat_until;
    ret->repeats.shared = message->repeat_shared;
    ret->reverted = message->reverted;
    ret->ignored = message->ignored;
    ret->is_aborted = message->is_aborted;
    ret->departed = narrow(message->departed);
    ret->shutdowns = narrow(message->shutdowns);
    ret->losses.retries = narrow(message->retries);
    ret->losses.lost = narrow(message->lost);
    ret->losses.outer_size = narrow(message->lost_outer_size);
    return ret->returned >= 0 && ret->repeats.until >= 0 &&
           get_change(message_bytes(message->repeat_last), &ret->repeats.last) &&
           get_result(message_bytes(message->untested), &ret->untested) &&
           get_result(message_bytes(message->withdrawn), &ret->withdrawn) &&
           get_hosts(message->canaries, &ret->losses.canaries) &&
           flat_copy_text(message->lost_hosts, ret->losses.lost_hosts,
                          sizeof ret->losses.lost_hosts);
}

static bool get_waves(const Rollout__Record *message, struct rollout_record *ret)
{
    ret->policy.max_parallel = narrow(message->max_parallel);
    ret->policy.max_parallel_percent = narrow(message->max_parallel_percent);
    ret->is_at_once = message->is_at_once;
    ret->is_promoted = message->is_promoted;
    ret->overridden_pauses = message->overridden_pauses;
    ret->way_back = (struct rollout_way_back){.listed = message->way_back_listed,
                                              .total = narrow(message->way_back_total),
                                              .left = narrow(message->way_back_left),
                                              .undo = message->way_back_undo};
    return ret->way_back.listed >= 0 && ret->way_back.undo >= 0 &&
           ret->way_back.left <= ret->way_back.total;
}

static bool get_lists(struct bytes from, struct rollout_record *ret)
{
    struct rollout_policy *policy = &ret->policy;
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    bool is_valid = true;
    while (is_valid && wire_next(&cursor, &field)) {
        if (field.number == FIELD_STEPS)
            is_valid = policy->step_count < ROLLOUT_STEPS_MAX &&
                       get_step(wire_bytes(&cursor, &field), &policy->steps[policy->step_count++]);
        else if (field.number == FIELD_RESULTS && ret->result_count < ROLLOUT_RESULTS_MAX)
            is_valid = get_result(wire_bytes(&cursor, &field), &ret->results[ret->result_count++]);
        else if (field.number == FIELD_LOSSES && ret->losses.count < ROLLOUT_LOSSES_MAX)
            is_valid =
                get_loss(wire_bytes(&cursor, &field), &ret->losses.attempts[ret->losses.count++]);
    }
    return is_valid && !cursor.failed;
}

/* Checks that the revisions are in the order that the invariants of rollout.h require. */
static bool has_ordered_revisions(const struct rollout_record *record)
{
    if (record->confirmed < 0 || record->first < 0 || record->target < 0 ||
        (record->base && record->base < record->confirmed))
        return false;
    return !rollout_has_target(record) ||
           (record->base && record->base < record->first && record->first <= record->target);
}

bool rollout_record_decode(struct bytes from, struct rollout_record *ret)
{
    Rollout__Record message = ROLLOUT__RECORD__INIT;
    if (!flat_decode(from, &message.base) || message.request > ROLLOUT_REQUEST_UNSET ||
        message.state > ROLLOUT_ENDED || message.step >= ROLLOUT_STEPS_MAX)
        return false;
    *ret = (struct rollout_record){.policy = {.bake_ms = message.bake_ms,
                                              .max_failures = narrow(message.max_failures),
                                              .is_once = message.is_once},
                                   .request = (enum rollout_request)message.request,
                                   .state = (enum rollout_state)message.state,
                                   .confirmed = message.confirmed,
                                   .base = message.base_revision,
                                   .first = message.first,
                                   .target = message.target,
                                   .step = (uint32_t)message.step,
                                   .confirmed_total = message.confirmed_total,
                                   .failed_total = message.failed_total};
    ret->requested = rollout_action_decode(message_bytes(message.requested));
    ret->ending = rollout_action_decode(message_bytes(message.ending));
    return get_lists(from, ret) && get_progress(message_bytes(message.progress), &ret->progress) &&
           flat_copy_text(message.cause, ret->cause, sizeof ret->cause) &&
           get_safeguards(&message, ret) && get_waves(&message, ret) &&
           rollout_policy_is_valid(&ret->policy) && has_ordered_revisions(ret);
}

static bool are_admissions_valid(struct bytes hosts)
{
    bool is_valid = hosts.size % ROLLOUT_ADMISSION_SIZE == 0;
    for (size_t at = 0; is_valid && at < hosts.size; at += ROLLOUT_ADMISSION_SIZE) {
        const uint8_t *entry = hosts.data + at;
        uint8_t admission = entry[ROLLOUT_ADMISSION_SIZE - 1];
        is_valid = (admission == ROLLOUT_ADMITTED || admission == ROLLOUT_ADMITTED_FAILING) &&
                   (at == 0 || get_be64(entry - ROLLOUT_ADMISSION_SIZE) < get_be64(entry));
    }
    return is_valid;
}

bool rollout_admitted_decode(struct bytes from, struct rollout_admitted *ret)
{
    Rollout__Admitted message = ROLLOUT__ADMITTED__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct rollout_admitted){.target = message.target,
                                     .hosts = message_bytes(message.hosts),
                                     .test = message.test,
                                     .wave = message_bytes(message.wave)};
    return is_valid && ret->target > 0 && are_admissions_valid(ret->hosts) &&
           are_admissions_valid(ret->wave);
}
