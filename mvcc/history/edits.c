#include "mvcc/history/edits.h"

#include <inttypes.h>

#include "proto/pieces.h"
#include "mvcc/history/publisher.h"

#define RECORD_SIZE_MAX_OF_EDIT ((size_t)4 * XATTR_SIZE_MAX) /* with the framing of each xattr */

static enum err_code malformed(const struct history_source *source)
{
    return err_set(source->err, ERR_INVALID, "the request has an invalid edit");
}

/* A publishing credential may refer only to pieces that it has staged itself. Their ids and leases
 * carry bits of its own id (mvcc/history/publisher.h). */
static bool may_use_piece(const struct history_source *source, uint64_t id, const struct head *head)
{
    return !source->publisher || (publisher_has_number(source->publisher, id) &&
                                  publisher_has_number(source->publisher, (uint64_t)head->lease));
}

/* Finds a piece that has at least size bytes. ret_value may be NULL. */
static enum err_code find_piece(const struct history_source *source, uint64_t id, uint64_t size,
                                struct head *ret, struct bytes *ret_value)
{
    enum err_code code = index_get(source->view, piece_key(id, source->arena), source->newest,
                                   source->arena, ret, ret_value, source->err);
    if (code == ERR_NOT_FOUND || (!code && (ret->size < size || !may_use_piece(source, id, ret))))
        return err_set(source->err, ERR_CONFLICT,
                       "the staged data has expired: repeat the command");
    return code;
}

/* Each extent of staged edits is a whole piece. */
enum err_code edits_load(const struct history_source *source, const struct history_change *change,
                         struct bytes *ret)
{
    *ret = change->edits;
    if (!change->are_edits_staged)
        return ERR_OK;
    uint64_t size = piece_list_size(change->edits);
    enum err_code code = size ? plan_check_bytes(source, size) : malformed(source);
    if (code)
        return code;
    uint8_t *edits = arena_alloc(source->arena, size);
    struct piece_cursor cursor = {.list = cursor_of(change->edits)};
    struct piece_extent extent;
    while (piece_cursor_next(&cursor, &extent)) {
        struct head head;
        struct bytes value;
        code = find_piece(source, extent.id, extent.size, &head, &value);
        if (code)
            return code;
        if (extent.offset || value.size != extent.size)
            return malformed(source);
        /* cursor.end is the offset at which this extent ends. */
        memcpy(edits + cursor.end - extent.size, value.data, value.size);
    }
    *ret = bytes_of(edits, size);
    return ERR_OK;
}

/* ---- one edit ---- */

/* Checks that each piece of list exists and is long enough. An extent with the id 0 is a hole. */
static enum err_code check_list(const struct history_source *source, struct bytes list)
{
    struct piece_cursor cursor = {.list = cursor_of(list)};
    struct piece_extent extent;
    struct head head;
    enum err_code code = piece_list_size(list) ? ERR_OK : malformed(source);
    while (!code && piece_cursor_next(&cursor, &extent))
        if (extent.id)
            code = find_piece(source, extent.id, extent.offset + extent.size, &head, NULL);
    return code;
}

/* Sets the new value of step. The edit names one staged piece, whose value row the file will share,
 * or has a list of pieces, or has the content itself. */
static enum err_code take_content(const struct history_source *source,
                                  const struct history_edit *edit, struct plan_step *step)
{
    struct head *value = &step->pair.after.value;
    enum err_code code = ERR_OK;
    step->pair.aspects |= HISTORY_CONTENT;
    step->has_data = edit->kind != HISTORY_EDIT_PIECE;
    step->data = edit->data;
    if (edit->kind == HISTORY_EDIT_PIECE) {
        code = find_piece(source, edit->piece, 0, value, NULL);
        if (!code && value->is_inline)
            code = malformed(source); /* it has no row to refer to */
    } else if (edit->kind == HISTORY_EDIT_LIST) {
        *value = (struct head){.size = piece_list_size(edit->data), .list_size = edit->data.size};
        code = check_list(source, edit->data);
    } else {
        *value = (struct head){.size = edit->data.size};
    }
    value->lease = 0; /* the file does not inherit the lease of a staged piece */
    if (!code && edit->data.size > FILE_SIZE_WHOLE)
        return malformed(source);
    if (!code && value->size > source->settings.file_size_max)
        return err_set(source->err, ERR_TOO_BIG,
                       "\"%.*s\" has %" PRIu64
                       " bytes, more than the setting max_file_size, %" PRIu64,
                       (int)edit->key.size, (const char *)edit->key.data, value->size,
                       source->settings.file_size_max);
    return code;
}

/* Takes from the record of edit only the attributes that a publish may set, and so no file id or
 * link count. Returns false unless it describes a regular file, a symbolic link, or a folder
 * without content. */
static bool take_record(const struct history_source *source, const struct history_edit *edit,
                        struct tree_side *ret)
{
    struct meta meta;
    if (edit->record.size > RECORD_SIZE_MAX_OF_EDIT ||
        meta_decode(edit->record, source->arena, &meta) != ERR_OK)
        return false;
    ret->state.exists = ret->has_record = true;
    ret->record.size = edit->record.size;
    ret->state.meta = (struct meta){.type = meta.type,
                                    .has_mode = meta.has_mode,
                                    .mode = meta.mode,
                                    .has_owner = meta.has_owner,
                                    .uid = meta.uid,
                                    .gid = meta.gid,
                                    .has_mtime = meta.has_mtime,
                                    .mtime = meta.mtime,
                                    .xattrs = meta.xattrs,
                                    .xattr_count = meta.xattr_count};
    return edit->is_directory ? meta.type == META_DIRECTORY && edit->kind == HISTORY_EDIT_ATTRIBUTES
                              : meta.type <= META_SYMLINK;
}

/* A file with hard links is replaced, so that its other names do not change. */
static enum err_code plan_file(const struct history_source *source, const struct history_edit *edit,
                               struct plan_step *step)
{
    const struct tree_side *before = &step->pair.before;
    struct tree_side *after = &step->pair.after;
    step->is_in_place = before->has_value && !tree_side_has_links(before) &&
                        before->state.meta.type == after->state.meta.type;
    after->has_value = true;
    if (edit->kind != HISTORY_EDIT_ATTRIBUTES)
        return take_content(source, edit, step);
    after->value = before->value;
    return before->has_value ? ERR_OK : malformed(source);
}

enum err_code edits_plan_step(const struct history_source *source,
                              const struct history_scope *scope, const struct history_edit *edit,
                              struct plan_step *ret)
{
    *ret = (struct plan_step){.pair = {.key = edit->key, .is_directory = edit->is_directory},
                              .link_count = 1,
                              .first_link = edit->key};
    if (!history_scope_contains(scope, edit->key) || edit->key.size > KEY_SIZE_MAX ||
        (edit->key.size == 0 && !edit->is_directory))
        return malformed(source);
    enum err_code code =
        tree_side_at(source, edit->key, source->newest, edit->is_directory, &ret->pair.before);
    if (code || edit->kind == HISTORY_EDIT_DELETE)
        return code;
    if (!take_record(source, edit, &ret->pair.after))
        return malformed(source);
    ret->is_in_place = ret->pair.before.state.exists;
    return edit->is_directory ? ERR_OK : plan_file(source, edit, ret);
}
