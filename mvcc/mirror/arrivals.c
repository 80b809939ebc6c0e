#include "mvcc/mirror/arrivals.h"

#include "mvcc/index/folders.h"
#include "mvcc/index/large.h"
#include "mvcc/index/names_internal.h"
#include "mvcc/store/links.h"
#include "proto/base/hash.h"
#include "proto/feed.h"
#include "proto/layout.h"

#define ROW_PREFIX "m_arrival"
#define ROW_KEY_SIZE (sizeof ROW_PREFIX - 1 + sizeof(uint64_t))
#define ID_LINKED UINT64_C(0x8000000000000000) /* the row is of a file with hard links */
#define STEP_MIN_NS 1000                       /* many programs keep only microseconds */

/* A row. */
struct arrival_row {
    kv_time time;
    kv_time clock;   /* at that moment; it is lower than time if it had been set back */
    bool is_pending; /* a seed has changed the name, and the times are of the version before */
};

struct known_time {
    struct hash_link by_id;
    kv_time time;
};

struct update {
    uint64_t id;
    kv_time time; /* 0: the row is deleted */
};

/* While the clock is behind, the time advances as much as the clock has, up to a second. So
 * programs that compare whole seconds notice as much as before, and the clock can catch up. */
static struct arrival_row next_arrival(struct arrival_row previous, kv_time now)
{
    kv_time step = llabs(now - previous.clock);
    step = step < STEP_MIN_NS ? STEP_MIN_NS : step > NS_PER_S ? NS_PER_S : step;
    return (struct arrival_row){.time = previous.time + step > now ? previous.time + step : now,
                                .clock = now};
}

/* ---- rows ---- */

/* Returns the file id of a name with hard links; otherwise 0. */
static uint64_t linked_file_of(const struct kv_name *name)
{
    struct arena arena = {0};
    struct meta meta;
    bool is_linked = name->meta.size && !name->is_directory &&
                     meta_decode(name->meta, &arena, &meta) == ERR_OK && meta.links;
    arena_release(&arena);
    return is_linked ? meta.file_id : 0;
}

/* Returns the id of the row of a name. */
static uint64_t id_of(struct name_parts parts, uint64_t linked_file)
{
    return linked_file ? hash_u64(linked_file) | ID_LINKED
                       : hash_bytes(hash_bytes(0, parts.directory), parts.name) & ~ID_LINKED;
}

static struct bytes row_key(uint8_t room[ROW_KEY_SIZE], uint64_t id)
{
    memcpy(room, ROW_PREFIX, sizeof ROW_PREFIX - 1);
    put_le64(room + sizeof ROW_PREFIX - 1, id);
    return bytes_of(room, ROW_KEY_SIZE);
}

static struct arrival_row decode_row(struct bytes value)
{
    struct cursor row = cursor_of(value);
    struct arrival_row arrival = {.time = (kv_time)cursor_le64(&row)};
    arrival.clock = (kv_time)cursor_le64(&row);
    arrival.is_pending = cursor_u8(&row);
    return arrival;
}

/* Leaves *ret as it is, and returns false, if the row is missing or unreadable. */
static bool get_row(const struct view *view, uint64_t id, struct arrival_row *ret)
{
    uint8_t key[ROW_KEY_SIZE];
    struct arena arena = {0};
    struct bytes value;
    bool is_found = view_get(view, row_key(key, id), &arena, &value, NULL) == ERR_OK;
    if (is_found)
        *ret = decode_row(value);
    arena_release(&arena);
    return is_found;
}

static void put_row(struct batch *batch, uint64_t id, struct arrival_row arrival)
{
    uint8_t key[ROW_KEY_SIZE], value[2 * sizeof(uint64_t) + 1];
    put_le64(value, (uint64_t)arrival.time);
    put_le64(value + sizeof(uint64_t), (uint64_t)arrival.clock);
    value[2 * sizeof(uint64_t)] = arrival.is_pending;
    batch_put(batch, row_key(key, id), bytes_of(value, sizeof value));
}

