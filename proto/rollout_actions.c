#include "proto/rollout_actions.h"

#include "proto/base/check.h"
#include "proto/base/wire.h"

/* These field numbers are stored (mvcc/FORMAT). */
enum { ACTION = 1 };
enum { FOLDER = 1, AUTHOR, REASON, TIME, KIND };

static const struct {
    const char *name, *participle;
} words[] = {[ROLLOUT_ACTION_PAUSE] = {"pause", "paused"},
             [ROLLOUT_ACTION_RESUME] = {"resume", "resumed"},
             [ROLLOUT_ACTION_PROMOTE] = {"promote", "promoted"},
             [ROLLOUT_ACTION_ABORT] = {"abort", "aborted"},
             [ROLLOUT_ACTION_RETRY] = {"retry", "retried"},
             /* Only "requested": the command records the action before the leader decides whether a
              * restart has an effect. */
             [ROLLOUT_ACTION_RESTART] = {"restart", "restart requested"},
             [ROLLOUT_ACTION_HURRY] = {"hurry", "undo hurried"}};

void rollout_action_encode(const struct rollout_action *action, struct buf *ret)
{
    if (action->kind == ROLLOUT_ACTION_NONE)
        return;
    wire_put_some_bytes(ret, AUTHOR, bytes_of_text(action->author));
    wire_put_some_bytes(ret, REASON, bytes_of_text(action->reason));
    wire_put_some_u64(ret, TIME, (uint64_t)action->time);
    wire_put_some_u64(ret, KIND, action->kind);
}

static bool copy_text(struct bytes text, char *to, size_t size)
{
    if (text.size && text.size < size)
        memcpy(to, text.data, text.size);
    return text.size < size && strlen(to) == text.size;
}

struct rollout_action rollout_action_decode(struct bytes from)
{
    uint64_t kind = wire_find_u64(from, KIND), time = wire_find_u64(from, TIME);
    struct rollout_action action = {0};
    if (!kind || kind >= ARRAY_COUNT(words) || time > INT64_MAX ||
        !copy_text(wire_find_bytes(from, AUTHOR), action.author, sizeof action.author) ||
        !copy_text(wire_find_bytes(from, REASON), action.reason, sizeof action.reason))
        return (struct rollout_action){0};
    action.kind = (enum rollout_action_kind)kind;
    action.time = (kv_time)time;
    return action;
}

const char *rollout_action_name(enum rollout_action_kind kind)
{
    CHECK(kind != ROLLOUT_ACTION_NONE);
    return words[kind].name;
}

void rollout_action_format(const struct rollout_action *action, struct buf *ret)
{
    CHECK(action->kind != ROLLOUT_ACTION_NONE);
    buf_append_format(ret, "%s%s%s%s%s", words[action->kind].participle,
                      action->author[0] ? " by " : "", action->author,
                      action->reason[0] ? ": " : "", action->reason);
}

bool rollout_actions_next(struct cursor *list, struct bytes wanted, struct bytes *ret_folder,
                          struct rollout_action *ret)
{
    struct wire_field field;
    while (wire_next(list, &field)) {
        if (field.number != ACTION || field.type != WIRE_BYTES)
            continue;
        *ret_folder = wire_find_bytes(field.bytes, FOLDER);
        if (rollout_overlaps(*ret_folder, wanted) &&
            (*ret = rollout_action_decode(field.bytes)).kind != ROLLOUT_ACTION_NONE)
            return true;
    }
    return false;
}

bool rollout_actions_have_folder(struct bytes list, struct bytes folder)
{
    struct cursor cursor = cursor_of(list);
    struct rollout_action action;
    for (struct bytes found; rollout_actions_next(&cursor, folder, &found, &action);)
        if (bytes_equal(found, folder))
            return true;
    return false;
}

static void append(struct bytes folder, const struct rollout_action *action, struct buf *list)
{
    struct buf fields = {0};
    wire_put_some_bytes(&fields, FOLDER, folder);
    rollout_action_encode(action, &fields);
    wire_put_bytes(list, ACTION, buf_bytes(&fields));
    buf_release(&fields);
}

void rollout_actions_add(struct bytes list, struct bytes folder,
                         const struct rollout_action *action, struct buf *ret)
{
    struct cursor cursor = cursor_of(list);
    struct rollout_action old;
    struct bytes found;
    size_t count = 1, own_count = 1;
    CHECK(action->kind != ROLLOUT_ACTION_NONE);
    append(folder, action, ret);
    while (count < ROLLOUT_ACTIONS_MAX &&
           rollout_actions_next(&cursor, BYTES_EMPTY, &found, &old)) {
        if (bytes_equal(found, folder) && ++own_count > ROLLOUT_FOLDER_ACTIONS_MAX)
            continue;
        append(found, &old, ret);
        count++;
    }
}

void rollout_actions_keep_overlapping(struct bytes list, struct bytes folder, struct buf *ret)
{
    struct cursor cursor = cursor_of(list);
    struct rollout_action action;
    for (struct bytes found; rollout_actions_next(&cursor, folder, &found, &action);)
        append(found, &action, ret);
}
