#include "tests/sim/mirror/host.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/mirror/mirror_internal.h"
#include "mvcc/store/scrub.h"
#include "proto/base/hash.h"
#include "proto/pieces.h"
#include "tests/sim/mirror/checked.h"

static void require(bool holds, const struct host *host, const char *what)
{
    if (holds)
        return;
    printf("the mirror of %s, at revision %" PRId64 ": %s\n", prefixes[host->prefix],
           host->seen.revision, what);
    exit(1);
}

static size_t below(struct host *host, size_t bound)
{
    return (size_t)rand_below(host->source->rand, bound);
}

/* ---- disk and worker ---- */

static enum err_code open_slot(struct mirror_slots *slots, unsigned slot, bool create,
                               struct backend **ret, struct err *err)
{
    struct host *host = container_of(slots, struct host, slots);
    if (!host->disks[slot] && !create)
        return err_set(err, ERR_NOT_FOUND, "the slot is empty");
    if (!host->disks[slot])
        host->disks[slot] = backend_memory_new(below(host, 2) ? 0 : MIB);
    backend_memory_fill(host->disks[slot], host->is_full);
    *ret = backend_memory_open(host->disks[slot]);
    return ERR_OK;
}

static enum err_code erase_slot(struct mirror_slots *slots, unsigned slot, struct err *err)
{
    struct host *host = container_of(slots, struct host, slots);
    (void)err;
    if (host->disks[slot])
        backend_memory_free(host->disks[slot]);
    host->disks[slot] = NULL;
    return ERR_OK;
}

static enum err_code clone_slot(struct mirror_slots *slots, unsigned from, struct backend *backend,
                                unsigned to, struct err *err)
{
    struct host *host = container_of(slots, struct host, slots);
    (void)backend;
    CHECK(!host->disks[to]);
    if (host->is_full)
        return err_set(err, ERR_NO_SPACE, "the disk is full");
    host->disks[to] = backend_memory_clone(host->disks[from]);
    return ERR_OK;
}

static uint64_t free_bytes(struct mirror_slots *slots)
{
    return container_of(slots, struct host, slots)->is_full ? 0 : UINT64_MAX;
}

void host_fill_disk(struct host *host, bool is_full)
{
    host->is_full = is_full;
    for (size_t slot = 0; slot < MIRROR_SLOT_COUNT; slot++)
        if (host->disks[slot])
            backend_memory_fill(host->disks[slot], is_full);
}

static void submit_job(struct worker *worker, enum worker_lane lane, struct worker_job *job)
{
    struct host *host = container_of(worker, struct host, worker);
    CHECK(lane == WORKER_APPLY && !host->job);
    host->job = job;
    host->job_has_run = false;
}

void host_advance_job(struct host *host)
{
    struct worker_job *job = host->job;
    if (job && host->job_has_run) {
        host->job = NULL;
        job->done(job);
    } else if (job) {
        host->job_has_run = true;
        job->run(job);
    }
}

/* ---- the connection ---- */

static struct host *host_of(struct feed_subscriber *subscriber)
{
    return container_of(subscriber, struct host, subscriber);
}

static bool is_ready(struct feed_subscriber *subscriber)
{
    return host_of(subscriber)->message_count < host_of(subscriber)->window;
}

static void send_message(struct feed_subscriber *subscriber, struct blob *message)
{
    struct host *host = host_of(subscriber);
    uint8_t secret[16];
    memset(secret, OUTER_BYTE, sizeof secret);
    bool has_outer = memmem(message->data, message->size, secret, sizeof secret) ||
                     memmem(message->data, message->size, OUTER_WORD, strlen(OUTER_WORD));
    require(!has_outer || host->prefix == PREFIX_COUNT - 1, host, "bytes from outside were sent");
    require(is_ready(subscriber), host, "a message was sent to a connection that is not ready");
    host->messages[host->message_count++] = blob_ref(message);
}

static void end_connection(struct host *host)
{
    if (host->member)
        feeds_unsubscribe(host->member->feeds, &host->subscriber);
    host->member = NULL;
    while (host->message_count)
        blob_unref(host->messages[--host->message_count]);
}

