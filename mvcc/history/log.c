/* Finds the latest revisions that changed a scope. Two searches take turns, and the first that ends
 * has the result:
 *
 *   - backwards through column r, which is quick if the scope has changed recently;
 *   - through the scope's keys in column k, which is quick if it has few, however old they are.
 *
 * The second pauses while the first finds a revision every ROUNDS_PER_FIND rounds: at that rate the
 * page is soon full. Otherwise each page of a busy folder would walk its keys again.
 *
 * If neither ends within ROUNDS_MAX, the result is what the first has found so far. */
#include "mvcc/history/query.h"
#include "mvcc/index/changes.h"

#define ROUNDS_MAX 40000 /* each reads one row of column r */
#define VERSIONS_PER_ROUND 3
#define ROUNDS_PER_FIND 4

/* The highest revisions that were added, highest first. */
struct latest {
    struct history_point *points;
    size_t count, limit;
    kv_rev above; /* only higher revisions can still be among them */
};

static struct latest latest_new(const struct history_source *source, size_t limit)
{
    return (struct latest){.points = ARENA_NEW_ARRAY(source->arena, struct history_point, limit),
                           .limit = limit,
                           .above = source->floor};
}

static void latest_add(struct latest *latest, kv_rev revision, kv_time time)
{
    if (revision <= latest->above)
        return;
    size_t place = latest->count;
    while (place > 0 && latest->points[place - 1].revision < revision)
        place--;
    if (place > 0 && latest->points[place - 1].revision == revision)
        return;
    latest->count += latest->count < latest->limit;
    memmove(&latest->points[place + 1], &latest->points[place],
            (latest->count - place - 1) * sizeof *latest->points);
    latest->points[place] = (struct history_point){.revision = revision, .time = time};
    if (latest->count == latest->limit)
        latest->above = latest->points[latest->count - 1].revision;
}

struct search {
    const struct history_source *source;
    const struct history_scope *scope;
    kv_rev start;
    struct latest latest;
    bool is_complete;
};

/* ---- by revision ---- */

struct by_revision {
    struct search search;
    struct change_cursor cursor;
    kv_rev next; /* all changes of higher revisions were seen */
};

