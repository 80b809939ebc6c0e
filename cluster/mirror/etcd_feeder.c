/* A connection goes through these steps:
 *
 *     Status, Range     etcd's release, cluster id and newest revision
 *     Range ..          compares the copy with etcd at the copy's revision. If that is compacted,
 *                       or there is no copy, it reads a seed
 *     Watch             the changes
 *     Range, repeated   the *check*: it reads the newest revision, the *target*, which is reported
 *                       as PROGRESS once the watch has reached it
 *
 * The comparison finds a restored etcd that has already passed the copy's revision again.
 *
 * Revisions outside the prefix have no events, so the watch may never reach the target by itself. A
 * progress notification *bridges* them, but older releases of etcd may send it ahead of events, and
 * etcd's gRPC proxy ignores the request for it. Then the feeder *proves* instead that the prefix is
 * unchanged: no key is newer than the copy, and the number of keys is the same.
 */
#include "cluster/mirror/etcd_feeder.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/fleet/expiry_list.h"
#include "cluster/import/pager.h"
#include "cluster/mirror/etcd_link.h"
#include "cluster/mirror/etcd_messages.h"
#include "cluster/mirror/feeder.h"
#include "cluster/mirror/host_identity.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/feed.h"
#include "proto/pieces.h"

/* ---- a source that has gone back ---- */

/* Remembers that etcd has lost revisions of a copy, in the file "etcd-rollback" of the data folder.
 * The file names the copy by its cluster and its time of adoption, so it does not apply to the copy
 * that an adoption makes. Blocking. */

struct etcd_rollback {
    uint64_t cluster_id; /* 0: there was none */
    kv_time adopted;
};

#define FILE_NAME "etcd-rollback"

static struct etcd_rollback etcd_rollback_read(const char *data_path)
{
    char *path = mem_xformat("%s/" FILE_NAME, data_path), line[64] = "", *rest;
    FILE *file = fopen(path, "re");
    free(path);
    if (file && !fgets(line, sizeof line, file))
        line[0] = '\0';
    if (file)
        fclose(file);
    uint64_t cluster_id = strtoull(line, &rest, 16);
    return (struct etcd_rollback){cluster_id, strtoll(rest, NULL, 10)};
}

/* Errors: IO, NO_SPACE. */
static enum err_code etcd_rollback_write(const char *data_path, struct etcd_rollback rollback,
                                         struct err *err)
{
    int folder = open(data_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW;
    int fd = folder < 0 ? -1 : openat(folder, FILE_NAME, flags, 0600);
    enum err_code code = ERR_OK;
    if (fd < 0 ||
        dprintf(fd, "%" PRIx64 " %" PRId64 "\n", rollback.cluster_id, rollback.adopted) < 0 ||
        fsync(fd) != 0 || fsync(folder) != 0)
        code = err_set_errno(err, errno, "cannot write \"%s/" FILE_NAME "\"", data_path);
    if (fd >= 0)
        close(fd);
    if (folder >= 0)
        close(folder);
    return code;
}

/* ---- items of a feed ---- */

/* Turns etcd's keys into items of the feed, and passes them to a mirror. Loop thread only. */

/* Set daemon and prefix, which are borrowed, and zero the rest. */
struct etcd_items {
    const struct feeder_context *daemon;
    struct bytes prefix;