void host_disconnect(struct host *host)
{
    end_connection(host);
    if (host->mirror)
        mirror_disconnect(host->mirror, NULL);
}

static void on_subscription_ended(struct feed_subscriber *subscriber, const struct err *why)
{
    require(err_kind(why->code) != ERR_KIND_FAULT, host_of(subscriber), why->text);
    host_disconnect(host_of(subscriber));
}

static void on_stream_failed(struct mirror_feeder *feeder, const struct err *why)
{
    struct host *host = container_of(feeder, struct host, feeder);
    bool may_conflict = why->code == ERR_CONFLICT && host->source->history > 0;
    bool is_scrub =
        why->code == ERR_COMPACTED && store_scrub_get(host->source->newest.store).requested.floor;
    require(why->code == ERR_NO_SPACE || why->code == ERR_CANCELED || may_conflict || is_scrub,
            host, why->text);
    end_connection(host);
}

static void request_barrier(struct mirror_feeder *feeder, uint64_t barrier)
{
    struct host *host = container_of(feeder, struct host, feeder);
    feeds_request_barrier(host->member->feeds, &host->subscriber, barrier);
}

static void on_drained(struct mirror_feeder *feeder)
{
    (void)feeder;
}

static void connect_host(struct host *host)
{
    struct buf encoded = {0};
    struct feed_position position = mirror_connect(host->mirror, &host->feeder);
    if (host->forgets_returns && below(host, 2))
        position.returned_from = (struct feed_point){0};
    feed_position_encode(&position, &encoded);
    CHECK(feed_position_decode(buf_bytes(&encoded), &position));
    buf_release(&encoded);
    host->member = &host->source->members[below(host, SOURCE_MEMBERS)];
    host->window = 1 + below(host, HOST_MESSAGES_MAX);
    feeds_subscribe(host->member->feeds, &host->subscriber, bytes_of_text(prefixes[host->prefix]),
                    &position);
}

static void deliver(struct host *host)
{
    if (!host->message_count || !mirror_wants_input(host->mirror))
        return;
    mirror_receive(host->mirror, blob_bytes(host->messages[0]));
    blob_unref(host->messages[0]);
    memmove(host->messages, host->messages + 1, --host->message_count * sizeof(struct blob *));
    feeds_resume(host->member->feeds, &host->subscriber);
}

/* ---- checks ---- */

static void on_changed(struct kv_observer *observer, const struct kv_changed *changed)
{
    (void)changed;
    container_of(observer, struct host, observer)->was_told = true;
}

static void on_reset(struct kv_observer *observer)
{
    on_changed(observer, NULL);
}

static bool may_compact(struct kv_observer *observer, kv_rev revision)
{
    (void)revision;
    return below(container_of(observer, struct host, observer), 2);
}

/* Answers reads only, so that a digest is of one state. */
static void run_reads(struct kv *kv)
{
    serving_turn(container_of(kv, struct mirror, serving.kv));
}

uint64_t host_digest(struct host *host, enum digest_detail detail)
{
    return tree_digest(mirror_kv(host->mirror), run_reads, prefixes[host->prefix], detail);
}

struct seen_arrival {
    uint64_t key, content; /* hashes */
    kv_time time;
};

static kv_time arrival_of(struct copy *copy, struct bytes key)
{
    struct kv_request request = {.kind = KV_LOOKUP, .lookup = kv_lookup_of(key)};
    CHECK(store_read(copy_store(copy), &request, 0) == ERR_OK);
    copy_add_arrivals(copy, &request);
    kv_time time = request.name.arrival_time;
    kv_request_release(&request);
    return time;
}

