#include "cluster/fleet/publish_guard.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/fleet/report_table.h"
#include "proto/feed.h"
#include "proto/history_edit.h"
#include "proto/pieces.h"
#include "proto/rollout_actions.h"
#include "proto/rollout_pause.h"
#include "proto/status.h"

#define ID_DIGITS 12 /* as in "host list" */
#define HIDDEN_TEXT "(hidden: it may concern files outside the prefix of the credential)"

static enum err_code refuse(struct err *err)
{
    return err_set(err, ERR_DENIED,
                   "a publishing credential may only publish, wait and read the status of its "
                   "prefix");
}

/* Sets *ret to the rest of key if that begins with prefix. */
static bool strip(struct bytes key, const char *prefix, struct bytes *ret)
{
    if (!bytes_starts_with(key, bytes_of_text(prefix)))
        return false;
    *ret = bytes_skip(key, strlen(prefix));
    return true;
}

/* Moves the content of buf into the guard's arena. */
static struct bytes keep(const struct publish_guard *guard, struct buf *buf)
{
    struct bytes kept = arena_copy(guard->arena, buf_bytes(buf));
    buf_release(buf);
    return kept;
}

static struct kv_range range_of_prefix(const struct publish_guard *guard, struct bytes prefix)
{
    struct buf end = {0};
    kv_prefix_end(&end, prefix);
    return (struct kv_range){.key = prefix, .range_end = keep(guard, &end)};
}

/* ---- requests ---- */

static enum err_code admit_file(struct publish_guard *guard, const struct kv_range *range,
                                struct err *err)
{
    struct bytes key = range->key;
    bool is_directory = !strip(key, KV_META_PREFIX, &key) && strip(key, KV_DIR_PREFIX, &key);
    if (!publisher_covers(guard->publisher, key, is_directory))
        return publisher_refuse_key(guard->publisher, key, err);
    guard->access = GUARD_FILE;
    guard->main.range.keys_only = range->keys_only;
    guard->main.range.want_lists = range->want_lists;
    return ERR_OK;
}

/* Every key between two that begin with the prefix does so too. None of them is a system key,
 * because a valid prefix ends in '/' and lies outside that range. */
static enum err_code admit_files(struct publish_guard *guard, const struct kv_range *range,
                                 struct err *err)
{
    if (!publisher_covers(guard->publisher, range->key, false) ||
        !publisher_covers(guard->publisher, range->range_end, false))
        return refuse(err);
    CHECK(guard->publisher->prefix.size && feed_prefix_is_valid(guard->publisher->prefix));
    guard->access = GUARD_FILE;
    guard->main.range.range_end = range->range_end;
    guard->main.range.any_total = true;
    guard->main.range.size_max = PUBLISH_GUARD_RANGE_BYTES;
    return ERR_OK;
}

/* A chunk has no path. It may be read if the subject, a file in the prefix, uses it at that
 * revision, which publish_guard_take_subject checks. */
static enum err_code admit_piece(struct publish_guard *guard, const struct socket_request *request,
                                 struct err *err)
{
    const struct kv_range *range = &request->range;
    if (range->range_end.size || !range->revision ||
        !publisher_covers(guard->publisher, request->subject, false))
        return refuse(err);
    guard->access = GUARD_PIECE;
    guard->subject = (struct kv_request){.kind = KV_RANGE, .range = guard->main.range};
    guard->subject.range.key = request->subject;
    guard->subject.range.want_lists = true;
    return ERR_OK;
}

/* Locks may only be counted: all of them, or those of the subject. filter_range reduces the count
 * to 0 or 1. */
