/* An update passes through these stages:
 *
 *     [BARRIER] -> PROGRESS -> SCAN or READ -> IDLE
 *
 * BARRIER waits until the kv is current. PROGRESS asks the watches up to which revision they have
 * reported. At that revision, SCAN reads all keys in pages, and READ only the changed ones, one by
 * one. Both pass each key to take_key, which enters it in the ledger. */
#include "fs/hook/tracker.h"

#include "proto/base/hash.h"
#include "proto/feed.h"
#include "proto/meta.h"

#define SCAN_PAGE_KEYS 32 /* with values of up to REQUEST_SIZE_MAX */

/* The three ranges of keys that are watched: the records (attributes) of files, the contents of
 * files, and the records of folders. A record is read before its file, because it says whether the
 * content is unfinished, and so whether that may enter the ledger. */
enum { SPAN_RECORDS, SPAN_FILES, SPAN_FOLDERS, SPAN_COUNT };

struct span {
    struct hook_tracker *tracker;
    struct buf key, end;
    struct kv_watch watch;
    bool is_watched;
    kv_rev progress; /* 0: it is awaited */
};

struct change {
    struct hash_link by_key;
    struct list link;
    kv_rev revision;      /* the newest */
    uint64_t fingerprint; /* of its first event */
    bool has_varied;      /* a later event had another one */
    bool may_be_read;     /* a command has ended since the change, and may have read it */
    size_t size;
    uint8_t key[];
};

/* A file whose record has the mark of an unfinished file. The ledger gets neither of its keys. */
struct withheld {
    struct list link;
    struct buf record_key;
    uint64_t record_fingerprint;
    kv_rev value;     /* the mod revision of the unfinished content; 0: the mark is gone */
    bool may_be_read; /* a command may have read the unfinished content */
};

enum stage { STAGE_IDLE, STAGE_BARRIER, STAGE_PROGRESS, STAGE_SCAN, STAGE_READ };

struct hook_tracker {
    struct tracker_options options;
    struct span spans[SPAN_COUNT];
    struct hash_table changes;
    struct list unread, noted; /* the changes of this update, and those of the next */
    struct list withheld;
    bool needs_scan, is_freed;

    enum stage stage;
    bool only_confirms, is_lost;
    kv_rev revision;
    struct kv_request request;
    bool is_requesting;
    size_t span;    /* that is scanned */
    struct buf key; /* of the request */
};

/* ---- unfinished files ---- */

static bool is_record(struct bytes key)
{
    return bytes_starts_with(key, BYTES_LITERAL(KV_META_PREFIX));
}

static struct bytes file_of(struct bytes key)
{
    return is_record(key) ? bytes_skip(key, strlen(KV_META_PREFIX)) : key;
}

static struct withheld *find_withheld(const struct hook_tracker *tracker, struct bytes key)
{
    LIST_FOR_EACH(link, &tracker->withheld) {
        struct withheld *file = container_of(link, struct withheld, link);
        if (bytes_equal(file_of(buf_bytes(&file->record_key)), file_of(key)))
            return file;
    }
    return NULL;
}

static struct withheld *add_withheld(struct hook_tracker *tracker, struct bytes record_key)
{
    struct withheld *file = mem_xzalloc(sizeof *file);
    buf_assign(&file->record_key, record_key);
    list_push_back(&tracker->withheld, &file->link);
    return file;
}

static void drop_withheld(struct withheld *file)
{
    list_remove(&file->link);
    buf_release(&file->record_key);
    free(file);
}

static void drop_all_withheld(struct hook_tracker *tracker)
{
    LIST_FOR_EACH_SAFE(link, &tracker->withheld)
        drop_withheld(container_of(link, struct withheld, link));
}

/* ---- changes ---- */

static struct bytes key_of(const struct change *change)
{
    return bytes_of(change->key, change->size);
}

/* Returns 0 if the key might as well not exist. The lowest bit is set for any other key, so that no
 * hash is mistaken for that 0. */
static uint64_t fingerprint_of(const struct kv_item *item)
{
    struct buf room = {0};
    struct bytes reduced;
    bool exists = feed_reduce_value(item->key, item->value, &room, &reduced);
    uint64_t fingerprint = exists ? hash_bytes(0, reduced) | 1 : 0;
    buf_release(&room);
    return fingerprint;
}

