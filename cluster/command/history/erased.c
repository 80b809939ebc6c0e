#include "cluster/command/history/erased.h"

#include "cluster/command/history/describe.h"
#include "cluster/command/arguments/revision_argument.h"

const struct history_state *erased_version_of(const struct file_change *change)
{
    const struct history_difference *difference = &change->difference;
    const struct history_state *version =
        difference->after.exists ? &difference->after : &difference->before;
    return version->is_erased ? version : NULL;
}

/* A mere rename has no aspects. It is undone by renaming the file back, which needs no content. */
bool erased_prevents_undo(const struct file_change *changes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (changes[i].difference.before.is_erased &&
            changes[i].difference.aspects & CHANGE_CONTENT_ASPECTS)
            return true;
    return false;
}

const struct log_entry *erasure_find(struct erasure_cache *cache, struct client *client,
                                     const struct history_state *version)
{
    struct log_entry *entry = &cache->entry;
    const struct kv_item *note;
    if (entry->revision == version->erased_at)
        return entry;
    arena_clear(&cache->arena);
    *entry = (struct log_entry){.revision = version->erased_at};
    if (entry->revision &&
        reader_note(client, entry->revision, &note, &(struct err){0}) == ERR_OK && note) {
        entry->time = note->mod_time;
        entry->has_note =
            note_decode(arena_copy(&cache->arena, note->value), &cache->arena, &entry->note);
    }
    if (!entry->has_note)
        entry->note = (struct note){0};
    return entry;
}

void erasure_describe(const struct log_entry *erasure, struct buf *ret)
{
    char time[LOCAL_TIME_SIZE];
    struct note note = erasure->note;
    note.author.program[0] = '\0'; /* it is always "concordfs" */
    buf_append(ret, bytes_of_text(erasure->revision ? "erased by " : "erased for the quota"));
    if (erasure->revision)
        describe_author(erasure->has_note ? &note : NULL, ret);
    if (erasure->time)
        buf_append_format(ret, " on %s", local_time_format(erasure->time, time));
}

void erasure_cache_release(struct erasure_cache *cache)
{
    arena_release(&cache->arena);
}
