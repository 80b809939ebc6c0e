/* Tracks the gaps of gaps.h. The items of a revision are collected in changes, and take effect at
 * its END. A revision is a "step" if it may be one system call of a program that is replacing a
 * file: it is no jump, publish, restore or undo, and changes at most STEP_NAMES_MAX names. Steps
 * move the gaps of their names through enum gap_state. Any other revision closes the gaps of the
 * names that it changes.
 *
 * A closed gap stays in the list until the limit has passed it, because the limit must not end up
 * inside it. */
#include "cluster/fleet/gaps.h"

#include "proto/base/hash.h"
#include "proto/base/hash_table.h"
#include "proto/meta.h"

#define STEP_NAMES_MAX 2 /* a program changes one name at a time, or two by a rename */

enum gap_state {
    GAP_NEW,       /* a new name has an unfinished file */
    GAP_REMOVED,   /* the file may come back */
    GAP_RETURNED,  /* it has come back, but is unfinished */
    GAP_REWRITTEN, /* the file has become unfinished in place */
    GAP_SETTLING,  /* it is finished, but attributes may follow */
    GAP_CLOSED,
};

struct open_gap {
    struct list link;
    struct name *name; /* NULL if it is closed */
    enum gap_state state;
    kv_rev begin, end; /* end is not part of it, and is valid from GAP_SETTLING on */
    int64_t began_ms, finished_ms;
};

/* A name that has changed recently. */
struct name {
    struct hash_link by_key;
    struct list link;
    struct open_gap *gap; /* or NULL */
    enum gaps_file file;
    bool is_unfinished;
    int64_t changed_ms, young_until_ms;
    size_t size;
    uint8_t key[];
};

/* What the current revision does to one name. */
struct change {
    struct buf key;
    enum { CHANGE_ATTRIBUTES, CHANGE_WRITE, CHANGE_CREATE, CHANGE_REMOVE } kind;
    bool is_empty, is_unfinished;
};

struct gaps {
    struct gaps_name (*look)(void *context, struct bytes key);
    void *context;
    struct list all;   /* gaps, by their beginning */
    struct list names; /* by their last change */
    struct hash_table by_key;
    struct gaps_bounds bounds; /* valid until its due_ms */

    kv_rev revision; /* that has begun; 0: none */
    bool is_step;    /* it may be one step of a program; then changes has all that it does */
    struct buf renamed;
    struct change changes[STEP_NAMES_MAX];
    size_t change_count;
};

/* ---- gaps ---- */

static void begin_gap(struct gaps *gaps, struct name *name, enum gap_state state)
{
    CHECK(!name->gap);
    name->gap = mem_xalloc(sizeof *name->gap);
    *name->gap = (struct open_gap){
        .name = name, .state = state, .begin = gaps->revision, .began_ms = name->changed_ms};
    list_push_back(&gaps->all, &name->gap->link);
}

static void close_gap(struct open_gap *gap, kv_rev end)
{
    CHECK(gap->name && gap->name->gap == gap);
    gap->name->gap = NULL;
    gap->name = NULL;
    gap->state = GAP_CLOSED;
    gap->end = end;
}

static void drop_gap(struct open_gap *gap)
{
    if (gap->name)
        gap->name->gap = NULL;
    list_remove(&gap->link);
    free(gap);
}

static int64_t deadline_of(const struct open_gap *gap)
{
    if (gap->state == GAP_SETTLING)
        return gap->finished_ms + GAP_ATTRIBUTES_MS;
    /* A new or removed name may stay as it is, so it gets the short time. In the later states, a
     * replacement is known to be in progress. */
    return gap->began_ms + (gap->state <= GAP_REMOVED ? GAP_MS : GAP_MAX_MS);
}

/* ---- names ---- */

static struct name *find_name(const struct gaps *gaps, struct bytes key)
{
    HASH_TABLE_FOR_HASH(link, &gaps->by_key, hash_bytes(0, key)) {
        struct name *name = container_of(link, struct name, by_key);
        if (bytes_equal(bytes_of(name->key, name->size), key))
            return name;
    }
    return NULL;
}

static struct name *add_name(struct gaps *gaps, struct bytes key, struct gaps_name known)
{
    struct name *name = mem_xzalloc(sizeof *name + key.size);
    name->file = known.file;
    name->is_unfinished = known.is_unfinished;
    name->young_until_ms = INT64_MIN;
    name->size = key.size;
    memcpy(name->key, key.data, key.size);
    list_init(&name->link);
    hash_table_insert(&gaps->by_key, &name->by_key, hash_bytes(0, key));
    return name;
}

static void drop_name(struct gaps *gaps, struct name *name)
{
    if (name->gap)
        drop_gap(name->gap);
    hash_table_remove(&gaps->by_key, &name->by_key);
    list_remove(&name->link);
    free(name);
}

static void drop_names_before(struct gaps *gaps, int64_t time_ms)
{
    static_assert(GAP_YOUNG_MS >= GAP_MAX_MS, "a name outlasts its gap");
    LIST_FOR_EACH_SAFE(link, &gaps->names) {
        struct name *name = container_of(link, struct name, link);
        if (name->changed_ms >= time_ms)
            break;
        drop_name(gaps, name);
    }
}

