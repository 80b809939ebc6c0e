#include "tests/sim/mirror/source.h"

#include <stdio.h>
#include <stdlib.h>

#include "mvcc/store/store_internal.h"
#include "mvcc/store/scrub.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"
#include "proto/meta.h"

#define TICK_NS NS_PER_MS /* that kv_direct adds to its clock */
#define SKIPPED_REVISIONS 1000000000

const char *const prefixes[PREFIX_COUNT] = {"/p/", "/p/d/", "/"};

/* ---- digests ---- */

struct walk {
    struct kv *kv;
    void (*run)(struct kv *kv);
    enum digest_detail detail;
    uint64_t hash;
};

static void on_done(struct kv_request *request, enum err_code code)
{
    if (code != ERR_OK && code != ERR_NOT_FOUND) {
        printf("a read failed: %s\n", request->err.text);
        exit(1);
    }
    request->err.code = code;
}

static bool ask(struct walk *walk, struct kv_request *request)
{
    request->done = on_done;
    kv_submit(walk->kv, request);
    walk->run(walk->kv);
    CHECK(!request->owner);
    return request->err.code == ERR_OK;
}

static void add_attributes(struct walk *walk, struct bytes record)
{
    struct arena arena = {0};
    struct meta meta;
    CHECK(meta_decode(record, &arena, &meta) == ERR_OK);
    const uint64_t numbers[] = {meta.has_mode, meta.mode, meta.xattr_count};
    walk->hash = hash_bytes(walk->hash, bytes_of(numbers, sizeof numbers));
    arena_release(&arena);
}

static void add_folder(struct walk *walk, const struct kv_name *name)
{
    if (walk->detail == DIGEST_CONTENT) {
        add_attributes(walk, name->directory_record);
        return;
    }
    bool with_times = walk->detail == DIGEST_FOLDER_TIMES;
    const int64_t numbers[] = {name->directory_create_revision,
                               name->directory_mod_revision,
                               name->directory_create_time,
                               name->directory_mod_time,
                               (int64_t)name->name_count,
                               (int64_t)name->directory_count,
                               with_times ? name->change_revision : 0,
                               with_times ? name->change_time : 0};
    walk->hash = hash_bytes(walk->hash, bytes_of(numbers, sizeof numbers));
    walk->hash = hash_bytes(walk->hash, name->directory_record);
}

static void add_file(struct walk *walk, struct bytes key, const struct kv_name *name)
{
    const int64_t numbers[] = {name->has_node,      name->create_revision,   name->mod_revision,
                               name->version,       name->create_time,       name->mod_time,
                               (int64_t)name->size, name->meta_mod_revision, name->meta_mod_time};
    /* A mirror returns the bytes of these small files even if lists are wanted. */
    bool wants_lists = !(kv_capabilities(walk->kv) & KV_CAN_RENAME) && name->mod_revision % 2;
    struct kv_request request = {
        .kind = KV_RANGE, .range = {.key = key, .serializable = true, .want_lists = wants_lists}};
    walk->hash = hash_bytes(walk->hash, key);
    if (walk->detail == DIGEST_CONTENT)
        add_attributes(walk, name->meta);
    else
        walk->hash =
            hash_bytes(hash_bytes(walk->hash, name->meta), bytes_of(numbers, sizeof numbers));
    if (ask(walk, &request) && request.result.range.count)
        walk->hash = hash_bytes(walk->hash, request.result.range.items[0].value);
    kv_request_release(&request);
}

/* NOLINTNEXTLINE(misc-no-recursion): the trees are a few levels deep */
static void add_names(struct walk *walk, struct bytes directory)
{
    struct kv_request request = {
        .kind = KV_LIST,
        .list = {.directory = directory, .limit = RANGE_CHUNK_ROWS, .serializable = true}};
    struct buf key = {0};
    CHECK(ask(walk, &request) && !request.listing.more);
    for (size_t i = 0; i < request.listing.count; i++) {
        const struct kv_name *name = &request.listing.names[i];
        buf_assign(&key, directory);
        buf_append(&key, name->name);
        add_file(walk, buf_bytes(&key), name);
        buf_append_u8(&key, '/');
        if (name->is_directory) {
            add_folder(walk, name);
            add_names(walk, buf_bytes(&key));
        }
    }
    buf_release(&key);
    kv_request_release(&request);
}

uint64_t tree_digest(struct kv *kv, void (*run)(struct kv *kv), const char *prefix,
                     enum digest_detail detail)
{
    struct walk walk = {kv, run, detail, 0};
    struct kv_request root = {.kind = KV_LOOKUP,
                              .lookup = kv_lookup_of(bytes_of(prefix, strlen(prefix) - 1))};
    root.lookup.serializable = true;
    if (ask(&walk, &root) && root.name.is_directory)
        add_folder(&walk, &root.name);
    kv_request_release(&root);
    add_names(&walk, bytes_of_text(prefix));
    return walk.hash;
}

void run_direct(struct kv *kv)
{
    kv_direct_turn(container_of(kv, struct kv_direct, kv));
}

/* ---- the log ---- */

/* ret may be NULL. */
static void apply(struct kv_direct *direct, const struct source_entry *entry,
                  struct store_result *ret)
{
    struct store *store = direct->store;
    struct store_result unused = {0};
    if (entry->payload) {
        direct->clock = entry->stamp - TICK_NS;
        kv_direct_apply(direct, blob_ref(entry->payload), ret ? ret : &unused);
        arena_release(&unused.arena);
        kv_direct_walk(direct);
        return;
    }
    store_begin(store);
    history_skip(store, SKIPPED_REVISIONS);
    store->entries++;
    CHECK(store_commit(store, NULL) == ERR_OK);
}

