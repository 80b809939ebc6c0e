/* The member lists the revisions that changed the scope in pages, newest first. Each such point
 * becomes an entry in read_entry:
 *
 *   1. read_changes compares the revision with the one before, together with the next points
 *      (read_ahead.h). A rename appears as a deletion and a creation.
 *   2. note_rename joins these two for each rename in the revision's note.
 *   3. note_save recognises the steps of a save that moves the old file away.
 *   4. If the scope itself was renamed, follow_rename continues the log with its earlier name.
 *
 * Because the log runs backwards, it meets the end of a save first. It then remembers the save's
 * temporary file, and hides that file's changes in the earlier revisions. */
#include "cluster/command/history/change_log.h"

#include <stdlib.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/read_ahead.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/temp_name.h"

#define PAGE_FIRST 32
#define SAVE_NS (60 * (kv_time)NS_PER_S) /* the steps of one save are closer than this */
#define TEMPORARIES_MAX 64               /* saves that overlap in time */

/* A file whose changes from revision first on are not reported. */
struct temporary {
    struct buf key;
    kv_rev first;
};

/* A name of the scope. */
struct name {
    const struct name *later;
    struct bytes key;
    kv_rev until; /* the last revision at which the scope had it */
};

struct change_log {
    struct client *client;
    struct history_scope scope; /* with its name at the current position */
    const struct name *name;    /* the current one; the list leads to the later ones */
    struct arena names;
    kv_rev named_at; /* later renames are not followed */
    kv_rev since, until;
    struct log_filter filter;
    kv_rev floor;
    kv_time floor_time;

    struct arena page; /* of points */
    struct history_point *points;
    size_t point_count, position;
    uint32_t page_size;
    kv_rev next; /* where the next page begins; 0: at the newest revision */
    bool is_last_page, skims;
    bool is_complete; /* no folder above the scope was renamed earlier either */

    struct read_ahead ahead;
    bool is_compared; /* ahead has the changes of entry */

    struct log_step step;
    struct log_entry entry;
    /* what the member knows that entry does not do (enum history_trait) */
    unsigned absent_traits;
    struct change_list changes; /* its arena also has the notes */
    struct buf earlier_key;     /* of the scope before entry, if was_renamed */
    bool was_renamed;
    kv_rev newest_rename; /* that was followed */

    struct temporary temporaries[TEMPORARIES_MAX];
    size_t temporary_count; /* ever added; the oldest is overwritten */
};

static void set_name(struct change_log *log, struct bytes key, kv_rev until)
{
    struct name *name = ARENA_NEW(&log->names, struct name);
    *name = (struct name){log->name, arena_copy(&log->names, key), until};
    log->name = name;
    log->scope.key = name->key;
}

struct change_log *change_log_new(struct client *client, struct history_scope scope, kv_rev since,
                                  kv_rev until)
{
    struct change_log *log = mem_xalloc(sizeof(*log));
    *log = (struct change_log){.client = client,
                               .since = since,
                               .until = until,
                               .page_size = PAGE_FIRST,
                               .scope = scope,
                               .named_at = INT64_MAX};
    set_name(log, scope.key, INT64_MAX);
    return log;
}

void change_log_skim(struct change_log *log)
{
    log->skims = true;
    log->next = log->until;
}

void change_log_name_is_of(struct change_log *log, kv_rev revision)
{
    log->named_at = revision;
}

void change_log_filter(struct change_log *log, struct log_filter filter)
{
    log->filter = filter;
}

void change_log_free(struct change_log *log)
{
    if (!log)
        return;
    for (size_t i = 0; i < TEMPORARIES_MAX; i++)
        buf_release(&log->temporaries[i].key);
    change_list_release(&log->changes);
    read_ahead_release(&log->ahead);
    arena_release(&log->page);
    buf_release(&log->earlier_key);
    arena_release(&log->names);
    free(log);
}