/* ---- the steps of programs ---- */

static void on_removed(struct gaps *gaps, struct name *name)
{
    bool is_only_change = gaps->change_count == 1 ||
                          bytes_equal(buf_bytes(&gaps->renamed), bytes_of(name->key, name->size));
    bool is_young = name->changed_ms < name->young_until_ms;
    if (name->gap && name->gap->state == GAP_SETTLING)
        close_gap(name->gap, name->gap->end);
    if (name->gap && name->gap->state == GAP_NEW)
        close_gap(name->gap, gaps->revision);
    else if (name->gap)
        name->gap->state = GAP_REMOVED;
    else if (is_only_change && name->file == GAPS_NONEMPTY && !is_young)
        begin_gap(gaps, name, GAP_REMOVED);
    name->file = GAPS_ABSENT;
}

/* Ends the gap of a file that is finished. A new file, or one that was rewritten in place, needs no
 * more. A replacement stays in its gap for a moment, because its attributes may follow. */
static void on_finished(struct gaps *gaps, struct open_gap *gap)
{
    if (gap->state == GAP_NEW || gap->state == GAP_REWRITTEN) {
        close_gap(gap, gaps->revision);
        return;
    }
    if (gap->state != GAP_SETTLING)
        gap->finished_ms = gap->name->changed_ms;
    gap->state = GAP_SETTLING;
    gap->end = gaps->revision;
}

/* Handles a step that creates or writes a file, or changes its attributes. If the file is finished
 * afterwards, its gap ends. An unfinished one continues the gap of a removed file, or begins a gap
 * if it is new or was finished before. */
static void on_saved(struct gaps *gaps, struct name *name, const struct change *change)
{
    bool is_new = name->file == GAPS_ABSENT && !name->gap && change->kind == CHANGE_CREATE;
    if (change->kind != CHANGE_ATTRIBUTES)
        name->file = change->is_empty ? GAPS_EMPTY : GAPS_NONEMPTY;
    if (is_new)
        name->young_until_ms = name->changed_ms + GAP_YOUNG_MS;
    bool is_rewritten =
        change->kind == CHANGE_WRITE && change->is_unfinished && !name->is_unfinished;
    name->is_unfinished = change->is_unfinished;
    if (name->gap && !change->is_unfinished)
        on_finished(gaps, name->gap);
    else if (name->gap && (name->gap->state == GAP_REMOVED || is_rewritten))
        name->gap->state = GAP_RETURNED;
    else if (!name->gap && change->is_unfinished && change->kind == CHANGE_CREATE)
        begin_gap(gaps, name, GAP_NEW);
    else if (is_rewritten)
        begin_gap(gaps, name, GAP_REWRITTEN);
}

static void apply_change(struct gaps *gaps, const struct change *change, int64_t now_ms)
{
    struct bytes key = buf_bytes(&change->key);
    struct name *name = find_name(gaps, key);
    if (!name && change->kind == CHANGE_ATTRIBUTES)
        return;
    /* A finished write begins no gap whatever the file was before, which saves the look-up. */
    bool depends_on_past = change->kind != CHANGE_WRITE || change->is_unfinished;
    if (!name)
        name = add_name(gaps, key,
                        depends_on_past ? gaps->look(gaps->context, key)
                                        : (struct gaps_name){.file = GAPS_EMPTY});
    name->changed_ms = now_ms;
    list_remove(&name->link);
    list_push_back(&gaps->names, &name->link);
    if (change->kind == CHANGE_REMOVE)
        on_removed(gaps, name);
    else
        on_saved(gaps, name, change);
}

/* ---- items ---- */

/* Closes the gap of key and forgets the name, because a revision that is no step leaves its files
 * complete. */
static void complete_name(struct gaps *gaps, struct bytes key)
{
    struct name *name = find_name(gaps, key);
    if (name && name->gap)
        close_gap(name->gap, gaps->revision);
    if (name)
        drop_name(gaps, name);
}

/* Returns NULL if the revision is no step. */
static struct change *change_of(struct gaps *gaps, struct bytes key)
{
    for (size_t i = 0; i < gaps->change_count; i++)
        if (bytes_equal(buf_bytes(&gaps->changes[i].key), key))
            return &gaps->changes[i];
    gaps->is_step &= gaps->change_count < STEP_NAMES_MAX;
    if (!gaps->is_step)
        return NULL;
    struct change *change = &gaps->changes[gaps->change_count++];
    *change = (struct change){.key = change->key};
    buf_assign(&change->key, key);
    return change;
}