static void check_arrivals(struct host *host)
{
    struct copy *copy = host->mirror->current;
    struct buf seen = {0};
    struct kv_request request = {
        .kind = KV_RANGE, .range = {.key = BYTES_LITERAL("/"), .range_end = BYTES_LITERAL("\0")}};
    CHECK(store_read(copy_store(copy), &request, 0) == ERR_OK);
    const struct seen_arrival *before = (const struct seen_arrival *)host->arrivals.data;
    for (size_t i = 0; i < request.result.range.count; i++) {
        const struct kv_item *item = &request.result.range.items[i];
        struct seen_arrival now = {hash_bytes(0, item->key), hash_bytes(0, item->value),
                                   arrival_of(copy, item->key)};
        for (size_t j = 0; j < host->arrivals.size / sizeof now; j++)
            require(before[j].key != now.key || now.time > before[j].time ||
                        (now.time == before[j].time && now.content == before[j].content),
                    host, "a file has an earlier time, or other content with the same time");
        buf_append(&seen, bytes_of(&now, sizeof now));
    }
    kv_request_release(&request);
    buf_release(&host->arrivals);
    host->arrivals = seen;
}

/* Compares the mirror with the source's digest of its revision. The source knows only its present
 * history. Once it has gone back, a copy is compared only while it is connected (is_of_stream),
 * because it may still be of the old history. A seed from a pin has other revisions, so only its
 * content is compared. */
static void check_content(struct host *host, const struct mirror_state *state, bool is_of_stream)
{
    const struct source *source = host->source;
    kv_rev returned_to = state->source.returned_to;
    const struct source_entry *entry =
        source_entry_of(source, returned_to ? returned_to : state->revision);
    bool is_pinned = state->source.is_pinned;
    uint64_t digest = host_digest(host, is_pinned ? DIGEST_CONTENT : DIGEST_VERSIONS);
    require(digest == host->digest || host->was_told || is_pinned != host->was_pinned, host,
            "the observer has missed a change");
    if (is_of_stream || source->history == 0)
        require(digest == (is_pinned ? entry->contents : entry->digests)[host->prefix], host,
                "it differs from its source");
    check_arrivals(host);
    host->was_pinned = is_pinned;
    host->digest = digest;
    host->was_told = false;
}

static void check_state(struct host *host)
{
    struct mirror_state state, *seen = &host->seen;
    mirror_state_get(host->mirror, &state);
    require(state.has_copy || !seen->has_copy, host, "the copy is gone");
    bool went_back =
        state.revision < seen->revision || state.source.cluster_id != seen->source.cluster_id;
    require(!went_back || !seen->has_copy || state.source.adopted > seen->source.adopted, host,
            "it went back without adoption");
    bool is_new = state.revision != seen->revision || state.is_connected != seen->is_connected;
    host->seeds += state.is_seeding && !seen->is_seeding;
    uint64_t generation = state.has_copy ? copy_label(host->mirror->current)->generation : 0;
    if (generation == host->generation) {
        host->return_jumps += state.source.returned_to && !seen->source.returned_to;
        host->leaving_jumps += !state.source.returned_to && seen->source.returned_to;
    }
    host->generation = generation;
    *seen = state;
    if (state.has_copy && (is_new || host->was_told))
        check_content(host, &state, state.is_connected && host->member);
    host->reported = state.durable;
    host->reported_adoption = state.source.adopted;
}

static void on_strict_read(struct kv_request *request, enum err_code code)
{
    struct host *host = container_of(request, struct host, strict);
    require(code || host->strict_history != host->source->history ||
                request->revision >= host->strict_revision,
            host, "a strict read is stale");
    kv_request_release(request);
}

void host_read_strictly(struct host *host)
{
    if (!host->mirror || host->strict.owner)
        return;
    host->strict = (struct kv_request){.kind = KV_CURRENT, .done = on_strict_read};
    host->strict_revision = store_revision(host->source->newest.store);
    host->strict_history = host->source->history;
    kv_submit(mirror_kv(host->mirror), &host->strict);
}

bool host_is_current(struct host *host)
{
    return (!host->checked || checked_settle(host->checked)) && host->mirror &&
           host->seen.is_connected &&
           host->seen.oldest_stored >=
               store_scrub_get(host->source->newest.store).requested.floor &&
           host->seen.durable_through == store_revision(host->source->newest.store);
}

static int64_t count_pieces(struct host *host)
{
    struct kv_request request = {.kind = KV_RANGE,
                                 .range = {.key = BYTES_LITERAL(KV_PIECE_PREFIX),
                                           .range_end = BYTES_LITERAL(KV_PIECE_PREFIX "~"),
                                           .count_only = true}};
    CHECK(store_read(copy_store(host->mirror->current), &request, 0) == ERR_OK);
    kv_request_release(&request);
    return request.result.range.total;
}