    struct buf message;
    kv_time time; /* of the seed or revision */
    bool has_warned;
};

static bool is_mirrored(struct bytes prefix, struct bytes key)
{
    return key.size <= KEY_SIZE_MAX && bytes_starts_with(key, prefix) &&
           !bytes_starts_with(key, BYTES_LITERAL(KV_SYSTEM_PREFIX));
}

/* Passes on what was added. Nothing needs to be released afterwards. */
static void etcd_items_flush(struct etcd_items *items)
{
    mirror_receive(items->daemon->mirror, buf_bytes(&items->message));
    buf_release(&items->message);
}

static void etcd_items_add(struct etcd_items *items, const struct feed_item *item)
{
    feed_item_encode(item, &items->message);
    if (items->message.size >= FEED_MESSAGE_BYTES)
        etcd_items_flush(items);
}

/* kind: FEED_SEED or FEED_BEGIN. */
static void etcd_items_begin(struct etcd_items *items, enum feed_kind kind, kv_rev revision)
{
    items->time = clock_wall_ns(clock_system());
    etcd_items_add(items, &(struct feed_item){.kind = kind, .point = {revision, items->time}});
}

/* The ids of the pieces depend only on the version, so they are the same if that comes again. */
static void add_pieces(struct etcd_items *items, const struct kv_item *item, struct buf *ret_list)
{
    uint64_t seed = hash_bytes((uint64_t)item->mod_revision, item->key), last_id = 0;
    for (struct bytes rest = item->value; rest.size; rest = bytes_skip(rest, PIECE_SIZE)) {
        /* "| 1" avoids the id 0, which stands for zeros that are not stored. */
        struct piece_extent extent = {.id = hash_u64(seed + rest.size) | 1,
                                      .size = rest.size < PIECE_SIZE ? rest.size : PIECE_SIZE};
        etcd_items_add(items, &(struct feed_item){.kind = FEED_PIECE,
                                                  .piece_id = extent.id,
                                                  .value = bytes_of(rest.data, extent.size)});
        piece_list_append(ret_list, &last_id, &extent);
    }
}

static void add_put(struct etcd_items *items, const struct kv_item *item)
{
    struct buf list = {0};
    if (item->value.size > FILE_SIZE_WHOLE)
        add_pieces(items, item, &list);
    etcd_items_add(items,
                   &(struct feed_item){.kind = FEED_PUT,
                                       .key = item->key,
                                       .value = list.size ? buf_bytes(&list) : item->value,
                                       .value_kind = list.size ? FEED_VALUE_LIST : FEED_VALUE_BYTES,
                                       .version = item->version,
                                       .point = {item->mod_revision, items->time},
                                       .created = {item->create_revision, items->time}});
    buf_release(&list);
}

/* Skips a key that a mirror cannot hold: one of the system range, or a very long one. */
static void etcd_items_add_change(struct etcd_items *items, enum kv_event_kind kind,
                                  const struct kv_item *item)
{
    if (!is_mirrored(items->prefix, item->key)) {
        if (!items->has_warned)
            items->daemon->say(items->daemon->context, LOG_LEVEL_WARNING,
                               "the copy omits keys of etcd that are longer than 16 KiB, or begin "
                               "with \"" KV_SYSTEM_PREFIX "\"");
        items->has_warned = true;
    } else if (kind == KV_EVENT_PUT) {
        add_put(items, item);
    } else {
        etcd_items_add(
            items, &(struct feed_item){.kind = FEED_DELETE, .key = item->key, .is_ordinary = true});
    }
}

/* Returns a hash of range, which is equal for etcd's keys and for a mirror's copy of them.
 * A range of a mirror omits large values, so only their size counts. */
static uint64_t etcd_items_digest(struct bytes prefix, const struct kv_range_result *range)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < range->count; i++) {
        const struct kv_item *item = &range->items[i];
        if (!is_mirrored(prefix, item->key))
            continue;
        digest = hash_bytes(hash_u64(digest + (uint64_t)item->mod_revision), item->key);
        digest = hash_bytes(digest + item->size,
                            item->size > FILE_SIZE_WHOLE ? BYTES_EMPTY : item->value);
    }
    return digest;
}

/* ---- the feeder ---- */

#define QUIET_MS 20 /* after events, before the rest of the way to a target is bridged */
#define BRIDGE_AGAIN_MS 500
#define BRIDGE_ATTEMPTS_MAX 60  /* without a response of the watch */
#define PROGRESS_REQUESTS_MAX 2 /* without a notification, before proofs are used too */
#define RESTARTS_MAX 10         /* in a row, because of compactions */
#define PROOF_PAUSE_MAX_MS                                                                         \
    4000 /* a proof costs etcd a read of all values: 1 ms of pause for each */
/* A format for err_set_path. It names the data folder, by which a stopped client is found too. */
#define ADOPT_ADVICE "; the copy stays until \"concordfs host adopt %s\" accepts etcd's state"
#define ROLLBACK_TEXT "has lost revisions that this host has seen"

struct etcd_feeder;
typedef void page_handler(struct etcd_feeder *etcd, const struct etcd_page *page);