/* An event has no large value, so each version of one counts as different. */
static uint64_t fingerprint_of_event(const struct kv_event *event)
{
    if (event->kind == KV_EVENT_DELETE)
        return 0;
    return event->item.size > REQUEST_SIZE_MAX ? (uint64_t)event->item.mod_revision
                                               : fingerprint_of(&event->item);
}

/* Returns the change of key. A new one has revision 0. */
static struct change *change_of(struct hook_tracker *tracker, struct bytes key)
{
    uint64_t hash = hash_bytes(0, key);
    HASH_TABLE_FOR_HASH(link, &tracker->changes, hash) {
        struct change *change = container_of(link, struct change, by_key);
        if (bytes_equal(key_of(change), key))
            return change;
    }
    struct change *change = mem_xzalloc(sizeof *change + key.size);
    change->size = key.size;
    memcpy(change->key, key.data, key.size);
    hash_table_insert(&tracker->changes, &change->by_key, hash);
    list_push_back(&tracker->noted, &change->link);
    return change;
}

static void note_change(struct hook_tracker *tracker, const struct kv_event *event)
{
    struct change *change = change_of(tracker, event->item.key);
    uint64_t fingerprint = fingerprint_of_event(event);
    if (!change->revision)
        change->fingerprint = fingerprint;
    change->revision = event->item.mod_revision;
    change->has_varied |= fingerprint != change->fingerprint;
}

/* Makes change the last one that this update reads. */
static void queue_change(struct hook_tracker *tracker, struct change *change)
{
    list_remove(&change->link);
    list_push_back(&tracker->unread, &change->link);
}

/* Makes this update read all noted changes, with the records before the contents. */
static void queue_noted(struct hook_tracker *tracker)
{
    LIST_FOR_EACH_SAFE(link, &tracker->noted)
        if (is_record(key_of(container_of(link, struct change, link))))
            queue_change(tracker, container_of(link, struct change, link));
    list_splice_back(&tracker->unread, &tracker->noted);
}

/* Forgets the first unread change, unless its key has changed again after revision. */
static void pass_change(struct hook_tracker *tracker, kv_rev revision)
{
    struct list *link = list_pop_front(&tracker->unread);
    struct change *change = container_of(link, struct change, link);
    /* A key that has gone from A to B and back to A has its old fingerprint, but a command may have
     * read B, so the key is forced to be pending. If all its events had the same fingerprint, the
     * ledger finds any difference by itself. For a withheld file, release_file decides later. */
    struct withheld *file = find_withheld(tracker, key_of(change));
    if (file)
        file->may_be_read |= change->may_be_read;
    else if (change->may_be_read && change->has_varied && !tracker->is_freed)
        ledger_force(tracker->options.ledger, key_of(change));
    change->may_be_read = false;
    if (change->revision > revision) {
        list_push_back(&tracker->noted, link);
        return;
    }
    hash_table_remove(&tracker->changes, &change->by_key);
    free(change);
}

static void pass_changes(struct hook_tracker *tracker, kv_rev revision)
{
    list_splice_back(&tracker->unread, &tracker->noted);
    while (!list_is_empty(&tracker->unread))
        pass_change(tracker, revision);
}

void tracker_note_reader(struct hook_tracker *tracker)
{
    LIST_FOR_EACH(link, &tracker->noted)
        container_of(link, struct change, link)->may_be_read = true;
    LIST_FOR_EACH(link, &tracker->withheld)
        container_of(link, struct withheld, link)->may_be_read = true;
}

bool tracker_has_changes(const struct hook_tracker *tracker)
{
    return tracker->needs_scan || tracker->changes.count;
}

/* ---- life ---- */

static void free_if_idle(struct hook_tracker *tracker)
{
    for (size_t i = 0; i < SPAN_COUNT; i++)
        if (tracker->spans[i].is_watched)
            return;
    if (tracker->is_requesting)
        return;
    pass_changes(tracker, INT64_MAX);
    drop_all_withheld(tracker);
    hash_table_release(&tracker->changes);
    for (size_t i = 0; i < SPAN_COUNT; i++) {
        buf_release(&tracker->spans[i].key);
        buf_release(&tracker->spans[i].end);
    }
    kv_request_release(&tracker->request);
    buf_release(&tracker->key);
    free(tracker);
}

