#include "mvcc/history/published_moves.h"

#include <stdlib.h>

#include "mvcc/history/query.h"
#include "mvcc/index/changes.h"
#include "mvcc/index/large.h"
#include "mvcc/index/system.h"
#include "proto/base/hash.h"

#define BLOCK_SIZE ((size_t)64 * KIB) /* of a digest, which must not depend on the pieces */

/* ---- digests ---- */

struct digest {
    uint64_t hash;
    struct buf block;
};

/* data NULL: zeros. */
static void digest_add(struct digest *digest, const uint8_t *data, uint64_t size)
{
    for (uint64_t done = 0, part; done < size; done += part) {
        if (digest->block.size == BLOCK_SIZE) {
            digest->hash = hash_bytes(digest->hash, buf_bytes(&digest->block));
            buf_clear(&digest->block);
        }
        part = min_u64(size - done, BLOCK_SIZE - digest->block.size);
        if (data)
            buf_append(&digest->block, bytes_of(data + done, part));
        else
            memset(buf_extend(&digest->block, part), 0, part);
    }
}

static enum err_code digest_pieces(const struct history_source *source, const struct head *head,
                                   struct digest *digest)
{
    struct arena arena = {0};
    struct bytes list = BYTES_EMPTY, piece;
    struct piece_extent extent;
    enum err_code code = large_list(source->view, head, source->arena, &list, source->err);
    for (struct piece_cursor cursor = {.list = cursor_of(list)};
         !code && piece_cursor_next(&cursor, &extent); arena_clear(&arena)) {
        if (!extent.id)
            digest_add(digest, NULL, extent.size);
        else if (!(code = large_piece(source->view, head->mod.main, &extent, &arena, &piece,
                                      source->err)))
            digest_add(digest, piece.data + extent.offset, extent.size);
    }
    arena_release(&arena);
    return code;
}

static enum err_code digest_file(const struct history_source *source, struct published_file *file)
{
    struct digest digest = {0};
    struct bytes value;
    enum err_code code;
    arena_clear(source->arena);
    if (file->head.list_size)
        code = digest_pieces(source, &file->head, &digest);
    else if (!(code = index_value(source->view, file->key, &file->head, source->arena, &value,
                                  source->err)))
        digest_add(&digest, value.data, value.size);
    file->is_erased = code == ERR_COMPACTED;
    file->digest = code ? 0 : hash_bytes(digest.hash, buf_bytes(&digest.block));
    buf_release(&digest.block);
    return file->is_erased ? ERR_OK : code;
}

/* ---- the files of the revision ---- */

/* Appends the users' keys that revision has changed to ret, as struct bytes in the source's arena. It
 * leaves ret empty unless one was deleted. */
