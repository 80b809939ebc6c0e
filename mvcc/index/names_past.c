/* Names as they were at a revision, from column k: snapshots. Column d knows the newest state alone, so
 * here a name is put together from the key and its two records, which stand in three places, and, where
 * there is no directory record, from whether anything lived below.
 *
 * A listing walks the three places side by side, in the order of keys. That is not yet the order of names:
 *
 *     "/d/a"  <  "/d/a.txt"  <  "/d/a/x"
 *
 * Without a key "/d/a" the walk meets "a.txt" first, and "a" is the smaller name. So before a name is
 * answered, each of its beginnings that goes on with a byte below '/' is looked for: what stands below it
 * would come later in the walk. Mostly the walk has passed that place already, and knows. Otherwise it takes
 * a seek, once for all names with that beginning.
 *
 * Of a past directory the numbers of its names are not known without walking it: name_count is 0 and
 * directory_count UINT64_MAX. Its change is that of its record, else the creation of the first thing
 * below.
 */
#include "mvcc/index/names.h"

#include "mvcc/index/names_internal.h"
#include "mvcc/index/system.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"

#define LIST_BYTES_MAX (256 * KIB)

/* The three places where something about a key may stand. */
static const char *const places[] = {"", KV_META_PREFIX, KV_DIR_PREFIX};
enum place { PLACE_KEY, PLACE_META, PLACE_DIRECTORY, PLACE_COUNT };

struct past {
    const struct view *view;
    kv_rev at;
    struct arena *arena;
    struct err *err;
};

static struct bytes placed(struct past *past, enum place place, struct bytes key,
                           const char *suffix)
{
    struct bytes ended = name_joined(past->arena, key, bytes_of_text(suffix));
    return name_joined(past->arena, bytes_of_text(places[place]), ended);
}

/* ---- walking the live keys of one place ---- */

/* Keys below a prefix, as keys without their place: neither the system range nor what is too deep for a
 * name shows up. */
struct walk {
    struct past *past;
    struct index_cursor cursor;
    enum place place;
    struct bytes key;                   /* after walk_next, when cursor.found */
};

/* From from (inclusive) to the end of what begins with prefix. */
static void walk_init(struct walk *walk, struct past *past, enum place place, struct bytes prefix,
                      struct bytes from)
{
    struct buf end = {0};
    struct bytes begin = placed(past, place, from, "");
    kv_prefix_end(&end, placed(past, place, prefix, ""));
    *walk = (struct walk){.past = past, .place = place};
    index_cursor_init(&walk->cursor, past->view, begin, buf_bytes(&end), past->at);
    buf_release(&end);
}

static void walk_release(struct walk *walk) { index_cursor_release(&walk->cursor); }

/* Past everything that begins with prefix, in this place. */
static void walk_skip(struct walk *walk, struct bytes prefix)
{
    struct buf end = {0};
    kv_prefix_end(&end, placed(walk->past, walk->place, prefix, ""));
    index_cursor_skip_to(&walk->cursor, buf_bytes(&end));
    buf_release(&end);
}

/* The first NAME_DEPTH_MAX components of a key and a '/', or nothing for one that is no deeper. */
static struct bytes too_deep(struct bytes key)
{
    size_t depth = 1;
    for (size_t i = 0; i < key.size; i++) {
        if (key.data[i] == '/' && ++depth > NAME_DEPTH_MAX)
            return bytes_of(key.data, i + 1);
    }
    return BYTES_EMPTY;
}

static enum err_code walk_next(struct walk *walk)
{
    size_t place_size = strlen(places[walk->place]);
    for (;;) {
        enum err_code code = index_cursor_next(&walk->cursor, walk->past->err);
        if (code || !walk->cursor.found)
            return code;
        walk->key = bytes_skip(index_cursor_key(&walk->cursor), place_size);
        struct bytes deep = too_deep(walk->key);
        if (system_is_inside(walk->key))
            walk_skip(walk, BYTES_LITERAL(KV_SYSTEM_PREFIX));
        else if (deep.size)
            walk_skip(walk, deep);
        else
            return ERR_OK;
    }
}