static struct view_iterator *open_rows(const struct view *view)
{
    struct view_iterator *rows = view_iterator_new(view);
    view_iterator_seek(rows, BYTES_LITERAL(ROW_PREFIX));
    return rows;
}

static bool is_at_row(const struct view_iterator *rows)
{
    return view_iterator_valid(rows) &&
           bytes_starts_with(view_iterator_key(rows), BYTES_LITERAL(ROW_PREFIX));
}

static enum err_code close_rows(struct view_iterator *rows, struct err *err)
{
    enum err_code code = view_iterator_status(rows, err);
    view_iterator_free(rows);
    return code;
}

/* ---- the times in memory ---- */

static void set_time(struct arrivals *arrivals, uint64_t id, kv_time time)
{
    struct hash_link *link = hash_table_find(&arrivals->times, id);
    if (link) {
        hash_table_remove(&arrivals->times, link);
        free(container_of(link, struct known_time, by_id));
    }
    if (!time || !arrivals->is_shown)
        return;
    struct known_time *known = mem_xzalloc(sizeof *known);
    known->time = time;
    arrivals->has_linked_rows |= (id & ID_LINKED) != 0;
    hash_table_insert(&arrivals->times, &known->by_id, id);
}

static void set_time_later(struct arrivals *arrivals, uint64_t id, kv_time time)
{
    buf_append(&arrivals->updates, bytes_of(&(struct update){id, time}, sizeof(struct update)));
}

void arrivals_end_batch(struct arrivals *arrivals, bool is_written)
{
    const struct update *updates = (const struct update *)arrivals->updates.data;
    for (size_t i = 0; is_written && i < arrivals->updates.size / sizeof *updates; i++)
        set_time(arrivals, updates[i].id, updates[i].time);
    buf_release(&arrivals->updates);
}

kv_time arrivals_find(const struct arrivals *arrivals, struct bytes directory,
                      const struct kv_name *name)
{
    if (!arrivals->is_shown)
        return 0;
    uint64_t linked_file = arrivals->has_linked_rows ? linked_file_of(name) : 0;
    uint64_t id = id_of((struct name_parts){directory, name->name}, linked_file);
    struct hash_link *link = hash_table_find(&arrivals->times, id);
    return link ? container_of(link, struct known_time, by_id)->time : arrivals->first;
}

enum err_code arrivals_load(struct arrivals *arrivals, const struct view *view, struct batch *batch,
                            kv_time now, struct err *err)
{
    struct view_iterator *rows = open_rows(view);
    for (; is_at_row(rows); view_iterator_next(rows)) {
        struct cursor key = cursor_of(bytes_skip(view_iterator_key(rows), strlen(ROW_PREFIX)));
        struct arrival_row arrival = decode_row(view_iterator_value(rows));
        uint64_t id = cursor_le64(&key);
        if (arrival.is_pending) {
            arrival = next_arrival(arrival, now);
            put_row(batch, id, arrival);
        }
        set_time(arrivals, id, arrival.time);
    }
    return close_rows(rows, err);
}

enum err_code arrivals_discard(const struct view *view, struct batch *batch, struct err *err)
{
    struct view_iterator *rows = open_rows(view);
    for (; is_at_row(rows); view_iterator_next(rows))
        batch_delete(batch, view_iterator_key(rows));
    return close_rows(rows, err);
}

void arrivals_release(struct arrivals *arrivals)
{
    HASH_TABLE_FOR_EACH(link, &arrivals->times)
        free(container_of(link, struct known_time, by_id));
    hash_table_release(&arrivals->times);
    buf_release(&arrivals->updates);
}

/* ---- comparing a name in two states ---- */

struct version {
    const struct view *view;
    struct bytes key;
    bool exists; /* the rest is valid only then */
    struct head value;
    struct kv_name name;
    uint64_t linked_file, id;
};

