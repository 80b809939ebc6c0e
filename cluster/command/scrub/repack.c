/* A large file is a list of extents, each a range of one stored chunk, which the code calls a piece
 * (proto/pieces.h). For each such file, find_partial finds the pieces that its extents do not cover
 * completely. save copies the used ranges of those into new pieces, and then replaces the list in
 * one transaction, which fails if the file has changed. The scan is repeated, up to ROUNDS times,
 * at the revision after these saves. */
#include "cluster/command/scrub/repack.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "cluster/command/keys/file_locks.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/rand.h"
#include "proto/base/readable.h"
#include "proto/erasure.h"
#include "proto/level.h"
#include "proto/pieces.h"
#include "proto/quota_room.h"

#define ROUNDS 3
#define PAGE_KEYS 500
#define LEASE_S 60 /* the lease of the new pieces lasts this long, plus 1 s for each extent */
#define PIECE_KEYS_BYTES (4 * PIECE_KEY_SIZE) /* for the versions of a new and an old piece */
#define PIN_COPIES KV_PIN_PREFIX "data/"

/* One extent of a file. */
struct use {
    struct piece_extent extent;
    bool is_partial; /* its piece has bytes that the file does not use */
};

/* One version of a file. All memory is in arena. */
struct file {
    struct client *client;
    struct err *err;
    struct arena arena;
    struct kv_item item;
    kv_rev revision;  /* at which it was read */
    struct use *uses; /* in the order of the file */
    size_t use_count;
    bool has_partial;
};

/* *ret is zeroed if the key does not exist, and otherwise borrows from the client. */
static enum err_code read_key(struct file *file, struct kv_range range, struct kv_item *ret)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE, .range = range};
    request.range.revision = file->revision;
    request.range.serializable = true;
    enum err_code code = client_call(file->client, &request, &response, file->err);
    *ret =
        !code && response.result.range.count ? response.result.range.items[0] : (struct kv_item){0};
    return code;
}

/* ---- finding unused bytes ---- */

static int by_position(const void *left, const void *right)
{
    const struct piece_extent *a = &(*(struct use *const *)left)->extent;
    const struct piece_extent *b = &(*(struct use *const *)right)->extent;
    if (a->id != b->id)
        return a->id < b->id ? -1 : 1;
    return a->offset < b->offset ? -1 : a->offset > b->offset;
}

/* Marks uses as partial unless they cover their piece without a gap. They are all those of one
 * piece, sorted by offset. */
static enum err_code check_piece(struct file *file, struct use **uses, size_t count)
{
    struct kv_item piece;
    struct bytes key = piece_key(uses[0]->extent.id, &file->arena);
    enum err_code code = read_key(file, (struct kv_range){.key = key, .sizes_only = true}, &piece);
    uint64_t covered = 0;
    for (size_t i = 0; i < count && uses[i]->extent.offset <= covered; i++)
        if (covered < uses[i]->extent.offset + uses[i]->extent.size)
            covered = uses[i]->extent.offset + uses[i]->extent.size;
    for (size_t i = 0; i < count && covered < piece.size; i++)
        file->has_partial = uses[i]->is_partial = true;
    return code;
}

static enum err_code find_partial(struct file *file)
{
    size_t capacity = file->item.value.size / PIECE_EXTENT_SIZE_MIN + 1, count = 0;
    struct use **sorted = ARENA_NEW_ARRAY(&file->arena, struct use *, capacity);
    struct piece_cursor cursor = {.list = cursor_of(file->item.value)};
    struct piece_extent extent;
    file->uses = ARENA_NEW_ARRAY(&file->arena, struct use, capacity);
    for (; piece_cursor_next(&cursor, &extent); file->use_count++) {
        file->uses[file->use_count] = (struct use){.extent = extent};
        if (extent.id)
            sorted[count++] = &file->uses[file->use_count];
    }
    qsort(sorted, count, sizeof(struct use *), by_position);
    enum err_code code = ERR_OK;
    for (size_t first = 0, end = 0; first < count && !code; first = end) {
        while (end < count && sorted[end]->extent.id == sorted[first]->extent.id)
            end++;
        code = check_piece(file, sorted + first, end - first);
    }
    return code;
}

/* ---- saving ---- */

/* The new list. Adjacent extents that are copied share a piece. */
struct packer {
    int64_t lease;
    struct buf list, pending, source; /* pending: the next piece. source: the last one read */
    uint64_t last_id, next_id, source_id;
};

static enum err_code transact(struct file *file, struct kv_txn txn)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_TXN, .txn = txn};
    enum err_code code = client_call(file->client, &request, &response, file->err);
    if (!code && !response.result.txn.succeeded)
        return err_set(file->err, ERR_CONFLICT, "it keeps changing");
    return code;
}