static enum err_code admit_locks(struct publish_guard *guard, const struct socket_request *request,
                                 struct err *err)
{
    if (!request->range.count_only)
        return refuse(err);
    guard->access = GUARD_ANY_LOCK;
    guard->main.range = range_of_prefix(guard, BYTES_LITERAL(KV_LOCK_PREFIX));
    guard->main.range.count_only = true;
    if (bytes_equal(request->range.key, BYTES_LITERAL(KV_LOCK_PREFIX)))
        return ERR_OK;
    guard->access = GUARD_LOCKS;
    guard->subject =
        (struct kv_request){.kind = KV_LOOKUP, .lookup = kv_lookup_of(request->subject)};
    return publisher_covers(guard->publisher, request->subject, false) ? ERR_OK : refuse(err);
}

static bool is_within(const struct publish_guard *guard, const struct kv_range *range,
                      const char *prefix)
{
    struct kv_range all = range_of_prefix(guard, bytes_of_text(prefix));
    return bytes_starts_with(range->key, all.key) &&
           (!range->range_end.size || bytes_starts_with(range->range_end, all.key) ||
            bytes_equal(range->range_end, all.range_end));
}

/* Only the named fields are copied, so that no other option of a range has an effect. */
static enum err_code admit_range(struct publish_guard *guard, const struct socket_request *request,
                                 struct err *err)
{
    const struct kv_range *range = &request->range;
    guard->main.kind = KV_RANGE;
    guard->main.range = (struct kv_range){
        .key = range->key, .revision = range->revision, .serializable = range->serializable};
    if (piece_is_key(range->key))
        return admit_piece(guard, request, err);
    if (is_within(guard, range, KV_LOCK_PREFIX))
        return admit_locks(guard, request, err);
    if (!is_within(guard, range, FLEET_HOST_PREFIX) &&
        !is_within(guard, range, FLEET_MOUNT_PREFIX) && !is_within(guard, range, ROLLOUT_PREFIX))
        return range->range_end.size ? admit_files(guard, range, err)
                                     : admit_file(guard, range, err);
    struct bytes folder;
    /* The record of an unrelated folder is refused instead of filtered out, because an empty result
     * would read as "no policy". */
    if (!range->range_end.size && strip(range->key, ROLLOUT_RECORD_PREFIX, &folder) &&
        !publisher_overlaps(guard->publisher, folder))
        return publisher_refuse_key(guard->publisher, folder, err);
    guard->access = GUARD_RECORDS;
    guard->main.range.range_end = range->range_end;
    return ERR_OK;
}

static enum err_code admit_paths(const struct publish_guard *guard, struct bytes edits,
                                 struct err *err)
{
    struct cursor paths = cursor_of(edits);
    struct history_edit path;
    while (history_edit_next(&paths, &path))
        if (!publisher_covers(guard->publisher, path.key, false))
            return publisher_refuse_key(guard->publisher, path.key, err);
    return paths.failed ? refuse(err) : ERR_OK;
}

/* A log of a wider folder is narrowed to the prefix instead of refused. A wait requests one for a
 * host that mounts more than the prefix, and then concerns only the changes of the prefix. */
static enum err_code admit_query(struct publish_guard *guard, const struct history_query *query,
                                 struct err *err)
{
    struct history_scope own = history_scope_of_directory(guard->publisher->prefix);
    guard->access = GUARD_HISTORY;
    guard->query = *query;
    guard->main.kind = KV_HISTORY_QUERY;
    guard->main.query = &guard->query;
    if (query->kind == HISTORY_CONTENTS || query->kind == HISTORY_LOCKS)
        return admit_paths(guard, query->edits, err);
    if (query->want_notes ||
        (query->kind != HISTORY_TIMES && query->kind != HISTORY_LOG && query->kind != HISTORY_DIFF))
        return refuse(err);
    if (query->kind == HISTORY_TIMES ||
        (query->kind == HISTORY_LOG && history_scope_contains(&query->scope, own.key)))
        guard->query.scope = own;
    if (!publisher_covers_scope(guard->publisher, &guard->query.scope))
        return publisher_refuse_key(guard->publisher, query->scope.key, err);
    return ERR_OK;
}

