#include "proto/rollout.h"

#include <inttypes.h>

#include "proto/base/wire.h"
#include "proto/hook_output.h"

#define FIELD_FOLDER 1
#define PIN_NAME "rollout-"
#define REVISION_DIGITS_MAX 18

void rollout_key(const char *prefix, struct bytes folder, struct buf *ret)
{
    buf_append(ret, bytes_of_text(prefix));
    buf_append(ret, folder);
}

bool rollout_overlaps(struct bytes folder, struct bytes other)
{
    return bytes_starts_with(folder, other) || bytes_starts_with(other, folder);
}

bool rollout_folders_next(struct cursor *list, struct bytes *ret)
{
    struct wire_field field;
    while (wire_next(list, &field)) {
        if (field.number == FIELD_FOLDER && field.type == WIRE_BYTES) {
            *ret = field.bytes;
            return true;
        }
    }
    return false;
}

void rollout_folders_append(struct bytes folder, struct buf *list)
{
    wire_put_bytes(list, FIELD_FOLDER, folder);
}

static bool step_is_valid(const struct rollout_step *step)
{
    if (step->kind == ROLLOUT_STEP_GROUP)
        return step->group[0] != '\0';
    return step->number > 0 && (step->kind == ROLLOUT_STEP_COUNT ||
                                (step->kind == ROLLOUT_STEP_PERCENT && step->number <= 100));
}

bool rollout_policy_is_valid(const struct rollout_policy *policy)
{
    if (policy->step_count == 0 || policy->step_count > ROLLOUT_STEPS_MAX || policy->bake_ms < 0 ||
        policy->bake_ms > ROLLOUT_BAKE_MAX_MS || policy->max_failures_percent >= 100 ||
        policy->max_parallel_percent > 100)
        return false;
    for (size_t i = 0; i < policy->step_count; i++)
        if (!step_is_valid(&policy->steps[i]))
            return false;
    const struct rollout_step *last = &policy->steps[policy->step_count - 1];
    return last->kind == ROLLOUT_STEP_PERCENT && last->number == 100;
}

size_t rollout_allowed_failures(const struct rollout_policy *policy, size_t admitted)
{
    uint32_t percent = policy->max_failures_percent;
    return percent ? admitted * percent / 100 : policy->max_failures;
}

size_t rollout_wave_size(const struct rollout_policy *policy, size_t connected)
{
    if (!rollout_policy_has_limit(policy))
        return SIZE_MAX;
    size_t size = policy->max_parallel ? policy->max_parallel
                                       : connected * policy->max_parallel_percent / 100;
    return size ? size : 1;
}

bool rollout_hosts_contain(const struct rollout_hosts *hosts, uint64_t number)
{
    for (size_t i = 0; i < hosts->count; i++)
        if (hosts->numbers[i] == number)
            return true;
    return false;
}

const struct rollout_result *rollout_result_of(const struct rollout_record *record, kv_rev revision)
{
    for (size_t i = 0; i < record->result_count; i++)
        if (record->results[i].first <= revision && revision <= record->results[i].target)
            return &record->results[i];
    return NULL;
}

bool rollout_losses_contain(const struct rollout_losses *losses, uint64_t number)
{
    for (size_t i = 0; i < losses->count; i++)
        if (rollout_hosts_contain(&losses->attempts[i].hosts, number))
            return true;
    return false;
}

const struct rollout_result *rollout_unconfirmed_failure(const struct rollout_record *record)
{
    const struct rollout_result *last = &record->results[0];
    bool has_failed = record->result_count && last->outcome == ROLLOUT_FAILED;
    /* A failure that lies before base has been confirmed or undone since. On a way back, base moves
     * only after the last wave. */
    bool is_undone = record->state == ROLLOUT_UNDOING && record->way_back.undo;
    return has_failed && !is_undone && record->base && last->first > record->base ? last : NULL;
}