void host_check_end(struct host *host)
{
    struct kv_status status;
    struct kv *source = &host->source->newest.kv;
    kv_status_get(mirror_kv(host->mirror), &status);
    /* A seed relies on later revisions for the times of folders, and a rollback may drop those. */
    enum digest_detail detail =
        host->source->was_rolled_back ? DIGEST_VERSIONS : DIGEST_FOLDER_TIMES;
    require(host_digest(host, detail) ==
                tree_digest(source, run_direct, prefixes[host->prefix], detail),
            host, "it differs from its source at the end");
    require(status.is_guarded == host->source->is_guarded, host, "private keys are not private");
    require(status.key_count || count_pieces(host) == 0, host, "it keeps an unused piece");
}

/* ---- life ---- */

static void ignore_wake(void *context)
{
    (void)context;
}

void host_open_mirror(struct host *host)
{
    struct mirror_options options = {.slots = &host->slots,
                                     .worker = &host->worker,
                                     .clock = host->clock,
                                     .is_strict = true,
                                     .arrivals = MIRROR_ARRIVALS_SHOWN,
                                     .wake = ignore_wake};
    CHECK(mirror_open(&host->mirror, &options, NULL) == ERR_OK);
}

static void start(struct host *host)
{
    bool had_copy = host->seen.has_copy;
    host_open_mirror(host);
    kv_observe(mirror_kv(host->mirror), &host->observer);
    mirror_state_get(host->mirror, &host->seen);
    require(host->seen.has_copy || !had_copy, host, "the copy is gone after a restart");
    require(host->seen.revision >= host->reported ||
                host->seen.source.adopted > host->reported_adoption,
            host, "it is older than it has reported");
    host->was_told = true;
    check_state(host);
}

void host_step(struct host *host)
{
    if (!host->mirror)
        start(host);
    if (!host->member && below(host, 4) == 0)
        connect_host(host);
    if (host->member)
        deliver(host);
    if (below(host, 2))
        host_advance_job(host);
    host->was_told |= !host->seen.has_copy;
    mirror_turn(host->mirror);
    check_state(host);
    if (host->checked)
        checked_step(host->checked);
}

void host_crash(struct host *host)
{
    end_connection(host);
    if (host->checked)
        checked_crash(host->checked);
    mirror_close(host->mirror);
    host->mirror = NULL;
    buf_release(&host->arrivals);
    host->job = NULL;
    for (size_t slot = 0; slot < MIRROR_SLOT_COUNT; slot++) {
        struct backend_memory *disk = host->disks[slot];
        if (!disk)
            continue;
        uint64_t durable = backend_memory_durable(disk);
        backend_memory_crash(disk,
                             durable + below(host, backend_memory_batches(disk) - durable + 1));
    }
}

void host_stop_cleanly(struct host *host)
{
    if (!host->mirror)
        return;
    end_connection(host);
    mirror_stop(host->mirror);
    do {
        host_advance_job(host);
        mirror_turn(host->mirror);
    } while (!mirror_is_idle(host->mirror));
    if (!host->mirror->is_broken && host->reported_adoption == host->seen.source.adopted)
        host->reported = host->seen.revision;
    host_crash(host);
}

void host_init(struct host *host, struct source *source, size_t prefix, struct clock *clock)
{
    *host = (struct host){
        .source = source,
        .prefix = prefix,
        .clock = clock,
        .slots = {.open = open_slot,
                  .erase = erase_slot,
                  .clone = clone_slot,
                  .free_bytes = free_bytes},
        .worker = {.submit = submit_job},
        .subscriber = {.is_ready = is_ready, .send = send_message, .ended = on_subscription_ended},
        .feeder = {on_stream_failed, request_barrier, on_drained},
        .observer = {.changed = on_changed, .reset = on_reset, .may_compact = may_compact}};
}

void host_release(struct host *host)
{
    host_crash(host);
    for (unsigned slot = 0; slot < MIRROR_SLOT_COUNT; slot++)
        erase_slot(&host->slots, slot, NULL);
}
