#include "cluster/command/rollout/view.h"

/* *ret lives until the next call of client. It is zeros if the key does not exist. */
static enum err_code read_key(struct client *client, const char *prefix, struct bytes folder,
                              struct kv_item *ret, kv_rev *ret_revision, struct err *err)
{
    struct socket_response response;
    struct buf key = {0};
    rollout_key(prefix, folder, &key);
    struct socket_request request = {.kind = SOCKET_RANGE, .range.key = buf_bytes(&key)};
    enum err_code code = client_call(client, &request, &response, err);
    buf_release(&key);
    if (code)
        return code;
    *ret = response.result.range.count ? response.result.range.items[0] : (struct kv_item){0};
    *ret_revision = response.revision;
    return ERR_OK;
}

enum err_code rollout_list_read(struct client *client, struct rollout_list *list, struct err *err)
{
    struct kv_item item;
    enum err_code code =
        read_key(client, ROLLOUT_FOLDERS_KEY, BYTES_EMPTY, &item, &(kv_rev){0}, err);
    if (code)
        return code;
    buf_assign(&list->stored, item.value);
    list->mod_revision = item.mod_revision;
    list->count = 0;
    struct cursor cursor = cursor_of(buf_bytes(&list->stored));
    while (list->count < ROLLOUT_FOLDERS_MAX &&
           rollout_folders_next(&cursor, &list->folders[list->count]))
        list->count++;
    return ERR_OK;
}

void rollout_list_release(struct rollout_list *list)
{
    buf_release(&list->stored);
    list->count = 0;
}

const struct bytes *rollout_list_find(const struct rollout_list *list, struct bytes folder)
{
    for (size_t i = 0; i < list->count; i++)
        if (rollout_overlaps(list->folders[i], folder))
            return &list->folders[i];
    return NULL;
}

static bool is_taken(const struct rollout_record *record, kv_rev revision)
{
    return record->state == ROLLOUT_ENDED || revision <= record->confirmed ||
           (rollout_has_target(record) && revision <= record->target) ||
           rollout_result_of(record, revision);
}

/* The record is read last, so a change that the leader takes meanwhile is never missed. */
enum err_code rollout_view_read(struct client *client, struct bytes folder,
                                struct rollout_view *ret, struct err *err)
{
    struct kv_item changed, record;
    *ret = (struct rollout_view){.folder = folder, .record.state = ROLLOUT_ENDED};
    enum err_code code =
        read_key(client, ROLLOUT_CHANGED_PREFIX, folder, &changed, &ret->revision, err);
    if (!code)
        code = read_key(client, ROLLOUT_RECORD_PREFIX, folder, &record, &(kv_rev){0}, err);
    if (code || !record.mod_revision)
        return code;
    if (!rollout_record_decode(record.value, &ret->record))
        return err_set(err, ERR_CORRUPT, "the record \"%.*s\" is damaged", (int)record.key.size,
                       (const char *)record.key.data);
    ret->create_revision = record.create_revision;
    ret->mod_revision = record.mod_revision;
    if (!is_taken(&ret->record, changed.mod_revision)) {
        ret->waiting_first = changed.create_revision;
        ret->waiting_last = changed.mod_revision;
    }
    return ERR_OK;
}

kv_rev rollout_view_base(const struct rollout_view *view)
{
    if (view->record.state == ROLLOUT_ENDED)
        return 0;
    if (view->record.base)
        return view->record.base;
    return view->waiting_first ? view->waiting_first - 1 : 0;
}

void rollout_folder_of_scope(const struct history_scope *scope, struct buf *ret)
{
    buf_append(ret, scope->key);
    if (scope->kind != HISTORY_EVERYTHING)
        buf_append_u8(ret, '/');
}
