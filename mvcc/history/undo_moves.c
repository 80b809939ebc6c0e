/* The renames of an undo. Those of the revisions are joined to net moves (a -> b and b -> c are
 * a -> c), which are reversed in an order in which each finds its new name free. So no key is
 * written and deleted again, and each source is as it was before the undo. */
#include <stdlib.h>

#include "mvcc/history/undo.h"

#define LOOK_BACK_MAX 64 /* moves among which a rename may continue one */

struct undone_move {
    struct bytes origin, place; /* its name before the revisions; its name after them */
    kv_rev first;               /* the revision of its first rename */
    kv_rev last;
    struct tree_side current;
    bool is_directory, is_planned;
    bool is_refilled; /* its first revision has also made a file with its old name */
    bool replaces;    /* its last rename has removed what had that name */
};

struct undone_moves {
    const struct history_source *source;
    struct undone_move *items;
    size_t count;
    struct undone_move **by_origin, **by_place;
    bool is_possible;
};

/* Finds the folder at key, or else the file. A key that is both cannot be moved back. */
static enum err_code read_name(struct undone_moves *moves, struct bytes key, kv_rev revision,
                               struct tree_side *ret, bool *ret_is_directory)
{
    struct kv_name name;
    enum err_code code = tree_name_at(moves->source, key, revision, &name);
    if (code)
        return code;
    moves->is_possible &= !(name.is_directory && (name.has_value || name.has_node));
    *ret_is_directory = name.is_directory;
    return tree_side_at(moves->source, key, revision, name.is_directory, ret);
}

static enum err_code is_taken(struct undone_moves *moves, struct bytes key, kv_rev revision,
                              bool *ret)
{
    struct kv_name name;
    enum err_code code = tree_name_at(moves->source, key, revision, &name);
    *ret = !code && (name.is_directory || name.has_value || name.has_node);
    return code;
}

/* ---- joining ---- */

static size_t look_back(const struct undone_moves *moves)
{
    return moves->count > LOOK_BACK_MAX ? moves->count - LOOK_BACK_MAX : 0;
}

/* Returns the move that has led to key, or else begins a new one there. */
static struct undone_move *move_at(struct undone_moves *moves, struct bytes key, kv_rev revision)
{
    for (size_t i = look_back(moves); i < moves->count; i++)
        if (bytes_equal(moves->items[i].place, key))
            return &moves->items[i];
    moves->items[moves->count] =
        (struct undone_move){.origin = key, .place = key, .first = revision};
    return &moves->items[moves->count++];
}

/* Extends the moves by one rename. Its target was free if it is an exchange, or if the same
 * revision has moved that name away; otherwise the store shows whether it has replaced something.
 * If a file has replaced another and is renamed again, the moves are not reversed. */
static enum err_code join(struct undone_moves *moves, const struct undo_rename *noted)
{
    const struct note_rename *rename = &noted->rename;
    bool is_free = rename->is_exchange;
    for (size_t i = look_back(moves); i < moves->count; i++)
        is_free |= moves->items[i].first == noted->revision &&
                   bytes_equal(moves->items[i].origin, rename->to);
    struct undone_move *move = move_at(moves, rename->from, noted->revision);
    if (rename->is_exchange) {
        struct undone_move *other = move_at(moves, rename->to, noted->revision);
        moves->is_possible &= !other->replaces;
        other->place = rename->from;
        other->last = noted->revision;
    }
    moves->is_possible &= !move->replaces;
    move->place = rename->to;
    move->last = noted->revision;
    return is_free ? ERR_OK : is_taken(moves, rename->to, noted->revision - 1, &move->replaces);
}

/* ---- finding moves by name ---- */

static int compare_origins(const void *left, const void *right)
{
    return bytes_compare((*(struct undone_move *const *)left)->origin,
                         (*(struct undone_move *const *)right)->origin);
}

static int compare_places(const void *left, const void *right)
{
    return bytes_compare((*(struct undone_move *const *)left)->place,
                         (*(struct undone_move *const *)right)->place);
}

static struct undone_move **sort(struct undone_moves *moves,
                                 int (*compare)(const void *, const void *))
{
    struct undone_move **sorted =
        ARENA_NEW_ARRAY(moves->source->arena, struct undone_move *, moves->count);
    for (size_t i = 0; i < moves->count; i++)
        sorted[i] = &moves->items[i];
    qsort((void *)sorted, moves->count, sizeof(struct undone_move *), compare);
    for (size_t i = 1; i < moves->count; i++)
        moves->is_possible &= compare((void *)&sorted[i - 1], (void *)&sorted[i]) != 0;
    return sorted;
}

