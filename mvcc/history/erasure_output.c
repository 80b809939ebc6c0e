#include "mvcc/history/erasure_output.h"

#include <stdlib.h>

#include "mvcc/history/query.h"
#include "proto/hook_output.h"
#include "proto/revision_set.h"
#include "proto/rollout.h"

struct search {
    struct erasure_list *list;
    struct history_source source; /* its arena is cleared for each version */
    struct buf *revisions;
};

/* ---- records ---- */

static enum err_code add_record(struct search *search, const struct loaded_key *key,
                                struct life_version *version)
{
    const struct history_source *source = &search->source;
    struct rollout_record record;
    struct head head;
    struct bytes value;
    if (version->is_erased)
        return ERR_OK;
    arena_clear(source->arena);
    enum err_code code = index_get_exact(source->view, key->key, version->mod, source->arena, &head,
                                         &value, source->err);
    if (code || !rollout_record_decode(value, &record))
        return code;
    for (size_t i = 0; i < record.result_count; i++)
        if (record.results[i].undo)
            buf_append(search->revisions, bytes_of(&record.results[i].undo, sizeof(kv_rev)));
    if (rollout_record_cut_output(&record))
        erasure_list_add_output(search->list, key, version);
    return ERR_OK;
}

static enum err_code add_records(struct search *search, struct key_cursor *cursor)
{
    struct loaded_key *key;
    enum err_code code = key_cursor_load(cursor, &key);
    for (size_t life = 0; !code && life < key->count; life++)
        for (size_t i = 0; !code && i < key->lives[life].count; i++)
            code = add_record(search, key, &key->lives[life].versions[i]);
    return code;
}

/* ---- notes ---- */

/* Adds the note of revision, if it contains output. The store cuts a note whatever the revision of
 * the erasure is (mvcc/store/erase.c). So ended need not be the revision that has superseded the
 * note: it only must not be 0, which means current. */
static enum err_code add_note(struct search *search, kv_rev revision)
{
    static const struct loaded_key key = {
        .key = {(const uint8_t *)KV_NOTE_KEY, sizeof KV_NOTE_KEY - 1}};
    const struct history_source *source = &search->source;
    struct history_point point = {.revision = revision};
    struct buf cut = {0};
    struct head head;
    arena_clear(source->arena);
    enum err_code code = history_read_note(source, &point);
    if (!code && hook_output_cut_note(point.note, &cut) &&
        !(code = index_newest(source->view, key.key, revision, &head, source->err))) {
        struct life_version *version = ARENA_NEW(&search->list->lives.arena, struct life_version);
        *version = (struct life_version){.mod = head.mod,
                                         .place = head.mod,
                                         .stored_size = point.note.size - cut.size,
                                         .ended = 1,
                                         .is_inline = true};
        erasure_list_add_output(search->list, &key, version);
    }
    buf_release(&cut);
    return code;
}

/* At or below the floor, only the newest note is left, so earlier revisions are skipped. A seek for
 * each of their notes would step over all the rows that compaction has deleted. */
static enum err_code add_notes(struct search *search)
{
    kv_rev *revisions = (void *)search->revisions->data;
    size_t count = search->revisions->size / sizeof *revisions;
    const struct history_source *source = &search->source;
    struct head oldest;
    enum err_code code =
        index_newest(source->view, BYTES_LITERAL(KV_NOTE_KEY), source->floor, &oldest, source->err);
    kv_rev from = code ? source->floor + 1 : oldest.mod.main;
    code = code == ERR_NOT_FOUND ? ERR_OK : code;
    if (count)
        qsort(revisions, count, sizeof *revisions, revision_compare_items);
    for (size_t i = 0; i < count && !code; i++)
        if (revisions[i] >= from && (!i || revisions[i] != revisions[i - 1]))
            code = add_note(search, revisions[i]);
    return code;
}

enum err_code erasure_output_add(struct erasure_list *list, struct buf *revisions,
                                 bool (*is_wanted)(void *context,
                                                   const struct history_scope *folder),
                                 void *context)
{
    struct bytes prefix = BYTES_LITERAL(ROLLOUT_RECORD_PREFIX);
    struct arena scratch = {0};
    struct search search = {list, *list->lives.source, revisions};
    struct key_cursor cursor = {.lives = &list->lives};
    search.source.arena = &scratch;
    enum err_code code = key_cursor_seek(&cursor, prefix);
    while (!code && bytes_starts_with(buf_bytes(&cursor.key), prefix)) {
        struct bytes key = buf_bytes(&cursor.key);
        struct history_scope folder = history_scope_of_directory(bytes_skip(key, prefix.size));
        code = is_wanted(context, &folder)
                   ? add_records(&search, &cursor)
                   : key_cursor_seek(&cursor, key_interval_of(&scratch, key).end);
    }
    if (!code)
        code = add_notes(&search);
    key_cursor_release(&cursor);
    arena_release(&scratch);
    return code;
}
