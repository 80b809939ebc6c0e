#include "cluster/fleet/rollout_overview.h"

/* Returns true if the change at revision no longer waits for a rollout. */
static bool is_taken(const struct rollout_record *record, kv_rev revision)
{
    return record->state == ROLLOUT_ENDED || revision <= record->confirmed ||

           (rollout_has_target(record) && revision <= record->target) ||
           rollout_result_of(record, revision);
}

bool rollout_view_decode(const struct kv_item *record, const struct kv_item *changed,
                         struct rollout_view *view)
{
    if (!rollout_record_decode(record->value, &view->record))
        return false;
    view->create_revision = record->create_revision;
    view->mod_revision = record->mod_revision;
    if (is_taken(&view->record, changed->mod_revision))
        return true;
    if (changed->mod_revision <= view->record.ignored) {
        view->ignored_first = changed->create_revision;
        return true;
    }
    /* If an edit follows an undo before the leader has confirmed the undo, the mark
     * (changed/FOLDER) stays, and spans both. Only the changes after the confirmed revision are
     * waiting. */
    kv_rev confirmed = view->record.confirmed;
    view->waiting_first =
        changed->create_revision > confirmed ? changed->create_revision : confirmed + 1;
    view->waiting_last = changed->mod_revision;
    return true;
}

enum rollout_phase rollout_view_phase(const struct rollout_view *view)
{
    enum rollout_phase phase = rollout_phase_of(&view->record, view->waiting_last != 0);
    if (phase == ROLLOUT_PHASE_PENDING && rollout_is_going_back(&view->record))
        return ROLLOUT_PHASE_GOING_BACK;
    /* The record shows a pause only while an attempt runs. */
    bool is_idle = phase == ROLLOUT_PHASE_PENDING || phase == ROLLOUT_PHASE_ENDED;
    return is_idle && view->is_paused ? ROLLOUT_PHASE_PAUSED : phase;
}

kv_rev rollout_view_base(const struct rollout_view *view)
{
    if (view->record.state == ROLLOUT_ENDED)
        return 0;
    if (view->record.base)
        return view->record.base;
    return view->waiting_first ? view->waiting_first - 1 : 0;
}

/* Returns zeros if the key is missing. */
static struct kv_item find_item(const struct kv_item *items, size_t count, const char *prefix,
                                struct bytes folder)
{
    struct buf key = {0};
    size_t i = 0;
    rollout_key(prefix, folder, &key);
    while (i < count && !bytes_equal(items[i].key, buf_bytes(&key)))
        i++;
    buf_release(&key);
    return i < count ? items[i] : (struct kv_item){0};
}

void rollout_overview_set(struct rollout_overview *overview, const struct kv_item *items,
                          size_t count)
{
    struct bytes records = BYTES_LITERAL(ROLLOUT_RECORD_PREFIX);
    struct arena *arena = &overview->arena;
    rollout_overview_release(overview);
    overview->views = ARENA_NEW_ARRAY(arena, struct rollout_view, count);
    overview->pauses =
        arena_copy(arena, find_item(items, count, ROLLOUT_PAUSED_KEY, BYTES_EMPTY).value);
    overview->actions =
        arena_copy(arena, find_item(items, count, ROLLOUT_ACTIONS_KEY, BYTES_EMPTY).value);
    for (size_t i = 0; i < count; i++) {
        if (!bytes_starts_with(items[i].key, records))
            continue;
        struct bytes folder = arena_copy(arena, bytes_skip(items[i].key, records.size));
        struct kv_item changed = find_item(items, i, ROLLOUT_CHANGED_PREFIX, folder);
        struct kv_item admitted = find_item(items, i, ROLLOUT_ADMITTED_PREFIX, folder);
        struct rollout_view *view = &overview->views[overview->count];
        *view = (struct rollout_view){
            .folder = folder,
            .is_paused = rollout_pauses_find_overlap(overview->pauses, folder, NULL)};
        if (!rollout_admitted_decode(arena_copy(arena, admitted.value), &view->admitted))
            view->admitted = (struct rollout_admitted){0};
        overview->count += rollout_view_decode(&items[i], &changed, view);
    }
}