static enum err_code flush_piece(struct file *file, struct packer *packer)
{
    if (packer->pending.size == 0)
        return ERR_OK;
    struct piece_extent extent = {.id = ++packer->next_id, .size = packer->pending.size};
    struct kv_op put = {.kind = KV_OP_PUT,
                        .put = {.key = piece_key(extent.id, &file->arena),
                                .value = buf_bytes(&packer->pending),
                                .lease = packer->lease}};
    enum err_code code = transact(file, (struct kv_txn){.success = &put, .success_count = 1});
    piece_list_append(&packer->list, &packer->last_id, &extent);
    buf_clear(&packer->pending);
    return code;
}

static enum err_code copy_extent(struct file *file, struct packer *packer,
                                 const struct piece_extent *extent)
{
    if (packer->source_id != extent->id) {
        struct kv_item piece;
        struct kv_range range = {.key = piece_key(extent->id, &file->arena)};
        enum err_code code = read_key(file, range, &piece);
        if (code)
            return code;
        buf_assign(&packer->source, piece.value);
        packer->source_id = extent->id;
    }
    if (packer->source.size < extent->offset + extent->size)
        return err_set(file->err, ERR_CORRUPT, "a stored chunk of the file is too short");
    buf_append(&packer->pending, bytes_of(packer->source.data + extent->offset, extent->size));
    return ERR_OK;
}

static enum err_code pack(struct file *file, struct packer *packer)
{
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < file->use_count && !code; i++) {
        const struct use *use = &file->uses[i];
        if (!use->is_partial || packer->pending.size + use->extent.size > PIECE_SIZE)
            code = flush_piece(file, packer);
        if (!use->is_partial)
            piece_list_append(&packer->list, &packer->last_id, &use->extent);
        else if (!code)
            code = copy_extent(file, packer, &use->extent);
    }
    return code ? code : flush_piece(file, packer);
}

/* Reads the file's record into *ret, and changes its value to the record of the next version. */
static enum err_code prepare_record(struct file *file, struct kv_item *ret)
{
    const struct kv_item *item = &file->item;
    struct buf buf = {0};
    struct meta meta;
    meta_key(&buf, item->key);
    struct bytes key = arena_copy(&file->arena, buf_bytes(&buf));
    enum err_code code = read_key(file, (struct kv_range){.key = key}, ret);
    if (meta_decode(ret->value, &file->arena, &meta) != ERR_OK ||
        !meta_counts(&meta, ret->mod_revision, item->create_revision))
        meta = (struct meta){0};
    if (!meta_times_count(&meta, ret->mod_revision, item->mod_revision))
        meta_forget_value(&meta);
    meta_keep_times(&meta, true, item->mod_time);
    if (!meta.generation) /* the content stays the same, so readers may continue in it */
        meta.generation = meta.origin ? meta.origin : item->mod_revision;
    meta.for_create = item->create_revision;
    meta.mtime_for = meta.origin = 0;
    buf_clear(&buf);
    meta_encode(&meta, &buf);
    ret->key = key;
    ret->value = arena_copy(&file->arena, buf_bytes(&buf));
    buf_release(&buf);
    return code;
}

static enum err_code publish(struct file *file, const struct kv_item *record, struct bytes list)
{
    const struct kv_item *item = &file->item;
    const struct kv_compare compares[] = {
        {.key = item->key, .target = KV_COMPARE_MOD, .number = item->mod_revision},
        {.key = record->key, .target = KV_COMPARE_MOD, .number = record->mod_revision}};
    const struct kv_op puts[] = {
        {.kind = KV_OP_PUT,
         .put = {item->key, list, item->lease, .is_list = true, .to_all_links = true}},
        {.kind = KV_OP_PUT, .put = {.key = record->key, .value = record->value}}};
    return transact(file, (struct kv_txn){.compares = compares,
                                          .compare_count = ARRAY_COUNT(compares),
                                          .success = puts,
                                          .success_count = ARRAY_COUNT(puts)});
}

static enum err_code set_lease(struct client *client, int64_t id, int64_t ttl_s, struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_LEASE, .lease = {.id = id, .ttl_s = ttl_s}};
    return client_call(client, &request, &response, err);
}

/* A member that is alone publishes its locks only for a while after a lease was granted
 * (file_locks.h). This waits until it does, unless the previous grant, at *granted_s, is still in
 * effect. */
static void wait_for_locks(time_t *granted_s)
{
    struct timespec now, wait = {KV_ADMIT_MS / 1000, KV_ADMIT_MS % 1000 * NS_PER_MS};
    clock_gettime(CLOCK_MONOTONIC, &now);
    if (!*granted_s || now.tv_sec - *granted_s > SOCKET_LEASE_LOCKS_S / 2)
        nanosleep(&wait, NULL);
    *granted_s = now.tv_sec;
}