kv_rev change_log_floor(const struct change_log *log, kv_time *ret_time)
{
    *ret_time = log->floor_time;
    return log->floor > log->since && log->floor > 1 ? log->floor : 0;
}

struct bytes change_log_name(const struct change_log *log)
{
    return log->scope.key;
}

struct bytes change_log_name_at(const struct change_log *log, kv_rev revision)
{
    const struct name *name = log->name;
    while (name->until < revision)
        name = name->later;
    return name->key;
}

kv_rev change_log_renamed(const struct change_log *log)
{
    return log->newest_rename;
}

/* ---- the changes of the entry ---- */

/* Returns the change of key, or NULL. A key that has changed between file and folder has two; then
 * it returns the one that exists afterwards. */
static struct file_change *find_change(const struct change_log *log, struct bytes key)
{
    struct file_change *found = NULL;
    for (size_t i = 0; i < log->changes.count; i++) {
        struct file_change *change = &log->changes.items[i];
        if (bytes_equal(change->difference.key, key) && (!found || change->difference.after.exists))
            found = change;
    }
    return found;
}

/* Removes the changes at and below key, except renames. Returns their number. */
static size_t remove_changes(struct change_log *log, struct bytes key)
{
    size_t count = log->changes.count;
    log->changes.count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct file_change *change = &log->changes.items[i];
        if (change->from.size || !history_is_within(change->difference.key, key))
            log->changes.items[log->changes.count++] = *change;
    }
    return count - log->changes.count;
}

static void add_temporary(struct change_log *log, struct bytes key, kv_rev first)
{
    struct temporary *temporary = &log->temporaries[log->temporary_count++ % TEMPORARIES_MAX];
    buf_assign(&temporary->key, key);
    temporary->first = first;
}

static bool is_temporary(const struct change_log *log, struct bytes key)
{
    for (size_t i = 0; i < TEMPORARIES_MAX && i < log->temporary_count; i++) {
        const struct temporary *temporary = &log->temporaries[i];
        if (log->entry.revision >= temporary->first && bytes_equal(key, buf_bytes(&temporary->key)))
            return true;
    }
    return false;
}

static void remove_temporaries(struct change_log *log)
{
    size_t count = log->changes.count;
    log->changes.count = 0;
    for (size_t i = 0; i < count; i++)
        if (!is_temporary(log, log->changes.items[i].difference.key))
            log->changes.items[log->changes.count++] = log->changes.items[i];
}

/* Compares the one file at key between revision before and the entry. ret->aspects is 0 if nothing
 * differs. */
static enum err_code compare_file(struct change_log *log, struct bytes key, kv_rev before,
                                  struct history_difference *ret, struct err *err)
{
    if (log->is_compared && before == log->entry.revision - 1 &&
        history_scope_contains(&log->scope, key)) {
        *ret = read_ahead_file(&log->ahead, key);
        return ERR_OK;
    }
    size_t count = log->changes.count;
    enum err_code code = reader_compare(log->client, (struct history_scope){HISTORY_FILE, key},
                                        before, log->entry.revision, &log->changes, err);
    *ret = log->changes.count > count ? log->changes.items[count].difference
                                      : (struct history_difference){0};
    log->changes.count = count;
    return code;
}

/* Returns true if time, which precedes the entry, is close enough to belong to the same save. */
static bool is_same_save(const struct change_log *log, kv_time time)
{
    return time > log->entry.time - SAVE_NS;
}

static struct bytes join(struct arena *arena, struct bytes first, struct bytes second)
{
    uint8_t *joined = arena_alloc(arena, first.size + second.size + 1);
    if (first.size)
        memcpy(joined, first.data, first.size);
    if (second.size)
        memcpy(joined + first.size, second.data, second.size);
    return bytes_of(joined, first.size + second.size);
}

/* Reads area + key, with its value only in the system range. *ret is zeroed if it does not exist,
 * and otherwise borrows from the client. */
