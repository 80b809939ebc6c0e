/* Works in cycles of one request each: it lists the pins of the folder (KEPT_LISTING), creates one
 * that is missing or releases one that is obsolete (KEPT_CHANGING), and lists them again
 * (KEPT_UNKNOWN). When nothing is left to do, it is KEPT_SETTLED until the wishes change or
 * RECHECK_MS has passed. A pin is named after a revision, and that number is called its name
 * here. */
#include "cluster/fleet/rollout/kept_states.h"

#include <inttypes.h>

#include "proto/rollout.h"

#define RETRY_MS 1000
#define RECHECK_MS 60000 /* an operator can release a pin */

static void change_pin(struct kept_states *kept, struct history_change change, kv_rev name)
{
    struct buf text = {0};
    rollout_pin_name(name, &text);
    change.name = buf_bytes(&text);
    task_reset(&kept->task);
    task_change(&kept->task, change);
    kept->phase = KEPT_CHANGING;
    buf_release(&text);
}

/* Notes which of the wanted pins exist. Returns the name of a pin that is no longer wanted, or
 * 0. */
static kv_rev note_pins(struct kept_states *kept, const struct history_scope *scope)
{
    const struct history_result *listed = kept->task.request.history;
    kv_rev obsolete = 0;
    for (enum kept_kind kind = 0; kind < KEPT_COUNT; kind++)
        kept->states[kind].pin = 0;
    for (size_t i = 0; i < listed->count; i++) {
        const struct history_pin *pin = &listed->pins[i];
        kv_rev name = rollout_pin_revision(pin->name);
        if (!name || !history_scope_equal(&pin->scope, scope))
            continue;
        if (name == kept->states[KEPT_CONFIRMED].name)
            kept->states[KEPT_CONFIRMED].pin = pin->revision;
        else if (name == kept->states[KEPT_TARGET].name)
            kept->states[KEPT_TARGET].pin = pin->revision;
        else
            obsolete = name;
    }
    return obsolete;
}

/* Starts the next change after a listing. New pins come before the release of old ones. If none is
 * needed, the loop leaves kept->pinning at KEPT_COUNT. */
static void follow_list(struct kept_states *kept, struct history_scope scope,
                        const struct kept_wish wishes[KEPT_COUNT], int64_t now_ms)
{
    kv_rev obsolete = note_pins(kept, &scope);
    for (kept->pinning = 0; kept->pinning < KEPT_COUNT; kept->pinning++) {
        const struct kept_wish *wish = &wishes[kept->pinning];
        if (!wish->name || kept->states[kept->pinning].pin || kept->states[kept->pinning].is_tried)
            continue;
        kept->states[kept->pinning].is_tried = true;
        change_pin(kept,
                   (struct history_change){.action = HISTORY_PIN,
                                           .scope = scope,
                                           .revision = wish->source,
                                           .may_be_empty = true},
                   wish->name);
        return;
    }
    if (obsolete) {
        change_pin(kept, (struct history_change){.action = HISTORY_UNPIN, .scope = scope},
                   obsolete);
        return;
    }
    task_reset(&kept->task);
    kept->phase = KEPT_SETTLED;
    kept->pause_until_ms = now_ms + RECHECK_MS;
}

/* Warns once for each name if its pin has failed for a lasting reason. Other errors are harmless:
 * the request is repeated, the pin exists already, or there is no folder to pin. */
static void log_failed_pin(struct kept_states *kept, const struct rollouts_options *options,
                           struct bytes folder)
{
    const struct task *task = &kept->task;
    kv_rev name = rollout_pin_revision(task->request.change->name);
    bool is_lasting =
        task->code == ERR_TOO_WIDE || task->code == ERR_NO_SPACE || task->code == ERR_COMPACTED;
    struct buf text = {0};
    if (!is_lasting || name <= kept->logged)
        return;
    kept->logged = name;
    buf_append_format(&text,
                      "warning: revision %" PRId64
                      " cannot be pinned, so it cannot be restored after a compaction: %s",
                      name, task->request.err.text);
    rollouts_announce(options, folder, buf_bytes(&text));
    buf_release(&text);
}

/* Ends a change or a failed listing. A pin is tried again after a passing error, but not after
 * NO_SPACE: the retries would keep follow_list from ever releasing the old pins. */
static void end_attempt(struct kept_states *kept, int64_t now_ms)
{
    struct task *task = &kept->task;
    if (kept->phase == KEPT_CHANGING && kept->pinning < KEPT_COUNT && task_may_retry(task) &&
        task->code != ERR_NO_SPACE)
        kept->states[kept->pinning].is_tried = false;
    kept->pause_until_ms = now_ms + (task->code ? RETRY_MS : 0);
    kept->phase = KEPT_UNKNOWN;
    task_reset(task);
}

/* Begins again for each wish that has changed, and for all when the recheck is due. A pin stays
 * known if it only changes its kind, as when the target becomes the confirmed state. */
static void note_wishes(struct kept_states *kept, const struct kept_wish wishes[KEPT_COUNT],
                        int64_t now_ms)
{
    bool is_due = kept->phase == KEPT_SETTLED && now_ms >= kept->pause_until_ms;
    for (enum kept_kind kind = 0; kind < KEPT_COUNT; kind++) {
        if (kept->states[kind].name == wishes[kind].name && !is_due)
            continue;
        kept->states[kind].pin = kept_states_find(kept, wishes[kind].name);
        kept->states[kind].name = wishes[kind].name;
        kept->states[kind].is_tried = false;
        if (kept->phase == KEPT_SETTLED)
            kept->phase = KEPT_UNKNOWN;
        kept->pause_until_ms = now_ms;
    }
}

bool kept_states_turn(struct kept_states *kept, const struct rollouts_options *options,
                      struct bytes folder, const struct kept_wish wishes[KEPT_COUNT],
                      int64_t now_ms)
{
    struct history_scope scope = history_scope_of_directory(folder);
    note_wishes(kept, wishes, now_ms);
    if (kept->task.state == TASK_ENDED && kept->phase == KEPT_CHANGING &&
        kept->pinning < KEPT_COUNT)
        log_failed_pin(kept, options, folder);
    if (kept->task.state == TASK_ENDED && kept->phase == KEPT_LISTING && !kept->task.code)
        follow_list(kept, scope, wishes, now_ms);
    else if (kept->task.state == TASK_ENDED)
        end_attempt(kept, now_ms);
    if (kept->phase == KEPT_UNKNOWN && now_ms >= kept->pause_until_ms) {
        kept->phase = KEPT_LISTING;
        task_query(&kept->task, (struct history_query){.kind = HISTORY_PINS, .scope = scope});
    }
    return kept->phase == KEPT_SETTLED;
}

kv_rev kept_states_find(const struct kept_states *kept, kv_rev name)
{
    for (enum kept_kind kind = 0; kind < KEPT_COUNT; kind++)
        if (kept->states[kind].name == name)
            return kept->states[kind].pin;
    return 0;
}
