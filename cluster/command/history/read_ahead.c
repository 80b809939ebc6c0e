#include "cluster/command/history/read_ahead.h"

#define REVISIONS_FIRST 16

static const kv_rev *revisions_of(const struct read_ahead *ahead)
{
    return (const void *)ahead->runs.data;
}

static size_t revision_count(const struct read_ahead *ahead)
{
    return ahead->runs.size / sizeof(kv_rev);
}

/* Returns the index after the run that begins at first. */
static size_t end_of_run(const struct read_ahead *ahead, size_t first)
{
    return first + history_run_size(revisions_of(ahead) + first, revision_count(ahead) - first);
}

/* ---- requests ---- */

bool read_ahead_is_due(const struct read_ahead *ahead, struct history_scope scope, kv_rev last)
{
    size_t count = revision_count(ahead);
    return !count || last < revisions_of(ahead)[count - 1] ||
           !history_scope_equal(&scope, &ahead->scope);
}

size_t read_ahead_begin(struct read_ahead *ahead, struct history_scope scope)
{
    size_t room = 2 * ahead->taken_count;
    buf_clear(&ahead->runs);
    change_list_clear(&ahead->changes);
    *ahead = (struct read_ahead){.scope = scope, .runs = ahead->runs, .changes = ahead->changes};
    ahead->scope.key = arena_copy(&ahead->changes.arena, scope.key);
    if (room < REVISIONS_FIRST)
        return REVISIONS_FIRST;
    return room < HISTORY_PAGE_MAX ? room : HISTORY_PAGE_MAX;
}

void read_ahead_add(struct read_ahead *ahead, const kv_rev *revisions, size_t count)
{
    size_t known = revision_count(ahead);
    CHECK(count > 0 && known + count <= HISTORY_PAGE_MAX);
    CHECK(!known || revisions[count - 1] < revisions_of(ahead)[known - 1]);
    buf_append(&ahead->runs, bytes_of(revisions, count * sizeof *revisions));
}

static void keep_result(struct read_ahead *ahead, const struct history_result *result)
{
    struct arena *arena = &ahead->changes.arena;
    size_t count = 0;
    while (count < revision_count(ahead) && revisions_of(ahead)[count] != result->next)
        count++;
    ahead->runs.size = count * sizeof(kv_rev);
    for (size_t i = 0; i < result->count; i++) {
        const struct history_difference *found = &result->differences[i];
        change_list_add(&ahead->changes, found, found->first - 1, found->last);
    }
    ahead->priors = ARENA_NEW_ARRAY(arena, struct history_prior, result->prior_count);
    ahead->prior_count = result->prior_count;
    for (size_t i = 0; i < result->prior_count; i++) {
        struct history_prior *prior = &ahead->priors[i];
        *prior = result->priors[i];
        prior->key = arena_copy(arena, prior->key);
        prior->change.note = arena_copy(arena, prior->change.note);
    }
}

enum err_code read_ahead_send(struct read_ahead *ahead, struct client *client, bool wants_priors,
                              struct err *err)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_EFFECTS,
                                  .scope = ahead->scope,
                                  .serializable = true,
                                  .want_notes = wants_priors,
                                  .revisions = revisions_of(ahead),
                                  .revision_count = revision_count(ahead)};
    if (!query.revision_count)
        return ERR_OK;
    enum err_code code = client_query_history(client, &query, &result, err);
    if (code == ERR_OK)
        keep_result(ahead, &result);
    else
        buf_clear(&ahead->runs);
    return code;
}

/* ---- results ---- */

static bool run_contains(const struct read_ahead *ahead, kv_rev revision)
{
    for (size_t i = ahead->run.first; i < ahead->run.end; i++)
        if (revisions_of(ahead)[i] == revision)
            return true;
    return false;
}

static void enter_next_run(struct read_ahead *ahead)
{
    struct read_ahead_span *changes = &ahead->run_changes, *priors = &ahead->run_priors;
    ahead->run = (struct read_ahead_span){ahead->run.end, end_of_run(ahead, ahead->run.end)};
    changes->first = changes->end;
    while (changes->end < ahead->changes.count &&
           run_contains(ahead, ahead->changes.items[changes->end].after_revision))
        changes->end++;
    priors->first = priors->end;
    while (priors->end < ahead->prior_count &&
           run_contains(ahead, ahead->priors[priors->end].revision))
        priors->end++;
}

bool read_ahead_take(struct read_ahead *ahead, struct history_scope scope, const kv_rev *revisions,
                     size_t count, struct change_list *ret)
{
    const struct read_ahead_span *run = &ahead->run;
    if (!history_scope_equal(&scope, &ahead->scope))
        return false;
    while (run->end < revision_count(ahead) &&
           revisions_of(ahead)[end_of_run(ahead, run->end) - 1] >= revisions[count - 1])
        enter_next_run(ahead);
    if (run->end - run->first != count ||
        memcmp(revisions_of(ahead) + run->first, revisions, count * sizeof *revisions) != 0)
        return false;
    for (size_t i = ahead->run_changes.first; i < ahead->run_changes.end; i++) {
        const struct file_change *change = &ahead->changes.items[i];
        change_list_add(ret, &change->difference, change->before_revision, change->after_revision);
    }
    ahead->taken_count += count;
    return true;
}

struct history_difference read_ahead_file(const struct read_ahead *ahead, struct bytes key)
{
    for (size_t i = ahead->run_changes.first; i < ahead->run_changes.end; i++) {
        const struct history_difference *difference = &ahead->changes.items[i].difference;
        if (!difference->is_directory && bytes_equal(difference->key, key))
            return *difference;
    }
    return (struct history_difference){0};
}

const struct history_prior *read_ahead_prior(const struct read_ahead *ahead, struct bytes key)
{
    for (size_t i = ahead->run_priors.first; i < ahead->run_priors.end; i++)
        if (bytes_equal(ahead->priors[i].key, key))
            return &ahead->priors[i];
    return NULL;
}

const struct file_change *read_ahead_rest(const struct read_ahead *ahead, size_t *ret_count)
{
    *ret_count = ahead->changes.count - ahead->run_changes.end;
    return *ret_count ? &ahead->changes.items[ahead->run_changes.end] : NULL;
}

void read_ahead_release(struct read_ahead *ahead)
{
    buf_release(&ahead->runs);
    change_list_release(&ahead->changes);
}
