#include "mvcc/history/feed_window.h"

#include "mvcc/history/pins.h"
#include "mvcc/index/names_internal.h"
#include "proto/base/mutant.h"
#include "proto/rollout.h"

struct search {
    const struct history_source *source;
    kv_rev admitted;
    struct feed_window window;
    size_t policies;
    struct bytes folder; /* of the last policy */
    kv_rev state;        /* that it allows */
};

static struct bytes key_of(const struct search *search, const char *prefix, struct bytes folder)
{
    return name_joined(search->source->arena, bytes_of_text(prefix), folder);
}

static enum err_code find_unchanged(const struct search *search, struct bytes folder, kv_rev *ret)
{
    const struct history_source *source = search->source;
    struct head mark;
    enum err_code code = index_get(source->view, key_of(search, ROLLOUT_CHANGED_PREFIX, folder),
                                   source->newest, NULL, &mark, NULL, source->err);
    *ret = code || MUTANT(ROLLOUT_IGNORES_MARK) ? source->newest : mark.create_revision - 1;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* A record that cannot be decoded limits nothing, like for the leader, which ignores it. */
static enum err_code add_record(struct search *search, struct bytes folder, struct bytes value)
{
    struct rollout_record record;
    struct feed_window *window = &search->window;
    if (!rollout_record_decode(value, &record))
        return ERR_OK;
    bool is_admitted = rollout_has_target(&record) &&
                       (record.target == search->admitted || MUTANT(ROLLOUT_ADMITS_ALL));
    kv_rev low = is_admitted ? record.target : record.confirmed, high = record.base;
    if (low > window->low && !MUTANT(ROLLOUT_SHOWS_STEPS_BETWEEN))
        window->low = low;
    if (record.state == ROLLOUT_ENDED)
        return ERR_OK;
    enum err_code code = is_admitted || !high ? find_unchanged(search, folder, &high) : ERR_OK;
    if (high < window->high)
        window->high = high;
    search->policies++;
    search->folder = folder;
    search->state = low;
    return code;
}

static enum err_code add_records_above(struct search *search, struct bytes prefix)
{
    const struct history_source *source = search->source;
    enum err_code code = ERR_OK;
    for (size_t size = 0; !code && size < prefix.size; size++) {
        if (size && prefix.data[size - 1] != '/')
            continue;
        struct bytes folder = bytes_of(prefix.data, size), value;
        struct head head;
        code = index_get(source->view, key_of(search, ROLLOUT_RECORD_PREFIX, folder),
                         source->newest, source->arena, &head, &value, source->err);
        code = code == ERR_NOT_FOUND ? ERR_OK : code ? code : add_record(search, folder, value);
    }
    return code;
}

static enum err_code add_records_within(struct search *search, struct bytes prefix)
{
    const struct history_source *source = search->source;
    struct bytes first = key_of(search, ROLLOUT_RECORD_PREFIX, prefix), value;
    struct index_cursor keys;
    struct buf end = {0};
    enum err_code code;
    kv_prefix_end(&end, first);
    index_cursor_init(&keys, source->view, first, buf_bytes(&end), source->newest);
    while (!(code = index_cursor_next(&keys, source->err)) && keys.found) {
        struct bytes key = arena_copy(source->arena, index_cursor_key(&keys));
        code = index_value(source->view, key, &keys.head, source->arena, &value, source->err);
        if (!code)
            code = add_record(search, bytes_skip(key, sizeof ROLLOUT_RECORD_PREFIX - 1), value);
        if (code)
            break;
    }
    index_cursor_release(&keys);
    buf_release(&end);
    return code;
}

static enum err_code find_pin(struct search *search)
{
    struct history_scope scope = history_scope_of_directory(search->folder);
    struct feed_window *window = &search->window;
    struct history_pin pin;
    struct buf name = {0};
    rollout_pin_name(search->state, &name);
    enum err_code code = pins_find(search->source, &scope, buf_bytes(&name), &pin);
    if (!code && window->low <= pin.source && pin.source <= window->high)
        window->pin = pin;
    buf_release(&name);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code feed_window_find(const struct history_source *source, struct bytes prefix,
                               kv_rev admitted, struct feed_window *ret)
{
    struct search search = {.source = source, .admitted = admitted, .window.high = source->newest};
    enum err_code code = add_records_above(&search, prefix);
    if (!code)
        code = add_records_within(&search, prefix);
    if (!code && search.window.high < source->floor && search.policies == 1 &&
        bytes_starts_with(prefix, search.folder))
        code = find_pin(&search);
    *ret = search.window;
    return code;
}