/* A read of the copy. It may outlive the connection and the feeder: then etcd is NULL. */
struct prefix_comparison {
    struct kv_request request;
    struct etcd_feeder *etcd;
    struct buf key, end;
    uint64_t digest;
};

/* The state of one connection. */
struct etcd_session {
    bool has_reliable_progress, is_watching, is_paused;
    page_handler *on_page; /* of the range that is requested; NULL: none is */
    size_t page_size;
    struct feed_position position;
    struct range_pager pager;
    struct prefix_comparison *comparison;

    kv_rev newest;    /* at the start */
    kv_rev delivered; /* the mirror was given everything up to here */
    kv_rev open;      /* the revision that has begun; 0: none */
    kv_rev proved;    /* events up to here are skipped */

    uint64_t barrier_wanted, barrier_checked;
    kv_rev floor;  /* delivered, when the check was sent */
    kv_rev target; /* its result; 0: it was reported */
    int bridge_attempts;
    int progress_requests; /* since the last notification; at most PROGRESS_REQUESTS_MAX */
    kv_rev counted;        /* at this revision the prefix has count keys */
    int64_t count;
};

struct etcd_feeder {
    struct feeder feeder;
    struct mirror_feeder intake;
    struct feeder_context daemon;
    struct etcd_feeder_options options;
    struct etcd_link link;
    struct etcd_items items;
    struct buf key, end; /* of the prefix */
    struct etcd_rollback rollback;
    bool needs_seed;   /* the copy has missed events */
    int restart_count; /* because of compactions, since the last PROGRESS */
    struct etcd_session session;
};

static struct etcd_feeder *of_link(void *link)
{
    return container_of(link, struct etcd_feeder, link);
}

static void fail(struct etcd_feeder *etcd, enum err_code code, const char *text)
{
    struct err why;
    err_set(&why, code, "%s", text);
    grpc_link_fail(etcd->link.grpc, &why, NULL);
}

static void fail_until_adopted(struct etcd_feeder *etcd, const char *reason)
{
    struct err why;
    err_set_path(&why, ERR_CONFLICT, "%s" ADOPT_ADVICE, reason, etcd->daemon.data_path);
    grpc_link_fail(etcd->link.grpc, &why, NULL);
}

/* A compaction that overtakes the start of a connection is no failure of etcd, so the feeder begins
 * again at the newest revision. Only one that does so every time is reported. */
static void on_compacted(struct etcd_feeder *etcd)
{
    if (grpc_link_state(etcd->link.grpc) == GRPC_LINK_ESTABLISHED) {
        fail(etcd, ERR_COMPACTED, "it has compacted changes before it sent them");
    } else if (etcd->restart_count < RESTARTS_MAX) {
        etcd->restart_count++;
        etcd_link_restart(&etcd->link);
    } else {
        fail(etcd, ERR_COMPACTED,
             "it is compacted faster than the prefix can be read; let it keep more history");
    }
}

static bool was_rolled_back(const struct etcd_feeder *etcd)
{
    struct mirror_state state;
    mirror_state_get(etcd->daemon.mirror, &state);
    return state.has_copy && state.source.cluster_id == etcd->rollback.cluster_id &&
           state.source.adopted == etcd->rollback.adopted;
}

static void fail_for_rollback(struct etcd_feeder *etcd)
{
    const struct feed_position *position = &etcd->session.position;
    struct etcd_rollback rollback = {position->cluster_id, position->adopted};
    struct err err;
    if (!was_rolled_back(etcd) &&
        etcd_rollback_write(etcd->daemon.data_path, rollback, &err) != ERR_OK)
        etcd->daemon.say(etcd->daemon.context, LOG_LEVEL_WARNING, err.text);
    etcd->rollback = rollback;
    fail_until_adopted(etcd, "it " ROLLBACK_TEXT);
}

/* A call of the link may end the session, so it comes last in each step. */
static void request_range(struct etcd_feeder *etcd, struct kv_range range, page_handler *on_page)
{
    struct buf request = {0};
    etcd_encode_range(&range, &request);
    etcd->session.on_page = on_page;
    etcd_link_request(&etcd->link, ETCD_RANGE_PATH, &request);
}