static enum err_code read_key(struct change_log *log, const char *area, struct bytes key,
                              kv_rev revision, struct kv_item *ret, struct err *err)
{
    struct socket_response response;
    struct socket_request request = {
        .kind = SOCKET_RANGE,
        .range = {.key = join(&log->changes.arena, bytes_of_text(area), key),
                  .revision = revision,
                  .serializable = true,
                  .keys_only = !area[0],
                  .want_times = true}};
    enum err_code code = client_call(log->client, &request, &response, err);
    const struct kv_range_result *result = &response.result.range;
    *ret = code == ERR_OK && result->count ? result->items[0] : (struct kv_item){0};
    return code;
}

static const struct history_prior *find_prior(const struct change_log *log, struct bytes key)
{
    return log->is_compared ? read_ahead_prior(&log->ahead, key) : NULL;
}

/* Finds when the key that existed before the entry was created. Sets only these two fields. */
static enum err_code read_creation(struct change_log *log, struct bytes key, struct kv_item *ret,
                                   struct err *err)
{
    const struct history_prior *prior = find_prior(log, key);
    if (!prior)
        return read_key(log, "", key, log->entry.revision - 1, ret, err);
    ret->create_revision = prior->create_revision;
    ret->create_time = prior->create_time;
    return ERR_OK;
}

/* ---- renames ---- */

/* Handles a file that was moved over an existing one. If the source is new and has a temporary
 * name, this is a save, and the source is hidden. Otherwise the modification names its source,
 * whose deletion is then not listed separately. */
static enum err_code note_replacement(struct change_log *log, const struct note_rename *rename,
                                      struct err *err)
{
    struct kv_item source;
    enum err_code code = read_creation(log, rename->from, &source, err);
    if (code != ERR_OK || source.create_revision == 0)
        return code;
    struct file_change *change = find_change(log, rename->to);
    if (is_same_save(log, source.create_time) && temp_name_may_be_draft(rename->from, rename->to)) {
        add_temporary(log, rename->from, source.create_revision);
    } else if (change) {
        change->from = rename->from;
        remove_changes(log, rename->from);
    }
    return ERR_OK;
}

/* Replaces the deletions and creations that rename has caused by one change. */
static enum err_code note_move(struct change_log *log, const struct note_rename *rename,
                               struct err *err)
{
    kv_rev revision = log->entry.revision;
    struct history_difference source, target;
    enum err_code code = compare_file(log, rename->from, revision - 1, &source, err);
    if (code == ERR_OK)
        code = compare_file(log, rename->to, revision - 1, &target, err);
    if (code != ERR_OK)
        return code;
    const struct file_change *known = find_change(log, rename->to);
    bool is_file = source.before.exists && target.after.exists;
    if (!is_file && (known ? !known->difference.is_directory : source.before.exists))
        return ERR_OK; /* the file was first saved in this revision, or has replaced an equal one */
    if (remove_changes(log, rename->from) + remove_changes(log, rename->to) == 0)
        return ERR_OK;
    struct history_state folder = {.exists = true, .meta = {.type = META_DIRECTORY}};
    struct history_difference moved = {.key = rename->to,
                                       .is_directory = !is_file,
                                       .before = is_file ? source.before : folder,
                                       .after = is_file ? target.after : folder};
    struct file_change *change = change_list_add(&log->changes, &moved, revision - 1, revision);
    change->kind = rename->is_exchange ? CHANGE_EXCHANGED : CHANGE_RENAMED;
    change->from = rename->from;
    if (log->scope.kind != HISTORY_EVERYTHING && bytes_equal(rename->to, log->scope.key)) {
        buf_assign(&log->earlier_key, rename->from);
        log->was_renamed = true;
    }
    return ERR_OK;
}

