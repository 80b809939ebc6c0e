#include "mvcc/mirror/differences.h"

#include "mvcc/history/events.h"
#include "mvcc/index/folders.h"

struct side {
    struct view view;
    struct index_cursor keys;
};

struct comparison {
    struct side before, after;
    bool is_one_history;
    struct kv_observer *observer;
    struct err *err;
};

/* old and now: the versions of the stored key; either may be NULL. */
static enum err_code tell(struct comparison *comparison, struct bytes stored,
                          const struct head *old, const struct head *now)
{
    const struct event_side before = {.view = &comparison->before.view, .head = old};
    const struct event_side after = {.view = &comparison->after.view, .head = now};
    struct kv_changed changed;
    enum err_code code = event_describe(stored, &before, &after, &changed, comparison->err);
    changed.revision = comparison->after.keys.at;
    if (!code && changed.changes)
        comparison->observer->changed(comparison->observer, &changed);
    return code;
}

static enum err_code step(struct comparison *comparison)
{
    struct index_cursor *before = &comparison->before.keys, *after = &comparison->after.keys;
    int order = !after->found    ? -1
                : !before->found ? 1
                                 : bytes_compare(index_cursor_key(before), index_cursor_key(after));
    enum err_code code = ERR_OK;
    bool is_same = !order && before->head.mod.main == after->head.mod.main;
    if (is_same && before->head.mod_time != after->head.mod_time)
        comparison->is_one_history = false;
    if (!is_same || !comparison->is_one_history)
        code = tell(comparison, index_cursor_key(order < 0 ? before : after),
                    order <= 0 ? &before->head : NULL, order >= 0 ? &after->head : NULL);
    if (!code && order <= 0)
        code = index_cursor_next(before, comparison->err);
    if (!code && order >= 0)
        code = index_cursor_next(after, comparison->err);
    return code;
}

static enum err_code side_open(struct side *side, struct copy *copy, struct err *err)
{
    side->view = view_open_passing(store_backend(copy_store(copy)));
    index_cursor_init(&side->keys, &side->view, BYTES_EMPTY, BYTES_LITERAL("\0"),
                      copy_label(copy)->point.revision);
    return index_cursor_next(&side->keys, err);
}

static void side_close(struct side *side)
{
    index_cursor_release(&side->keys);
    view_release(&side->view);
}

enum err_code differences_tell(struct copy *before, struct copy *after, bool is_one_history,
                               struct kv_observer *observer, struct err *err)
{
    struct comparison comparison = {
        .is_one_history = is_one_history, .observer = observer, .err = err};
    enum err_code first = side_open(&comparison.before, before, err);
    enum err_code code = side_open(&comparison.after, after, err);
    code = first ? first : code;
    while (!code && (comparison.before.keys.found || comparison.after.keys.found))
        code = step(&comparison);
    side_close(&comparison.before);
    side_close(&comparison.after);
    return !code && is_one_history && !comparison.is_one_history ? ERR_CONFLICT : code;
}

/* A folder that has the seed's own revision may have changed later (mvcc/history/feed.c). */
bool differences_contradict(struct copy *copy, const struct feed_item *item, kv_rev revision)
{
    kv_rev known = copy_label(copy)->point.revision, changed = item->point.revision;
    bool is_folder = item->kind == FEED_FOLDER && changed < revision, contradicts;
    if ((item->kind != FEED_PUT && !is_folder) || changed > known)
        return false;
    struct view view = view_open(store_backend(copy_store(copy)));
    struct arena arena = {0};
    struct folder_change folder;
    struct head head;
    if (is_folder) {
        enum err_code code = folder_change_get(&view, item->key, &arena, &folder, NULL);
        contradicts = !code && folder.revision > changed;
    } else {
        enum err_code code = index_get(&view, item->key, known, NULL, &head, NULL, NULL);
        contradicts = code == ERR_NOT_FOUND ||
                      (!code && (head.mod.main != changed || head.version != item->version));
    }
    arena_release(&arena);
    view_release(&view);
    return contradicts;
}