static struct undone_move *find(const struct undone_moves *moves, struct bytes key, bool is_place)
{
    const struct undone_move *wanted = &(struct undone_move){.origin = key, .place = key};
    struct undone_move **found = (struct undone_move **)bsearch(
        (const void *)&wanted, (void *)(is_place ? moves->by_place : moves->by_origin),
        moves->count, sizeof(struct undone_move *), is_place ? compare_places : compare_origins);
    return found ? *found : NULL;
}

static bool is_below_move(const struct undone_moves *moves, struct bytes key)
{
    for (key = history_parent_of(key).key; key.size; key = history_parent_of(key).key)
        if (find(moves, key, false) || find(moves, key, true))
            return true;
    return false;
}

/* ---- checking ---- */

struct lease_search {
    struct tree_visitor visitor;
    struct undone_moves *moves;
};

static bool refuse_lease(struct tree_visitor *visitor, const struct tree_pair *pair)
{
    struct undone_moves *moves = container_of(visitor, struct lease_search, visitor)->moves;
    moves->is_possible &= !tree_pair_has_lease(pair);
    return moves->is_possible;
}

/* A folder above the origin may only be missing if it existed through the keys below it. */
static enum err_code check_parents(struct undone_moves *moves, const struct undone_move *move)
{
    enum err_code code = ERR_OK;
    for (struct bytes key = history_parent_of(move->origin).key; key.size && !code;
         key = history_parent_of(key).key) {
        struct tree_side now, then = {0};
        bool is_directory;
        code = read_name(moves, key, moves->source->newest, &now, &is_directory);
        if (code || is_directory)
            break;
        code = tree_side_at(moves->source, key, move->first - 1, true, &then);
        moves->is_possible &= !now.state.exists && !then.has_record;
    }
    return code;
}

static enum err_code require_equal(struct undone_moves *moves, struct bytes left_key,
                                   const struct tree_side *left, struct bytes right_key,
                                   const struct tree_side *right)
{
    unsigned aspects = 0;
    enum err_code code = moves->is_possible ? compare_sides(moves->source, left_key, left,
                                                            right_key, right, &aspects)
                                            : ERR_OK;
    moves->is_possible &= !(aspects & ~(unsigned)(HISTORY_MTIME | HISTORY_LINKS));
    return code;
}

/* Only a file that is unchanged since may give way to the one that it has replaced. */
static enum err_code check_replacement(struct undone_moves *moves, const struct undone_move *move,
                                       const struct tree_side *base)
{
    struct tree_side replaced;
    bool is_directory;
    enum err_code code = read_name(moves, move->place, move->last - 1, &replaced, &is_directory);
    moves->is_possible &= !code && !is_directory && !move->is_directory &&
                          !replaced.state.has_lease && !find(moves, move->place, false);
    return code ? code : require_equal(moves, move->origin, base, move->place, &move->current);
}

/* Handles a move whose revision has also created a file at the origin. The undo of a replacement
 * does that: it renames one file and creates another. Reversing the move then replaces the created
 * file, which must be unchanged. */
static enum err_code check_refill(struct undone_moves *moves, struct undone_move *move)
{
    struct tree_side then, now;
    bool was_directory, is_directory;
    enum err_code code = read_name(moves, move->origin, move->first, &then, &was_directory);
    if (code || !then.state.exists)
        return code;
    code = read_name(moves, move->origin, moves->source->newest, &now, &is_directory);
    move->is_refilled = true;
    moves->is_possible &=
        !code && !was_directory && !is_directory && !move->is_directory && !now.state.has_lease;
    return code ? code : require_equal(moves, move->origin, &then, move->origin, &now);
}

/* The birth time tells whether it is still the same file or folder. Unlike the file id, it also
 * survives a deletion that was undone. */