static enum err_code by_revision_step(struct by_revision *walk)
{
    struct search *search = &walk->search;
    struct change_row row;
    struct bytes key;
    enum err_code code = change_cursor_previous_row(&walk->cursor, search->source->err);
    search->is_complete = code == ERR_NOT_FOUND;
    while (!code && !(code = change_cursor_next_in_row(&walk->cursor, &row, search->source->err)))
        if (row.revision.main <= search->start && scope_is_changed_by(search->scope, row.key, &key))
            latest_add(&search->latest, row.revision.main, row.time);
    walk->next = walk->cursor.main;
    search->is_complete |= walk->next <= search->latest.above;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* ---- by key ---- */

struct by_key {
    struct search search;
    struct view_iterator *rows;
    enum key_part part;
    struct scope_interval interval;
    struct buf key, row;
    struct buf exhausted; /* the last key that had a version too old to matter */
};

static void seek_version(struct by_key *walk, struct bytes key, struct revision revision)
{
    buf_clear(&walk->row);
    index_key_append(&walk->row, key, revision);
    view_iterator_seek(walk->rows, buf_bytes(&walk->row));
}

static void seek_start(struct by_key *walk, struct bytes key)
{
    seek_version(walk, key, (struct revision){walk->search.start, REVISION_SUB_MAX});
}

static void enter_part(struct by_key *walk, enum key_part part)
{
    struct search *search = &walk->search;
    search->is_complete = part == scope_part_count(search->scope);
    if (search->is_complete)
        return;
    walk->part = part;
    walk->interval = scope_interval(search->scope, part, search->source->arena);
    seek_start(walk, walk->interval.first);
}

/* Leaves a version that is too old to matter. Most keys have one version, and a step is much
 * cheaper than a seek. So it seeks past the remaining versions only at the second one of a key. */
static void leave_key(struct by_key *walk, struct bytes key)
{
    if (bytes_equal(buf_bytes(&walk->exhausted), key)) {
        seek_version(walk, key, (struct revision){0, 0});
    } else {
        buf_assign(&walk->exhausted, key);
        view_iterator_next(walk->rows);
    }
}

static enum err_code by_key_step(struct by_key *walk)
{
    struct search *search = &walk->search;
    struct err *err = search->source->err;
    struct head head = {0};
    bool has_row =
        view_iterator_valid(walk->rows) && view_iterator_key(walk->rows).data[0] == COLUMN_KEY;
    buf_clear(&walk->key);
    enum err_code code =
        has_row ? index_key_decode(view_iterator_key(walk->rows), view_iterator_value(walk->rows),
                                   &walk->key, &head, NULL, err)
                : view_iterator_status(walk->rows, err);
    if (code)
        return code;
    struct bytes key = buf_bytes(&walk->key);
    if (!has_row || !kv_range_contains(walk->interval.first, walk->interval.end, key)) {
        enter_part(walk, walk->part + 1);
    } else if (!history_scope_contains(search->scope,
                                       bytes_skip(key, part_prefix(walk->part).size))) {
        seek_start(walk, walk->interval.resume);
    } else if (head.mod.main > search->start) {
        seek_start(walk, key);
    } else if (head.mod.main <= search->latest.above) {
        leave_key(walk, key);
    } else {
        latest_add(&search->latest, head.mod.main, head.mod_time);
        view_iterator_next(walk->rows);
    }
    return ERR_OK;
}

/* ---- both ---- */

/* A single file has two keys, so it needs only the search by key. The other search must get past
 * the revision at which it began, or the next query would be the same. */
static enum err_code take_turns(struct by_key *keys, struct by_revision *revisions)
{
    bool is_file = keys->search.scope->kind == HISTORY_FILE;
    enum err_code code = ERR_OK;
    for (size_t round = 0; !code && !keys->search.is_complete && !revisions->search.is_complete;
         round++) {
        if (round >= ROUNDS_MAX && revisions->next < revisions->search.start)
            break;
        bool keys_pause = round < ROUNDS_PER_FIND * revisions->search.latest.count;
        int steps = keys_pause ? 0 : VERSIONS_PER_ROUND;
        for (int i = 0; i < steps && !code && !keys->search.is_complete; i++)
            code = by_key_step(keys);
        if (!code && !is_file)
            code = by_revision_step(revisions);
    }
    return code;
}

/* Fills ret. next is the highest revision that an incomplete search has not seen completely. It is
 * left to the next page, like all below it. */
static void take_result(const struct search *search, kv_rev next, struct history_result *ret)
{
    const struct latest *latest = &search->latest;
    ret->points = latest->points;
    ret->count = latest->count;
    if (search->is_complete)
        next = latest->above - 1;
    while (ret->count && ret->points[ret->count - 1].revision <= next)
        ret->count--;
    ret->next = next > search->source->floor ? next : 0;
}

enum err_code history_find_changes(const struct history_source *source,
                                   const struct history_scope *scope, kv_rev start, size_t limit,
                                   struct history_result *ret)
{
    struct by_key keys = {.search = {source, scope, start, latest_new(source, limit), false},
                          .rows = view_iterator_new(source->view)};
    struct by_revision revisions = {.search = keys.search, .next = start};
    revisions.search.latest = latest_new(source, limit);
    change_cursor_init(&revisions.cursor, source->view, (struct revision){start, REVISION_SUB_MAX});
    enter_part(&keys, PART_VALUE);
    enum err_code code = take_turns(&keys, &revisions);
    take_result(keys.search.is_complete ? &keys.search : &revisions.search, revisions.next, ret);
    change_cursor_release(&revisions.cursor);
    view_iterator_free(keys.rows);
    buf_release(&keys.key);
    buf_release(&keys.row);
    buf_release(&keys.exhausted);
    return code;
}