static void take_key(struct gaps *gaps, const struct feed_item *item)
{
    struct bytes records = BYTES_LITERAL(KV_META_PREFIX);
    bool is_record = bytes_starts_with(item->key, records);
    struct bytes key = is_record ? bytes_skip(item->key, records.size) : item->key;
    if (!key.size || bytes_starts_with(key, BYTES_LITERAL(KV_DIR_PREFIX)))
        return;
    struct change *change = change_of(gaps, key);
    if (!change) {
        complete_name(gaps, key);
    } else if (is_record) {
        change->is_unfinished = meta_unfinished_value(item->value, gaps->revision) != 0;
    } else if (item->kind == FEED_DELETE) {
        change->kind = CHANGE_REMOVE;
    } else {
        change->kind = item->version == 1 ? CHANGE_CREATE : CHANGE_WRITE;
        change->is_empty = item->value.size == 0;
    }
}

static void end_revision(struct gaps *gaps, int64_t now_ms)
{
    drop_names_before(gaps, now_ms - GAP_YOUNG_MS);
    for (size_t i = 0; i < gaps->change_count; i++) {
        if (gaps->is_step)
            apply_change(gaps, &gaps->changes[i], now_ms);
        else
            complete_name(gaps, buf_bytes(&gaps->changes[i].key));
    }
    gaps->revision = 0;
    gaps->bounds.due_ms = now_ms;
}

void gaps_take(struct gaps *gaps, const struct feed_item *item, int64_t now_ms)
{
    if (item->kind == FEED_SEED) {
        gaps_forget(gaps);
        drop_names_before(gaps, INT64_MAX);
        gaps->revision = 0;
    } else if (item->kind == FEED_BEGIN) {
        gaps->revision = item->point.revision > 0 ? item->point.revision : 0;
        gaps->is_step = !item->is_jump && !item->is_complete;
        gaps->change_count = 0;
        buf_clear(&gaps->renamed);
    } else if (item->kind == FEED_RENAME) {
        buf_assign(&gaps->renamed, item->key);
    } else if (gaps->revision && (item->kind == FEED_PUT || item->kind == FEED_DELETE)) {
        take_key(gaps, item);
    } else if (gaps->revision && item->kind == FEED_END) {
        end_revision(gaps, now_ms);
    }
}

/* ---- bounds ---- */

static void expire(struct gaps *gaps, int64_t now_ms)
{
    LIST_FOR_EACH_SAFE(link, &gaps->all) {
        struct open_gap *gap = container_of(link, struct open_gap, link);
        if (gap->state == GAP_SETTLING && now_ms >= deadline_of(gap))
            close_gap(gap, gap->end);
        else if (now_ms >= deadline_of(gap))
            drop_gap(gap);
    }
}

/* Returns the newest revision that lies in no gap. A gap lowers the limit if it is open, if the
 * limit so far lies before its end, or if the revision that closes it is still arriving. Goes
 * backwards, because the revision before one gap may lie in an earlier one. */
static kv_rev find_limit(const struct gaps *gaps)
{
    kv_rev limit = GAPS_NO_LIMIT;
    for (struct list *link = gaps->all.previous; link != &gaps->all; link = link->previous) {
        const struct open_gap *gap = container_of(link, struct open_gap, link);
        if (gap->state != GAP_CLOSED || gap->end > limit || gap->end == gaps->revision)
            limit = gap->begin - 1;
    }
    return limit;
}

struct gaps_bounds gaps_get_bounds(struct gaps *gaps, int64_t now_ms)
{
    struct gaps_bounds *bounds = &gaps->bounds;
    if (now_ms < bounds->due_ms)
        return *bounds;
    expire(gaps, now_ms);
    bounds->limit = find_limit(gaps);
    bounds->due_ms = INT64_MAX;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): drop_gap has unlinked what it has freed */
    LIST_FOR_EACH_SAFE(link, &gaps->all) {
        struct open_gap *gap = container_of(link, struct open_gap, link);
        if (gap->begin <= bounds->limit) {
            bounds->last_end = gap->end > bounds->last_end ? gap->end : bounds->last_end;
            drop_gap(gap);
        } else if (deadline_of(gap) < bounds->due_ms) {
            bounds->due_ms = deadline_of(gap);
        }
    }
    return *bounds;
}

/* ---- life ---- */

void gaps_forget(struct gaps *gaps)
{
    LIST_FOR_EACH_SAFE(link, &gaps->all)
        drop_gap(container_of(link, struct open_gap, link));
    gaps->bounds = (struct gaps_bounds){.limit = GAPS_NO_LIMIT, .due_ms = INT64_MAX};
}

struct gaps *gaps_new(struct gaps_name (*look)(void *context, struct bytes key), void *context)
{
    struct gaps *gaps = mem_xzalloc(sizeof *gaps);
    gaps->look = look;
    gaps->context = context;
    list_init(&gaps->all);
    list_init(&gaps->names);
    gaps_forget(gaps);
    return gaps;
}

void gaps_free(struct gaps *gaps)
{
    if (!gaps)
        return;
    gaps_forget(gaps);
    drop_names_before(gaps, INT64_MAX);
    hash_table_release(&gaps->by_key);
    for (size_t i = 0; i < STEP_NAMES_MAX; i++)
        buf_release(&gaps->changes[i].key);
    buf_release(&gaps->renamed);
    free(gaps);
}