void rollout_overview_release(struct rollout_overview *overview)
{
    arena_release(&overview->arena);
    *overview = (struct rollout_overview){0};
}

const struct rollout_view *rollout_overview_find(const struct rollout_overview *overview,
                                                 struct bytes folder)
{
    for (size_t i = 0; i < overview->count; i++)
        if (bytes_equal(overview->views[i].folder, folder))
            return &overview->views[i];
    return NULL;
}

const struct rollout_view *rollout_overview_policy(const struct rollout_overview *overview,
                                                   struct bytes prefix)
{
    for (size_t i = 0; i < overview->count; i++)
        if (overview->views[i].record.state != ROLLOUT_ENDED &&
            rollout_overlaps(overview->views[i].folder, prefix))
            return &overview->views[i];
    return NULL;
}

kv_rev rollout_overview_expected(const struct rollout_overview *overview, struct bytes prefix,
                                 kv_rev revision)
{
    const struct rollout_view *view = rollout_overview_policy(overview, prefix);
    bool is_ignored = view && view->ignored_first && bytes_starts_with(prefix, view->folder) &&
                      revision >= view->ignored_first;
    return is_ignored ? view->ignored_first - 1 : revision;
}

const struct rollout_view *rollout_overview_holder(const struct rollout_overview *overview,
                                                   struct bytes id, struct bytes prefix,
                                                   kv_rev revision)
{
    for (size_t i = 0; i < overview->count && id.size >= sizeof(uint64_t); i++) {
        const struct rollout_view *view = &overview->views[i];
        kv_rev base = rollout_view_base(view);
        if (!base && view->ignored_first)
            base = view->ignored_first - 1;
        if (!base || revision <= base || !rollout_overlaps(view->folder, prefix))
            continue;
        bool is_admitted = !rollout_is_going_back(&view->record) &&
                           view->admitted.target == view->record.target &&
                           rollout_admitted_find(&view->admitted, rollout_host_number(id));
        if (!is_admitted || (view->waiting_first && revision >= view->waiting_first))
            return view;
    }
    return NULL;
}

/* The host's report tells which files it has. The stored list of admitted hosts only tells whether
 * the host may return yet. The list cannot replace the report: it includes hosts that the change
 * has not reached, and the stored wave omits hosts that were released at once.
 *
 * A credential for a subfolder cannot read the list. target is then 0, so no host is found to have
 * the target. */
static enum way_back_place place_in(const struct rollout_view *view, uint64_t number,
                                    const struct host_report *report, bool is_connected)
{
    kv_rev target = view->admitted.target;
    if (report->returned_to) {
        bool has_result =
            report->hook.outcome == HOOK_NONE || report->hook.last >= report->revision;
        return report->revision > target && !has_result ? WAY_BACK_GOING : WAY_BACK_NONE;
    }
    if (report->revision <= view->record.base || report->revision > target)
        return WAY_BACK_NONE;
    return is_connected && !rollout_admitted_find(&view->admitted, number) ? WAY_BACK_GOING
                                                                           : WAY_BACK_KEEPS_CHANGE;
}

enum way_back_place rollout_overview_place(const struct rollout_overview *overview, struct bytes id,
                                           struct bytes prefix, const struct host_report *report,
                                           bool is_connected)
{
    for (size_t i = 0; i < overview->count && id.size >= sizeof(uint64_t); i++) {
        const struct rollout_view *view = &overview->views[i];
        if (rollout_is_going_back(&view->record) && rollout_overlaps(view->folder, prefix))
            return place_in(view, rollout_host_number(id), report, is_connected);
    }
    return WAY_BACK_NONE;
}
