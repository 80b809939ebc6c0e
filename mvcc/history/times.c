/* Finds revisions by their times, in column r. Not every revision has a change there: restoring a
 * backup skips a billion of them. */
#include "mvcc/history/times.h"

#include "mvcc/history/query.h"
#include "mvcc/index/changes.h"

/* Two successive revisions, of which the second has the earlier time. */
struct clock_step {
    kv_rev from, to;
    kv_time from_time, to_time;
};

/* Returns the revision up to which the list is complete. Several threads may scan at once. None
 * skips a readable revision, so the first to reach it notes it. */
static kv_rev note_revision(struct clock_steps *steps, kv_rev revision, kv_time time)
{
    pthread_mutex_lock(&steps->lock);
    struct clock_step step = {steps->last.revision, revision, steps->last.time, time};
    if (step.to > step.from && step.to_time < step.from_time)
        buf_append(&steps->list, bytes_of(&step, sizeof step));
    if (step.to > step.from)
        steps->last = (struct history_point){.revision = revision, .time = time};
    pthread_mutex_unlock(&steps->lock);
    return step.to > step.from ? step.to : step.from;
}

static enum err_code scan(const struct history_source *source)
{
    struct arena arena = {0};
    struct change_cursor cursor;
    struct change_row row;
    enum err_code code = ERR_OK;
    kv_rev done = note_revision(source->clock_steps, source->floor, source->floor_time);
    change_cursor_init(&cursor, source->view, (struct revision){done + 1, 0});
    while (done < source->newest &&
           !(code = change_cursor_next(&cursor, &arena, &row, source->err))) {
        done = note_revision(source->clock_steps, row.revision.main, row.time);
        arena_clear(&arena);
    }
    change_cursor_release(&cursor);
    arena_release(&arena);
    return code == ERR_NOT_FOUND || code == ERR_CORRUPT ? ERR_OK : code;
}

/* Drops the compacted steps, and copies the others, because the list may change during a search. */
static enum err_code copy_steps(const struct history_source *source, struct buf *ret)
{
    struct buf *list = &source->clock_steps->list;
    pthread_mutex_lock(&source->clock_steps->lock);
    enum err_code code = view_spend(source->view, list->size / VIEW_STEP_BYTES, source->err);
    const struct clock_step *all = (const struct clock_step *)list->data;
    for (size_t i = 0; i < list->size / sizeof *all && !code; i++)
        if (all[i].from > source->floor)
            buf_append(ret, bytes_of(&all[i], sizeof *all));
    if (!code)
        buf_assign(list, buf_bytes(ret));
    pthread_mutex_unlock(&source->clock_steps->lock);
    return code;
}

/* The result lies in [low.revision, high). */
struct search {
    kv_time time;
    struct history_point low; /* made at or before time */
    kv_rev high;              /* its first change, if any, was made after time */
    kv_time high_time;        /* of that change */
};

/* Finds the first revision at or after revision that has a change; revision 0 if there is none. */
static enum err_code point_from(const struct history_source *source, kv_rev revision,
                                struct history_point *ret)
{
    struct arena arena = {0};
    struct change_row row;
    enum err_code code =
        changes_at(source->view, (struct revision){revision, 0}, &arena, &row, source->err);
    arena_release(&arena);
    *ret = code ? (struct history_point){0}
                : (struct history_point){.revision = row.revision.main, .time = row.time};
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum err_code probe(const struct history_source *source, struct search *search,
                           kv_rev revision)
{
    struct history_point found;
    enum err_code code = point_from(source, revision, &found);
    if (found.revision && found.revision < search->high && found.time <= search->time) {
        search->low = found;
    } else {
        search->high = revision;
        search->high_time = found.time;
    }
    return code;
}

static kv_rev bisect(const struct search *search)
{
    return search->low.revision + (search->high - search->low.revision) / 2;
}

/* Guesses as if the revisions in between were made at a constant rate. */
static kv_rev interpolate(const struct search *search)
{
    if (search->high_time <= search->time)
        return bisect(search);
    kv_rev width = search->high - search->low.revision;
    double share = ((double)search->time - (double)search->low.time) /
                   ((double)search->high_time - (double)search->low.time + 1);
    kv_rev step = (kv_rev)(share * (double)width);
    return search->low.revision + (step < 1 ? 1 : step >= width ? width - 1 : step);
}

/* The first probe tries the newest revision. After it, every third probe bisects, so a bad
 * distribution of times costs at most three times as much. */
static enum err_code narrow(const struct history_source *source, struct search *search)
{
    enum err_code code = ERR_OK;
    for (unsigned round = 0; !code && search->high - search->low.revision > 1; round++) {
        kv_rev revision = round % 3 == 0 ? bisect(search) : interpolate(search);
        code = probe(source, search, round == 0 ? search->high - 1 : revision);
    }
    return code;
}

/* Replaces best by the fit of run, if that is the last revision or is not earlier. The last run has
 * no high_time, and narrow gives it one only if its fit has a successor. */
static enum err_code search_run(const struct history_source *source, struct search run,
                                struct search *best)
{
    if (!run.low.revision || run.low.time > run.time ||
        (run.high_time && run.high_time <= run.time))
        return ERR_OK;
    enum err_code code = narrow(source, &run);
    if (!run.high_time || run.low.time >= best->low.time)
        *best = run;
    return code;
}

/* first is the oldest revision above the floor. */
static enum err_code find_time(const struct history_source *source, const struct buf *steps,
                               struct history_point first, kv_time time, struct history_point *ret)
{
    struct history_point floor = {.revision = source->floor, .time = source->floor_time};
    struct search best = {0};
    enum err_code code = ERR_OK;
    kv_time oldest = floor.time ? floor.time : first.time;
    if (floor.time)
        code =
            search_run(source, (struct search){time, floor, floor.revision + 1, first.time}, &best);
    const struct clock_step *step = (const struct clock_step *)steps->data;
    for (size_t n = steps->size / sizeof *step; n && step->to <= source->newest && !code;
         n--, step++) {
        code = search_run(source, (struct search){time, first, step->from, step->from_time}, &best);
        first = (struct history_point){.revision = step->to, .time = step->to_time};
    }
    if (!code)
        code = search_run(source, (struct search){time, first, source->newest + 1, 0}, &best);
    bool is_last = best.low.revision && !best.high_time;
    if (!is_last && time < oldest && (!best.low.revision || oldest - time < time - best.low.time))
        best = (struct search){.high_time = oldest};
    *ret = best.low;
    ret->is_final = best.high_time > time || source->clock > time;
    return code;
}

enum err_code history_find_times(const struct history_source *source,
                                 const struct history_query *query, struct history_result *ret)
{
    struct buf steps = {0};
    struct history_point first = {0};
    enum err_code code = scan(source);
    if (!code && query->time_count)
        code = copy_steps(source, &steps);
    /* Only once: a seek to the start of column r steps over all versions of the row before. */
    if (!code && query->time_count)
        code = point_from(source, source->floor + 1, &first);
    ret->points = ARENA_NEW_ARRAY(source->arena, struct history_point, query->time_count);
    for (; ret->count < query->time_count && !code; ret->count++)
        code = find_time(source, &steps, first, query->times[ret->count], &ret->points[ret->count]);
    buf_release(&steps);
    return code;
}

enum err_code history_time_of(const struct history_source *source, kv_rev revision, kv_time *ret)
{
    struct history_point found;
    enum err_code code = point_from(source, revision, &found);
    *ret = found.revision == revision  ? found.time
           : revision == source->floor ? source->floor_time
                                       : 0;
    return code;
}
