#include "cluster/fleet/rollout/guard.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/fleet/rollout/rollback.h"
#include "cluster/fleet/rollout/task.h"
#include "cluster/fleet/rollout/verdict.h"
#include "proto/base/mem.h"
#include "proto/hook_output.h"
#include "proto/rollout.h"

#define NOT_JUDGED INT64_MIN

enum guard_state {
    GUARD_WATCHING, /* it also compares the folder now and then, to notice a later change */
    GUARD_RESTORING,
    GUARD_ENDING,
    GUARD_ENDED, /* the leader is done, but its copy of the keys still has the guard */
};

struct rollout_guard {
    struct list link;
    const struct rollouts_options *options;
    struct bytes folder;
    struct guard_record record;
    enum guard_state state;
    int64_t begun_ms;
    int64_t awaited_ms; /* when the guard last had a host to wait for */
    int64_t due_ms;     /* of the next request */
    int conflicts;
    struct buf message; /* of the restore; not empty once a host has failed */
    struct rollback rollback;
    struct task task;
    struct arena arena;
};

static struct rollout_guard *guard_of(struct list *link)
{
    return container_of(link, struct rollout_guard, link);
}

/* Logs the outcome of a rollback. The output of the hosts' commands is left out of the message. */
static void announce(const struct rollout_guard *guard, const char *outcome)
{
    struct buf line = {0};
    buf_append(&line, hook_output_omit(buf_bytes(&guard->message)));
    buf_append_format(&line, "; %s", outcome);
    rollouts_announce(guard->options, guard->folder, buf_bytes(&line));
    buf_release(&line);
}

static void enter(struct rollout_guard *guard, enum guard_state state, int64_t due_ms)
{
    CHECK(guard->task.state != TASK_RUNNING && state >= guard->state);
    guard->state = state;
    guard->due_ms = due_ms;
    rollback_reset(&guard->rollback);
}

/* ---- hosts ---- */

static void note_failure(struct rollout_guard *guard, const struct roster_host *host,
                         uint64_t cluster_id)
{
    struct wanted_change change = {.cluster_id = cluster_id, .revision = guard->record.revision};
    rollback_format_message(&guard->rollback, &guard->message);
    buf_append_format(&guard->message, ", which failed on %s: ", host->name);
    hook_failure_format(standing_failure(&host->presence, &change), &guard->message);
    if (guard->message.size > HISTORY_MESSAGE_SIZE_MAX)
        guard->message.size = HISTORY_MESSAGE_SIZE_MAX;
}

/* Decides from the hosts' reports whether to roll back, to end the guard, or to keep watching. A
 * revoked host no longer counts. The roster may lack a newly enrolled host for a moment, so the
 * guard ends only after GUARD_GRACE_MS in which it had no host to wait for. */
static void judge(struct rollout_guard *guard, const struct roster_view *view)
{
    const struct guard_record *record = &guard->record;
    bool is_over = record->timeout_ms && view->now_ms - guard->begun_ms > record->timeout_ms;
    struct verdict verdict = {.guard = &guard->record};
    verdict_judge(&verdict, view, &(struct judged_change){.folder = guard->folder},
                  VERDICT_RULES_STORED_GUARD);
    if (guard->awaited_ms == NOT_JUDGED || (!verdict.is_decided && !is_over))
        guard->awaited_ms = view->now_ms;
    if (verdict.outcome == VERDICT_FAILED) {
        note_failure(guard, verdict.culprit, view->cluster_id);
        enter(guard, GUARD_RESTORING, view->now_ms + GUARD_GRACE_MS);
    } else if (view->now_ms - guard->awaited_ms >= GUARD_GRACE_MS) {
        enter(guard, GUARD_ENDING, view->now_ms);
    }
    verdict_release(&verdict);
}

/* ---- requests ---- */

static void give_up(struct rollout_guard *guard, const char *reason, int64_t now_ms)
{
    if (guard->state == GUARD_RESTORING) {
        char *outcome = mem_xformat("not rolled back: %s", reason);
        announce(guard, outcome);
        free(outcome);
    }
    enter(guard, guard->state == GUARD_ENDING ? GUARD_ENDED : GUARD_ENDING, now_ms);
}

static void take_result(struct rollout_guard *guard, struct folder_turn *turn)
{
    const struct task *task = &guard->task;
    int64_t now_ms = turn->now_ms;
    turn->has_written |= task->request.kind == KV_HISTORY_CHANGE;
    if (task_may_retry(task)) {
        enter(guard, guard->state, now_ms + GUARD_GRACE_MS);
    } else if (task->code == ERR_CONFLICT && ++guard->conflicts < ROLLBACK_ATTEMPTS_MAX) {
        enter(guard, guard->state, now_ms + ROSTER_POLL_MS);
    } else if (task->code) {
        give_up(guard, task->request.err.text, now_ms);
    } else if (task->request.kind == KV_HISTORY_QUERY) {
        rollback_take(&guard->rollback, task->request.history);
        if (guard->rollback.is_superseded)
            give_up(guard, "the folder has changed since", now_ms);
    } else {
        if (guard->state == GUARD_RESTORING)
            announce(guard, "rolled back");
        enter(guard, GUARD_ENDED, now_ms);
    }
    task_reset(&guard->task);
}