void tracker_free(struct hook_tracker *tracker)
{
    tracker->is_freed = true;
    for (size_t i = 0; i < SPAN_COUNT; i++)
        kv_unwatch(tracker->options.kv, &tracker->spans[i].watch);
    kv_cancel(tracker->options.kv, &tracker->request);
    free_if_idle(tracker);
}

/* Sets the range of a span to the keys that begin with head and the prefix. */
static void span_init(struct hook_tracker *tracker, size_t index, const char *head)
{
    struct span *span = &tracker->spans[index];
    span->tracker = tracker;
    buf_append(&span->key, bytes_of_text(head));
    buf_append(&span->key, tracker->options.prefix);
    kv_prefix_end(&span->end, buf_bytes(&span->key));
    if (index == SPAN_FOLDERS && tracker->options.prefix.size)
        span->key.size--; /* the root's record has no final '/' */
    if (!span->key.size)
        buf_append_u8(&span->key, 0);
}

struct hook_tracker *tracker_new(const struct tracker_options *options)
{
    struct hook_tracker *tracker = mem_xzalloc(sizeof *tracker);
    tracker->options = *options;
    tracker->needs_scan = true;
    list_init(&tracker->unread);
    list_init(&tracker->noted);
    list_init(&tracker->withheld);
    span_init(tracker, SPAN_FILES, "");
    span_init(tracker, SPAN_RECORDS, KV_META_PREFIX);
    span_init(tracker, SPAN_FOLDERS, KV_DIR_PREFIX);
    return tracker;
}

/* ---- reading ---- */

static void on_response(struct kv_request *request, enum err_code code);

static void end_update(struct hook_tracker *tracker, kv_rev revision)
{
    list_splice_back(&tracker->noted, &tracker->unread);
    kv_request_release(&tracker->request);
    tracker->stage = STAGE_IDLE;
    tracker->options.updated(tracker->options.context, revision);
}

/* Requests the range from tracker->key to end, or that one key if end is empty. any_total saves
 * counting the keys beyond the page. With want_lists, a large file arrives as its list of chunks,
 * so that its content need not be read. */
static void submit(struct hook_tracker *tracker, enum kv_kind kind, struct bytes end)
{
    kv_request_release(&tracker->request);
    tracker->request = (struct kv_request){.kind = kind, .privileged = true, .done = on_response};
    tracker->request.range = (struct kv_range){.key = buf_bytes(&tracker->key),
                                               .range_end = end,
                                               .limit = SCAN_PAGE_KEYS,
                                               .revision = tracker->revision,
                                               .serializable = true,
                                               .any_total = true,
                                               .want_lists = true};
    tracker->is_requesting = true;
    kv_submit(tracker->options.kv, &tracker->request);
}

/* Enters an existing key in the ledger. Release 0.3 has computed fingerprints from the revision and
 * the whole value. Such a one is converted first, so that an upgrade does not look like a
 * change. */
static void record(struct hook_tracker *tracker, const struct kv_item *item)
{
    uint64_t fingerprint = fingerprint_of(item);
    ledger_translate(tracker->options.ledger, item->key,
                     hash_bytes((uint64_t)item->mod_revision, item->value) | 1, fingerprint);
    ledger_set(tracker->options.ledger, item->key, fingerprint);
}

/* Keeps the record of a withheld file aside. item is NULL if the record was deleted. */
static void withhold_record(struct hook_tracker *tracker, struct withheld *file,
                            const struct kv_item *item)
{
    file->value = item ? meta_unfinished_value(item->value, item->mod_revision) : 0;
    file->record_fingerprint = item ? fingerprint_of(item) : 0;
    /* Finishing a file may change only its record, so the content is read too. A scan reaches the
     * content anyway. */
    if (tracker->stage == STAGE_READ)
        queue_change(tracker, change_of(tracker, file_of(buf_bytes(&file->record_key))));
}

