/* The log can only be read backwards. So the search begins some way after the command, starts a new
 * extent at each pause until it reaches the command, and ends at the first pause before it. */
#include "cluster/command/history/job_search.h"

#include "cluster/command/history/command_rule.h"
#include "proto/job.h"

#define SERIES_PAUSE_NS (5 * (kv_time)NS_PER_S)
#define STRIDE_MIN 256 /* revisions; fewer are cheaper to read */

struct search {
    const struct undo *undo;
    struct found_job found;
    /* The step of the session that was read last, and so follows the current one in time. Its
     * revision is 0 before the first. */
    struct command_step later;
    struct note later_note;
    /* The steps of the command of later that were read in a row: the newest, and their number. */
    kv_rev run_last;
    size_t run_size;
    size_t stride_at; /* the run_size from which a stride is worth trying */
};

struct source {
    struct change_log *log;
    const struct log_step *step; /* NULL at the end */
};

/* Adds step to extent. is_joined says that no pause lies between step and the later one. After the
 * command, a pause discards the extent and begins a new one. Before the command, a pause ends the
 * extent for good. */
static void extend(const struct search *search, const struct log_step *step, bool is_joined,
                   struct job_extent *extent)
{
    const struct undo *undo = search->undo;
    bool is_before = step->revision<undo->first, is_after = step->revision> undo->last;
    if (is_before && (!is_joined || extent->revisions.first != search->later.revision))
        return;
    bool has_command = search->later.revision && search->later.revision <= undo->last;
    if (!is_joined && !has_command)
        *extent = (struct job_extent){.revisions.last = step->revision};
    extent->revisions.first = step->revision;
    extent->has_other_commands |=
        is_before || is_after || step->note.author.process != undo->note.author.process;
}

static void note_large(struct search *search, const struct log_step *step, bool is_one_command)
{
    struct found_job *found = &search->found;
    if (!is_one_command) {
        search->run_last = step->revision;
        search->run_size = 0;
        search->stride_at = JOB_LARGE_REVISIONS;
    }
    if (++search->run_size == JOB_LARGE_REVISIONS && found->large_count < JOB_LARGE_MAX)
        found->large[found->large_count++] =
            (struct large_command){.revisions.last = search->run_last, .author = step->note.author};
    struct large_command *last = found->large_count ? &found->large[found->large_count - 1] : NULL;
    if (last && last->revisions.last == search->run_last)
        last->revisions.first = step->revision;
}

/* Returns false if no earlier step can belong to the job. */
static bool take_step(struct search *search, const struct log_step *step)
{
    const struct command_step *later = &search->later;
    struct command_step earlier = {step->revision, step->time, &step->note};
    bool is_near = later->revision && later->revision - step->revision <= COMMAND_GAP_MAX;
    kv_time pause_ns = later->time - step->time;
    /* Steps of other sessions are skipped. Before the command, they end the search once they are
     * too far back for any earlier step to join the job. */
    if (!job_has_same_session(&search->undo->note, &step->note))
        return step->revision >= search->undo->first ||
               (is_near && (pause_ns <= JOB_PAUSE_NS || command_may_reach(later, &earlier)));

    bool is_one_command = is_near && command_includes(later, &earlier);
    bool is_one_job = is_near && job_continues(&step->note, later->note, pause_ns);
    extend(search, step, is_one_command || is_one_job, &search->found.whole);
    extend(search, step, is_one_command || (is_one_job && pause_ns <= SERIES_PAUSE_NS),
           &search->found.series);
    note_large(search, step, is_one_command);
    search->later_note.author = step->note.author;
    search->later_note.action = step->note.action;
    search->later = (struct command_step){step->revision, step->time, &search->later_note};
    return search->found.whole.revisions.first == step->revision;
}

/* Returns NULL if all sources have ended. */
static struct source *newest_source(struct source *sources, size_t count)
{
    struct source *newest = NULL;
    for (size_t i = 0; i < count; i++)
        if (sources[i].step && (!newest || sources[i].step->revision > newest->step->revision))
            newest = &sources[i];
    return newest;
}

/* Makes source begin at until, where scope has this name. scope may borrow from source. */
static enum err_code begin_at(const struct undo *undo, struct history_scope scope, kv_rev until,
                              struct source *source, struct err *err)
{
    struct change_log *log = change_log_new(undo->client, scope, 0, until);
    change_log_free(source->log);
    source->log = log;
    change_log_skim(log);
    change_log_name_is_of(log, until);
    return change_log_next_step(log, &source->step, err);
}