/* Whether the record under the walk makes a name by itself: it decodes, and in PLACE_META is that of a
 * fifo, socket or device. (A value is no business of this: where one is, the name stands anyway.) */
static enum err_code walk_makes_name(struct walk *walk, bool *ret)
{
    struct name_row row = {0};
    struct bytes value;
    *ret = true;
    if (walk->place == PLACE_KEY)
        return ERR_OK;
    enum err_code code = index_cursor_value(&walk->cursor, walk->past->arena, &value,
                                            walk->past->err);
    if (code)
        return code;
    if (walk->place == PLACE_META)
        name_row_set_meta(&row, &walk->cursor.head, value);
    else
        name_row_set_record(&row, &walk->cursor.head, value);
    *ret = name_state_of(&row).is_visible;
    return ERR_OK;
}

/* ---- what lies below ---- */

/* The first thing of one place below directory. *ret_found untouched when there is none. */
static enum err_code below_in(struct past *past, enum place place, struct bytes directory,
                              struct head *ret, bool *ret_found)
{
    struct walk walk;
    enum err_code code;
    bool makes_name = false;
    walk_init(&walk, past, place, directory, directory);
    do {
        code = walk_next(&walk);
        if (!code && walk.cursor.found)
            code = walk_makes_name(&walk, &makes_name);
    } while (!code && walk.cursor.found && !makes_name);
    if (!code && walk.cursor.found) {
        *ret = walk.cursor.head;
        *ret_found = true;
    }
    walk_release(&walk);
    return code;
}

static enum err_code below(struct past *past, struct bytes directory, struct head *ret,
                           bool *ret_found)
{
    enum err_code code = ERR_OK;
    *ret_found = false;
    for (enum place place = PLACE_KEY; place < PLACE_COUNT && !code && !*ret_found; place++)
        code = below_in(past, place, directory, ret, ret_found);
    return code;
}

/* ---- a listing; a lookup is one of a single name ---- */

struct listing {
    struct past past;                   /* its arena is cleared for each name */
    struct arena *arena;                /* of the answer */
    struct bytes directory;
    struct bytes after;                 /* the name that was answered last */
    bool has_after;
    struct walk walks[PLACE_COUNT];
    struct buf key, below;              /* of the name in hand: directory + name, and '/' behind it */
    struct kv_name next;                /* found by the walk; smaller ones may come before it */
    bool has_next;
    struct bytes before;                /* the next before this one */
};

static bool is_after(const struct listing *listing, struct bytes name)
{
    return !listing->has_after || bytes_compare(name, listing->after) > 0;
}

/* Begins the walks at from, each as far as keys begin with prefix or come before those. */
static enum err_code walks_begin(struct listing *listing, struct bytes prefix, struct bytes from)
{
    enum err_code code = ERR_OK;
    for (enum place place = PLACE_KEY; place < PLACE_COUNT && !code; place++) {
        walk_init(&listing->walks[place], &listing->past, place, prefix, from);
        code = walk_next(&listing->walks[place]);
    }
    return code;
}

static enum err_code listing_begin(struct listing *listing)
{
    buf_assign(&listing->key, listing->directory);
    if (listing->has_after) {
        buf_append(&listing->key, listing->after);
        buf_append_u8(&listing->key, 0);
    }
    return walks_begin(listing, listing->directory, buf_bytes(&listing->key));
}

static void listing_end(struct listing *listing)
{
    for (enum place place = PLACE_KEY; place < PLACE_COUNT; place++)
        walk_release(&listing->walks[place]);
    buf_release(&listing->key);
    buf_release(&listing->below);
    arena_release(listing->past.arena);
}

