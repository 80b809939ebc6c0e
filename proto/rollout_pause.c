#include "proto/rollout_pause.h"

#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/readable.h"
#include "proto/base/wire.h"

#define FOLDER_SHOWN_MAX 54

/* These field numbers are stored (mvcc/FORMAT). */
enum { PAUSE = 1 };
enum { FOLDER = 1, AUTHOR, REASON, SINCE };

static void append(const struct rollout_pause *pause, struct buf *list)
{
    struct buf fields = {0};
    wire_put_some_bytes(&fields, FOLDER, pause->folder);
    wire_put_some_bytes(&fields, AUTHOR, pause->author);
    wire_put_some_bytes(&fields, REASON, pause->reason);
    wire_put_some_u64(&fields, SINCE, (uint64_t)pause->since);
    wire_put_bytes(list, PAUSE, buf_bytes(&fields));
    buf_release(&fields);
}

bool rollout_pauses_next(struct cursor *list, struct rollout_pause *ret)
{
    struct wire_field field;
    while (wire_next(list, &field)) {
        if (field.number == PAUSE && field.type == WIRE_BYTES) {
            *ret = (struct rollout_pause){.folder = wire_find_bytes(field.bytes, FOLDER),
                                          .author = wire_find_bytes(field.bytes, AUTHOR),
                                          .reason = wire_find_bytes(field.bytes, REASON),
                                          .since = (kv_time)wire_find_u64(field.bytes, SINCE)};
            return true;
        }
    }
    return false;
}

static bool find(struct bytes list, bool (*matches)(struct bytes, struct bytes),
                 struct bytes folder, struct rollout_pause *ret)
{
    struct cursor cursor = cursor_of(list);
    struct rollout_pause pause;
    while (rollout_pauses_next(&cursor, &pause)) {
        if (!matches(pause.folder, folder))
            continue;
        if (ret)
            *ret = pause;
        return true;
    }
    return false;
}

bool rollout_pauses_find(struct bytes list, struct bytes folder, struct rollout_pause *ret)
{
    return find(list, bytes_equal, folder, ret);
}

bool rollout_pauses_find_overlap(struct bytes list, struct bytes folder, struct rollout_pause *ret)
{
    return find(list, rollout_overlaps, folder, ret);
}

/* A file with the folder's name counts too, because it would take the folder's place. */
bool rollout_pause_covers(const struct rollout_pause *pause, struct bytes key)
{
    return bytes_starts_with(key, pause->folder) ||
           (key.size + 1 == pause->folder.size && bytes_starts_with(pause->folder, key));
}

/* Appends each pause for which matches(pause.folder, folder) is true. Returns their count. */
static size_t keep(struct bytes list, bool (*matches)(struct bytes, struct bytes),
                   struct bytes folder, struct buf *ret)
{
    struct cursor cursor = cursor_of(list);
    struct rollout_pause pause;
    size_t count = 0;
    while (rollout_pauses_next(&cursor, &pause)) {
        if (matches(pause.folder, folder)) {
            append(&pause, ret);
            count++;
        }
    }
    return count;
}

static bool is_before(struct bytes folder, struct bytes other)
{
    return bytes_compare(folder, other) < 0;
}

static bool is_after(struct bytes folder, struct bytes other)
{
    return bytes_compare(folder, other) > 0;
}

static bool differs(struct bytes folder, struct bytes other)
{
    return !bytes_equal(folder, other);
}

bool rollout_pauses_put(struct bytes list, const struct rollout_pause *pause, struct buf *ret)
{
    size_t size = ret->size;
    CHECK(pause->author.size <= ROLLOUT_AUTHOR_MAX);
    CHECK(pause->reason.size <= ROLLOUT_REASON_MAX);
    size_t others = keep(list, is_before, pause->folder, ret);
    append(pause, ret);
    others += keep(list, is_after, pause->folder, ret);
    if (others >= ROLLOUT_PAUSES_MAX)
        ret->size = size;
    return others < ROLLOUT_PAUSES_MAX;
}

void rollout_pauses_remove(struct bytes list, struct bytes folder, struct buf *ret)
{
    (void)keep(list, differs, folder, ret);
}

void rollout_pauses_keep_overlapping(struct bytes list, struct bytes folder, struct buf *ret)
{
    (void)keep(list, rollout_overlaps, folder, ret);
}

void rollout_pause_format(const struct rollout_pause *pause, struct buf *ret)
{
    buf_append(ret, BYTES_LITERAL("paused by "));
    buf_append(ret, pause->author);
    buf_append_format(ret, " since %s: ", readable_utc(pause->since / NS_PER_S).text);
    buf_append(ret, pause->reason);
}

/* A long folder is cut, so that the reason fits. */
enum err_code rollout_pause_refuse(const struct rollout_pause *pause, struct err *err)
{
    struct bytes folder = pause->folder.size ? pause->folder : BYTES_LITERAL("/");
    bool is_cut = folder.size > FOLDER_SHOWN_MAX;
    struct buf text = {0};
    rollout_pause_format(pause, &text);
    err_set(err, ERR_DENIED, "nothing was changed: \"%.*s%s\" is %.*s",
            is_cut ? FOLDER_SHOWN_MAX : (int)folder.size, (const char *)folder.data,
            is_cut ? "..." : "", (int)text.size, (const char *)text.data);
    buf_release(&text);
    return ERR_DENIED;
}