/* Turns the rename of a folder above the scope into a rename of the scope. */
static struct note_rename narrow(struct change_log *log, struct note_rename rename)
{
    struct bytes key = log->scope.key;
    if (log->scope.kind == HISTORY_EVERYTHING)
        return rename;
    if (rename.is_exchange && history_is_within(key, rename.from))
        rename = (struct note_rename){.from = rename.to, .to = rename.from, .is_exchange = true};
    struct bytes rest = history_is_within(key, rename.to)     ? bytes_skip(key, rename.to.size)
                        : history_is_within(key, rename.from) ? bytes_skip(key, rename.from.size)
                                                              : BYTES_EMPTY;
    rename.from = join(&log->changes.arena, rename.from, rest);
    rename.to = join(&log->changes.arena, rename.to, rest);
    return rename;
}

static enum err_code note_rename(struct change_log *log, struct note_rename rename, struct err *err)
{
    rename = narrow(log, rename);
    bool has_target = history_scope_contains(&log->scope, rename.to);
    if (rename.is_link || !(has_target || history_scope_contains(&log->scope, rename.from)))
        return ERR_OK;
    const struct file_change *target = find_change(log, rename.to);
    if (!rename.is_exchange && target && target->kind == CHANGE_MODIFIED &&
        !target->difference.is_directory)
        return note_replacement(log, &rename, err);
    return note_move(log, &rename, err);
}

/* ---- saves that move the old file away ---- */

/* Finds the previous change of the file at key, if it belongs to the same save as the entry. Sets
 * ret->revision to 0 otherwise. */
static enum err_code find_previous_step(struct change_log *log, struct bytes key,
                                        struct log_entry *ret, struct err *err)
{
    struct arena *arena = &log->changes.arena;
    const struct history_prior *prior = find_prior(log, key);
    struct history_result result = {0};
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope = {HISTORY_FILE, key},
                                  .serializable = true,
                                  .revision = log->entry.revision - 1,
                                  .limit = 1,
                                  .want_notes = true};
    enum err_code code = prior ? ERR_OK : client_query_history(log->client, &query, &result, err);
    const struct history_point *point = prior ? &prior->change : result.points;
    *ret = (struct log_entry){0};
    if (point && point->revision && is_same_save(log, point->time) &&
        note_decode(arena_copy(arena, point->note), arena, &ret->note) &&
        bytes_equal(ret->note.host, log->entry.note.host))
        ret->revision = point->revision;
    return code;
}

/* Returns the rename that made a backup, if step consists of one. */
static const struct note_rename *backup_of(const struct log_entry *step)
{
    const struct note_rename *rename = step->note.renames;
    bool is_backup = step->revision && step->note.rename_count == 1 && !rename->is_link &&
                     !rename->is_exchange && temp_name_may_be_backup(rename->to, rename->from);
    return is_backup ? rename : NULL;
}

/* Handles a file that has appeared at key, after step has removed an earlier one. If step has
 * renamed that to a backup ("mv f f~"), the entry becomes a modification relative to the state
 * before step, and the log stays with the name key. */
static enum err_code note_rewrite(struct change_log *log, struct bytes key,
                                  const struct log_entry *step, struct err *err)
{
    const struct note_rename *backup = backup_of(step);
    struct history_difference difference;
    if (step->note.rename_count == 0)
        log->was_renamed = false; /* "rm f; mv f.new f" replaces f */
    if (!backup || !bytes_equal(backup->from, key) ||
        bytes_equal(backup->to, log->changes.items[0].from))
        return ERR_OK;
    log->was_renamed = false;
    enum err_code code = compare_file(log, key, step->revision - 1, &difference, err);
    if (code != ERR_OK || !difference.before.exists)
        return code;
    struct bytes source = log->changes.items[0].from;
    struct kv_item item = {0};
    log->changes.count = 0;
    change_list_add(&log->changes, &difference, step->revision - 1, log->entry.revision);
    if (!history_scope_contains(&log->scope, backup->to))
        add_temporary(log, backup->to, step->revision); /* otherwise note_cleanup decides */
    if (source.size && temp_name_may_be_draft(source, key))
        code = read_creation(log, source, &item, err);
    if (item.create_revision && is_same_save(log, item.create_time))
        add_temporary(log, source, item.create_revision);
    return code;
}

