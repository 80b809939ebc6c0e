#include "mvcc/history/successor.h"

#include "mvcc/history/compare.h"
#include "mvcc/history/permissions.h"
#include "mvcc/history/query.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/names.h"
#include "mvcc/index/names_internal.h"
#include "proto/temp_name.h"

/* A revision with more changes has renamed a folder, whose files keep their base names. */
#define ANY_NAME_CHANGES_MAX 64

/* A file or folder, while it has one key. */
struct life {
    struct bytes key;
    enum kv_life kind;
    kv_rev last;
};

/* ---- the other name of a file, across one revision ---- */

struct search {
    const struct history_source *source;
    struct bytes key;
    bool is_directory;
    kv_rev other_at; /* where the other name is looked for */
    uint64_t file_id;
    struct bytes found;
};

static enum err_code try_key(struct search *search, struct bytes key)
{
    struct tree_side side;
    if (search->found.size || bytes_equal(key, search->key))
        return ERR_OK;
    enum err_code code =
        tree_side_at(search->source, key, search->other_at, search->is_directory, &side);
    if (!code && side.state.exists && side.state.meta.file_id == search->file_id)
        search->found = arena_copy(search->source->arena, key);
    return code;
}

static enum err_code try_move(struct search *search, struct bytes from, struct bytes to)
{
    if (!history_is_within(search->key, from))
        return ERR_OK;
    return try_key(search,
                   name_joined(search->source->arena, to, bytes_skip(search->key, from.size)));
}

static enum err_code try_renames(struct search *search, const struct note *note)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < note->rename_count && !code; i++) {
        code = try_move(search, note->renames[i].from, note->renames[i].to);
        if (!code)
            code = try_move(search, note->renames[i].to, note->renames[i].from);
    }
    return code;
}

