#include "mvcc/history/folder.h"

#include "mvcc/history/compare.h"
#include "mvcc/history/pins.h"
#include "mvcc/index/names.h"

static enum err_code add(const struct history_source *source, struct bytes key, kv_rev revision,
                         bool is_directory, struct history_result *ret)
{
    struct tree_side side;
    enum err_code code = tree_side_at(source, key, revision, is_directory, &side);
    /* A folder that exists only because keys are below it has no record, but is listed too. */
    side.state.exists = true;
    if (is_directory)
        side.state.meta.type = META_DIRECTORY;
    ret->differences[ret->count++] =
        (struct history_difference){key, is_directory, HISTORY_EXISTENCE, .after = side.state};
    return code;
}

static enum err_code add_all(const struct history_source *source, const struct kv_list *list,
                             kv_rev revision, struct history_result *ret)
{
    struct kv_list_result names = {0};
    struct buf path = {0};
    enum err_code code =
        revision == source->newest
            ? names_list(source->view, list, source->arena, &names, source->err)
            : names_list_at(source->view, list, revision, source->arena, &names, source->err);
    ret->more = names.more;
    /* A name can be both a file and a folder, and then has two differences. */
    ret->differences = ARENA_NEW_ARRAY(source->arena, struct history_difference, 2 * names.count);
    for (size_t i = 0; i < names.count && !code; i++) {
        const struct kv_name *name = &names.names[i];
        buf_assign(&path, list->directory);
        buf_append(&path, name->name);
        struct bytes key = arena_copy(source->arena, buf_bytes(&path));
        if (name->has_value || name->has_node)
            code = add(source, key, revision, false, ret);
        if (!code && name->is_directory)
            code = add(source, key, revision, true, ret);
    }
    buf_release(&path);
    return code;
}

enum err_code folder_list(const struct history_source *source, const struct history_query *query,
                          struct history_result *ret)
{
    kv_rev revision = query->revision ? query->revision : source->newest;
    struct history_pin pin;
    /* The folder itself. The root has an empty key, and always exists. */
    struct kv_name own = {.is_directory = true};
    enum err_code code = pins_check_source(source, &query->scope, revision, &pin);
    if (!code && query->scope.key.size)
        code = tree_name_at(source, query->scope.key, revision, &own);
    if (code)
        return code;
    if (!own.is_directory)
        return err_set(source->err, ERR_NOT_FOUND, "no such file or folder");
    struct buf directory = {0};
    buf_append(&directory, query->scope.key);
    if (query->scope.kind != HISTORY_EVERYTHING)
        buf_append_u8(&directory, '/');
    struct kv_list list = {.directory = buf_bytes(&directory),
                           .after = query->after,
                           .has_after = query->has_after,
                           .limit = query->limit ? query->limit : HISTORY_PAGE_MAX};
    code = add_all(source, &list, revision, ret);
    buf_release(&directory);
    return code;
}