void source_append_payload(struct source *source, struct blob *payload, struct store_result *ret)
{
    CHECK(source->count < SOURCE_LOG_MAX);
    struct source_entry *entry = &source->log[source->count++];
    source->clock += 2 * TICK_NS;
    *entry = (struct source_entry){.payload = payload, .stamp = source->clock};
    apply(&source->newest, entry, ret);
    entry->revision = store_revision(source->newest.store);
    bool is_same = source->count > 1 && entry[-1].revision == entry->revision;
    struct kv *kv = &source->newest.kv;
    for (size_t i = 0; i < PREFIX_COUNT; i++) {
        entry->digests[i] = is_same ? entry[-1].digests[i]
                                    : tree_digest(kv, run_direct, prefixes[i], DIGEST_VERSIONS);
        if (source->count > 1 && entry->digests[i] == entry[-1].digests[i])
            entry->contents[i] = entry[-1].contents[i];
        else if (source->has_rollouts)
            entry->contents[i] = tree_digest(kv, run_direct, prefixes[i], DIGEST_CONTENT);
    }
    if (source->appended)
        source->appended(source);
}

void source_append(struct source *source, struct entry_request request)
{
    request.privileged = true;
    /* An encoded note whose host is OUTER_WORD, so that the checks notice an author in a feed. */
    request.author = BYTES_LITERAL("\x0a\x05" OUTER_WORD);
    source_append_payload(source, entry_request_encode(&request), NULL);
}

const struct source_entry *source_entry_of(const struct source *source, kv_rev revision)
{
    size_t count = source->count;
    while (count > 1 && source->log[count - 1].revision > revision)
        count--;
    return &source->log[count - 1];
}

/* ---- members ---- */

static void ignore_wake(void *context)
{
    (void)context;
}

static void stop_feeds(struct source_member *member)
{
    feeds_stop(member->feeds);
    while (!feeds_is_idle(member->feeds)) {
        feeds_turn(member->feeds, 0);
        kv_direct_turn(&member->direct);
    }
    feeds_free(member->feeds);
}

void source_restart_member(struct source_member *member)
{
    stop_feeds(member);
    member->feeds = feeds_new(&member->direct.kv, ignore_wake, NULL);
}

void source_run_member(struct source *source, struct source_member *member, size_t count,
                       int64_t now_ms)
{
    for (; count > 0 && member->applied < source->count; count--)
        apply(&member->direct, &source->log[member->applied++], NULL);
    member->direct.has_no_leader = !member->has_quorum;
    member->direct.hold_reads = member->has_quorum && member->applied < source->count;
    member->direct.status.is_guarded = source->is_guarded;
    member->direct.status.scrub_revision = store_scrub_get(member->direct.store).requested.floor;
    feeds_set_adoptions(member->feeds, source->adoptions);
    kv_direct_turn(&member->direct);
    feeds_turn(member->feeds, now_ms);
}

static void open_direct(const struct source *source, struct kv_direct *direct)
{
    kv_direct_init(direct);
    direct->status.cluster_id = source->cluster_id;
}

static void start(struct source *source)
{
    open_direct(source, &source->newest);
    for (size_t i = 0; i < source->count; i++)
        apply(&source->newest, &source->log[i], NULL);
    for (size_t i = 0; i < SOURCE_MEMBERS; i++) {
        struct source_member *member = &source->members[i];
        *member = (struct source_member){.has_quorum = true};
        open_direct(source, &member->direct);
        member->feeds = feeds_new(&member->direct.kv, ignore_wake, NULL);
    }
}

static void stop(struct source *source, size_t kept)
{
    for (size_t i = 0; i < SOURCE_MEMBERS; i++) {
        stop_feeds(&source->members[i]);
        kv_direct_release(&source->members[i].direct);
    }
    kv_direct_release(&source->newest);
    while (source->count > kept)
        blob_unref(source->log[--source->count].payload);
}

void source_go_back(struct source *source, bool is_new_cluster)
{
    size_t lost = rand_below(source->rand, source->count < 30 ? source->count : 30);
    stop(source, source->count - lost);
    source->history++;
    source->cluster_id += is_new_cluster;
    source->was_rolled_back = !is_new_cluster;
    source->adoptions =
        (struct feed_adoptions){.known = is_new_cluster ? source->adoptions.known : 0};
    start(source);
    if (is_new_cluster)
        source_append_payload(source, NULL, NULL);
}

void source_adopt(struct source *source)
{
    source->clock += TICK_NS;
    source->adoptions = (struct feed_adoptions){source->clock, source->clock};
}

void source_init(struct source *source, struct rand *rand, bool has_rollouts)
{
    *source = (struct source){.rand = rand,
                              .log = mem_xalloc(SOURCE_LOG_MAX * sizeof *source->log),
                              .has_rollouts = has_rollouts,
                              .cluster_id = 1,
                              .next_piece = 1};
    start(source);
    source->clock = source->newest.clock;
    source_append(source, (struct entry_request){.kind = ENTRY_LEASE_GRANT,
                                                 .lease = {.id = 1, .ttl_s = LEASE_TTL_MAX_S}});
}

void source_release(struct source *source)
{
    stop(source, 0);
    free(source->log);
}
