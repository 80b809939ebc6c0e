#include "cluster/fleet/pause_status.h"

#include "proto/base/limits.h"
#include "proto/base/readable.h"
#include "proto/rollout_pause.h"

static struct bytes find_list(const struct kv_range_result *keys)
{
    for (size_t i = 0; i < keys->count; i++)
        if (bytes_equal(keys->items[i].key, BYTES_LITERAL(ROLLOUT_PAUSED_KEY)))
            return keys->items[i].value;
    return BYTES_EMPTY;
}

static void write_pause(const struct rollout_pause *pause, const struct status_writer *to)
{
    struct bytes folder = pause->folder.size ? pause->folder : BYTES_LITERAL("all keys");
    status_write_format(to, STATUS_PAUSED, "%.*s by %.*s since %s: %.*s", (int)folder.size,
                        (const char *)folder.data, (int)pause->author.size,
                        (const char *)pause->author.data,
                        readable_utc(pause->since / NS_PER_S).text, (int)pause->reason.size,
                        (const char *)pause->reason.data);
}

void pause_status_write(const struct kv_range_result *keys, bool is_privileged,
                        const struct status_writer *to)
{
    struct cursor cursor = cursor_of(find_list(keys));
    size_t count = 0;
    for (struct rollout_pause pause; rollout_pauses_next(&cursor, &pause); count++)
        if (is_privileged)
            write_pause(&pause, to);
    if (count && !is_privileged)
        status_write_format(to, STATUS_PAUSED, "%zu folder%s", count, count == 1 ? "" : "s");
}
