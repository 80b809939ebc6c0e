#include "cluster/command/history/finishing.h"

#include "cluster/command/history/reader.h"
#include "proto/author.h"

/* Returns the save that the revision with this note finishes, or 0. */
static kv_rev finished_by(struct bytes encoded)
{
    struct arena arena = {0};
    struct note note;
    bool has_role = note_decode(encoded, &arena, &note) && note.author.role == AUTHOR_FINISHING;
    arena_release(&arena);
    return has_role ? note.author.continues : 0;
}

kv_rev finishing_find_save(struct client *client, kv_rev revision)
{
    const struct kv_item *note;
    bool has_note = reader_note(client, revision, &note, &(struct err){0}) == ERR_OK && note &&
                    note->mod_revision == revision;
    kv_rev save = has_note ? finished_by(note->value) : 0;
    return save > 0 && save < revision ? save : revision;
}

bool finishing_follows(struct client *client, struct bytes key, kv_rev revision)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope = {HISTORY_FILE, key},
                                  .serializable = true,
                                  .limit = HISTORY_PAGE_MAX,
                                  .want_notes = true};
    /* The log is newest first, so the last assignment is that of the next change after revision. */
    bool follows = false;
    do {
        if (client_query_history(client, &query, &result, &(struct err){0}) != ERR_OK)
            return false;
        for (size_t i = 0; i < result.count && result.points[i].revision > revision; i++)
            follows = finished_by(result.points[i].note) != 0;
        query.revision = result.next;
    } while (query.revision > revision);
    return follows;
}