static enum err_code check_move(struct undone_moves *moves, struct undone_move *move)
{
    const struct history_source *source = moves->source;
    struct lease_search search = {{refuse_lease}, moves};
    struct tree_comparison listing = {.scope = {HISTORY_TREE, move->place},
                                      .after = source->newest};
    struct tree_side base;
    bool was_directory;
    enum err_code code = read_name(moves, move->origin, move->first - 1, &base, &was_directory);
    if (!code)
        code = read_name(moves, move->place, source->newest, &move->current, &move->is_directory);
    if (code)
        return code;
    bool has_birth = !was_directory || base.has_record;
    moves->is_possible &= base.state.exists && move->current.state.exists &&
                          was_directory == move->is_directory &&
                          (!has_birth || base.state.meta.birth == move->current.state.meta.birth) &&
                          !is_below_move(moves, move->origin) && !is_below_move(moves, move->place);
    if (!find(moves, move->origin, true))
        code = check_refill(moves, move);
    if (!code && move->replaces)
        code = check_replacement(moves, move, &base);
    if (!code)
        code = check_parents(moves, move);
    return code || !moves->is_possible ? code : compare_trees(source, &listing, &search.visitor);
}

/* ---- ordering ---- */

static void add(struct history_plan *plan, struct undone_move *move, bool is_exchange)
{
    move->is_planned = true;
    plan->moves[plan->move_count++] =
        (struct history_difference){.key = move->origin,
                                    .from = move->place,
                                    .is_exchange = is_exchange,
                                    .is_directory = move->is_directory,
                                    .before = move->current.state,
                                    .after = move->current.state};
}

/* Lists the reverse moves so that each finds its origin free. The *blocker* of a move is the one
 * that now occupies its origin. There are three cases:
 *
 *   - It blocks itself: it has come back to its name, and nothing is to do.
 *   - It has no blocker: it goes first, and frees the name that the next one of its chain needs.
 *   - Two block each other: they become one exchange.
 */
static void order(struct undone_moves *moves, struct history_plan *plan)
{
    plan->moves = ARENA_NEW_ARRAY(moves->source->arena, struct history_difference, moves->count);
    for (size_t i = 0; i < moves->count; i++) {
        struct undone_move *move = moves->by_origin[i], *blocker = find(moves, move->origin, true);
        if (blocker == move) {
            move->is_planned = true;
        } else if (!blocker) {
            for (; move; move = find(moves, move->place, false))
                add(plan, move, false);
        } else if (!move->is_planned && bytes_equal(blocker->origin, move->place)) {
            add(plan, move, true);
            blocker->is_planned = true;
        }
    }
    for (size_t i = 0; i < moves->count; i++)
        moves->is_possible &= moves->items[i].is_planned; /* otherwise it is in a longer cycle */
}

static enum err_code report_taken_names(struct undone_moves *moves, struct history_plan *plan)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < moves->count && !code; i++) {
        struct tree_pair pair = {.key = moves->items[i].origin};
        if (moves->items[i].is_refilled || find(moves, pair.key, true))
            continue;
        code = read_name(moves, pair.key, moves->source->newest, &pair.before, &pair.is_directory);
        if (!code && pair.before.state.exists)
            plan_add_obstacle(moves->source, plan, &pair, HISTORY_IN_THE_WAY);
    }
    return code;
}

enum err_code undo_plan_moves(const struct history_source *source,
                              const struct undo_rename *renames, size_t count,
                              struct history_plan *plan, struct buf *ret_replaced,
                              bool *ret_is_planned)
{
    struct undone_moves moves = {.source = source,
                                 .items =
                                     ARENA_NEW_ARRAY(source->arena, struct undone_move, 2 * count),
                                 .is_possible = true};
    enum err_code code = ERR_OK;
    CHECK(count > 0);
    for (size_t i = 0; i < count && !code && moves.is_possible; i++)
        code = join(&moves, &renames[i]);
    moves.by_origin = sort(&moves, compare_origins);
    moves.by_place = sort(&moves, compare_places);
    for (size_t i = 0; i < moves.count && !code && moves.is_possible; i++)
        code = check_move(&moves, &moves.items[i]);
    if (!code && moves.is_possible)
        order(&moves, plan);
    for (size_t i = 0; i < moves.count && moves.is_possible; i++)
        if (moves.by_place[i]->replaces)
            buf_append(ret_replaced, bytes_of(&moves.by_place[i]->place, sizeof(struct bytes)));
    *ret_is_planned = moves.is_possible;
    if (!moves.is_possible)
        plan->move_count = 0;
    return code || !moves.is_possible ? code : report_taken_names(&moves, plan);
}