static enum err_code admit_write(struct publish_guard *guard,
                                 const struct publish_request *published, struct err *err)
{
    const struct socket_request *request = &published->request;
    struct kv_request *main = &guard->main;
    enum err_code code = publisher_check_write(guard->publisher, err);
    if (code)
        return code;
    guard->access = GUARD_STAGING;
    main->publisher.id = publisher_id(guard->publisher->hash);
    if (request->kind == SOCKET_HISTORY_CHANGE) {
        guard->access = GUARD_CHANGE;
        main->kind = KV_HISTORY_CHANGE;
        main->change = &request->change;
        main->publisher.token = published->token;
        return ERR_OK;
    }
    if (request->kind == SOCKET_LEASE) {
        main->lease = (struct kv_lease){
            .id = request->lease.id, .ttl_s = request->lease.ttl_s, .owner = main->publisher.id};
        main->kind = request->lease_use == SOCKET_LEASE_RENEW ? KV_LEASE_KEEP_ALIVE
                     : request->lease.ttl_s                   ? KV_LEASE_GRANT
                                                              : KV_LEASE_REVOKE;
        return request->lease_use == SOCKET_LEASE_REPACK ? refuse(err) : ERR_OK;
    }
    /* Only plain puts of chunks are admitted. Other transactions cannot be left to apply, because a
     * member reads the store for them before apply sees them. */
    main->kind = KV_TXN;
    main->txn = request->txn;
    bool is_staging = !main->txn.compare_count && !main->txn.failure_count;
    for (size_t i = 0; i < main->txn.success_count; i++)
        is_staging = is_staging && main->txn.success[i].kind == KV_OP_PUT &&
                     piece_is_key(main->txn.success[i].put.key);
    return is_staging ? ERR_OK : refuse(err);
}

enum err_code publish_guard_admit(struct publish_guard *guard,
                                  const struct publish_request *published, struct err *err)
{
    const struct socket_request *request = &published->request;
    switch (request->kind) {
    case SOCKET_RANGE:
        return admit_range(guard, request, err);
    case SOCKET_HISTORY_QUERY:
        return admit_query(guard, &request->query, err);
    case SOCKET_TXN:
    case SOCKET_LEASE:
    case SOCKET_HISTORY_CHANGE:
        return admit_write(guard, published, err);
    case SOCKET_STATUS:
        guard->access = GUARD_STATUS;
        return ERR_OK;
    case SOCKET_MEMBER:
        guard->access = GUARD_REPORTS;
        guard->main.kind = KV_RANGE;
        guard->main.range = range_of_prefix(guard, BYTES_LITERAL(FLEET_HOST_PREFIX));
        return request->member.action == SOCKET_MEMBER_REPORTS ? ERR_OK : refuse(err);
    default:
        return refuse(err);
    }
}

/* ---- chunks and locks ---- */

static struct piece_cursor subject_extents(const struct publish_guard *guard)
{
    const struct kv_range_result *file = &guard->subject.result.range;
    bool has_list = file->count && file->items[0].is_in_pieces;
    return (struct piece_cursor){.list = cursor_of(has_list ? file->items[0].value : BYTES_EMPTY)};
}

/* Finds the next extent of the subject that lies in the requested piece. */
static bool next_use(const struct publish_guard *guard, struct piece_cursor *cursor,
                     struct piece_extent *ret)
{
    uint64_t id = piece_id_of_key(guard->main.range.key);
    while (id && piece_cursor_next(cursor, ret))
        if (ret->id == id)
            return true;
    return false;
}

enum err_code publish_guard_take_subject(struct publish_guard *guard, uint64_t origin,
                                         struct err *err)
{
    if (guard->access == GUARD_PIECE) {
        struct piece_cursor cursor = subject_extents(guard);
        return next_use(guard, &cursor, &(struct piece_extent){0}) ? ERR_OK : refuse(err);
    }
    const struct kv_lookup *lookup = &guard->subject.lookup;
    const struct kv_name *file = &guard->subject.name;
    struct bytes key = bytes_of(lookup->directory.data, lookup->directory.size + lookup->name.size);
    struct meta meta;
    bool has_meta = meta_decode(file->meta, guard->arena, &meta) == ERR_OK;
    uint64_t file_id = meta_file_id(origin, key, file->create_revision, has_meta ? &meta : NULL);
    guard->main.range = kv_range_of_locks(file_id, guard->arena);
    guard->main.range.count_only = true;
    return ERR_OK;
}