/* The first key that no walk has passed. False: there is none. */
static bool first_key(const struct listing *listing, struct bytes *ret)
{
    bool found = false;
    for (enum place place = PLACE_KEY; place < PLACE_COUNT; place++) {
        const struct walk *walk = &listing->walks[place];
        if (walk->cursor.found && (!found || bytes_compare(walk->key, *ret) < 0)) {
            *ret = walk->key;
            found = true;
        }
    }
    return found;
}

static void take_in_hand(struct listing *listing, struct bytes name)
{
    buf_assign(&listing->key, listing->directory);
    buf_append(&listing->key, name);
    buf_assign(&listing->below, buf_bytes(&listing->key));
    buf_append_u8(&listing->below, '/');
}

/* The component of key that follows the directory. */
static struct bytes component(const struct listing *listing, struct bytes key)
{
    struct bytes rest = bytes_skip(key, listing->directory.size);
    const uint8_t *slash = rest.size ? memchr(rest.data, '/', rest.size) : NULL;
    return slash ? bytes_of(rest.data, (size_t)(slash - rest.data)) : rest;
}

static struct bytes name_in_hand(const struct listing *listing)
{
    return bytes_skip(buf_bytes(&listing->key), listing->directory.size);
}

static void directory_of_record(struct name_row *row)
{
    row->change = row->record.mod.main;
    row->change_time = row->record.mod_time;
}

/* names is 1 where something is known to lie below: that makes the row a directory. */
static void row_lies_above(struct name_row *row, const struct head *first)
{
    row->names = 1;
    row->change = first->create_revision;
    row->change_time = first->create_time;
}

static enum err_code row_take(struct walk *walk, struct name_row *row)
{
    const struct head *head = &walk->cursor.head;
    struct bytes value;
    if (walk->place == PLACE_KEY) {
        row->has_value = true;
        row->value = *head;
        return ERR_OK;
    }
    enum err_code code = index_cursor_value(&walk->cursor, walk->past->arena, &value,
                                            walk->past->err);
    if (!code && walk->place == PLACE_META)
        name_row_set_meta(row, head, value);
    else if (!code)
        name_row_set_record(row, head, value);
    row->meta_apart = row->record_apart = false;    /* the bytes are at hand */
    return code;
}

/* Takes what the places hold of the name itself, and leaves it behind. */
static enum err_code row_read(struct listing *listing, struct name_row *row)
{
    for (enum place place = PLACE_KEY; place < PLACE_COUNT; place++) {
        struct walk *walk = &listing->walks[place];
        if (!walk->cursor.found || !bytes_equal(walk->key, buf_bytes(&listing->key)))
            continue;
        enum err_code code = row_take(walk, row);
        if (!code)
            code = walk_next(walk);
        if (code)
            return code;
    }
    return ERR_OK;
}

/* As below_in, for a place whose walk may know it. The walk passes over what makes no name. */
static enum err_code walk_below(struct walk *walk, struct bytes directory, struct head *ret,
                                bool *ret_found)
{
    enum err_code code = ERR_OK;
    if (walk->cursor.found && bytes_compare(walk->key, directory) < 0)
        return below_in(walk->past, walk->place, directory, ret, ret_found);
    while (!code && walk->cursor.found && bytes_starts_with(walk->key, directory)) {
        code = walk_makes_name(walk, ret_found);
        if (!code && *ret_found) {
            *ret = walk->cursor.head;
            return ERR_OK;
        }
        if (!code)
            code = walk_next(walk);
    }
    return code;
}

/* What lies below the name in hand makes it a directory. */
static enum err_code row_look_below(struct listing *listing, struct name_row *row)
{
    struct head first;
    bool found = false;
    enum err_code code = ERR_OK;
    for (enum place place = PLACE_KEY; place < PLACE_COUNT && !code && !found; place++)
        code = walk_below(&listing->walks[place], buf_bytes(&listing->below), &first, &found);
    if (!code && found)
        row_lies_above(row, &first);
    return code;
}