enum rollout_phase rollout_phase_of(const struct rollout_record *record, bool has_changes)
{
    static const enum rollout_phase of_wait[] = {[ROLLOUT_WAIT_RESULTS] = ROLLOUT_PHASE_RUNNING,
                                                 [ROLLOUT_WAIT_BAKE] = ROLLOUT_PHASE_BAKING,
                                                 [ROLLOUT_WAIT_HOSTS] = ROLLOUT_PHASE_NO_HOSTS,
                                                 [ROLLOUT_WAIT_SPACE] = ROLLOUT_PHASE_UNDOING,
                                                 [ROLLOUT_WAIT_TESTS] = ROLLOUT_PHASE_RUNNING,
                                                 [ROLLOUT_WAIT_OUTAGE] = ROLLOUT_PHASE_RUNNING,
                                                 [ROLLOUT_WAIT_LOST] = ROLLOUT_PHASE_BLOCKED,
                                                 [ROLLOUT_WAIT_DELAY] = ROLLOUT_PHASE_BLOCKED,
                                                 [ROLLOUT_WAIT_JOB] = ROLLOUT_PHASE_UNDOING,
                                                 [ROLLOUT_WAIT_NEW_FILE] = ROLLOUT_PHASE_RUNNING,
                                                 [ROLLOUT_WAIT_REPLACEMENT] = ROLLOUT_PHASE_BLOCKED,
                                                 [ROLLOUT_WAIT_VANISHED] = ROLLOUT_PHASE_UNTESTED,
                                                 [ROLLOUT_WAIT_PAUSED] = ROLLOUT_PHASE_PAUSED,
                                                 [ROLLOUT_WAIT_WAVE] = ROLLOUT_PHASE_RUNNING,
                                                 [ROLLOUT_WAIT_WAY_BACK] =
                                                     ROLLOUT_PHASE_GOING_BACK};
    if (record->state == ROLLOUT_RUNNING || record->progress.wait == ROLLOUT_WAIT_WAY_BACK)
        return of_wait[record->progress.wait];
    if (record->state != ROLLOUT_IDLE)
        return record->state == ROLLOUT_UNDOING ? ROLLOUT_PHASE_UNDOING : ROLLOUT_PHASE_ENDED;
    if (has_changes)
        return ROLLOUT_PHASE_PENDING;
    /* No changes wait, so a base that is still set means that the folder keeps failed ones. */
    return record->base ? ROLLOUT_PHASE_FAILED : ROLLOUT_PHASE_CONFIRMED;
}

const char *rollout_phase_name(enum rollout_phase phase)
{
    static const char *const names[] = {
        [ROLLOUT_PHASE_CONFIRMED] = "confirmed",   [ROLLOUT_PHASE_PENDING] = "pending",
        [ROLLOUT_PHASE_RUNNING] = "running",       [ROLLOUT_PHASE_BAKING] = "baking",
        [ROLLOUT_PHASE_NO_HOSTS] = "no_hosts",     [ROLLOUT_PHASE_UNDOING] = "undoing",
        [ROLLOUT_PHASE_FAILED] = "failed",         [ROLLOUT_PHASE_BLOCKED] = "blocked",
        [ROLLOUT_PHASE_UNTESTED] = "untested",     [ROLLOUT_PHASE_PAUSED] = "paused",
        [ROLLOUT_PHASE_GOING_BACK] = "going_back", [ROLLOUT_PHASE_ENDED] = "ended"};
    return names[phase];
}

void rollout_pin_name(kv_rev revision, struct buf *ret)
{
    buf_append_format(ret, PIN_NAME "%" PRId64, revision);
}

kv_rev rollout_pin_revision(struct bytes name)
{
    if (!bytes_starts_with(name, BYTES_LITERAL(PIN_NAME)))
        return 0;
    struct bytes digits = bytes_skip(name, sizeof PIN_NAME - 1);
    kv_rev revision = 0;
    for (size_t i = 0; i < digits.size; i++) {
        /* The first digit must not be 0, so that a revision has only one name. */
        if (i == REVISION_DIGITS_MAX || digits.data[i] < '0' + (i == 0) || digits.data[i] > '9')
            return 0;
        revision = revision * 10 + (digits.data[i] - '0');
    }
    return revision;
}

/* ---- guards ---- */

