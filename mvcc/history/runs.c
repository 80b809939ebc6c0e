#include "mvcc/history/runs.h"

#include "mvcc/history/compare.h"
#include "mvcc/history/effect.h"
#include "mvcc/history/query.h"
#include "proto/base/limits.h"

/* The result ends when one of these is reached, without the run that is then incomplete. */
#define SEEN_MAX 8192
#define BYTES_MAX ((size_t)4 * MIB) /* of the result, and of the contents that were compared */

#define GROUP_MAX 32     /* runs whose keys are found with one seek */
#define PRIOR_KEYS_MAX 2 /* a step of a save changes one file, or renames it */

struct runs {
    struct tree_visitor visitor;
    const struct history_source *source;
    const struct history_query *query;
    const struct effect_key *key; /* that is being compared */
    struct buf differences, priors;
    size_t seen, compared_size;
    kv_rev next; /* not 0: the result has ended */
};

static bool is_full(const struct runs *runs)
{
    return runs->seen >= SEEN_MAX || runs->source->arena->taken + runs->compared_size > BYTES_MAX;
}

static bool add_difference(struct tree_visitor *visitor, const struct tree_pair *pair)
{
    struct runs *runs = container_of(visitor, struct runs, visitor);
    uint64_t size = pair->after.state.size;
    if (size == pair->before.state.size && size <= FILE_SIZE_WHOLE)
        runs->compared_size += size;
    if (!pair->aspects)
        return true;
    struct tree_pair copy = tree_pair_copy(pair, runs->source->arena);
    struct history_difference difference = tree_pair_difference(&copy);
    difference.first = runs->key->first;
    difference.last = runs->key->last;
    buf_append(&runs->differences, bytes_of(&difference, sizeof difference));
    return true;
}

/* ---- priors ---- */

static enum err_code read_prior_part(const struct history_source *source, enum key_part part,
                                     struct history_prior *prior)
{
    struct head head;
    enum err_code code = index_newest(source->view, part_key(part, prior->key, source->arena),
                                      prior->revision - 1, &head, source->err);
    if (code)
        return code == ERR_NOT_FOUND ? ERR_OK : code;
    if (head.mod.main > source->floor && head.mod.main > prior->change.revision)
        prior->change = (struct history_point){.revision = head.mod.main, .time = head.mod_time};
    if (part == PART_VALUE && !head.is_tombstone) {
        prior->create_revision = head.create_revision;
        prior->create_time = head.create_time;
    }
    return ERR_OK;
}

static enum err_code add_prior(struct runs *runs, kv_rev revision, struct bytes key)
{
    const struct history_source *source = runs->source;
    struct history_prior prior = {.revision = revision, .key = arena_copy(source->arena, key)};
    enum err_code code = ERR_OK;
    for (enum key_part part = PART_VALUE; part < PART_DIRECTORY && !code; part++)
        code = read_prior_part(source, part, &prior);
    if (!code && prior.change.revision)
        code = history_read_note(source, &prior.change);
    buf_append(&runs->priors, bytes_of(&prior, sizeof prior));
    return code;
}

/* found: the differences of the one revision of effect. */
static enum err_code add_priors(struct runs *runs, const struct effect *effect, struct bytes found)
{
    kv_rev revision = effect->revisions[0];
    struct bytes deleted = effect->deleted;
    enum err_code code = deleted.size ? add_prior(runs, revision, deleted) : ERR_OK;
    const struct history_difference *differences = (const void *)found.data;
    for (size_t i = 0; i < found.size / sizeof *differences && !code; i++)
        if (differences[i].aspects == HISTORY_EXISTENCE && !differences[i].is_directory &&
            !bytes_equal(differences[i].key, deleted))
            code = add_prior(runs, revision, differences[i].key);
    return code;
}

/* ---- runs ---- */

/* Adds the run of effect, or else ends the result. */
static enum err_code add_run(struct runs *runs, const struct effect *effect)
{
    const struct history_source *source = runs->source;
    size_t before = runs->differences.size, compared = 0;
    enum err_code code = ERR_OK;
    runs->next = effect->revisions[0];
    if (is_full(runs) || effect->next)
        return ERR_OK;
    for (; compared < effect->count && !code && !is_full(runs); compared++) {
        const struct effect_key *key = runs->key = &effect->keys[compared];
        struct tree_comparison comparison = {.before = key->first - 1, .after = key->last};
        code = compare_parts(source, &comparison, key->key, key->is_directory, &runs->visitor);
    }
    if (code || compared < effect->count) {
        runs->differences.size = before;
        return code;
    }
    runs->seen += effect->seen;
    runs->next = 0;
    struct bytes found = bytes_skip(buf_bytes(&runs->differences), before);
    bool has_priors = runs->query->want_notes && effect->revision_count == 1 &&
                      found.size <= PRIOR_KEYS_MAX * sizeof(struct history_difference);
    return has_priors ? add_priors(runs, effect, found) : ERR_OK;
}

/* Adds at most limit runs, from the revision with the index *position on. */
static enum err_code add_group(struct runs *runs, size_t limit, size_t *position)
{
    const struct history_query *query = runs->query;
    struct effect effects[GROUP_MAX];
    size_t count = 0;
    while (count < limit && *position < query->revision_count &&
           query->revisions[*position] > runs->source->floor) {
        const kv_rev *first = &query->revisions[*position];
        size_t size = history_run_size(first, query->revision_count - *position);
        effects[count++] = (struct effect){.revisions = first, .revision_count = size};
        *position += size;
    }
    if (!count)
        runs->next = query->revisions[*position];
    enum err_code code =
        effect_gather(runs->source, &query->scope, RUN_CHANGES_MAX, effects, count);
    for (size_t i = 0; i < count; i++) {
        if (!code && !runs->next)
            code = add_run(runs, &effects[i]);
        effect_release(&effects[i]);
    }
    return code;
}

/* Moves the content of array into arena. */
static void *take_array(struct buf *array, struct arena *arena)
{
    void *items = arena_alloc(arena, array->size);
    if (array->size)
        memcpy(items, array->data, array->size);
    buf_release(array);
    return items;
}

enum err_code runs_read(const struct history_source *source, const struct history_query *query,
                        struct history_result *ret)
{
    struct runs runs = {.visitor = {add_difference}, .source = source, .query = query};
    enum err_code code = ERR_OK;
    /* The groups grow slowly, because a run that ends the result wastes the rest of its group. */
    for (size_t position = 0, limit = 1; position < query->revision_count && !code && !runs.next;
         limit += limit < GROUP_MAX)
        code = add_group(&runs, limit, &position);
    ret->next = runs.next;
    ret->count = runs.differences.size / sizeof *ret->differences;
    ret->prior_count = runs.priors.size / sizeof *ret->priors;
    ret->differences = take_array(&runs.differences, source->arena);
    ret->priors = take_array(&runs.priors, source->arena);
    return code;
}