/* Handles the deletion of key. It is the last step of a save, and is hidden, if step has made key
 * as a backup without overwriting a file, and the file that it backs up exists again. */
static enum err_code note_cleanup(struct change_log *log, struct bytes key,
                                  const struct log_entry *step, struct err *err)
{
    const struct note_rename *backup = backup_of(step);
    bool is_rewritten = false, has_overwritten = false;
    if (!backup || !bytes_equal(backup->to, key) ||
        !history_scope_contains(&log->scope, backup->from))
        return ERR_OK;
    enum err_code code =
        reader_exists(log->client, (struct history_scope){HISTORY_FILE, backup->from},
                      log->entry.revision, &is_rewritten, err);
    if (code == ERR_OK && is_rewritten)
        code = reader_exists(log->client, (struct history_scope){HISTORY_FILE, key},
                             step->revision - 1, &has_overwritten, err);
    if (code != ERR_OK || !is_rewritten || has_overwritten)
        return code;
    log->changes.count = 0;
    add_temporary(log, key, step->revision);
    return ERR_OK;
}

/* Checks whether the entry is a later step of a save. Only a revision in which one file appears or
 * disappears can be one, and not that of a restore, undo or publish (note.action). */
static enum err_code note_save(struct change_log *log, struct err *err)
{
    if (log->changes.count != 1 || log->entry.note.action || log->entry.revision - 1 <= log->floor)
        return ERR_OK;
    struct file_change change = log->changes.items[0];
    struct bytes key = change.difference.key;
    struct log_entry step;
    if (change.difference.is_directory || change.kind == CHANGE_MODIFIED ||
        change.kind == CHANGE_EXCHANGED || !history_scope_contains(&log->scope, key))
        return ERR_OK;
    enum err_code code = find_previous_step(log, key, &step, err);
    if (code != ERR_OK || !step.revision)
        return code;
    return change.kind == CHANGE_DELETED ? note_cleanup(log, key, &step, err)
                                         : note_rewrite(log, key, &step, err);
}

/* ---- revisions ---- */

/* Returns the traits of the revisions that a filtered log must read. A creation or deletion by any
 * author may end a save, and so hide the earlier steps of that save. */
static unsigned needed_traits(const struct log_filter *filter)
{
    if (filter->only_deletions)
        return HISTORY_DELETES;
    return filter->author ? HISTORY_CREATES | HISTORY_DELETES : 0;
}

/* Returns true if the filter rejects entry, and its changes affect no other entry. */
static bool is_filtered_out(const struct change_log *log, const struct log_entry *entry,
                            unsigned absent_traits)
{
    unsigned needed = needed_traits(&log->filter);
    if (!needed || absent_traits != needed || entry->note.rename_count)
        return false;
    return log->filter.only_deletions ||
           !describe_author_matches(entry->has_note ? &entry->note : NULL, log->filter.author);
}

static enum err_code read_page(struct change_log *log, struct err *err)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope = log->scope,
                                  .serializable = log->next != 0,
                                  .revision = log->next,
                                  .limit = log->page_size,
                                  .tested_traits = needed_traits(&log->filter),
                                  .want_notes = true,
                                  .want_published_moves = true};
    enum err_code code = client_query_history(log->client, &query, &result, err);
    if (code != ERR_OK)
        return code;
    arena_clear(&log->page);
    log->points = ARENA_NEW_ARRAY(&log->page, struct history_point, result.count + 1);
    for (size_t i = 0; i < result.count; i++) {
        log->points[i] = result.points[i];
        log->points[i].note = arena_copy(&log->page, result.points[i].note);
    }
    log->point_count = result.count;
    log->position = 0;
    log->next = result.next;
    /* The root has no earlier name, so the revisions after until do not matter. */
    while (!log->scope.key.size && log->position < result.count &&
           result.points[log->position].revision > log->until)
        log->position++;
    if (!log->scope.key.size && log->next > log->until)
        log->next = log->until;
    log->is_last_page = log->next <= log->since || log->next <= result.floor;
    log->floor = result.floor;
    log->floor_time = result.floor_time;
    if (log->page_size < HISTORY_PAGE_MAX)
        log->page_size *= 2;
    return ERR_OK;
}