/* A linearizable read that any role for the prefix permits. */
static void request_newest(struct etcd_feeder *etcd, page_handler *on_page)
{
    request_range(etcd, (struct kv_range){.key = buf_bytes(&etcd->key), .count_only = true},
                  on_page);
}

static struct kv_range prefix_at(const struct etcd_feeder *etcd, kv_rev revision)
{
    return (struct kv_range){
        .key = buf_bytes(&etcd->key), .range_end = buf_bytes(&etcd->end), .revision = revision};
}

/* ---- progress ---- */

static void on_checked(struct etcd_feeder *etcd, const struct etcd_page *page);

static void check(struct etcd_feeder *etcd)
{
    etcd->session.floor = etcd->session.delivered;
    etcd->session.barrier_checked = etcd->session.barrier_wanted;
    request_newest(etcd, on_checked);
}

/* Returns false if the watch has not reached the target. */
static bool try_report(struct etcd_feeder *etcd)
{
    struct etcd_session *session = &etcd->session;
    if (session->open || session->delivered < session->target)
        return false;
    etcd_items_add(&etcd->items,
                   &(struct feed_item){.kind = FEED_PROGRESS,
                                       .point = {session->delivered, clock_wall_ns(clock_system())},
                                       .barrier = session->barrier_checked});
    int64_t pause_ms = session->proved == session->target ? session->count : 0;
    pause_ms = FEED_PROGRESS_MS + (pause_ms < PROOF_PAUSE_MAX_MS ? pause_ms : PROOF_PAUSE_MAX_MS);
    session->target = 0;
    session->bridge_attempts = 0;
    etcd->restart_count = 0;
    grpc_link_establish(etcd->link.grpc);
    grpc_link_set_alarm(etcd->link.grpc, session->barrier_wanted != session->barrier_checked
                                             ? 0
                                             : (uint64_t)pause_ms);
    return true;
}

/* The proof holds if nothing was delivered since the keys were counted, no key is newer, and none
 * is missing. Otherwise the watch brings the events, or bridge tries again. */
static void on_proof(struct etcd_feeder *etcd, const struct etcd_page *page)
{
    struct etcd_session *session = &etcd->session;
    if (!session->target || session->open || session->counted != session->delivered ||
        page->range.count || page->range.total != session->count)
        return;
    session->delivered = session->proved = session->counted = session->target;
    try_report(etcd);
}

static void request_proof(struct etcd_feeder *etcd)
{
    struct kv_range range = prefix_at(etcd, etcd->session.target);
    range.min_mod_revision = etcd->session.counted + 1;
    range.keys_only = true;
    range.limit = 1;
    request_range(etcd, range, on_proof);
}

static void on_counted(struct etcd_feeder *etcd, const struct etcd_page *page)
{
    etcd->session.count = page->range.total;
    if (etcd->session.target)
        request_proof(etcd);
}

static void prove(struct etcd_feeder *etcd)
{
    struct etcd_session *session = &etcd->session;
    struct kv_range range = prefix_at(etcd, session->delivered);
    if (session->counted == session->delivered) {
        request_proof(etcd);
        return;
    }
    session->counted = session->delivered;
    range.count_only = true;
    request_range(etcd, range, on_counted);
}

static void request_progress(struct etcd_feeder *etcd)
{
    struct buf request = {0};
    if (etcd->session.progress_requests < PROGRESS_REQUESTS_MAX)
        etcd->session.progress_requests++;
    etcd_encode_progress_request(&request);
    grpc_link_send(etcd->link.grpc, buf_bytes(&request));
    buf_release(&request);
}

/* Tries to reach the target without events. Progress is requested even beside proofs, because a
 * watch that was only catching up responds again later. */
static void bridge(struct etcd_feeder *etcd)
{
    struct etcd_session *session = &etcd->session;
    bool needs_proof =
        !session->has_reliable_progress || session->progress_requests == PROGRESS_REQUESTS_MAX;
    grpc_link_set_alarm(etcd->link.grpc, BRIDGE_AGAIN_MS);
    if (++session->bridge_attempts > BRIDGE_ATTEMPTS_MAX) {
        fail(etcd, ERR_NO_LEADER, "its watch delivers nothing");
        return;
    }
    if (session->has_reliable_progress)
        request_progress(etcd);
    if (needs_proof && grpc_link_is_connected(etcd->link.grpc))
        prove(etcd);
}