/* All that column d held of the name in hand at the revision, but for what only a walk could tell. */
static enum err_code row_at(struct listing *listing, struct name_row *row)
{
    enum err_code code = row_read(listing, row);
    if (!code && row->has_record)
        directory_of_record(row);
    else if (!code)
        code = row_look_below(listing, row);
    return code;
}

static enum err_code leave_below(struct listing *listing)
{
    enum err_code code = ERR_OK;
    for (enum place place = PLACE_KEY; place < PLACE_COUNT && !code; place++) {
        struct walk *walk = &listing->walks[place];
        if (!walk->cursor.found || !bytes_starts_with(walk->key, buf_bytes(&listing->below)))
            continue;
        walk_skip(walk, buf_bytes(&listing->below));
        code = walk_next(walk);
    }
    return code;
}

static void forget_counts(struct kv_name *name)
{
    name->name_count = 0;
    name->directory_count = name->is_directory ? UINT64_MAX : 0;
}

static enum err_code answer_row(struct listing *listing, const struct name_row *row,
                                struct kv_name *ret)
{
    enum err_code code = name_answer(listing->past.view, buf_bytes(&listing->key), row,
                                     listing->arena, ret, listing->past.err);
    if (!code)
        forget_counts(ret);
    return code;
}

/* Goes on to the next name in the order of keys: listing->next. has_next is false behind the last one. */
static enum err_code walk_to_next(struct listing *listing)
{
    struct bytes key = BYTES_EMPTY;
    enum err_code code = ERR_OK;
    while (!code && !listing->has_next && first_key(listing, &key)) {
        struct name_row row = {0};
        arena_clear(listing->past.arena);
        take_in_hand(listing, component(listing, key));
        if (is_after(listing, name_in_hand(listing)))
            code = row_at(listing, &row);
        listing->has_next = !code && name_state_of(&row).is_visible;
        if (listing->has_next)
            code = answer_row(listing, &row, &listing->next);
        if (!code)
            code = leave_below(listing);
    }
    return code;
}

static size_t equal_bytes(struct bytes left, struct bytes right)
{
    size_t size = 0;
    while (size < left.size && size < right.size && left.data[size] == right.data[size])
        size++;
    return size;
}

/* Looks for a name that comes before next although its keys come later: a beginning of it. Those that the
 * next before this one has as well were looked for then. */
static enum err_code shorter_name(struct listing *listing, struct kv_name *ret, bool *ret_found)
{
    struct bytes name = listing->next.name;
    size_t size = listing->before.data ? equal_bytes(listing->before, name) + 1 : 0;
    *ret_found = false;
    for (; size < name.size; size++) {
        struct name_row row = {0};
        if (name.data[size] >= '/' || !is_after(listing, bytes_of(name.data, size)))
            continue;
        take_in_hand(listing, bytes_of(name.data, size));
        enum err_code code = row_look_below(listing, &row);
        *ret_found = !code && row.names > 0;
        if (code || *ret_found)
            return code ? code : answer_row(listing, &row, ret);
    }
    return ERR_OK;
}

/* Moves to the next visible name. NOT_FOUND: there is none. */
static enum err_code listing_next(struct listing *listing, struct kv_name *ret)
{
    bool is_shorter;
    enum err_code code = walk_to_next(listing);
    if (!code && !listing->has_next)
        return ERR_NOT_FOUND;
    if (!code)
        code = shorter_name(listing, ret, &is_shorter);
    if (code)
        return code;
    if (!is_shorter) {
        *ret = listing->next;
        listing->before = ret->name;
        listing->has_next = false;
    }
    listing->after = ret->name;
    listing->has_after = true;
    return ERR_OK;
}

