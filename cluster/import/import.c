#include "cluster/import/import.h"

#include <inttypes.h>
#include <stdarg.h>

#include "cluster/client/patience.h"
#include "cluster/import/feed.h"
#include "cluster/import/pager.h"
#include "cluster/member/storage/space.h"
#include "cluster/serve/restoring.h"
#include "mvcc/index/large.h"
#include "mvcc/index/system.h"

#define ATTEMPTS 5
#define REQUEST_TIMEOUT_MS 60000
#define PROGRESS_EVERY_MS 2000
#define SKIPPED_SHOWN_MAX 20
#define KEY_SHOWN_MAX 48

struct import {
    const struct import_options *options;
    struct import_summary *summary;
    struct source source;
    struct load *load;
    struct feed *feed;
    struct arena arena;  /* of one page */
    uint64_t keys_total; /* for the progress */
    int64_t progress_due_ms;
};

/* Does something with page, the response to range. The copy is at the page's revision. */
typedef enum err_code page_handler(struct import *import, const struct kv_range *range,
                                   const struct source_page *page, struct err *err);

/* ---- messages ---- */

__attribute__((format(printf, 2, 3))) static void say(const struct import *import,
                                                      const char *format, ...)
{
    char line[2 * ERR_TEXT_SIZE];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    import->options->say(line);
}

static void show_progress(struct import *import, const char *what, uint64_t done, uint64_t total)
{
    if (deadline_left_ms(import->progress_due_ms))
        return;
    import->progress_due_ms = deadline_after_ms(PROGRESS_EVERY_MS);
    say(import, "%s: %" PRIu64 " of %" PRIu64, what, done, done > total ? done : total);
}

static enum err_code fail_at(struct bytes key, enum err_code code, const char *problem,
                             struct err *err)
{
    struct buf shown = {0};
    for (size_t i = 0; i < key.size && shown.size < KEY_SHOWN_MAX; i++) {
        bool is_plain = key.data[i] >= ' ' && key.data[i] <= '~' && !strchr("\"\\", key.data[i]);
        buf_append_format(&shown, is_plain ? "%c" : "\\x%02x", key.data[i]);
    }
    err_set(err, code, "key \"%.*s\"%s %s", (int)shown.size, (const char *)shown.data,
            shown.size >= KEY_SHOWN_MAX ? ".." : "", problem);
    buf_release(&shown);
    return code;
}

/* ---- keys ---- */

/* A source that is a concordfs member sends this in the place of a large file. */
static bool is_placeholder(struct bytes value)
{
    struct bytes start = BYTES_LITERAL(LARGE_TEXT_START), end = BYTES_LITERAL(LARGE_TEXT_END);
    return bytes_starts_with(value, start) && value.size > start.size + end.size &&
           bytes_equal(bytes_skip(value, value.size - end.size), end);
}

/* Returns why the store cannot hold item, or NULL. */
static const char *find_obstacle(const struct kv_item *item)
{
    static_assert(KEY_SIZE_MAX == 16 * KIB && REQUEST_SIZE_MAX == 1536 * KIB, "named below");
    if (system_is_inside(item->key))
        return "begins with " KV_SYSTEM_PREFIX ", which is reserved";
    if (item->key.size > KEY_SIZE_MAX)
        return "is longer than 16 KiB";
    bool is_large = item->value.size > (size_t)REQUEST_SIZE_MAX || is_placeholder(item->value);
    return is_large ? "has a value over 1.5 MiB" : NULL;
}

static enum err_code on_change(void *context, const struct kv_item *item, bool is_deleted,
                               struct err *err)
{
    struct import *import = context;
    const char *obstacle = is_deleted ? NULL : find_obstacle(item);
    if (obstacle && !import->options->skips_unsupported)
        return err_wrap(err, fail_at(item->key, ERR_INVALID, obstacle, err),
                        "delete it in the source, or use --skip-unsupported");
    return is_deleted || obstacle ? load_delete(import->load, item->key, err)
                                  : load_put(import->load, item, err);
}

/* Reads range at the revision of the copy. If that is compacted, or wants_newest is set, reads the
 * newest revision instead, and brings the copy there. */
