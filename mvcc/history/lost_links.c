#include "mvcc/history/lost_links.h"

#include "mvcc/history/compare.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/system.h"
#include "proto/base/hash.h"

/* One file in one revision. That of the file 0 stands for the revision itself. */
struct mark {
    struct hash_link link;
    kv_rev revision;
    uint64_t file_id;
    bool is_done;
    struct ended *ended;
};

/* A name that the revision has removed. */
struct ended {
    struct ended *next;
    struct key_life *life;
};

void lost_links_release(struct lost_links *links)
{
    hash_table_release(&links->marks);
}

static struct mark *mark_of(struct lost_links *links, kv_rev revision, uint64_t file_id)
{
    uint64_t hash = hash_u64(hash_u64(file_id) + (uint64_t)revision);
    struct mark *mark;
    HASH_TABLE_FOR_HASH(link, &links->marks, hash) {
        mark = container_of(link, struct mark, link);
        if (mark->revision == revision && mark->file_id == file_id)
            return mark;
    }
    mark = ARENA_NEW(&links->lives->arena, struct mark);
    *mark = (struct mark){.revision = revision, .file_id = file_id};
    hash_table_insert(&links->marks, &mark->link, hash);
    return mark;
}

static enum err_code note_row(struct lost_links *links, const struct history_source *source,
                              const struct change_row *row)
{
    kv_rev before = row->revision.main - 1;
    struct loaded_key *key;
    struct tree_side side;
    enum err_code code = lives_load(links->lives, row->key, &key);
    struct key_life *life = code ? NULL : lives_find_at(key, before);
    if (!life || life_is_current(life) || life->last != before ||
        (code = tree_side_at(source, row->key, before, false, &side)) ||
        !tree_side_has_links(&side))
        return code;
    struct mark *mark = mark_of(links, row->revision.main, side.state.meta.file_id);
    struct ended *ended = ARENA_NEW(&links->lives->arena, struct ended);
    *ended = (struct ended){mark->ended, life};
    mark->ended = ended;
    return ERR_OK;
}

static enum err_code read_revision(struct lost_links *links, const struct history_source *source,
                                   kv_rev revision)
{
    struct mark *mark = mark_of(links, revision, 0);
    struct change_cursor changes;
    struct change_row row;
    enum err_code code = ERR_OK;
    if (mark->is_done)
        return ERR_OK;
    mark->is_done = true;
    change_cursor_init(&changes, source->view, (struct revision){revision, 0});
    while (!code && !(code = change_cursor_next(&changes, source->arena, &row, source->err)) &&
           row.revision.main == revision)
        code = system_is_inside(row.key) ? ERR_OK : note_row(links, source, &row);
    change_cursor_release(&changes);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Finds out whether revision has left the file of life with fewer names than count. If it has ended
 * life, only the loss of all names counts. */
static enum err_code test_loss(const struct history_source *source, const struct key_life *life,
                               kv_rev revision, uint64_t count, bool *ret)
{
    struct tree_side after;
    struct bytes next;
    enum err_code code;
    if (revision > life->last) {
        code = life_find_next_name(source, life, &next);
        *ret = !code && !next.size;
    } else {
        code = tree_side_at(source, life->key->key, revision, false, &after);
        *ret = !code && after.state.meta.links < count;
    }
    return code;
}

/* *file_id is 0 until the file has been seen with links. */
static enum err_code take_at(struct lost_links *links, const struct history_source *source,
                             const struct key_life *life, kv_rev revision, uint64_t *file_id)
{
    struct tree_side before;
    bool is_loss;
    if (revision <= life->first || revision <= source->floor ||
        (*file_id && mark_of(links, revision, *file_id)->is_done))
        return ERR_OK;
    enum err_code code = tree_side_at(source, life->key->key, revision - 1, false, &before);
    if (code || !tree_side_has_links(&before))
        return code;
    *file_id = before.state.meta.file_id;
    struct mark *mark = mark_of(links, revision, *file_id);
    if (mark->is_done ||
        (code = test_loss(source, life, revision, before.state.meta.links, &is_loss)))
        return code;
    mark->is_done = is_loss || revision <= life->last; /* a name that stays may know more */
    if (!is_loss || (code = read_revision(links, source, revision)))
        return code;
    for (const struct ended *ended = mark->ended; ended; ended = ended->next)
        lives_take(links->lives, ended->life);
    return ERR_OK;
}

enum err_code lost_links_take(struct lost_links *links, const struct history_source *source,
                              const struct key_life *life)
{
    struct loaded_key *record;
    uint64_t file_id = 0;
    enum err_code code =
        lives_load(links->lives, part_key(PART_RECORD, life->key->key, source->arena), &record);
    const struct key_life *records = code ? NULL : lives_find_at(record, life->last);
    if (records && !life_is_current(life))
        code = take_at(links, source, life, life->last + 1, &file_id);
    for (size_t i = 0; records && i < records->count && !code; i++)
        if (records->versions[i].mod.main <= life->last)
            code = take_at(links, source, life, records->versions[i].mod.main, &file_id);
    return code;
}