/* An absent name is no error. */
static enum err_code read_version(const struct view *view, struct bytes key, struct arena *arena,
                                  struct version *ret, struct err *err)
{
    struct buf row_name = {0};
    struct bytes encoded;
    struct name_row row;
    *ret = (struct version){.view = view, .key = key};
    name_key_append(&row_name, name_parts_of(key));
    enum err_code code = view_get(view, buf_bytes(&row_name), arena, &encoded, err);
    buf_release(&row_name);
    if (!code)
        code = name_row_decode(encoded, &row, err);
    if (!code && name_state_of(&row).is_visible) {
        code = name_answer(view, key, &row, arena, &ret->name, err);
        ret->exists = !code;
        ret->value = row.value;
        ret->linked_file = linked_file_of(&ret->name);
        ret->id = id_of(name_parts_of(key), ret->linked_file);
    }
    return code == ERR_NOT_FOUND ? ERR_OK : code;
}

/* Returns the modification time that the source has for the value or the folder of name. */
static kv_time source_time(const struct kv_name *name, bool is_own_value, struct arena *arena)
{
    struct fs_file file;
    return layout_file(&(struct layout){0}, BYTES_EMPTY, name, is_own_value, 0, arena, &file)
               ? layout_time(file.attr.st_mtim)
               : 0;
}

static bool is_same_record(struct bytes left, struct bytes right, struct bytes prefix)
{
    struct buf rooms[2] = {0};
    (void)feed_reduce_value(prefix, left, &rooms[0], &left);
    (void)feed_reduce_value(prefix, right, &rooms[1], &right);
    bool is_same = bytes_equal(left, right);
    buf_release(&rooms[0]);
    buf_release(&rooms[1]);
    return is_same;
}

/* A large value is read as its list of pieces. */
static bool read_content(const struct version *version, struct arena *arena, struct bytes *ret)
{
    const struct head *head = &version->value;
    return (head->list_size && head->size > REQUEST_SIZE_MAX
                ? large_list(version->view, head, arena, ret, NULL)
                : index_value(version->view, version->key, head, arena, ret, NULL)) == ERR_OK;
}

static bool is_same_content(const struct version *old, const struct version *now,
                            struct arena *arena)
{
    struct bytes before, after;
    if (old->name.size != now->name.size)
        return false;
    if (!now->name.has_value || (old->name.mod_revision == now->name.mod_revision &&
                                 old->name.mod_time == now->name.mod_time))
        return true;
    return read_content(old, arena, &before) && read_content(now, arena, &after) &&
           bytes_equal(before, after);
}

static bool is_same(const struct version *old, const struct version *now, struct arena *arena)
{
    const struct kv_name *before = &old->name, *after = &now->name;
    return old->exists && old->id == now->id && before->has_value == after->has_value &&
           before->change_time == after->change_time &&
           source_time(before, false, arena) == source_time(after, false, arena) &&
           source_time(before, true, arena) == source_time(after, true, arena) &&
           is_same_record(before->meta, after->meta, BYTES_LITERAL(KV_META_PREFIX)) &&
           is_same_record(before->directory_record, after->directory_record,
                          BYTES_LITERAL(KV_DIR_PREFIX)) &&
           is_same_content(old, now, arena);
}

/* Reads key in both states. What cannot be read before the change counts as absent. */
static enum err_code read_versions(const struct arrivals_change *change, struct bytes key,
                                   struct arena *arena, struct version *ret_old,
                                   struct version *ret_now, struct err *err)
{
    if (read_version(change->before, key, arena, ret_old, NULL) != ERR_OK)
        ret_old->exists = false;
    return read_version(change->after, key, arena, ret_now, err);
}

/* Returns the latest arrival that was shown before the change, for the name or for the file that
 * it has now. */
static struct arrival_row previous_arrival(const struct arrivals_change *change,
                                           const struct version *old, const struct version *now)
{
    kv_time first = change->arrivals->first;
    struct arrival_row of_file = {.time = first, .clock = first}, of_name = of_file;
    (void)get_row(change->before, now->id, &of_file);
    if (old->exists && old->id != now->id)
        (void)get_row(change->before, old->id, &of_name);
    return of_name.time > of_file.time ? of_name : of_file;
}

/* ---- revisions ---- */