static enum err_code try_changes(struct search *search, kv_rev revision)
{
    const struct history_scope everything = {.kind = HISTORY_EVERYTHING};
    struct bytes base = kv_lookup_of(search->key).name, key;
    struct change_cursor changes;
    struct change_row row;
    struct arena arena = {0};
    enum err_code code = ERR_OK;
    change_cursor_init(&changes, search->source->view, (struct revision){revision, 0});
    for (size_t count = 0; !code && !search->found.size; arena_clear(&arena)) {
        code = change_cursor_next(&changes, &arena, &row, search->source->err);
        if (code || row.revision.main != revision)
            break;
        /* Skip a folder if a file is wanted and the reverse, a key that is deleted at the very
         * revision where it would have to exist, and a row that changes no file or folder. */
        if (bytes_starts_with(row.key, part_prefix(PART_DIRECTORY)) != search->is_directory ||
            (row.kind == CHANGE_DELETE && search->other_at == revision) ||
            !scope_is_changed_by(&everything, row.key, &key))
            continue;
        if (count++ < ANY_NAME_CHANGES_MAX || bytes_equal(kv_lookup_of(key).name, base))
            code = try_key(search, key);
    }
    change_cursor_release(&changes);
    arena_release(&arena);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code successor_find_other_name(const struct history_source *source, struct bytes key,
                                        enum kv_life kind, kv_rev own_at, kv_rev other_at,
                                        struct bytes *ret)
{
    struct history_point change = {.revision = own_at > other_at ? own_at : other_at};
    struct search search = {source, key, kind == KV_LIFE_DIRECTORY, other_at, 0, {0}};
    struct tree_side own;
    struct note note;
    *ret = BYTES_EMPTY;
    if (change.revision <= source->floor || change.revision > source->newest || other_at < 1)
        return ERR_OK;
    enum err_code code = tree_side_at(source, key, own_at, search.is_directory, &own);
    if (!code)
        code = history_read_note(source, &change);
    if (code || !own.state.exists)
        return code;
    search.file_id = own.state.meta.file_id;
    /* A note saves reading a large revision, but does not have the names that a deletion leaves. */
    bool has_note = change.note.size && note_decode(change.note, source->arena, &note);
    if (has_note)
        code = try_renames(&search, &note);
    if (!code && !search.found.size && (!has_note || tree_side_has_links(&own)))
        code = try_changes(&search, change.revision);
    *ret = search.found;
    return code;
}

/* Sets life->last for the life at revision; 0: the last one. */
static enum err_code find_end(const struct history_source *source, struct life *life,
                              kv_rev revision)
{
    struct kv_lookup lookup = kv_lookup_of(life->key);
    lookup.life = life->kind;
    lookup.revision = revision;
    return names_find_life_end(source->view, &lookup, source->newest, source->arena, &life->last,
                               source->err);
}

static enum err_code find_next_name(const struct history_source *source, const struct life *life,
                                    struct bytes *ret)
{
    return successor_find_other_name(source, life->key, life->kind, life->last, life->last + 1,
                                     ret);
}

/* ---- the three kinds of successors ---- */

/* Each step ends at a later revision. */
static enum err_code follow_renames(const struct history_source *source, struct life *life,
                                    kv_rev since, struct kv_name *name)
{
    for (;;) {
        struct life next = *life;
        enum err_code code = find_next_name(source, life, &next.key);
        if (code || !next.key.size)
            return code;
        code = find_end(source, &next, life->last + 1);
        if (!code && since)
            code =
                permissions_find_changes(source, next.key, next.kind,
                                         since > life->last ? since : life->last, next.last, name);
        if (code)
            return code == ERR_NOT_FOUND ? ERR_OK : code;
        *life = next;
    }
}

/* For a file that was moved aside and then deleted, finds the name that it came from. first is the
 * revision at which it got life's key. Leaves *ret empty for the steps of an ordinary save, where
 * the file has come from a temporary name: then it is replaced and not deleted, or the next file
 * there is renamed too. */
static enum err_code find_replacement(const struct history_source *source, const struct life *life,
                                      kv_rev first, struct bytes *ret)
{
    struct life newest = *life, former = *life;
    struct bytes next;
    enum err_code code = find_end(source, &newest, 0);
    if (code || newest.last == source->newest)
        return code;
    code = successor_find_other_name(source, life->key, life->kind, first, first - 1, &former.key);
    if (code || !former.key.size)
        return code;
    code = find_end(source, &former, 0);
    if (code || former.last < first)
        return code;
    code = find_next_name(source, &former, &next);
    if (!code && !next.size)
        *ret = former.key;
    return code;
}

/* Finds the key that a backup or swap file is named after. ".a.swp" can belong to "a" or to ".a",
 * because the swap file of a hidden file gets no second dot. It is ".a" if the store has no version
 * of "a". */
static enum err_code find_original(const struct history_source *source,
                                   const struct kv_lookup *lookup, struct bytes *ret)
{
    struct bytes name = temp_name_original(lookup->name);
    struct head head;
    if (!name.size)
        return ERR_OK;
    *ret = name_joined(source->arena, lookup->directory, name);
    if (lookup->name.data[0] != '.' || name.data[0] == '.')
        return ERR_OK;
    enum err_code code = index_newest(source->view, *ret, source->newest, &head, source->err);
    if (code == ERR_NOT_FOUND)
        *ret = name_joined(source->arena, lookup->directory,
                           bytes_of(lookup->name.data, name.size + 1));
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

enum err_code successor_find(const struct history_source *source, const struct kv_lookup *lookup,
                             struct kv_name *name)
{
    struct life life = {name_joined(source->arena, lookup->directory, lookup->name), lookup->life,
                        0};
    enum err_code code = find_end(source, &life, lookup->revision);
    if (code || life.last == source->newest)
        return code;
    struct life final = life;
    code = follow_renames(source, &final, lookup->since, name);
    if (!code && final.last != life.last) {
        name->successor = final.key;
        name->successor_revision = final.last;
        return ERR_OK;
    }
    bool is_file = life.kind == KV_LIFE_VALUE;
    kv_rev first = is_file ? name->create_revision : name->directory_create_revision;
    if (!code)
        code = find_replacement(source, &life, first, &name->successor);
    if (!code && is_file && !name->successor.size)
        code = find_original(source, lookup, &name->successor);
    return code;
}
