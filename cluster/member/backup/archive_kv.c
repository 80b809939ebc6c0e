#include "cluster/member/backup/archive_kv.h"

#include "config.h"
#include "mvcc/index/names.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/history.h"
#include "proto/level.h"

static struct archive_kv *archive_of(struct kv *kv)
{
    return container_of(kv, struct archive_kv, kv);
}

/* A time is final if no later revision can have an earlier time. A backup gets no further revision,
 * so only a time that both the store's clock and this host's have not reached is refused. */
static enum err_code query_history(const struct archive_kv *archive, struct kv_request *request)
{
    const struct history_query *query = request->query;
    if (query->must_be_final && query->time_count == 1 &&
        query->times[0] > store_clock(archive->store) &&
        query->times[0] > clock_wall_ns(archive->clock))
        return err_set(&request->err, ERR_FUTURE, "that time is in the future");
    return store_read(archive->store, request, 0);
}

/* Returns true if range reads the newest version of one key, and the row of its name refers to a
 * version that the store lacks. That happens in a damaged backup (salvage.h). The read would return
 * an older version or none, which would look like a concurrent change. */
static bool is_version_lost(struct store *store, const struct kv_range *range)
{
    if (range->range_end.size || kv_is_pin(range->revision) || !names_covers(range->key))
        return false;
    struct view view = view_open(store_backend(store));
    struct kv_lookup lookup = kv_lookup_of(range->key);
    struct arena arena = {0};
    struct kv_name name;
    struct head head;
    bool wants_newest = names_lookup(&view, &lookup, &arena, &name, NULL) == ERR_OK &&
                        name.has_value &&
                        (range->revision <= 0 || range->revision >= name.mod_revision);
    bool is_lost =
        wants_newest &&
        (index_newest(&view, range->key, name.mod_revision, &head, NULL) != ERR_OK ||
         head.mod.main != name.mod_revision || head.create_revision != name.create_revision);
    arena_release(&arena);
    view_release(&view);
    return is_lost;
}

static enum err_code serve(const struct archive_kv *archive, struct kv_request *request)
{
    request->revision = store_revision(archive->store);
    switch (request->kind) {
    case KV_CURRENT:
        return ERR_OK;
    case KV_RANGE:
        if (kv_validate_range(&request->range, &request->err))
            return request->err.code;
        if (is_version_lost(archive->store, &request->range))
            return err_set(&request->err, ERR_CORRUPT, "this version is missing from the backup");
        return store_read(archive->store, request, 0);
    case KV_LOOKUP:
    case KV_LIST:
        return store_read(archive->store, request, 0);
    case KV_HISTORY_QUERY:
        return query_history(archive, request);
    default:
        return ERR_READ_ONLY;
    }
}

void archive_kv_turn(struct archive_kv *archive)
{
    LIST_HEAD(ready);
    list_splice_back(&ready, &archive->queue);
    for (struct list *link; (link = list_pop_front(&ready));) {
        struct kv_request *request = container_of(link, struct kv_request, link);
        request->err.code = ERR_OK;
        enum err_code code = serve(archive, request);
        if (code && request->err.code != code)
            err_set(&request->err, code, "%s", err_text(code));
        request->owner = NULL;
        request->done(request, code);
    }
}

bool archive_kv_is_idle(const struct archive_kv *archive)
{
    return list_is_empty(&archive->queue);
}

static void submit(struct kv *kv, struct kv_request *request)
{
    struct archive_kv *archive = archive_of(kv);
    CHECK(!request->owner && request->done);
    request->owner = kv;
    list_push_back(&archive->queue, &request->link);
    archive->wake(archive->context);
}

/* Does nothing, because the next turn completes the request anyway. */
static void cancel(struct kv *kv, struct kv_request *request)
{
    CHECK(request->owner == kv);
}

static unsigned capabilities(struct kv *kv)
{
    (void)kv;
    return 0;
}

static void status(struct kv *kv, struct kv_status *ret)
{
    const struct archive_kv *archive = archive_of(kv);
    *ret = (struct kv_status){.origin_id = archive->origin_id,
                              .file_size_max = FILE_SIZE_LIMIT,
                              .has_quorum = true,
                              .clock = store_clock(archive->store),
                              .level = LEVEL_KNOWN,
                              .is_guarded = store_hides_client_keys(archive->store),
                              .version = PACKAGE_VERSION};
    store_fill_status(archive->store, ret);
    ret->client_floor = ret->compact_revision;
}

/* There is no change to report. */
static void observe(struct kv *kv, struct kv_observer *observer)
{
    (void)kv, (void)observer;
}

void archive_kv_init(struct archive_kv *archive)
{
    static const struct kv_ops ops = {.submit = submit,
                                      .cancel = cancel,
                                      .capabilities = capabilities,
                                      .status = status,
                                      .observe = observe};
    archive->kv.ops = &ops;
    list_init(&archive->queue);
}