/* Discards the rest of the page, and continues below revision with the earlier name. */
static void follow_rename(struct change_log *log, kv_rev revision)
{
    log->entry.revision = revision;
    if (!log->newest_rename)
        log->newest_rename = revision;
    set_name(log, buf_bytes(&log->earlier_key), revision - 1);
    log->next = revision - 1;
    log->is_last_page = log->next <= log->since || log->next <= log->floor;
    log->point_count = log->position = 0;
    log->page_size = PAGE_FIRST;
}

/* Returns the entry of point, without changes. Its note lives in arena. */
static struct log_entry entry_of(const struct history_point *point, struct arena *arena)
{
    struct log_entry entry = {.revision = point->revision, .time = point->time};
    entry.has_note = point->note.size && note_decode(point->note, arena, &entry.note);
    if (!entry.has_note)
        entry.note = (struct note){0};
    return entry;
}

/* Returns true if a rename of note leads onto the scope, or onto a folder above it. */
static bool may_rename_scope(struct change_log *log, const struct note *note)
{
    for (size_t i = 0; i < note->rename_count && log->scope.kind != HISTORY_EVERYTHING; i++)
        if (bytes_equal(narrow(log, note->renames[i]).to, log->scope.key))
            return true;
    return false;
}

/* Returns true if the changes of a further point of the page will probably be read. */
static bool will_compare(struct change_log *log, const struct history_point *point)
{
    struct log_entry entry = entry_of(point, &log->changes.arena);
    if (point->revision <= log->since || entry.note.author.role == AUTHOR_FINISHING)
        return false;
    if (log->step.revision) /* the caller reads steps */
        return may_rename_scope(log, &entry.note);
    return (point->revision <= log->until || entry.note.rename_count) &&
           !is_filtered_out(log, &entry, point->absent_traits);
}

/* Compares the entry and the next points of the page, unless that was done before. */
static enum err_code compare_ahead(struct change_log *log, struct err *err)
{
    struct read_ahead *ahead = &log->ahead;
    const kv_rev *revision = &log->entry.revision;
    enum err_code code = ERR_OK;
    if (read_ahead_is_due(ahead, log->scope, *revision)) {
        size_t room = read_ahead_begin(ahead, log->scope) - 1;
        read_ahead_add(ahead, revision, 1);
        for (size_t i = log->position; i < log->point_count && room; i++)
            if (will_compare(log, &log->points[i])) {
                read_ahead_add(ahead, &log->points[i].revision, 1);
                room--;
            }
        code = read_ahead_send(ahead, log->client, true, err);
    }
    log->is_compared = !code && read_ahead_take(ahead, log->scope, revision, 1, &log->changes);
    return code;
}

static enum err_code read_changes(struct change_log *log, struct err *err)
{
    struct log_entry *entry = &log->entry;
    struct comparison comparison = {log->scope, entry->revision - 1, entry->revision,
                                    .is_known = true};
    bool reads_all = !log->skims || entry->note.rename_count;
    enum err_code code = compare_ahead(log, err);
    if (code != ERR_OK || log->is_compared)
        return code;
    do
        code = reader_compare_page(log->client, &comparison, &log->changes, err);
    while (code == ERR_OK && !comparison.is_done && reads_all);
    entry->is_cut = !comparison.is_done;
    comparison_release(&comparison);
    return code;
}

static void begin_entry(struct change_log *log, const struct history_point *point)
{
    change_list_clear(&log->changes);
    log->entry = entry_of(point, &log->changes.arena);
    log->absent_traits = point->absent_traits;
}

/* Fills in the changes of the entry. A revision after until is not reported, but its renames are
 * still followed, to find the name that the scope had at until. */