/* Ends the withholding of file, and enters its record. If a command has run meanwhile, it may have
 * read unfinished content that the ledger has never seen. So the file becomes pending even if its
 * fingerprint is as before. */
static void release_file(struct hook_tracker *tracker, struct withheld *file)
{
    struct bytes record_key = buf_bytes(&file->record_key);
    ledger_set(tracker->options.ledger, record_key, file->record_fingerprint);
    if (file->may_be_read)
        ledger_force(tracker->options.ledger, file_of(record_key));
    drop_withheld(file);
}

/* Enters key in the ledger, unless its file is unfinished. item is NULL if key does not exist.
 *   - A record with the mark of an unfinished file begins the withholding of that file.
 *   - The record of a withheld file is kept aside until its content has been read.
 *   - Content that still has the marked revision is unfinished, and stays withheld.
 *   - Any other content of a withheld file, or its deletion, releases the file with its record.
 *   - The key of any other file or folder is entered at once. */
static void take_key(struct hook_tracker *tracker, struct bytes key, const struct kv_item *item)
{
    struct withheld *file = find_withheld(tracker, key);
    if (!file && item && is_record(key) && meta_unfinished_value(item->value, item->mod_revision))
        file = add_withheld(tracker, key);
    /* The ledger may have an earlier, finished version of the file. Without ledger_keep, the end of
     * a scan would take the key for deleted. */
    if (file)
        ledger_keep(tracker->options.ledger, key);
    if (file && is_record(key)) {
        withhold_record(tracker, file, item);
        return;
    }
    if (file && item && item->mod_revision == file->value)
        return;
    if (file)
        release_file(tracker, file);
    if (item)
        record(tracker, item);
    else
        ledger_set(tracker->options.ledger, key, 0);
}

static void read_next(struct hook_tracker *tracker)
{
    if (list_is_empty(&tracker->unread)) {
        end_update(tracker, tracker->revision);
        return;
    }
    buf_assign(&tracker->key, key_of(container_of(tracker->unread.next, struct change, link)));
    submit(tracker, KV_RANGE, BYTES_EMPTY);
}

static void on_read(struct hook_tracker *tracker, const struct kv_range_result *range)
{
    take_key(tracker, buf_bytes(&tracker->key), range->count ? range->items : NULL);
    pass_change(tracker, tracker->revision);
    read_next(tracker);
}

static void scan_span(struct hook_tracker *tracker, size_t index)
{
    tracker->span = index;
    if (index < SPAN_COUNT) {
        buf_assign(&tracker->key, buf_bytes(&tracker->spans[index].key));
        submit(tracker, KV_RANGE, buf_bytes(&tracker->spans[index].end));
        return;
    }
    ledger_end_scan(tracker->options.ledger);
    pass_changes(tracker, tracker->revision);
    tracker->needs_scan = false;
    end_update(tracker, tracker->revision);
}

static void on_scanned(struct hook_tracker *tracker, const struct kv_range_result *range)
{
    for (size_t i = 0; i < range->count; i++)
        if (feed_covers(tracker->options.prefix, range->items[i].key))
            take_key(tracker, range->items[i].key, &range->items[i]);
    if (!range->more || !range->count) {
        scan_span(tracker, tracker->span + 1);
        return;
    }
    buf_assign(&tracker->key, range->items[range->count - 1].key);
    buf_append_u8(&tracker->key, 0);
    submit(tracker, KV_RANGE, buf_bytes(&tracker->spans[tracker->span].end));
}

/* ---- watching ---- */

static struct span *span_of(struct kv_watch *watch)
{
    return container_of(watch, struct span, watch);
}

static void on_created(struct kv_watch *watch, kv_rev revision)
{
    (void)watch, (void)revision;
}

static void on_events(struct kv_watch *watch, const struct kv_event *const *events, size_t count,
                      kv_rev revision)
{
    struct hook_tracker *tracker = span_of(watch)->tracker;
    bool has_change = false;
    (void)revision;
    for (size_t i = 0; i < count; i++) {
        if (!feed_covers(tracker->options.prefix, events[i]->item.key))
            continue;
        note_change(tracker, events[i]);
        has_change = true;
    }
    if (has_change)
        tracker->options.changed(tracker->options.context, false);
}

