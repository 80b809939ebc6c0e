#include "cluster/command/history/patch_batch.h"

#include "proto/base/limits.h"

#define FILE_SIZE_ADMITTED (256 * KIB)
#define BATCH_SIZE_MAX ((size_t)4 * MIB)
#define GUESSES_FIRST 32

struct patch_batch_file {
    struct bytes key;
    kv_rev before_revision, after_revision;
    struct text_pair texts;
};

static bool is_admitted(const struct history_state *state)
{
    return state->size > 0 && state->size <= FILE_SIZE_ADMITTED && !state->is_erased &&
           (state->meta.type == META_FILE || state->meta.type == META_SYMLINK);
}

bool patch_batch_admits(const struct file_change *change)
{
    const struct history_difference *difference = &change->difference;
    return change->kind == CHANGE_MODIFIED && difference->aspects & HISTORY_CONTENT &&
           difference->before.meta.type == difference->after.meta.type &&
           is_admitted(&difference->before) && is_admitted(&difference->after);
}

size_t patch_batch_begin(struct patch_batch *batch)
{
    size_t guesses = batch->files ? 2 * batch->taken_count : GUESSES_FIRST;
    arena_clear(&batch->arena);
    *batch = (struct patch_batch){.arena = batch->arena};
    batch->files = ARENA_NEW_ARRAY(&batch->arena, struct patch_batch_file, HUNKS_PAIRS_MAX);
    return guesses;
}

bool patch_batch_is_full(const struct patch_batch *batch)
{
    return batch->count == HUNKS_PAIRS_MAX || batch->arena.taken >= BATCH_SIZE_MAX;
}

void patch_batch_add(struct patch_batch *batch, const struct file_change *change,
                     struct bytes before, struct bytes after)
{
    CHECK(patch_batch_admits(change));
    CHECK(!patch_batch_is_full(batch));
    struct arena *arena = &batch->arena;
    batch->files[batch->count++] = (struct patch_batch_file){
        .key = arena_copy(arena, change->difference.key),
        .before_revision = change->before_revision,
        .after_revision = change->after_revision,
        .texts = {.before = arena_copy(arena, before), .after = arena_copy(arena, after)}};
}

void patch_batch_compare(struct patch_batch *batch)
{
    struct text_pair *pairs[HUNKS_PAIRS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct text_pair *texts = &batch->files[i].texts;
        if (!bytes_equal(texts->before, texts->after) && !hunks_is_binary(texts->before) &&
            !hunks_is_binary(texts->after))
            pairs[count++] = texts;
    }
    if (count > 1)
        hunks_compute_all(pairs, count, &batch->arena);
}

const struct text_pair *patch_batch_take(struct patch_batch *batch,
                                         const struct file_change *change)
{
    for (size_t i = batch->position; i < batch->count; i++) {
        const struct patch_batch_file *file = &batch->files[i];
        if (file->before_revision != change->before_revision ||
            file->after_revision != change->after_revision ||
            !bytes_equal(file->key, change->difference.key))
            continue;
        batch->position = i + 1;
        batch->taken_count++;
        return &file->texts;
    }
    return NULL;
}

void patch_batch_release(struct patch_batch *batch)
{
    arena_release(&batch->arena);
    *batch = (struct patch_batch){0};
}