/* Zeroes the bytes of piece that the subject does not use. Files share pieces, so those bytes may
 * belong to a file outside the prefix. */
static void blank_unused(const struct publish_guard *guard, struct kv_item *piece)
{
    struct piece_cursor cursor = subject_extents(guard);
    struct piece_extent extent;
    size_t size = piece->value.size;
    uint8_t *shown = memset(arena_alloc(guard->arena, size + 1), 0, size);
    while (next_use(guard, &cursor, &extent))
        if (extent.offset < size && extent.size <= size - extent.offset)
            memcpy(shown + extent.offset, piece->value.data + extent.offset, extent.size);
    piece->value = bytes_of(shown, size);
}

/* ---- records ---- */

static bool is_inside(const struct publisher *publisher, struct bytes prefix)
{
    return bytes_starts_with(prefix, publisher->prefix);
}

static void hide(char *text, size_t size)
{
    if (text[0])
        (void)snprintf(text, size, HIDDEN_TEXT);
}

static bool decode_own_host(const struct publish_guard *guard, const struct kv_item *item,
                            struct fleet_host *ret)
{
    return fleet_host_decode(item, ret) && publisher_overlaps(guard->publisher, ret->prefix);
}

bool publish_guard_has_hidden(const struct fleet_host *shown)
{
    char id[MEMBER_KEY_TEXT_SIZE];
    member_key_format(&shown->id, id);
    return strlen(shown->name) == ID_DIGITS && strncmp(shown->name, id, ID_DIGITS) == 0;
}

static struct bytes reduce_host(const struct publish_guard *guard, const struct fleet_host *host)
{
    /* With the group, these are all fields by which roster_view_host decides whom to await. */
    struct fleet_host shown = {.prefix = host->prefix,
                               .enrolled = host->enrolled,
                               .seen = host->seen,
                               .is_ephemeral = host->is_ephemeral,
                               .is_one_shot = host->is_one_shot,
                               .stop = host->stop};
    struct buf value = {0};
    char id[MEMBER_KEY_TEXT_SIZE];
    member_key_format(&host->id, id);
    if (is_inside(guard->publisher, host->prefix))
        memcpy(shown.name, host->name, sizeof shown.name);
    else
        (void)snprintf(shown.name, sizeof shown.name, "%.*s", ID_DIGITS, id);
    memcpy(shown.group, host->group, sizeof shown.group);
    /* A sync client of an unrelated folder is as harmless as a mount, and that folder is secret. */
    bool is_related = publisher_overlaps(guard->publisher, fleet_host_source(host));
    shown.role = is_related ? host->role : (struct fleet_role){.kind = FLEET_KIND_MOUNT};
    fleet_host_encode(&shown, &value);
    return keep(guard, &value);
}

static struct bytes reduce_folders(const struct publish_guard *guard, struct bytes list)
{
    struct cursor cursor = cursor_of(list);
    struct buf value = {0};
    struct bytes folder;
    while (rollout_folders_next(&cursor, &folder))
        if (publisher_overlaps(guard->publisher, folder))
            rollout_folders_append(folder, &value);
    return keep(guard, &value);
}

/* A pause above the prefix is shown with its reason, because it stops the credential too. */
static bool reduce_list(const struct publish_guard *guard,
                        void (*keep_overlapping)(struct bytes, struct bytes, struct buf *),
                        struct kv_item *item)
{
    struct buf value = {0};
    keep_overlapping(item->value, guard->publisher->prefix, &value);
    item->value = keep(guard, &value);
    item->size = item->value.size;
    return item->size > 0;
}

