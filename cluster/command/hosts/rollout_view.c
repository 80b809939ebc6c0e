#include "cluster/command/hosts/rollout_view.h"

/* *ret lives until the next call of client. It is zeros if the key does not exist. */
static enum err_code read_key(struct client *client, const char *prefix, struct bytes folder,
                              bool serializable, struct kv_item *ret, kv_rev *ret_revision,
                              struct err *err)
{
    struct socket_response response;
    struct buf key = {0};
    rollout_key(prefix, folder, &key);
    struct socket_request request = {
        .kind = SOCKET_RANGE, .range = {.key = buf_bytes(&key), .serializable = serializable}};
    enum err_code code = client_call(client, &request, &response, err);
    buf_release(&key);
    if (code)
        return code;
    *ret = response.result.range.count ? response.result.range.items[0] : (struct kv_item){0};
    *ret_revision = response.revision;
    return ERR_OK;
}

static enum err_code read_list(struct client *client, const char *key, bool serializable,
                               struct buf *ret, kv_rev *ret_mod_revision, struct err *err)
{
    struct kv_item item;
    enum err_code code = read_key(client, key, BYTES_EMPTY, serializable, &item, &(kv_rev){0}, err);
    if (code)
        return code;
    buf_assign(ret, item.value);
    *ret_mod_revision = item.mod_revision;
    return ERR_OK;
}

enum err_code rollout_list_read(struct client *client, struct rollout_list *list, struct err *err)
{
    enum err_code code =
        read_list(client, ROLLOUT_FOLDERS_KEY, false, &list->stored, &list->mod_revision, err);
    if (code)
        return code;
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

enum err_code pause_list_read(struct client *client, bool serializable, struct pause_list *list,
                              struct err *err)
{
    return read_list(client, ROLLOUT_PAUSED_KEY, serializable, &list->stored, &list->mod_revision,
                     err);
}

enum err_code action_list_read(struct client *client, struct action_list *list, struct err *err)
{
    return read_list(client, ROLLOUT_ACTIONS_KEY, false, &list->stored, &list->mod_revision, err);
}

void pause_list_release(struct pause_list *list)
{
    buf_release(&list->stored);
}

bool pause_list_find(const struct pause_list *list, struct bytes folder, struct rollout_pause *ret)
{
    return rollout_pauses_find(buf_bytes(&list->stored), folder, ret) ||
           rollout_pauses_find_overlap(buf_bytes(&list->stored), folder, ret);
}

/* Reads the folder's mark (changed/FOLDER), and then its rollout record. The leader may move a
 * change from the mark into the record between the two reads. In this order, at least one of the
 * reads sees the change. */
static enum err_code read_view(struct client *client, struct bytes folder, bool serializable,
                               struct rollout_view *ret, struct err *err)
{
    struct kv_item changed, record, pauses;
    *ret = (struct rollout_view){.folder = folder, .record.state = ROLLOUT_ENDED};
    enum err_code code = read_key(client, ROLLOUT_CHANGED_PREFIX, folder, serializable, &changed,
                                  &ret->revision, err);
    if (!code)
        code = read_key(client, ROLLOUT_PAUSED_KEY, BYTES_EMPTY, serializable, &pauses,
                        &(kv_rev){0}, err);
    ret->is_paused = !code && rollout_pauses_find_overlap(pauses.value, folder, NULL);
    if (!code)
        code = read_key(client, ROLLOUT_RECORD_PREFIX, folder, serializable, &record, &(kv_rev){0},
                        err);
    if (code || !record.mod_revision || rollout_view_decode(&record, &changed, ret))
        return code;
    return err_set(err, ERR_CORRUPT, "the record \"%.*s\" is damaged", (int)record.key.size,
                   (const char *)record.key.data);
}

enum err_code rollout_view_read(struct client *client, struct bytes folder,
                                struct rollout_view *ret, struct err *err)
{
    return read_view(client, folder, false, ret, err);
}

enum err_code rollout_view_poll(struct client *client, struct bytes folder,
                                struct rollout_view *ret, struct err *err)
{
    return read_view(client, folder, true, ret, err);
}

struct item_copies {
    struct buf items; /* struct kv_item */
    struct arena arena;
};

static enum err_code copy_item(void *context, const struct kv_item *item)
{
    struct item_copies *copies = context;
    struct kv_item copy = *item;
    copy.key = arena_copy(&copies->arena, item->key);
    copy.value = arena_copy(&copies->arena, item->value);
    buf_append(&copies->items, bytes_of(&copy, sizeof copy));
    return ERR_OK;
}

enum err_code rollout_overview_read(struct client *client, bool serializable,
                                    struct rollout_overview *overview, struct err *err)
{
    struct item_copies copies = {0};
    struct client_range walk = {.range = {.key = BYTES_LITERAL(ROLLOUT_PREFIX),
                                          .range_end = BYTES_LITERAL(ROLLOUT_END),
                                          .serializable = serializable},
                                .context = &copies,
                                .each = copy_item};
    enum err_code code = client_range(client, &walk, &(struct client_header){0}, err);
    if (!code)
        rollout_overview_set(overview, (const void *)copies.items.data,
                             copies.items.size / sizeof(struct kv_item));
    buf_release(&copies.items);
    arena_release(&copies.arena);
    return code;
}

void rollout_folder_of_scope(const struct history_scope *scope, struct buf *ret)
{
    buf_append(ret, scope->key);
    if (scope->kind != HISTORY_EVERYTHING)
        buf_append_u8(ret, '/');
}