/* Deletes the row of old, which has left its name, unless the file has another name. */
static enum err_code forget(struct arrivals_change *change, const struct version *old,
                            struct arena *arena, struct err *err)
{
    uint8_t key[ROW_KEY_SIZE];
    struct bytes other;
    enum err_code code = old->linked_file ? links_find(change->after, old->linked_file, BYTES_EMPTY,
                                                       arena, &other, err)
                                          : ERR_NOT_FOUND;
    if (code != ERR_NOT_FOUND)
        return code;
    batch_delete(change->batch, row_key(key, old->id));
    set_time_later(change->arrivals, old->id, 0);
    return ERR_OK;
}

static enum err_code note_name(struct arrivals_change *change, struct bytes key, struct err *err)
{
    struct arena arena = {0};
    struct version old, now;
    enum err_code code = read_versions(change, key, &arena, &old, &now, err);
    if (!code && old.exists && !(now.exists && now.id == old.id))
        code = forget(change, &old, &arena, err);
    if (!code && now.exists && !is_same(&old, &now, &arena)) {
        struct arrival_row arrival =
            next_arrival(previous_arrival(change, &old, &now), change->now);
        put_row(change->batch, now.id, arrival);
        set_time_later(change->arrivals, now.id, arrival.time);
    }
    arena_release(&arena);
    return code;
}

/* Returns false if key was noted before. */
static bool mark_noted(struct arrivals_change *change, struct bytes key)
{
    uint64_t hash = hash_bytes(0, key);
    if (hash_table_find(&change->noted, hash))
        return false;
    hash_table_insert(&change->noted, ARENA_NEW_ARRAY(&change->arena, struct hash_link, 1), hash);
    return true;
}

enum err_code arrivals_note_key(struct arrivals_change *change, struct bytes stored,
                                struct err *err)
{
    struct bytes key = stored;
    enum err_code code = ERR_OK;
    if (bytes_starts_with(stored, BYTES_LITERAL(KV_META_PREFIX)))
        key = bytes_skip(stored, strlen(KV_META_PREFIX));
    else if (bytes_starts_with(stored, BYTES_LITERAL(KV_DIR_PREFIX)))
        key = bytes_skip(stored, strlen(KV_DIR_PREFIX));
    /* A name that comes or goes changes its folder, which may come or go with it. */
    while (!code && mark_noted(change, key)) {
        struct bytes directory = name_parts_of(key).directory;
        code = note_name(change, key, err);
        key.size = directory.size ? directory.size - 1 : key.size;
    }
    return code;
}

void arrivals_change_release(struct arrivals_change *change)
{
    hash_table_release(&change->noted);
    arena_release(&change->arena);
}

/* ---- seeds ---- */

static enum err_code note_seeded_name(struct arrivals_change *change, struct bytes key,
                                      struct err *err)
{
    struct arena arena = {0};
    struct version old, now;
    struct arrival_row arrival;
    const struct view written = view_of_batch(change->batch, change->after->backend);
    enum err_code code = read_versions(change, key, &arena, &old, &now, err);
    if (!code && now.exists && !is_same(&old, &now, &arena)) {
        arrival = previous_arrival(change, &old, &now);
        arrival.is_pending = true;
        put_row(change->batch, now.id, arrival);
    } else if (!code && now.exists && get_row(change->before, now.id, &arrival)) {
        if (now.linked_file) /* another of its names may have arrived */
            (void)get_row(&written, now.id, &arrival);
        put_row(change->batch, now.id, arrival);
    }
    arena_release(&arena);
    return code;
}

enum err_code arrivals_note_seed(struct arrivals_change *change, struct err *err)
{
    struct folder_cursor names;
    struct folder_change name;
    enum err_code code = ERR_OK, end = ERR_OK;
    folder_cursor_init(&names, change->after, BYTES_EMPTY, BYTES_EMPTY);
    while (!code && !(end = folder_cursor_next(&names, &name, err)))
        code = note_seeded_name(change, name.key, err);
    folder_cursor_release(&names);
    return code || end == ERR_NOT_FOUND ? code : end;
}