static enum err_code read_entry(struct change_log *log, struct err *err)
{
    struct log_entry *entry = &log->entry;
    if (entry->revision > log->until && entry->note.rename_count == 0)
        return ERR_OK;
    log->was_renamed = false;
    enum err_code code = read_changes(log, err);
    for (size_t i = entry->note.rename_count; i > 0 && code == ERR_OK; i--)
        code = note_rename(log, entry->note.renames[i - 1], err);
    remove_temporaries(log);
    if (code == ERR_OK && entry->has_note)
        code = note_save(log, err);
    if (code != ERR_OK)
        return code;
    if (log->was_renamed)
        follow_rename(log, entry->revision);
    entry->expected = read_ahead_rest(&log->ahead, &entry->expected_count);
    entry->changes = log->changes.items;
    entry->change_count = entry->revision > log->until ? 0 : log->changes.count;
    return ERR_OK;
}

/* Every rename writes the record of a folder, or the key of a file. */
enum err_code change_log_find_unrenamed(struct change_log *log, kv_rev *ret, struct err *err)
{
    const struct log_step *step = &log->step;
    struct kv_item own = {.mod_revision = 1};
    enum err_code code = ERR_OK;
    if (step->scope.key.size)
        code = read_key(log, KV_DIR_PREFIX, step->scope.key, step->revision, &own, err);
    if (!code && !own.mod_revision)
        code = read_key(log, "", step->scope.key, step->revision, &own, err);
    *ret = own.mod_revision ? own.mod_revision : step->revision;
    if (*ret <= log->floor)
        *ret = log->floor + 1;
    return code;
}

/* ---- folders that were renamed while the scope did not exist ---- */

/* Follows the rename that has created folder, if there is one before the last entry. */
static enum err_code follow_folder(struct change_log *log, struct bytes folder, struct err *err)
{
    struct kv_item record, stored;
    struct note note;
    /* Look at the folder as it was before the last entry, but not later than named_at. Before the
     * first entry, position is 0, which reads the newest revision. */
    kv_rev position = log->entry.revision ? log->entry.revision - 1 : 0;
    if (position ? position > log->named_at : log->named_at < INT64_MAX)
        position = log->named_at;
    enum err_code code = read_key(log, KV_DIR_PREFIX, folder, position, &record, err);
    kv_rev created = record.create_revision;
    if (code != ERR_OK || created <= log->since || created <= log->floor)
        return code;
    code = read_key(log, KV_NOTE_KEY, BYTES_EMPTY, created, &stored, err);
    if (stored.mod_revision != created || !note_decode(stored.value, &log->changes.arena, &note))
        return code;
    for (size_t i = 0; i < note.rename_count && log->is_complete; i++) {
        if (!history_is_within(folder, note.renames[i].to))
            continue;
        buf_assign(&log->earlier_key, narrow(log, note.renames[i]).from);
        follow_rename(log, created);
        log->is_complete = false;
    }
    return ERR_OK;
}

/* Runs when the current name has no earlier revisions. The scope may still have some below an
 * earlier name of a folder above it, so this tries those folders, the nearest first. */
static enum err_code follow_folders(struct change_log *log, struct err *err)
{
    enum err_code code = ERR_OK;
    struct bytes folder = log->scope.key;
    log->is_complete = true;
    while (code == ERR_OK && log->is_complete && (folder = history_parent_of(folder).key).size)
        code = follow_folder(log, folder, err);
    return code;
}

static enum err_code begin_next(struct change_log *log, bool *ret_is_found, struct err *err)
{
    enum err_code code = ERR_OK;
    while (code == ERR_OK && log->position == log->point_count &&
           !(log->is_last_page && log->is_complete))
        code = log->is_last_page ? follow_folders(log, err) : read_page(log, err);
    *ret_is_found = code == ERR_OK && log->position < log->point_count &&
                    log->points[log->position].revision > log->since;
    if (*ret_is_found)
        begin_entry(log, &log->points[log->position++]);
    return code;
}