void rollout_guard_key(const struct history_scope *scope, struct buf *ret)
{
    rollout_key(ROLLOUT_GUARD_PREFIX, scope->key, ret);
    if (scope->kind != HISTORY_EVERYTHING)
        buf_append_u8(ret, '/');
}

void rollout_guard_value(kv_rev base, struct bytes guard, struct buf *ret)
{
    uint8_t encoded[ROLLOUT_GUARD_BASE_SIZE];
    put_be64(encoded, (uint64_t)base);
    buf_append(ret, bytes_of(encoded, sizeof encoded));
    buf_append(ret, guard);
}

kv_rev rollout_guard_base(struct bytes value, kv_rev mod_revision)
{
    uint64_t base = value.size >= ROLLOUT_GUARD_BASE_SIZE ? get_be64(value.data) : 0;
    return base < (uint64_t)mod_revision ? (kv_rev)base : 0;
}

/* ---- admitted hosts ---- */

uint64_t rollout_host_number(struct bytes id)
{
    CHECK(id.size >= sizeof(uint64_t));
    return get_be64(id.data);
}

enum rollout_admission rollout_admitted_find(const struct rollout_admitted *admitted, uint64_t host)
{
    size_t low = 0, high = admitted->hosts.size / ROLLOUT_ADMISSION_SIZE;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const uint8_t *entry = admitted->hosts.data + middle * ROLLOUT_ADMISSION_SIZE;
        if (get_be64(entry) == host)
            return (enum rollout_admission)entry[sizeof host];
        if (get_be64(entry) < host)
            low = middle + 1;
        else
            high = middle;
    }
    return ROLLOUT_NOT_ADMITTED;
}

void rollout_admitted_append(uint64_t host, enum rollout_admission admission, struct buf *hosts)
{
    uint8_t entry[ROLLOUT_ADMISSION_SIZE];
    CHECK(admission != ROLLOUT_NOT_ADMITTED);
    CHECK(!hosts->size || get_be64(hosts->data + hosts->size - sizeof entry) < host);
    put_be64(entry, host);
    entry[sizeof host] = (uint8_t)admission;
    buf_append(hosts, bytes_of(entry, sizeof entry));
}

struct rollout_result rollout_result_so_far(const struct rollout_record *record)
{
    const struct rollout_progress *progress = &record->progress;
    struct rollout_result result = {.first = record->first,
                                    .target = record->target,
                                    .step = record->step,
                                    .concerned = progress->concerned,
                                    .admitted = progress->admitted,
                                    .applied = progress->applied,
                                    .failed = progress->failed,
                                    .excused = progress->excused,
                                    .unaffected = progress->unaffected,
                                    .silent = progress->silent,
                                    .departed = record->departed,
                                    .outer_size = progress->outer_size,
                                    .action = record->ending};
    memcpy(result.cause, record->cause, sizeof result.cause);
    return result;
}

bool rollout_record_cut_output(struct rollout_record *record)
{
    bool is_cut = hook_output_cut(record->cause);
    is_cut |= hook_output_cut(record->progress.failed_hosts);
    is_cut |= hook_output_cut(record->progress.late_hosts);
    is_cut |= hook_output_cut(record->progress.excused_hosts);
    for (size_t i = 0; i < record->result_count; i++)
        is_cut |= hook_output_cut(record->results[i].cause);
    return is_cut;
}

/* Members up to release 2.0 store no field, so only the message tells. In that of a rollout, a
 * colon follows the number directly. */
enum author_restore rollout_restore_of(const struct note *note)
{
    if (note->action != HISTORY_RESTORE || note->author.restore)
        return note->author.restore;
    if (!bytes_starts_with(note->message, BYTES_LITERAL(ROLLBACK_MESSAGE)))
        return AUTHOR_USER_RESTORE;
    struct bytes rest = bytes_skip(note->message, strlen(ROLLBACK_MESSAGE));
    while (rest.size && rest.data[0] >= '0' && rest.data[0] <= '9')
        rest = bytes_skip(rest, 1);
    return bytes_starts_with(rest, BYTES_LITERAL(":")) ? AUTHOR_ROLLBACK : AUTHOR_GUARDED_ROLLBACK;
}