static enum err_code listing_fill(struct listing *listing, size_t limit,
                                  struct kv_list_result *result)
{
    size_t bytes = 0;
    for (;;) {
        struct kv_name name;
        enum err_code code = listing_next(listing, &name);
        if (code)
            return code == ERR_NOT_FOUND ? ERR_OK : code;
        if (result->count == limit || bytes > LIST_BYTES_MAX) {
            result->more = true;
            return ERR_OK;
        }
        bytes += name.name.size + name.meta.size + name.directory_record.size;
        result->names[result->count++] = name;
    }
}

enum err_code names_list_at(const struct view *view, const struct kv_list *list, kv_rev at,
                            struct arena *arena, struct kv_list_result *ret, struct err *err)
{
    struct arena own = {0};
    struct listing listing = {.past = {view, at, &own, err},
                              .arena = arena,
                              .directory = list->directory,
                              .after = list->after,
                              .has_after = list->has_after};
    size_t limit = name_list_limit(list);
    struct kv_list_result result = {.names = ARENA_NEW_ARRAY(arena, struct kv_name, limit)};
    if (name_is_proper(list->directory, BYTES_EMPTY) && !system_is_inside(list->directory)) {
        enum err_code code = listing_begin(&listing);
        if (!code)
            code = listing_fill(&listing, limit, &result);
        listing_end(&listing);
        if (code)
            return code;
    }
    *ret = result;
    return ERR_OK;
}

/* ---- a lookup ---- */

/* Whether the name in hand has a directory's record: then nobody asks what lies below it, which may be thousands of keys that
 * came later. */
static enum err_code has_record(struct listing *listing, bool *ret)
{
    struct past *past = &listing->past;
    struct name_row row = {0};
    struct head head;
    struct bytes value;
    enum err_code code = index_get(past->view, placed(past, PLACE_DIRECTORY, buf_bytes(&listing->key), ""), past->at,
                                   past->arena, &head, &value, past->err);
    if (!code)
        name_row_set_record(&row, &head, value);
    *ret = row.has_record;
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

static enum err_code name_at(struct listing *listing, struct bytes name, struct kv_name *ret)
{
    struct name_row row = {0};
    bool is_alone = false;
    take_in_hand(listing, name);
    if (!names_covers(buf_bytes(&listing->key)))
        return ERR_NOT_FOUND;
    enum err_code code = has_record(listing, &is_alone);
    struct bytes key = buf_bytes(&listing->key);
    struct bytes last = is_alone ? name_joined(listing->past.arena, key, BYTES_LITERAL("\0")) : buf_bytes(&listing->below);
    if (!code)
        code = walks_begin(listing, last, key);
    if (!code)
        code = row_at(listing, &row);
    if (!code && !name_state_of(&row).is_visible)
        code = ERR_NOT_FOUND;
    return code ? code : answer_row(listing, &row, ret);
}

/* The directory "": everything lies below it. */
static enum err_code top_at(struct past *past, struct kv_name *ret)
{
    struct head first;
    bool found;
    enum err_code code = below(past, BYTES_EMPTY, &first, &found);
    if (code)
        return code;
    if (!found)
        return ERR_NOT_FOUND;
    *ret = (struct kv_name){.name = BYTES_LITERAL("/"),
                            .is_directory = true,
                            .change_revision = first.create_revision,
                            .change_time = first.create_time};
    forget_counts(ret);
    return ERR_OK;
}

enum err_code names_lookup_at(const struct view *view, const struct kv_lookup *lookup, kv_rev at,
                              struct arena *arena, struct kv_name *ret, struct err *err)
{
    struct arena own = {0};
    struct listing listing = {.past = {view, at, &own, err},
                              .arena = arena,
                              .directory = lookup->directory};
    enum err_code code = ERR_NOT_FOUND;
    if (name_is_top(lookup))
        code = top_at(&listing.past, ret);
    else if (name_is_proper(lookup->directory, lookup->name))
        code = name_at(&listing, lookup->name, ret);
    listing_end(&listing);
    return code;
}