/* Begins the entry of the next revision. Sets *ret_is_found to false at the end. */
static enum err_code advance(struct change_log *log, bool *ret_is_found, struct err *err)
{
    enum err_code code;
    do
        code = begin_next(log, ret_is_found, err);
    while (*ret_is_found && log->entry.note.author.role == AUTHOR_FINISHING);
    return code;
}

enum err_code change_log_next(struct change_log *log, const struct log_entry **ret, struct err *err)
{
    enum err_code code;
    bool is_found;
    do {
        code = advance(log, &is_found, err);
        if (is_found && is_filtered_out(log, &log->entry, log->absent_traits))
            break;
        if (is_found)
            code = read_entry(log, err);
    } while (code == ERR_OK && is_found && log->entry.change_count == 0);
    if (code == ERR_OK)
        *ret = is_found ? &log->entry : NULL;
    return code;
}

/* ---- steps ---- */

static bool is_onto_scope(const struct log_step *step, const struct note_rename *rename)
{
    return step->scope.kind != HISTORY_EVERYTHING && bytes_equal(rename->to, step->scope.key);
}

/* Makes a step of the entry. Its changes are read only if a rename leads onto the scope, because
 * they decide whether the log follows that rename or it is a save. */
static enum err_code read_step(struct change_log *log, struct err *err)
{
    const struct log_entry *entry = &log->entry;
    struct log_step *step = &log->step;
    size_t count = entry->note.rename_count;
    struct note_rename *renames = ARENA_NEW_ARRAY(&log->changes.arena, struct note_rename, count);
    *step = (struct log_step){.revision = entry->revision,
                              .time = entry->time,
                              .note = entry->note,
                              .has_note = entry->has_note,
                              .scope = log->scope,
                              .all_renames = entry->note.renames,
                              .all_rename_count = count,
                              .may_delete = count || !(log->absent_traits & HISTORY_DELETES)};
    for (size_t i = 0; i < count; i++)
        renames[i] = narrow(log, entry->note.renames[i]);
    bool may_follow = entry->revision <= log->named_at && may_rename_scope(log, &entry->note);
    const struct name *name = log->name;
    enum err_code code = may_follow ? read_entry(log, err) : ERR_OK;
    if (log->name != name)
        step->earlier_name = log->name->key;
    /* Keep only the moves: no links, no exchanges, and no rename onto the scope that the log has
     * not followed, as that of a save. */
    step->note.renames = renames;
    step->note.rename_count = 0;
    for (size_t i = 0; i < count; i++)
        if (!renames[i].is_link && !renames[i].is_exchange &&
            (log->name != name || !is_onto_scope(step, &renames[i])))
            renames[step->note.rename_count++] = renames[i];
    return code;
}

enum err_code change_log_next_step(struct change_log *log, const struct log_step **ret,
                                   struct err *err)
{
    enum err_code code;
    bool is_found;
    do {
        code = advance(log, &is_found, err);
        if (is_found)
            code = read_step(log, err);
    } while (code == ERR_OK && is_found && log->step.revision > log->until);
    if (code == ERR_OK)
        *ret = is_found ? &log->step : NULL;
    return code;
}

enum err_code change_log_find_omitted(const struct change_log *log, struct history_scope scope,
                                      kv_rev *ret_until, struct err *err)
{
    kv_rev renamed = change_log_renamed(log);
    struct history_result result;
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope = scope,
                                  .serializable = true,
                                  .revision = renamed - 1,
                                  .limit = 1};
    *ret_until = 0;
    if (!renamed)
        return ERR_OK;
    enum err_code code = client_query_history(log->client, &query, &result, err);
    kv_rev last = code == ERR_OK && result.count ? result.points[0].revision : 0;
    bool exists = false;
    if (last && (code = reader_exists(log->client, scope, last, &exists, err)) == ERR_OK)
        *ret_until = exists ? renamed : last;
    return code == ERR_COMPACTED ? ERR_OK : code;
}