static void on_checked(struct etcd_feeder *etcd, const struct etcd_page *page)
{
    etcd->session.target = page->newest;
    if (page->newest < etcd->session.floor)
        fail_for_rollback(etcd);
    else if (!try_report(etcd))
        bridge(etcd);
}

static void on_alarm(void *context)
{
    struct etcd_feeder *etcd = of_link(context);
    struct etcd_session *session = &etcd->session;
    if (session->on_page || session->is_paused)
        grpc_link_set_alarm(etcd->link.grpc, QUIET_MS);
    else if (!session->is_watching)
        fail(etcd, ERR_NO_LEADER, "it does not create the watch");
    else if (session->target)
        bridge(etcd);
    else
        check(etcd);
}

/* ---- the watch ---- */

static void start_watch(struct etcd_feeder *etcd)
{
    struct buf request = {0};
    etcd_encode_watch(buf_bytes(&etcd->key), buf_bytes(&etcd->end), etcd->session.delivered + 1,
                      &request);
    grpc_link_set_alarm(etcd->link.grpc, (uint64_t)BRIDGE_ATTEMPTS_MAX * BRIDGE_AGAIN_MS);
    grpc_link_send(etcd->link.grpc, buf_bytes(&request));
    buf_release(&request);
}

static void end_revision(struct etcd_feeder *etcd)
{
    if (!etcd->session.open)
        return;
    etcd_items_add(&etcd->items, &(struct feed_item){.kind = FEED_END});
    etcd->session.delivered = etcd->session.open;
    etcd->session.open = 0;
}

/* Returns false if the event is out of order. */
static bool take_event(struct etcd_feeder *etcd, const struct kv_event *event)
{
    struct etcd_session *session = &etcd->session;
    kv_rev revision = event->item.mod_revision;
    if (revision <= session->proved)
        return true;
    if (revision <= session->delivered || revision < session->open)
        return false;
    if (revision != session->open) {
        end_revision(etcd);
        etcd_items_begin(&etcd->items, FEED_BEGIN, revision);
        session->open = revision;
    }
    etcd_items_add_change(&etcd->items, event->kind, &event->item);
    return true;
}

static void take_events(struct etcd_feeder *etcd, const struct etcd_watch_response *response)
{
    struct etcd_session *session = &etcd->session;
    for (size_t i = 0; i < response->count; i++) {
        if (!take_event(etcd, &response->events[i])) {
            etcd->needs_seed = true;
            fail(etcd, ERR_NO_LEADER, "it has sent changes out of order");
            return;
        }
    }
    if (response->count && !response->is_fragment)
        end_revision(etcd);
    if (!response->count)
        session->progress_requests = 0;
    if (response->count)
        session->bridge_attempts = 0;
    else if (session->has_reliable_progress && !session->open &&
             response->revision > session->delivered)
        session->delivered = response->revision;
    if (session->target && !try_report(etcd))
        grpc_link_set_alarm(etcd->link.grpc, QUIET_MS);
}

/* Ends each event of the link that may have added items. */
static void pass_items(struct etcd_feeder *etcd)
{
    etcd_items_flush(&etcd->items);
    if (!grpc_link_is_connected(etcd->link.grpc) || mirror_wants_input(etcd->daemon.mirror))
        return;
    etcd->session.is_paused = true;
    grpc_link_pause(etcd->link.grpc, true);
}

static void on_watch_response(void *context, struct bytes message)
{
    struct etcd_feeder *etcd = of_link(context);
    struct arena arena = {0};
    struct etcd_watch_response response;
    struct err why;
    if (!etcd_decode_watch_response(message, &arena, &response)) {
        fail(etcd, ERR_CORRUPT, "a response of its watch is malformed");
    } else if (response.is_compacted) {
        on_compacted(etcd);
    } else if (response.is_canceled) {
        err_set(&why, ERR_DENIED, "it has canceled the watch: %s", response.reason);
        grpc_link_fail(etcd->link.grpc, &why, NULL);
    } else if (response.is_created) {
        etcd->session.is_watching = true;
        grpc_link_set_alarm(etcd->link.grpc, 0);
    } else {
        take_events(etcd, &response);
    }
    arena_release(&arena);
    pass_items(etcd);
}

