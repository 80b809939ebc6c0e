#include "cluster/command/history/patch_batch.h"

#include "proto/base/limits.h"
#include "proto/history_edit.h"

#define FILE_SIZE_ADMITTED (256 * KIB)
#define GUESSES_FIRST 64

struct patch_batch_file {
    struct bytes key, content;
    kv_rev revision;
};

bool patch_batch_admits(const struct patch_batch *batch, const struct history_state *state)
{
    return !batch->is_refused && state->exists && state->size > 0 &&
           state->size <= FILE_SIZE_ADMITTED && !state->is_erased &&
           (state->meta.type == META_FILE || state->meta.type == META_SYMLINK);
}

size_t patch_batch_begin(struct patch_batch *batch)
{
    size_t guesses = batch->files ? 2 * batch->taken_count : GUESSES_FIRST;
    arena_clear(&batch->arena);
    *batch = (struct patch_batch){.arena = batch->arena};
    batch->files = arena_alloc(&batch->arena, HISTORY_PAGE_MAX * sizeof *batch->files);
    return guesses;
}

bool patch_batch_is_full(const struct patch_batch *batch)
{
    return batch->count == HISTORY_PAGE_MAX || batch->size >= CLIENT_CHUNK_BYTES;
}

void patch_batch_add(struct patch_batch *batch, struct bytes key, kv_rev revision,
                     const struct history_state *state)
{
    if (patch_batch_is_full(batch) || !patch_batch_admits(batch, state))
        return;
    batch->files[batch->count++] =
        (struct patch_batch_file){.key = arena_copy(&batch->arena, key), .revision = revision};
    batch->size += key.size + state->size;
}

enum err_code patch_batch_read(struct patch_batch *batch, struct client *client, struct err *err)
{
    struct buf paths = {0};
    struct history_result result;
    kv_rev *revisions = ARENA_NEW_ARRAY(&batch->arena, kv_rev, batch->count);
    for (size_t i = 0; i < batch->count; i++) {
        history_edit_append(&(struct history_edit){.key = batch->files[i].key}, &paths);
        revisions[i] = batch->files[i].revision;
    }
    struct history_query query = {.kind = HISTORY_CONTENTS,
                                  .serializable = true,
                                  .edits = buf_bytes(&paths),
                                  .revisions = revisions,
                                  .revision_count = batch->count};
    enum err_code code = client_query_history(client, &query, &result, err);
    buf_release(&paths);
    for (size_t i = 0; !code && i < result.answer_count && i < batch->count; i++)
        batch->files[i].content = arena_copy(&batch->arena, result.answers[i]);
    batch->is_refused = code == ERR_INVALID || code == ERR_DENIED;
    return batch->is_refused ? ERR_OK : code;
}

bool patch_batch_take(struct patch_batch *batch, struct bytes key, kv_rev revision, struct buf *ret)
{
    for (size_t i = batch->position; i < batch->count; i++) {
        const struct patch_batch_file *file = &batch->files[i];
        if (file->revision != revision || !bytes_equal(file->key, key))
            continue;
        batch->position = i + 1;
        batch->taken_count++;
        buf_assign(ret, file->content);
        return true;
    }
    return false;
}

void patch_batch_release(struct patch_batch *batch)
{
    arena_release(&batch->arena);
    *batch = (struct patch_batch){0};
}