static enum err_code list_keys(const struct history_source *source, kv_rev revision,
                               struct buf *ret)
{
    struct change_cursor changes;
    struct change_row row;
    enum err_code code;
    bool has_deletion = false;
    change_cursor_init(&changes, source->view, (struct revision){revision, 0});
    while (!(code = change_cursor_next(&changes, source->arena, &row, source->err)) &&
           row.revision.main == revision) {
        if (system_is_inside(row.key))
            continue;
        has_deletion |= row.kind == CHANGE_DELETE;
        buf_append(ret, bytes_of(&row.key, sizeof row.key));
    }
    change_cursor_release(&changes);
    if (!has_deletion)
        buf_clear(ret);
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Appends a struct published_file to files for each side of key that is not empty. */
static enum err_code add_sides(const struct history_source *source, struct bytes key,
                               kv_rev revision, struct buf *files)
{
    struct head heads[2];
    bool exists[2];
    for (int is_after = 0; is_after < 2; is_after++) {
        enum err_code code =
            index_newest(source->view, key, revision - !is_after, &heads[is_after], source->err);
        if (code && code != ERR_NOT_FOUND)
            return code;
        exists[is_after] = !code && !heads[is_after].is_tombstone;
    }
    for (int is_after = 0; is_after < 2; is_after++) {
        if (!exists[is_after] || !heads[is_after].size)
            continue;
        struct published_file file = {.key = key, .head = heads[is_after]};
        file.role = exists[!is_after] ? PUBLISHED_MODIFIED
                    : is_after        ? PUBLISHED_CREATED
                                      : PUBLISHED_DELETED;
        buf_append(files, bytes_of(&file, sizeof file));
    }
    return ERR_OK;
}

static enum err_code list_files(const struct history_source *source, kv_rev revision,
                                struct arena *arena, struct buf *ret)
{
    struct history_point point = {.revision = revision};
    struct buf listed = {0};
    struct note note;
    enum err_code code = history_read_note(source, &point);
    if (code || !note_decode(point.note, source->arena, &note) || note.action != HISTORY_PUBLISH)
        return code;
    code = list_keys(source, revision, &listed);
    struct bytes *keys = (void *)listed.data;
    size_t count = listed.size / sizeof *keys;
    if (count)
        qsort(keys, count, sizeof *keys, bytes_compare_items);
    for (size_t i = 0; i < count && !code; i++)
        if (!i || !bytes_equal(keys[i - 1], keys[i]))
            code = add_sides(source, arena_copy(arena, keys[i]), revision, ret);
    buf_release(&listed);
    return code;
}

/* ---- pairs ---- */

static int by_content(const void *left, const void *right)
{
    const struct published_file *a = left, *b = right;
    if (a->head.size != b->head.size)
        return a->head.size < b->head.size ? -1 : 1;
    if (a->is_erased != b->is_erased)
        return a->is_erased - b->is_erased;
    return (a->digest > b->digest) - (a->digest < b->digest);
}

/* Returns how many files from the first on are equal, as far as is known. */
static size_t count_equal(const struct published_file *files, const struct published_file *end)
{
    size_t count = 1;
    while (files + count < end && by_content(files, files + count) == 0)
        count++;
    return count;
}

/* Returns the first file of that role, or NULL. */
static struct published_file *find_role(struct published_file *files, size_t count,
                                        enum published_role role)
{
    for (size_t i = 0; i < count; i++)
        if (files[i].role == role)
            return &files[i];
    return NULL;
}

static void pair(struct published_file two[2])
{
    if (find_role(two, 2, PUBLISHED_CREATED) && find_role(two, 2, PUBLISHED_DELETED)) {
        two[0].partner = &two[1];
        two[1].partner = &two[0];
    }
}

/* All files have the same size. Their content is read only if that can find a pair. */
static enum err_code pair_files(const struct history_source *source, struct published_file *files,
                                size_t count)
{
    enum err_code code = ERR_OK;
    if (!find_role(files, count, PUBLISHED_CREATED) || !find_role(files, count, PUBLISHED_DELETED))
        return ERR_OK;
    for (size_t i = 0; i < count && !code; i++)
        code = digest_file(source, &files[i]);
    qsort(files, count, sizeof *files, by_content);
    bool has_erased = files[count - 1].is_erased;
    for (size_t first = 0, same; first < count; first += same) {
        same = count_equal(files + first, files + count);
        if (same == 2 && !has_erased)
            pair(files + first);
        for (size_t i = first; i < first + same; i++) {
            files[i].equals = has_erased ? files : files + first;
            files[i].equal_count = has_erased ? count : same;
        }
    }
    return code;
}

/* ---- the whole ---- */

static int by_key(const void *left, const void *right)
{
    return bytes_compare((*(struct published_file *const *)left)->key,
                         (*(struct published_file *const *)right)->key);
}

enum err_code published_moves_load(const struct history_source *source, kv_rev revision,
                                   struct arena *arena, struct published_moves *ret)
{
    struct arena scratch = {0};
    struct history_source reader = *source;
    struct buf listed = {0};
    *ret = (struct published_moves){0};
    if (revision <= source->floor)
        return ERR_OK;
    reader.arena = &scratch;
    enum err_code code = list_files(&reader, revision, arena, &listed);
    size_t count = listed.size / sizeof(struct published_file);
    if (!code && count) {
        struct published_file *files =
            memcpy(arena_alloc(arena, listed.size), listed.data, listed.size);
        qsort(files, count, sizeof *files, by_content); /* so far, that is by size */
        for (size_t i = 0, same; i < count && !code; i += same) {
            same = count_equal(files + i, files + count);
            code = pair_files(&reader, files + i, same);
        }
        ret->by_key = ARENA_NEW_ARRAY(arena, struct published_file *, count);
        for (size_t i = 0; i < count; i++)
            if (files[i].role != PUBLISHED_MODIFIED)
                ret->by_key[ret->count++] = &files[i];
        qsort(ret->by_key, ret->count, sizeof(struct published_file *), by_key);
    }
    buf_release(&listed);
    arena_release(&scratch);
    return code;
}

struct published_file *published_moves_find(const struct published_moves *moves, struct bytes key)
{
    const struct published_file *wanted = &(struct published_file){.key = key};
    struct published_file *const *found =
        moves->count
            ? bsearch(&wanted, moves->by_key, moves->count, sizeof(struct published_file *), by_key)
            : NULL;
    return found ? *found : NULL;
}