/* ---- reading the prefix in pages ---- */

static void request_page(struct etcd_feeder *etcd, page_handler *on_page)
{
    struct kv_range range = pager_range(&etcd->session.pager);
    range.revision = etcd->session.delivered;
    request_range(etcd, range, on_page);
}

static void request_first_page(struct etcd_feeder *etcd, kv_rev revision, page_handler *on_page)
{
    etcd->session.delivered = revision;
    pager_release(&etcd->session.pager);
    pager_init_below(&etcd->session.pager, etcd->items.prefix);
    request_page(etcd, on_page);
}

static void pass_page(struct etcd_session *session, const struct etcd_page *page)
{
    pager_advance(&session->pager,
                  &(struct source_page){.range = page->range, .size = session->page_size});
}

static void on_seed_page(struct etcd_feeder *etcd, const struct etcd_page *page)
{
    for (size_t i = 0; i < page->range.count; i++)
        etcd_items_add_change(&etcd->items, KV_EVENT_PUT, &page->range.items[i]);
    pass_page(&etcd->session, page);
    if (!etcd->session.pager.is_done) {
        request_page(etcd, on_seed_page);
        return;
    }
    etcd_items_add(&etcd->items, &(struct feed_item){.kind = FEED_END});
    etcd->needs_seed = false;
    start_watch(etcd);
}

static void start_seed(struct etcd_feeder *etcd)
{
    etcd_items_begin(&etcd->items, FEED_SEED, etcd->session.newest);
    request_first_page(etcd, etcd->session.newest, on_seed_page);
}

static void on_page_to_compare(struct etcd_feeder *etcd, const struct etcd_page *page);

static void compare(struct etcd_feeder *etcd, const struct prefix_comparison *comparison,
                    enum err_code code)
{
    const struct kv_request *request = &comparison->request;
    etcd->session.comparison = NULL;
    if (code)
        grpc_link_fail(etcd->link.grpc, &request->err, NULL);
    else if (etcd_items_digest(etcd->items.prefix, &request->result.range) != comparison->digest)
        fail_for_rollback(etcd);
    else if (etcd->session.pager.is_done)
        start_watch(etcd);
    else
        request_page(etcd, on_page_to_compare);
}

static void on_copy_read(struct kv_request *request, enum err_code code)
{
    struct prefix_comparison *comparison = container_of(request, struct prefix_comparison, request);
    if (comparison->etcd)
        compare(comparison->etcd, comparison, code);
    kv_request_release(request);
    buf_release(&comparison->key);
    buf_release(&comparison->end);
    free(comparison);
}

static void on_page_to_compare(struct etcd_feeder *etcd, const struct etcd_page *page)
{
    struct etcd_session *session = &etcd->session;
    struct prefix_comparison *comparison = mem_xzalloc(sizeof *comparison);
    struct kv_range range = pager_range(&session->pager);
    buf_assign(&comparison->key, range.key);
    buf_assign(&comparison->end, range.range_end);
    pass_page(session, page);
    if (page->range.more)
        buf_assign(&comparison->end, pager_range(&session->pager).key);
    comparison->etcd = etcd;
    comparison->digest = etcd_items_digest(etcd->items.prefix, &page->range);
    comparison->request = (struct kv_request){.kind = KV_RANGE,
                                              .range = {.key = buf_bytes(&comparison->key),
                                                        .range_end = buf_bytes(&comparison->end),
                                                        .revision = session->delivered,
                                                        .serializable = true},
                                              .done = on_copy_read};
    session->comparison = comparison;
    kv_submit(mirror_kv(etcd->daemon.mirror), &comparison->request);
}

/* ---- the start of a connection ---- */

static void start_feed(struct etcd_feeder *etcd, bool has_copy)
{
    const struct feed_position *position = &etcd->session.position;
    struct feed_source source = {.cluster_id = position->cluster_id,
                                 .origin_id = position->cluster_id,
                                 .prefix = etcd->items.prefix,
                                 .is_guarded = etcd->options.user || etcd->options.certificate,
                                 .adopted = position->adopted};
    etcd_items_add(&etcd->items, &(struct feed_item){.kind = FEED_SOURCE, .source = source});
    if (has_copy && !position->wants_seed && !etcd->needs_seed)
        request_first_page(etcd, position->point.revision, on_page_to_compare);
    else
        start_seed(etcd);
}