static enum err_code check_unlocked(struct file *file)
{
    bool is_locked = false;
    enum err_code code =
        file_locks_protect(file->client, file->item.key, NULL, &is_locked, file->err);
    return is_locked ? err_set(file->err, ERR_BUSY, "it is locked") : code;
}

/* The new pieces lie beside the old ones until the erasure. The leader deletes the oldest history if
 * that exceeds the space for files and history, or makes a disk tight (retention.h). */
static enum err_code check_space(struct file *file)
{
    const struct status_report *status;
    uint64_t needed = file->item.value.size + file->item.key.size;
    for (const struct use *use = file->uses; use < file->uses + file->use_count; use++)
        needed += use->is_partial ? use->extent.size + PIECE_KEYS_BYTES : 0;
    enum err_code code = client_read_status(file->client, &status, file->err);
    if (code)
        return code;
    uint64_t limit = status_report_number(status, STATUS_QUOTA_LIMIT);
    limit *= status_report_number(status, STATUS_LEVEL) >= LEVEL_HISTORY_SPACE ? 2 : 1;
    if (limit && needed > quota_left(limit, status_report_number(status, STATUS_QUOTA_USED)))
        return err_set(file->err, ERR_NO_SPACE,
                       "its %s would displace the history of other files; \"concordfs config set "
                       "quota\" makes space",
                       readable_size(needed).text);
    if (status_report_number(status, STATUS_DISK_TOTAL) &&
        status_report_number(status, STATUS_DISK_FREE) < needed + 2 * (uint64_t)SPACE_LOW)
        return err_set(file->err, ERR_NO_SPACE,
                       "the data folder's disk needs %s of free space, or history would be deleted",
                       readable_size(needed + 2 * (uint64_t)SPACE_LOW).text);
    return ERR_OK;
}

static enum err_code save(struct file *file, time_t *granted_s)
{
    struct kv_item record;
    /* The id of the lease is random, positive and not 0. Those of the pieces count up from a random
     * number, whose top bit is clear so that they cannot wrap. */
    struct packer packer = {.lease = (int64_t)(rand_system_seed() >> 1 | 1),
                            .next_id = rand_system_seed() >> 1};
    enum err_code code =
        set_lease(file->client, packer.lease, LEASE_S + (int64_t)file->use_count, file->err);
    if (code)
        return code;
    wait_for_locks(granted_s);
    code = check_unlocked(file);
    if (!code)
        code = prepare_record(file, &record);
    if (!code)
        code = pack(file, &packer);
    if (!code)
        code = check_unlocked(file);
    if (!code)
        code = publish(file, &record, buf_bytes(&packer.list));
    if (code != ERR_TIMEOUT && code != ERR_IO && code != ERR_CORRUPT)
        (void)set_lease(file->client, packer.lease, 0, &(struct err){0}); /* or it expires */
    buf_release(&packer.list);
    buf_release(&packer.pending);
    buf_release(&packer.source);
    return code;
}

/* ---- all files ---- */

struct scan {
    const struct scrub *scrub;
    const struct history_scope *scopes;
    size_t scope_count;
    struct client *client;
    struct err *err;
    kv_rev revision;
    enum { SCAN_SAVE, SCAN_NAME, SCAN_COUNT } action;
    size_t found_count, saved_count;
    time_t granted_s; /* of the last lease */
};

static void print_file(const struct scan *scan, struct bytes key, const char *text,
                       const char *reason)
{
    terminal_print_line(stderr, "concordfs %s: \"%.*s\" %s%s", scan->scrub->command, (int)key.size,
                        (const char *)key.data, text, reason);
}

/* An old revision may have erased versions, which keep nothing. */
static enum err_code read_file(struct file *file, struct bytes key)
{
    struct kv_item *item = &file->item;
    enum err_code code =
        read_key(file, (struct kv_range){.key = key, .want_times = true, .want_lists = true}, item);
    if (code)
        return erased_is_cause(code, file->err) ? ERR_OK : code;
    item->key = key;
    item->value = arena_copy(&file->arena, item->value);
    return find_partial(file);
}