/* Returns true if all hosts that a rollout of folder has counted lie within the prefix. */
static bool has_only_own_hosts(const struct publish_guard *guard, struct bytes folder,
                               uint32_t outer_size)
{
    return folder.size >= guard->publisher->prefix.size + outer_size;
}

static struct bytes reduce_rollout(const struct publish_guard *guard, struct bytes folder,
                                   struct rollout_record *record)
{
    struct rollout_progress *progress = &record->progress;
    struct buf value = {0};
    if (!has_only_own_hosts(guard, folder, progress->outer_size)) {
        hide(record->cause, sizeof record->cause);
        hide(progress->failed_hosts, sizeof progress->failed_hosts);
        hide(progress->late_hosts, sizeof progress->late_hosts);
        hide(progress->excused_hosts, sizeof progress->excused_hosts);
    }
    for (size_t i = 0; i < record->result_count; i++)
        if (!has_only_own_hosts(guard, folder, record->results[i].outer_size))
            hide(record->results[i].cause, sizeof record->results[i].cause);
    if (!has_only_own_hosts(guard, folder, record->untested.outer_size))
        hide(record->untested.cause, sizeof record->untested.cause);
    if (!has_only_own_hosts(guard, folder, record->losses.outer_size))
        hide(record->losses.lost_hosts, sizeof record->losses.lost_hosts);
    rollout_record_encode(record, &value);
    return keep(guard, &value);
}

/* Returns false if the publisher may see nothing of item. */
static bool reduce_record(const struct publish_guard *guard, struct kv_item *item)
{
    struct fleet_host host;
    struct fleet_mount mount;
    struct rollout_record record;
    struct bytes folder;
    if (bytes_starts_with(item->key, BYTES_LITERAL(FLEET_MOUNT_PREFIX)))
        return fleet_mount_decode(item->value, &mount) &&
               publisher_overlaps(guard->publisher, mount.prefix);
    if (strip(item->key, ROLLOUT_CHANGED_PREFIX, &folder))
        return publisher_overlaps(guard->publisher, folder);
    if (strip(item->key, ROLLOUT_ADMITTED_PREFIX, &folder) ||
        strip(item->key, ROLLOUT_GUARD_PREFIX, &folder))
        return is_inside(guard->publisher, folder);
    if (bytes_equal(item->key, BYTES_LITERAL(ROLLOUT_PAUSED_KEY)))
        return reduce_list(guard, rollout_pauses_keep_overlapping, item);
    if (bytes_equal(item->key, BYTES_LITERAL(ROLLOUT_ACTIONS_KEY)))
        return reduce_list(guard, rollout_actions_keep_overlapping, item);
    if (bytes_equal(item->key, BYTES_LITERAL(ROLLOUT_FOLDERS_KEY)))
        item->value = reduce_folders(guard, item->value);
    else if (strip(item->key, ROLLOUT_RECORD_PREFIX, &folder) &&
             publisher_overlaps(guard->publisher, folder) &&
             rollout_record_decode(item->value, &record))
        item->value = reduce_rollout(guard, folder, &record);
    else if (decode_own_host(guard, item, &host))
        item->value = reduce_host(guard, &host);
    else
        return false;
    item->size = item->value.size;
    return true;
}

/* ---- responses ---- */

static void filter_range(const struct publish_guard *guard, struct kv_range_result *range)
{
    struct kv_item *items = ARENA_NEW_ARRAY(guard->arena, struct kv_item, range->count);
    size_t count = 0;
    for (size_t i = 0; i < range->count; i++) {
        items[count] = range->items[i];
        if (guard->access == GUARD_PIECE)
            blank_unused(guard, &items[count]);
        count += guard->access != GUARD_RECORDS || reduce_record(guard, &items[count]);
    }
    bool is_of_locks = guard->access == GUARD_LOCKS || guard->access == GUARD_ANY_LOCK;
    *range = (struct kv_range_result){.items = items,
                                      .count = count,
                                      .more = guard->access == GUARD_FILE && range->more,
                                      .total = is_of_locks ? range->total > 0 : (int64_t)count};
}