/* The position is taken before the newest revision is requested, so that it cannot be ahead. */
static void on_newest(struct etcd_feeder *etcd, const struct etcd_page *page)
{
    struct feed_position *position = &etcd->session.position;
    struct mirror_state state;
    struct err why;
    mirror_state_get(etcd->daemon.mirror, &state);
    etcd->session.newest = page->newest;
    if (!position->cluster_id) {
        position->cluster_id = page->cluster_id;
        position->adopted = clock_wall_ns(clock_system());
        start_feed(etcd, false);
    } else if (position->cluster_id != page->cluster_id) {
        err_set(&why, ERR_CONFLICT, "its cluster id is %" PRIx64 ", not %" PRIx64, page->cluster_id,
                position->cluster_id);
        fail_until_adopted(etcd, why.text);
    } else if (!bytes_equal(state.source.prefix, etcd->items.prefix)) {
        fail_until_adopted(etcd, "the copy is of another prefix");
    } else if (page->newest < position->point.revision || was_rolled_back(etcd)) {
        fail_for_rollback(etcd);
    } else {
        start_feed(etcd, true);
    }
}

/* etcd may refuse Status to a user without the role root. */
static void on_status(struct etcd_feeder *etcd, struct bytes message, const struct err *err)
{
    etcd->session.has_reliable_progress = !err && etcd_has_reliable_progress(message);
    etcd->session.position = mirror_connect(etcd->daemon.mirror, &etcd->intake);
    request_newest(etcd, on_newest);
}

static void on_connected(void *context)
{
    etcd_link_request(context, ETCD_STATUS_PATH, &(struct buf){0});
}

static void on_response(void *context, struct bytes message, const struct err *err)
{
    struct etcd_feeder *etcd = of_link(context);
    page_handler *on_page = etcd->session.on_page;
    bool is_paging = on_page == on_seed_page || on_page == on_page_to_compare;
    struct arena arena = {0};
    struct etcd_page page;
    etcd->session.on_page = NULL;
    etcd->session.page_size = message.size;
    if (!on_page)
        on_status(etcd, message, err);
    else if (err && err->code == ERR_COMPACTED && on_page == on_page_to_compare)
        start_seed(etcd);
    else if (err && err->code == ERR_COMPACTED)
        on_compacted(etcd);
    else if (err)
        grpc_link_fail(etcd->link.grpc, err, NULL);
    else if (!etcd_decode_page(message, &arena, &page))
        fail(etcd, ERR_CORRUPT, "its response to a range is malformed");
    else if (on_page != on_newest && page.cluster_id != etcd->session.position.cluster_id)
        fail_until_adopted(etcd, "its cluster id has changed");
    else if (is_paging && !pager_accepts(&etcd->session.pager, &page.range))
        fail(etcd, ERR_CORRUPT, "it has sent keys out of order");
    else
        on_page(etcd, &page);
    arena_release(&arena);
    pass_items(etcd);
}

static void end_session(struct etcd_feeder *etcd, const char *problem)
{
    mirror_disconnect(etcd->daemon.mirror, problem);
    etcd_items_flush(&etcd->items);
    if (etcd->session.comparison)
        etcd->session.comparison->etcd = NULL;
    pager_release(&etcd->session.pager);
    etcd->session = (struct etcd_session){0};
}

static void on_lost(void *context, const struct err *why)
{
    struct etcd_feeder *etcd = of_link(context);
    struct err verdict;
    if (why && why->code == ERR_NO_LEADER && was_rolled_back(etcd)) {
        err_set_path(&verdict, ERR_CONFLICT, "etcd is unreachable, and " ROLLBACK_TEXT ADOPT_ADVICE,
                     etcd->daemon.data_path);
        why = &verdict;
    }
    end_session(etcd, why ? why->text : NULL);
    if (why)
        etcd->daemon.unreachable(etcd->daemon.context, why);
}

/* ---- the mirror's calls ---- */