static enum err_code read_page(struct import *import, struct kv_range range, bool wants_newest,
                               struct source_page *ret, struct err *err)
{
    arena_clear(&import->arena);
    enum err_code code = feed_poll(import->feed, err);
    if (code)
        return code;
    if (!wants_newest) {
        range.revision = feed_revision(import->feed);
        code = source_range(&import->source, &range, &import->arena, ret, err);
        if (code != ERR_COMPACTED)
            return code;
    }
    range.revision = 0;
    code = source_range(&import->source, &range, &import->arena, ret, err);
    return code ? code : feed_advance(import->feed, ret->newest, err);
}

static enum err_code for_each_page(struct import *import, const char *what, page_handler *handle,
                                   struct err *err)
{
    struct range_pager pager;
    enum err_code code = ERR_OK;
    uint64_t done = 0;
    for (pager_init(&pager); !code && !pager.is_done;) {
        struct kv_range range = pager_range(&pager);
        struct source_page page = {0};
        show_progress(import, what, done, import->keys_total);
        code = read_page(import, range, false, &page, err);
        if (!code)
            code = handle(import, &range, &page, err);
        if (!code)
            pager_advance(&pager, &page);
        done += page.range.count;
    }
    pager_release(&pager);
    return code;
}

static enum err_code copy_page(struct import *import, const struct kv_range *range,
                               const struct source_page *page, struct err *err)
{
    enum err_code code = ERR_OK;
    (void)range;
    for (size_t i = 0; !code && i < page->range.count; i++)
        code = on_change(import, &page->range.items[i], false, err);
    return code;
}

static bool items_equal(const struct kv_item *left, const struct kv_item *right)
{
    return bytes_equal(left->key, right->key) && bytes_equal(left->value, right->value) &&
           left->create_revision == right->create_revision &&
           left->mod_revision == right->mod_revision && left->version == right->version &&
           left->lease == right->lease;
}

static enum err_code refuse_difference(struct bytes key, struct err *err)
{
    return fail_at(key, ERR_CORRUPT, "differs between the copy and the source; repeat the import",
                   err);
}

static void note_skipped(struct import *import, const struct kv_item *item, const char *obstacle)
{
    struct err warning;
    (void)fail_at(item->key, ERR_INVALID, obstacle, &warning);
    if (import->summary->skipped_keys++ < SKIPPED_SHOWN_MAX)
        say(import, "skipped: %s", warning.text);
}

/* Compares page with the same range of the copy, which lacks the unsupported keys. */
static enum err_code verify_page(struct import *import, const struct kv_range *range,
                                 const struct source_page *page, struct err *err)
{
    const struct kv_range_result *theirs = &page->range;
    struct kv_range same = *range;
    struct kv_range_result ours;
    size_t next = 0;
    same.any_total = true;
    /* If the source has no more keys in the range, one more is read to find a surplus in the
     * copy. */
    same.limit = (int64_t)theirs->count + !theirs->more;
    enum err_code code = load_read(import->load, &same, &import->arena, &ours, err);
    if (code)
        return code;
    for (size_t i = 0; i < theirs->count; i++) {
        const char *obstacle = find_obstacle(&theirs->items[i]);
        if (obstacle)
            note_skipped(import, &theirs->items[i], obstacle);
        else if (next == ours.count || !items_equal(&theirs->items[i], &ours.items[next++]))
            return refuse_difference(theirs->items[i].key, err);
    }
    return theirs->more || next == ours.count ? ERR_OK
                                              : refuse_difference(ours.items[next].key, err);
}

/* Brings the copy to the newest revision, and counts the source's keys there. */
static enum err_code catch_up(struct import *import, struct err *err)
{
    struct kv_range all = {.key = SOURCE_ALL, .range_end = SOURCE_ALL, .count_only = true};
    struct source_page page = {0};
    enum err_code code = read_page(import, all, true, &page, err);
    import->keys_total = (uint64_t)page.range.total;
    import->summary->revision = page.newest;
    return code;
}

static enum err_code copy_keys(struct import *import, struct err *err)
{
    enum err_code code = catch_up(import, err);
    if (code)
        return code;
    import->summary->first_revision = import->summary->revision;
    say(import, "copying %" PRIu64 " keys from revision %" PRId64, import->keys_total,
        import->summary->revision);
    code = for_each_page(import, "keys copied", copy_page, err);
    if (!code)
        code = for_each_page(import, "keys verified", verify_page, err);
    if (!code)
        code = catch_up(import, err);
    uint64_t count = load_totals(import->load).keys;
    if (code || count == import->keys_total ||
        (import->options->skips_unsupported && count < import->keys_total))
        return code;
    return err_set(err, ERR_CORRUPT,
                   "the copy has %" PRIu64 " keys and the source %" PRIu64 "; repeat the import",
                   count, import->keys_total);
}

