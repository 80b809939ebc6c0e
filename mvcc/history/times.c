/* Finds revisions by their times, in column r. Not every revision has a change there: restoring a
 * backup skips a billion of them. */
#include "mvcc/history/query.h"
#include "mvcc/index/changes.h"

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

enum err_code history_find_time(const struct history_source *source, kv_time time,
                                struct history_point *ret)
{
    struct search search = {.time = time,
                            .low = {.revision = source->floor, .time = source->floor_time},
                            .high = source->newest + 1};
    enum err_code code = ERR_OK;
    if (!source->floor_time)
        code = point_from(source, source->floor + 1, &search.low);
    if (!search.low.revision || search.low.time > time) {
        *ret = (struct history_point){.is_final = search.low.revision || source->clock > time};
        return code;
    }
    code = narrow(source, &search);
    *ret = search.low;
    ret->is_final = search.high_time > time || source->clock > time;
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