static void send_next(struct rollout_guard *guard, int64_t now_ms)
{
    struct history_query query;
    if (guard->state == GUARD_ENDING) {
        task_change(&guard->task,
                    (struct history_change){.action = HISTORY_UNGUARD,
                                            .scope = guard->rollback.top.scope,
                                            .unchanged_since = guard->record.revision});
    } else if (rollback_next_query(&guard->rollback, &query)) {
        task_query(&guard->task, query);
    } else if (guard->state == GUARD_RESTORING) {
        struct history_change change = rollback_change(&guard->rollback);
        change.message = buf_bytes(&guard->message);
        task_change(&guard->task, change);
    } else {
        enter(guard, GUARD_WATCHING, now_ms + GUARD_GRACE_MS);
    }
}

static void guard_turn(struct rollout_guard *guard, struct folder_turn *turn)
{
    if (guard->task.state == TASK_ENDED)
        take_result(guard, turn);
    turn->is_busy |= guard->state != GUARD_ENDED;
    if (guard->task.state == TASK_RUNNING || guard->state == GUARD_ENDED)
        return;
    const struct roster_view *view =
        guard->state == GUARD_WATCHING ? roster_view(turn->roster, turn->now_ms) : NULL;
    if (view)
        judge(guard, view);
    if (turn->now_ms >= guard->due_ms)
        send_next(guard, turn->now_ms);
}

/* ---- life ---- */

/* A guard that cannot be decoded is only deleted. */
static struct rollout_guard *guard_new(const struct rollouts_options *options, struct bytes folder,
                                       const struct kv_item *item, int64_t now_ms)
{
    struct rollout_guard *guard = mem_xzalloc(sizeof *guard);
    guard->options = options;
    guard->folder = arena_copy(&guard->arena, folder);
    guard->state =
        guard_record_decode(item, &guard->arena, &guard->record) ? GUARD_WATCHING : GUARD_ENDING;
    guard->begun_ms = now_ms;
    guard->awaited_ms = NOT_JUDGED;
    guard->due_ms = now_ms + GUARD_GRACE_MS;
    guard->rollback =
        (struct rollback){.top = {history_scope_of_directory(guard->folder), guard->record.prefix},
                          .exclusions = &guard->record.exclusions,
                          .published = guard->record.revision,
                          .base = guard->record.base,
                          .is_guarded = true};
    guard->task =
        (struct task){.kv = options->kv, .wake = options->wake, .context = options->context};
    return guard;
}

/* Frees the retired guards whose requests have ended. The copy of the keys may show the deletion of
 * a guard before the response to the restore that deleted it arrives. So a retired guard still
 * takes that response, and logs the rollback. */
static void free_retired(struct rollout_guards *guards, struct folder_turn *turn)
{
    LIST_FOR_EACH_SAFE(link, &guards->retired) {
        struct rollout_guard *guard = guard_of(link);
        if (guard->task.state == TASK_RUNNING)
            continue;
        if (guard->task.state == TASK_ENDED && guard->task.request.kind == KV_HISTORY_CHANGE &&
            !guard->task.code)
            take_result(guard, turn);
        list_remove(link);
        task_reset(&guard->task);
        rollback_reset(&guard->rollback);
        buf_release(&guard->message);
        arena_release(&guard->arena);
        free(guard);
    }
}

/* Removes the guards up to folder from earlier, the sorted guards of the previous turn. Returns the
 * guard of folder with this revision, or NULL, and retires the others. */
static struct rollout_guard *take_guard(struct rollout_guards *guards, struct list *earlier,
                                        struct bytes folder, kv_rev revision)
{
    while (!list_is_empty(earlier) && bytes_compare(guard_of(earlier->next)->folder, folder) <= 0) {
        struct rollout_guard *guard = guard_of(list_pop_front(earlier));
        if (guard->record.revision == revision && bytes_equal(guard->folder, folder))
            return guard;
        list_push_back(&guards->retired, &guard->link);
    }
    return NULL;
}

void rollout_guards_init(struct rollout_guards *guards, const struct rollouts_options *options)
{
    guards->options = options;
    list_init(&guards->watched);
    list_init(&guards->retired);
}

void rollout_guards_turn(struct rollout_guards *guards, const struct kv_range_result *stored,
                         struct folder_turn *turn)
{
    struct bytes prefix = BYTES_LITERAL(ROLLOUT_GUARD_PREFIX);
    LIST_HEAD(earlier);
    list_splice_back(&earlier, &guards->watched);
    for (size_t i = 0; i < stored->count; i++) {
        const struct kv_item *item = &stored->items[i];
        if (!bytes_starts_with(item->key, prefix))
            continue;
        struct bytes folder = bytes_skip(item->key, prefix.size);
        struct rollout_guard *guard = take_guard(guards, &earlier, folder, item->mod_revision);
        if (!guard)
            guard = guard_new(guards->options, folder, item, turn->now_ms);
        list_push_back(&guards->watched, &guard->link);
        guard_turn(guard, turn);
    }
    list_splice_back(&guards->retired, &earlier);
    free_retired(guards, turn);
}

void rollout_guards_clear(struct rollout_guards *guards)
{
    list_splice_back(&guards->retired, &guards->watched);
    LIST_FOR_EACH_SAFE(link, &guards->retired)
        task_cancel(&guard_of(link)->task);
    free_retired(guards, &(struct folder_turn){0});
}