static struct etcd_feeder *of_intake(struct mirror_feeder *intake)
{
    return container_of(intake, struct etcd_feeder, intake);
}

static void on_mirror_failed(struct mirror_feeder *intake, const struct err *why)
{
    grpc_link_fail(of_intake(intake)->link.grpc, why, NULL);
}

static void on_barrier_wanted(struct mirror_feeder *intake, uint64_t barrier)
{
    struct etcd_feeder *etcd = of_intake(intake);
    etcd->session.barrier_wanted = barrier;
    if (etcd->session.is_watching && !etcd->session.target)
        grpc_link_set_alarm(etcd->link.grpc, 0);
}

static void on_drained(struct mirror_feeder *intake)
{
    of_intake(intake)->session.is_paused = false;
    grpc_link_pause(of_intake(intake)->link.grpc, false);
}

/* ---- the daemon's calls ---- */

static struct etcd_feeder *of_feeder(struct feeder *feeder)
{
    return container_of(feeder, struct etcd_feeder, feeder);
}

static void identify(struct feeder *feeder, struct feeder_identity *ret)
{
    (void)feeder;
    host_name_get(ret->name);
    ret->group[0] = '\0';
}

static void describe(struct feeder *feeder, const struct status_writer *to)
{
    const struct etcd_feeder *etcd = of_feeder(feeder);
    status_write_text(to, STATUS_ENDPOINTS, etcd->options.endpoints);
    if (grpc_link_is_connected(etcd->link.grpc))
        status_write_text(to, STATUS_ENDPOINT, grpc_link_address(etcd->link.grpc));
    struct expiry_list list = {.now_s = clock_wall_ns(clock_system()) / NS_PER_S};
    expiry_list_add_tls(&list, grpc_link_validity(etcd->link.grpc), "--cert", "--cacert");
    expiry_list_write_status(&list, to);
}

static void reconnect(struct feeder *feeder)
{
    etcd_link_restart(&of_feeder(feeder)->link);
}

static void release(void *context)
{
    struct etcd_feeder *etcd = of_link(context);
    buf_release(&etcd->key);
    buf_release(&etcd->end);
    free(etcd);
}

static void close_feeder(struct feeder *feeder, void (*closed)(void *context), void *context)
{
    struct etcd_feeder *etcd = of_feeder(feeder);
    end_session(etcd, NULL);
    grpc_link_close(etcd->link.grpc, closed, context);
}

enum err_code etcd_feeder_open(struct feeder **ret, const struct feeder_context *context,
                               const struct etcd_feeder_options *options, struct err *err)
{
    static const struct etcd_link_events events = {.connected = on_connected,
                                                   .response = on_response,
                                                   .watch_response = on_watch_response,
                                                   .lost = on_lost,
                                                   .alarm = on_alarm,
                                                   .release = release};
    struct bytes prefix = bytes_of_text(options->prefix);
    if (prefix.size && prefix.data[prefix.size - 1] != '/')
        return err_set(err, ERR_INVALID, "the prefix \"%s\" must end with \"/\"", options->prefix);
    if (!feed_prefix_is_valid(prefix))
        return err_set(err, ERR_INVALID, "the prefix \"%s\" cannot be copied", options->prefix);
    struct etcd_feeder *etcd = mem_xalloc(sizeof *etcd);
    *etcd = (struct etcd_feeder){
        .feeder = {.identify = identify,
                   .describe = describe,
                   .reconnect = reconnect,
                   .close = close_feeder},
        .intake = {on_mirror_failed, on_barrier_wanted, on_drained},
        .daemon = *context,
        .options = *options,
        .link = {.daemon = &etcd->daemon, .options = &etcd->options, .events = &events},
        .items = {.daemon = &etcd->daemon, .prefix = prefix},
        .rollback = etcd_rollback_read(context->data_path)};
    enum err_code code = etcd_link_open(&etcd->link, err);
    if (code) {
        grpc_link_close(etcd->link.grpc, NULL, NULL);
        return code;
    }
    buf_assign(&etcd->key, prefix.size ? prefix : SOURCE_ALL);
    kv_prefix_end(&etcd->end, prefix);
    *ret = &etcd->feeder;
    return ERR_OK;
}