/* Finds a distant step of the command of search->later, not before bound, that is so close in time
 * that no pause can lie between the two. Without one, *ret is 0. */
static enum err_code find_stride(const struct search *search, struct history_scope scope,
                                 kv_rev bound, kv_rev *ret, struct err *err)
{
    const struct command_step *later = &search->later;
    struct source probe = {0};
    enum err_code code = ERR_OK;
    *ret = 0;
    for (kv_rev stride = COMMAND_GAP_MAX; !code && !*ret && stride >= STRIDE_MIN; stride /= 2) {
        if (later->revision - stride < bound)
            continue;
        code = begin_at(search->undo, scope, later->revision - stride, &probe, err);
        const struct log_step *step = code ? NULL : probe.step;
        if (step && step->revision >= bound && later->time - step->time <= SERIES_PAUSE_NS &&
            command_includes(later,
                             &(struct command_step){step->revision, step->time, &step->note}))
            *ret = step->revision;
    }
    change_log_free(probe.log);
    return code;
}

/* Moves all sources to the end of a stride in scope, if there is one. */
static enum err_code take_stride(struct search *search, struct history_scope scope,
                                 struct source *sources, struct err *err)
{
    size_t count = search->undo->scope_count;
    kv_rev bound = 1, end = 0;
    enum err_code code = ERR_OK;
    for (size_t i = 0; !code && i < count; i++) {
        kv_rev unrenamed = 0;
        if (sources[i].step)
            code = change_log_find_unrenamed(sources[i].log, &unrenamed, err);
        bound = unrenamed > bound ? unrenamed : bound;
    }
    if (!code)
        code = find_stride(search, scope, bound, &end, err);
    if (!end)
        search->stride_at = search->run_size + JOB_LARGE_REVISIONS;
    for (size_t i = 0; !code && end && i < count; i++)
        if (sources[i].step && sources[i].step->revision > end)
            code = begin_at(search->undo, sources[i].step->scope, end, &sources[i], err);
    return code;
}

static enum err_code search_from(const struct undo *undo, kv_rev until, struct found_job *ret,
                                 struct err *err)
{
    struct job_extent command = {.revisions = {undo->first, undo->last}};
    struct search search = {.undo = undo,
                            .found = {.whole = command, .series = command},
                            .later_note = undo->note,
                            .stride_at = JOB_LARGE_REVISIONS};
    struct arena arena = {0};
    struct source *sources = ARENA_NEW_ARRAY(&arena, struct source, undo->scope_count), *source;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < undo->scope_count; i++) {
        sources[i].log = change_log_new(undo->client, undo->scopes[i], 0, until);
        change_log_skim(sources[i].log);
        if (!code)
            code = change_log_next_step(sources[i].log, &sources[i].step, err);
    }
    while (!code && (source = newest_source(sources, undo->scope_count))) {
        bool is_repeated = source->step->revision == search.later.revision; /* by another scope */
        if (!is_repeated && !take_step(&search, source->step))
            break;
        code = change_log_next_step(source->log, &source->step, err);
        if (!code && source->step && search.later.revision < undo->first &&
            search.run_size >= search.stride_at)
            code = take_stride(&search, source->step->scope, sources, err);
    }
    for (size_t i = 0; i < undo->scope_count; i++)
        change_log_free(sources[i].log);
    arena_release(&arena);
    *ret = search.found;
    return code;
}

/* The job may continue long after the command. The search is repeated from further ahead until it
 * begins at the newest revision, or at least COMMAND_GAP_MAX revisions after the end of the job. */
enum err_code job_search(const struct undo *undo, struct found_job *ret, struct err *err)
{
    CHECK(undo->command_count == 1);
    CHECK(undo->last <= undo->planned_at);
    for (kv_rev distance = 2 * (kv_rev)COMMAND_GAP_MAX;; distance *= 4) {
        bool is_all = undo->planned_at - undo->last <= distance;
        kv_rev until = is_all ? undo->planned_at : undo->last + distance;
        enum err_code code = search_from(undo, until, ret, err);
        if (code || is_all || until - ret->whole.revisions.last >= COMMAND_GAP_MAX)
            return code;
    }
}