/* Reads at the revision up to which all watches have reported. */
static void on_progress(struct kv_watch *watch, kv_rev revision)
{
    struct hook_tracker *tracker = span_of(watch)->tracker;
    if (tracker->stage != STAGE_PROGRESS)
        return;
    span_of(watch)->progress = revision;
    for (size_t i = 0; i < SPAN_COUNT; i++)
        if (tracker->spans[i].progress < revision)
            revision = tracker->spans[i].progress;
    if (!revision)
        return;
    tracker->revision = revision;
    if (tracker->only_confirms) {
        end_update(tracker, tracker_has_changes(tracker) ? 0 : revision);
    } else if (tracker->needs_scan) {
        tracker->stage = STAGE_SCAN;
        drop_all_withheld(tracker);
        ledger_begin_scan(tracker->options.ledger);
        scan_span(tracker, SPAN_RECORDS);
    } else {
        tracker->stage = STAGE_READ;
        queue_noted(tracker);
        read_next(tracker);
    }
}

/* The other watches end too, so that all three belong to one history. */
static void on_ended(struct kv_watch *watch, enum err_code code, kv_rev compact_revision)
{
    struct hook_tracker *tracker = span_of(watch)->tracker;
    (void)code, (void)compact_revision;
    span_of(watch)->is_watched = false;
    if (tracker->is_freed) {
        free_if_idle(tracker);
        return;
    }
    for (size_t i = 0; i < SPAN_COUNT; i++)
        kv_unwatch(tracker->options.kv, &tracker->spans[i].watch);
    pass_changes(tracker, INT64_MAX);
    tracker->needs_scan = tracker->is_lost = true;
    tracker->options.changed(tracker->options.context, true);
    if (tracker->stage == STAGE_PROGRESS)
        end_update(tracker, 0);
}

static void request_progress(struct hook_tracker *tracker)
{
    tracker->stage = STAGE_PROGRESS;
    for (size_t i = 0; i < SPAN_COUNT; i++) {
        struct span *span = &tracker->spans[i];
        if (!span->is_watched) {
            span->watch = (struct kv_watch){.key = buf_bytes(&span->key),
                                            .range_end = buf_bytes(&span->end),
                                            .privileged = true,
                                            .created = on_created,
                                            .events = on_events,
                                            .progress = on_progress,
                                            .ended = on_ended};
            span->is_watched = true;
            kv_watch(tracker->options.kv, &span->watch);
        }
        span->progress = 0;
        kv_watch_progress(tracker->options.kv, &span->watch);
    }
}

/* ---- updates ---- */

/* The update fails if a watch has ended meanwhile, if the kv is closing, or if a request has
 * failed. As an exception, a mount without strict reads continues after a failed barrier, with the
 * state that it has locally. */
static void on_response(struct kv_request *request, enum err_code code)
{
    struct hook_tracker *tracker = container_of(request, struct hook_tracker, request);
    bool is_barrier = tracker->stage == STAGE_BARRIER;
    tracker->is_requesting = false;
    if (tracker->is_freed)
        free_if_idle(tracker);
    else if (tracker->is_lost || code == ERR_CLOSING ||
             (code && (!is_barrier || tracker->options.is_strict)))
        end_update(tracker, 0);
    else if (is_barrier)
        request_progress(tracker);
    else if (tracker->stage == STAGE_SCAN)
        on_scanned(tracker, &request->result.range);
    else
        on_read(tracker, &request->result.range);
}

/* A member that has restarted may be behind its ledger, so a scan always tries a barrier first. */
void tracker_update(struct hook_tracker *tracker)
{
    CHECK(tracker->stage == STAGE_IDLE);
    tracker->only_confirms = !tracker_has_changes(tracker);
    tracker->is_lost = false;
    if (tracker->needs_scan || (tracker->options.is_strict && !tracker->only_confirms)) {
        tracker->stage = STAGE_BARRIER;
        submit(tracker, KV_CURRENT, BYTES_EMPTY);
    } else {
        request_progress(tracker);
    }
}
