#include "mvcc/history/source.h"

#include "mvcc/index/changes.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/index/system.h"

enum err_code history_read_change(const struct history_source *source, struct revision revision,
                                  struct change_row *ret)
{
    if (revision.main <= source->floor)
        return ERR_NOT_FOUND;
    enum err_code code = changes_at(source->view, revision, source->arena, ret, source->err);
    return !code && revision_compare(ret->revision, revision) != 0 ? ERR_NOT_FOUND : code;
}

struct bytes part_prefix(enum key_part part)
{
    static const char *const prefixes[PART_COUNT] = {"", KV_META_PREFIX, KV_DIR_PREFIX};
    return bytes_of_text(prefixes[part]);
}

struct bytes part_key(enum key_part part, struct bytes key, struct arena *arena)
{
    return name_joined(arena, part_prefix(part), key);
}

bool scope_is_changed_by(const struct history_scope *scope, struct bytes stored, struct bytes *ret)
{
    enum key_part part = PART_VALUE;
    if (system_is_inside(stored))
        part = bytes_starts_with(stored, part_prefix(PART_RECORD)) ? PART_RECORD : PART_DIRECTORY;
    if (part >= scope_part_count(scope) || !bytes_starts_with(stored, part_prefix(part)))
        return false;
    *ret = bytes_skip(stored, part_prefix(part).size);
    return history_scope_contains(scope, *ret);
}

static struct bytes after_prefix(struct bytes prefix, struct arena *arena)
{
    struct buf end = {0};
    kv_prefix_end(&end, prefix);
    struct bytes copy = arena_copy(arena, buf_bytes(&end));
    buf_release(&end);
    return copy;
}

struct scope_interval scope_interval(const struct history_scope *scope, enum key_part part,
                                     struct arena *arena)
{
    struct scope_interval interval = {.first = part_key(part, scope->key, arena)};
    if (scope->kind == HISTORY_EVERYTHING) {
        interval.end = after_prefix(interval.first, arena);
        interval.resume =
            after_prefix(part_key(part, BYTES_LITERAL(KV_SYSTEM_PREFIX), arena), arena);
    } else if (scope->kind == HISTORY_TREE) {
        interval.resume = name_joined(arena, interval.first, BYTES_LITERAL("/"));
        interval.end = after_prefix(interval.resume, arena);
    } else {
        interval.end = interval.resume = name_joined(arena, interval.first, BYTES_LITERAL("\0"));
    }
    return interval;
}