/* ---- leases ---- */

/* A lease that has ended is kept only for its keys, and gets the shortest TTL. */
static enum err_code copy_lease(struct import *import, int64_t id, bool has_keys, struct err *err)
{
    int64_t ttl_s = 0;
    enum err_code code = source_lease_ttl(&import->source, id, &ttl_s, err);
    if (code || (!ttl_s && !has_keys))
        return code;
    import->summary->ended_leases += !ttl_s;
    return load_lease(import->load, id, ttl_s, err);
}

static enum err_code copy_leases(struct import *import, struct err *err)
{
    struct kv_lease_result all = {0};
    int64_t id = 0;
    enum err_code code = source_leases(&import->source, &import->arena, &all, err);
    for (size_t i = 0; !code && i < all.id_count; i++) {
        show_progress(import, "leases copied", i, all.id_count);
        code = copy_lease(import, all.ids[i], false, err);
    }
    /* Keys may be attached to leases that have ended since, and that the list therefore lacks. */
    while (!code && !(code = load_next_missing_lease(import->load, &id, err)) && id)
        code = copy_lease(import, id, true, err);
    return code ? err_wrap(err, code, "cannot copy leases") : ERR_OK;
}

/* ---- the whole ---- */

/* Makes the imported keys private in mounts, and completes the store. It sets a quota only if
 * twice the imported bytes exceed the default. */
static enum err_code finish(struct import *import, struct err *err)
{
    struct import_summary *summary = import->summary;
    struct kv_item setting = {.key = BYTES_LITERAL(KV_CONFIG_PREFIX "client_keys"),
                              .value = BYTES_LITERAL("private\n"),
                              .create_revision = summary->revision,
                              .mod_revision = summary->revision,
                              .version = 1};
    summary->totals = load_totals(import->load);
    uint64_t quota = space_quota_for(0, UINT64_MAX, summary->totals.bytes);
    enum err_code code = load_put(import->load, &setting, err);
    return code ? code
                : load_finish(import->load, summary->revision, quota > QUOTA_DEFAULT ? quota : 0,
                              err);
}

static enum err_code connect_source(struct import *import, struct err *err)
{
    struct remote_options options = import->options->source;
    if (!options.command_timeout_ms)
        options.command_timeout_ms = REQUEST_TIMEOUT_MS;
    if (import->source.remote)
        return ERR_OK;
    enum err_code code = remote_open(&import->source.remote, &options, err);
    if (code)
        return code;
    remote_want_leader(import->source.remote);
    return accounts_check_root(&import->source, err);
}

/* Runs after the folder is marked, so that not even a source that is down leaves it startable. */
static enum err_code fill(void *context, struct backend *backend, struct err *err)
{
    struct import *import = context;
    *import->summary = (struct import_summary){0};
    import->load = load_new(backend, clock_wall_ns(clock_system()));
    import->feed = NULL;
    import->progress_due_ms = deadline_after_ms(PROGRESS_EVERY_MS);
    enum err_code code = connect_source(import, err);
    if (!code)
        code = feed_open(&import->feed, &import->source, (struct feed_consumer){on_change, import},
                         err);
    if (!code)
        code = copy_keys(import, err);
    feed_close(import->feed);
    if (!code)
        code = copy_leases(import, err);
    if (!code)
        code = accounts_copy(&import->source, import->load, &import->summary->accounts, err);
    if (!code)
        code = finish(import, err);
    load_free(import->load);
    return code;
}

enum err_code import_run(const struct import_options *options, struct import_summary *ret,
                         struct err *err)
{
    struct import import = {.options = options, .summary = ret};
    struct restoring_source rows = {fill, &import, RESTORE_REVISION_GAP};
    struct err why;
    enum err_code code = restoring_run_from(&rows, options->data, options->name, err);
    for (int attempt = 1; code == ERR_COMPACTED && attempt < ATTEMPTS; attempt++) {
        say(&import, "%s; starting again", err->text);
        code = restoring_run_from(&rows, options->data, options->name, err);
    }
    if (!code && source_revision(&import.source, &ret->source_revision, &why))
        ret->source_revision = 0;
    remote_close(import.source.remote);
    arena_release(&import.arena);
    return code;
}