/* The scope of a folder also includes a file with the folder's name. That file is outside the
 * prefix, and is removed here. */
static void filter_differences(const struct publish_guard *guard, struct history_result *result)
{
    const struct history_difference *all = result->differences;
    size_t count = result->count;
    result->differences = ARENA_NEW_ARRAY(guard->arena, struct history_difference, count);
    result->count = 0;
    for (size_t i = 0; i < count; i++)
        if (publisher_covers(guard->publisher, all[i].key, all[i].is_directory))
            result->differences[result->count++] = all[i];
}

void publish_guard_filter(struct publish_guard *guard, struct socket_response *ret)
{
    const struct kv_request *main = &guard->main;
    CHECK(guard->access != GUARD_STATUS && guard->access != GUARD_REPORTS);
    ret->revision = main->revision;
    if (main->kind == KV_HISTORY_QUERY) {
        ret->history = *main->history;
        if (guard->query.kind == HISTORY_DIFF)
            filter_differences(guard, &ret->history);
    } else if (main->kind == KV_RANGE) {
        ret->result = main->result;
        filter_range(guard, &ret->result.range);
    } else if (main->kind == KV_TXN || main->kind == KV_HISTORY_CHANGE) {
        ret->result = main->result;
    }
}

void publish_guard_status(const struct publish_guard *guard, const struct kv_status *status,
                          struct socket_response *ret)
{
    ret->report = status_report_new(guard->arena);
    const struct status_writer to = {.report = ret->report};
    status_write_number(&to, STATUS_LEVEL, status->level);
    status_write_limits(&to, status);
}

/* ---- reports ---- */

struct listed_host {
    struct member_key id;
    bool is_inside;
};

static int compare_ids(const void *left, const void *right)
{
    return memcmp(left, right, sizeof(struct member_key));
}

void publish_guard_list_hosts(const struct publish_guard *guard, struct buf *ret)
{
    const struct kv_range_result *records = &guard->main.result.range;
    struct fleet_host host;
    buf_clear(ret);
    for (size_t i = 0; i < records->count; i++) {
        if (!decode_own_host(guard, &records->items[i], &host))
            continue;
        struct listed_host listed = {host.id, is_inside(guard->publisher, host.prefix)};
        buf_append(ret, bytes_of(&listed, sizeof listed));
    }
    if (ret->size)
        qsort(ret->data, ret->size / sizeof(struct listed_host), sizeof(struct listed_host),
              compare_ids);
}

struct audience {
    const struct publisher *publisher;
    struct bytes hosts;
};

static const struct listed_host *find_listed(struct bytes hosts, struct bytes id)
{
    size_t size = sizeof(struct listed_host);
    if (id.size != sizeof(struct member_key) || !hosts.size)
        return NULL;
    return bsearch(id.data, hosts.data, hosts.size / size, size, compare_ids);
}

static bool reduce_report(void *context, struct bytes id, struct bytes prefix,
                          struct report_entry *entry)
{
    const struct audience *audience = context;
    const struct listed_host *host = find_listed(audience->hosts, id);
    struct host_report *report = &entry->report;
    if (id.size ? !host : !publisher_overlaps(audience->publisher, prefix))
        return false;
    entry->address[0] = '\0';
    if (host ? host->is_inside : is_inside(audience->publisher, prefix))
        return true;
    hide(report->hook.message, sizeof report->hook.message);
    hide(report->rejection.message, sizeof report->rejection.message);
    hide(report->problem, sizeof report->problem);
    host_warnings_hide(&report->warnings);
    return true;
}

void publish_guard_filter_reports(const struct publish_guard *guard, struct bytes hosts,
                                  struct bytes page, struct buf *ret)
{
    report_page_filter(page, reduce_report, &(struct audience){guard->publisher, hosts}, ret);
}
