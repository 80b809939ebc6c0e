#include "cluster/command/history/finishing.h"

#include "cluster/command/history/reader.h"
#include "proto/author.h"

static bool is_finishing(struct bytes encoded)
{
    struct arena arena = {0};
    struct note note;
    bool has_role = note_decode(encoded, &arena, &note) && note.author.role == AUTHOR_FINISHING;
    arena_release(&arena);
    return has_role;
}

/* Returns NULL if the key does not exist. The item lives until the client's next call. */
static const struct kv_item *read_item(struct client *client, struct kv_range range)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE, .range = range};
    request.range.serializable = true;
    enum err_code code = client_call(client, &request, &response, &(struct err){0});
    return !code && response.result.range.count ? response.result.range.items : NULL;
}

kv_rev finishing_find_save(struct client *client, kv_rev revision)
{
    const struct kv_item *note = read_item(
        client, (struct kv_range){.key = BYTES_LITERAL(KV_NOTE_KEY), .revision = revision});
    if (!note || note->mod_revision != revision || !is_finishing(note->value))
        return revision;
    struct change_list changes = {0};
    const struct kv_item *value = NULL;
    enum err_code code = reader_compare(client, (struct history_scope){.kind = HISTORY_EVERYTHING},
                                        revision - 1, revision, &changes, &(struct err){0});
    if (!code && changes.count)
        value = read_item(client, (struct kv_range){.key = changes.items[0].difference.key,
                                                    .revision = revision,
                                                    .keys_only = true});
    change_list_release(&changes);
    return value ? value->mod_revision : revision;
}

bool finishing_follows(struct client *client, struct bytes key, kv_rev revision)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope = {HISTORY_FILE, key},
                                  .serializable = true,
                                  .limit = HISTORY_PAGE_MAX,
                                  .want_notes = true};
    bool follows = false;
    do {
        if (client_query_history(client, &query, &result, &(struct err){0}) != ERR_OK)
            return false;
        for (size_t i = 0; i < result.count && result.points[i].revision > revision; i++)
            follows = is_finishing(result.points[i].note);
        query.revision = result.next;
    } while (query.revision > revision);
    return follows;
}