static enum err_code visit(struct scan *scan, struct bytes key)
{
    struct file file = {.client = scan->client, .err = scan->err, .revision = scan->revision};
    enum err_code code = read_file(&file, key);
    scan->found_count += file.has_partial;
    if (!code && file.has_partial && scan->action == SCAN_NAME)
        print_file(scan, key, "keeps bytes that were overwritten or truncated", "");
    if (!code && file.has_partial && scan->action == SCAN_SAVE) {
        code = scan->scrub->keeps_history ? check_space(&file) : ERR_OK;
        if (!code)
            code = save(&file, &scan->granted_s);
        /* A conflict needs another round too. It is normal for the second of two hard links, which
         * the save of the first has changed. */
        scan->saved_count += !code || code == ERR_CONFLICT;
        bool is_refused = code == ERR_BUSY || code == ERR_NO_SPACE || code == ERR_TOO_BIG;
        if (is_refused)
            print_file(scan, key, "cannot be saved again: ", scan->err->text);
        if (is_refused || code == ERR_CONFLICT)
            code = ERR_OK;
    }
    arena_release(&file.arena);
    return code;
}

/* Visits the large values of one page, and moves *next behind it; empty at the end. */
static enum err_code scan_page(struct scan *scan, struct buf *next, struct bytes end)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = buf_bytes(next),
                                               .range_end = end,
                                               .limit = PAGE_KEYS,
                                               .revision = scan->revision,
                                               .serializable = true,
                                               .any_total = true,
                                               .keys_only = true}};
    enum err_code code = client_call(scan->client, &request, &response, scan->err);
    if (code)
        return code;
    const struct kv_range_result *page = &response.result.range;
    struct bytes keys[PAGE_KEYS];
    struct arena arena = {0};
    size_t count = 0;
    for (size_t i = 0; i < page->count && i < PAGE_KEYS; i++)
        if (page->items[i].is_in_pieces)
            keys[count++] = arena_copy(&arena, page->items[i].key);
    buf_clear(next);
    if (page->more && page->count) {
        buf_append(next, page->items[page->count - 1].key);
        buf_append_u8(next, 0);
    }
    for (size_t i = 0; i < count && !code; i++)
        code = visit(scan, keys[i]);
    arena_release(&arena);
    return code;
}

/* An empty prefix means all users' keys. */
static enum err_code scan_prefix(struct scan *scan, struct bytes prefix)
{
    struct buf next = {0}, end = {0};
    enum err_code code = ERR_OK;
    buf_append(&next, prefix.size ? prefix : BYTES_LITERAL("\0"));
    kv_prefix_end(&end, prefix);
    while (!code && next.size)
        code = scan_page(scan, &next, buf_bytes(&end));
    buf_release(&next);
    buf_release(&end);
    return code;
}

static enum err_code scan_scopes(struct scan *scan)
{
    struct buf key = {0};
    enum err_code code = ERR_OK;
    scan->found_count = scan->saved_count = 0;
    for (size_t i = 0; i < scan->scope_count && !code; i++) {
        const struct history_scope *scope = &scan->scopes[i];
        buf_assign(&key, scope->key);
        if (key.size)
            code = scan_page(scan, &key, BYTES_EMPTY);
        buf_assign(&key, scope->key);
        if (scope->kind == HISTORY_TREE)
            buf_append_u8(&key, '/');
        if (!code)
            code = scan_prefix(scan, buf_bytes(&key));
    }
    buf_release(&key);
    return code;
}

static enum err_code advance(struct scan *scan)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE,
                                     .range = {.key = BYTES_LITERAL("/"), .keys_only = true}};
    enum err_code code = client_call(scan->client, &request, &response, scan->err);
    if (!code)
        scan->revision = response.revision;
    return code;
}

enum err_code repack_files(struct scrub *scrub, const struct history_scope *scopes, size_t count,
                           bool may_save, kv_rev *revision, struct err *err)
{
    struct scan scan = {.scrub = scrub,
                        .scopes = scopes,
                        .scope_count = count,
                        .client = scrub->client,
                        .err = err,
                        .revision = *revision};
    enum err_code code = scan.revision ? ERR_OK : advance(&scan);
    bool is_clean = false;
    for (int round = 0; may_save && round < ROUNDS && !code; round++) {
        code = scan_scopes(&scan);
        is_clean = scan.found_count == 0;
        may_save = scan.saved_count > 0;
        if (!code && may_save)
            code = advance(&scan);
    }
    scan.action = SCAN_NAME;
    if (!code && !is_clean)
        code = scan_scopes(&scan);
    scrub->unpacked_count = scan.found_count;
    *revision = scan.revision;
    return code;
}

enum err_code repack_count_pinned(const struct scrub *scrub, kv_rev revision, struct err *err)
{
    struct scan scan = {.scrub = scrub,
                        .client = scrub->client,
                        .err = err,
                        .revision = revision,
                        .action = SCAN_COUNT};
    enum err_code code = scan_prefix(&scan, BYTES_LITERAL(PIN_COPIES));
    if (!code && scan.found_count)
        fprintf(stderr,
                "concordfs compact: %zu large files in pins keep bytes that were overwritten or "
                "truncated before the pin was made; to erase them, release the pins and scrub "
                "again\n",
                scan.found_count);
    return code;
}
