#include "mvcc/history/pins.h"

#include "mvcc/index/names_internal.h"
#include "mvcc/index/pinned.h"
#include "mvcc/index/range.h"

struct bytes pin_name_key(const struct history_scope *scope, struct bytes name, struct arena *arena)
{
    struct bytes key = name_joined(arena, BYTES_LITERAL(PIN_NAME_PREFIX), scope->key);
    if (scope->kind != HISTORY_EVERYTHING)
        key = name_joined(arena, key, BYTES_LITERAL("/"));
    return name_joined(arena, key, name);
}

void pin_value_encode(const struct history_pin *pin, uint8_t ret[PIN_VALUE_SIZE])
{
    put_le64(ret, (uint64_t)pin->source);
    put_le64(ret + 8, (uint64_t)pin->time);
}

/* Borrows from key. */
static struct history_pin pin_decode(struct bytes key, const struct head *head, struct bytes value)
{
    struct kv_lookup place = kv_lookup_of(bytes_skip(key, sizeof PIN_NAME_PREFIX - 1));
    struct cursor cursor = cursor_of(value);
    struct history_pin pin = {.scope = history_scope_of_directory(place.directory),
                              .name = place.name,
                              .revision = KV_PIN_BASE + head->mod.main,
                              .created = head->mod_time};
    pin.source = (kv_rev)cursor_le64(&cursor);
    pin.time = (kv_time)cursor_le64(&cursor);
    return pin;
}

static enum err_code pin_read(const struct history_source *source, struct bytes key,
                              struct history_pin *ret)
{
    struct head head;
    struct bytes value;
    enum err_code code =
        index_get(source->view, key, source->newest, source->arena, &head, &value, source->err);
    if (!code)
        *ret = pin_decode(key, &head, value);
    return code;
}

enum err_code pins_find(const struct history_source *source, const struct history_scope *scope,
                        struct bytes name, struct history_pin *ret)
{
    /* With a slash in the name, the key would be that of a pin of a subfolder. */
    if (memchr(name.data, '/', name.size))
        return ERR_NOT_FOUND;
    return pin_read(source, pin_name_key(scope, name, source->arena), ret);
}

enum err_code pins_find_nearest(const struct history_source *source,
                                const struct history_scope *scope, struct bytes name,
                                struct history_result *ret)
{
    struct history_scope folder = *scope;
    enum err_code code;
    ret->pins = ARENA_NEW(source->arena, struct history_pin);
    while ((code = pins_find(source, &folder, name, ret->pins)) == ERR_NOT_FOUND &&
           folder.kind != HISTORY_EVERYTHING)
        folder = history_parent_of(folder.key);
    ret->count = code == ERR_OK;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code pins_list(const struct history_source *source, const struct history_scope *scope,
                        struct history_result *ret)
{
    struct bytes prefix = pin_name_key(scope, BYTES_EMPTY, source->arena);
    struct buf end = {0}, pins = {0};
    struct index_cursor cursor;
    enum err_code code;
    kv_prefix_end(&end, prefix);
    index_cursor_init(&cursor, source->view, prefix, buf_bytes(&end), source->newest);
    while (!(code = index_cursor_next(&cursor, source->err)) && cursor.found) {
        struct bytes key = arena_copy(source->arena, index_cursor_key(&cursor));
        struct history_pin pin = pin_decode(key, &cursor.head, cursor.inline_value);
        buf_append(&pins, bytes_of(&pin, sizeof pin));
    }
    ret->count = pins.size / sizeof *ret->pins;
    ret->pins = ARENA_NEW_ARRAY(source->arena, struct history_pin, ret->count);
    if (pins.size)
        memcpy(ret->pins, pins.data, pins.size);
    index_cursor_release(&cursor);
    buf_release(&end);
    buf_release(&pins);
    return code;
}

/* Reads the marker of the pin with this revision, which is the key that exists while the pin does.
 * Its value is the directory and name of the pin. ret_name may be NULL. */
static enum err_code marker_read(const struct view *view, kv_rev revision, kv_rev newest,
                                 struct arena *arena, struct bytes *ret_name, struct err *err)
{
    struct buf key = {0};
    struct head head;
    pin_marker_append(&key, revision - KV_PIN_BASE);
    enum err_code code = index_get(view, buf_bytes(&key), newest, arena, &head, ret_name, err);
    buf_release(&key);
    return code == ERR_NOT_FOUND ? err_set(err, ERR_COMPACTED, "the pin has been released") : code;
}

enum err_code pins_check_exists(const struct view *view, kv_rev revision, kv_rev newest,
                                struct err *err)
{
    return marker_read(view, revision, newest, NULL, NULL, err);
}

enum err_code pins_check_readable(const struct view *view, kv_rev revision, kv_rev floor,
                                  kv_rev newest, struct err *err)
{
    return kv_is_pin(revision) ? pins_check_exists(view, revision, newest, err)
                               : range_check_revision(revision, floor, newest, err);
}

static bool covers(const struct history_scope *folder, const struct history_scope *scope)
{
    return folder->kind == HISTORY_EVERYTHING ||
           (scope->kind != HISTORY_EVERYTHING && history_scope_contains(folder, scope->key));
}

enum err_code pins_check_source(const struct history_source *source,
                                const struct history_scope *scope, kv_rev revision,
                                struct history_pin *ret)
{
    struct bytes name = BYTES_EMPTY;
    *ret = (struct history_pin){.source = revision};
    if (!kv_is_pin(revision))
        return range_check_revision(revision, source->floor, source->newest, source->err);
    enum err_code code =
        marker_read(source->view, revision, source->newest, source->arena, &name, source->err);
    if (!code)
        code =
            pin_read(source, name_joined(source->arena, BYTES_LITERAL(PIN_NAME_PREFIX), name), ret);
    if (code == ERR_NOT_FOUND || (!code && !covers(&ret->scope, scope)))
        return err_set(source->err, ERR_INVALID, "the pin does not contain this path");
    return code;
}
