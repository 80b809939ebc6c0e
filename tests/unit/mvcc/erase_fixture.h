/* A store that keeps its log, short forms of the entries that matter to erasures, and the rows of
 * its versions as an array. */
#ifndef TESTS_UNIT_ERASE_FIXTURE_H
#define TESTS_UNIT_ERASE_FIXTURE_H

#include "mvcc/index/large.h"
#include "mvcc/store/store_internal.h"
#include "proto/erasure.h"
#include "proto/piece_edit.h"
#include "proto/revision_set.h"
#include "tests/unit/mvcc/store_fixture.h"

#define LOG_ENTRIES_MAX 2000
#define PIECE_LEASE 9            /* holds a piece from its upload until a file refers to it */
#define AUTHOR B("\x0a\x04host") /* an encoded note with the host name "host" */
#define INLINE_SIZE 100
#define ROW_SIZE 3000     /* of a value with a row of its own */
#define MANY_EXTENTS 1000 /* an edit of such a list is stored as a patch */

struct rig {
    struct member member;
    struct entry log[LOG_ENTRIES_MAX]; /* all entries after the level */
    uint64_t hashes[LOG_ENTRIES_MAX];  /* the rolling one after each */
    size_t count;
    uint64_t piece_id;          /* the last that was used */
    uint64_t serial;            /* of the last content */
    struct store_result result; /* of the last entry */
    struct arena arena;         /* of requests and reads */
};

/* ---- entries ---- */

static inline enum err_code rig_apply_as_it_is(struct rig *rig, const struct entry_request *request)
{
    struct store *store = rig->member.store;
    struct err err = {0};
    assert_true(rig->count < LOG_ENTRIES_MAX);
    struct entry *entry = &rig->log[rig->count];
    *entry = (struct entry){
        .term = 1, .index = store_applied(store) + 1, .payload = entry_request_encode(request)};
    entry_stamp_set(entry->payload, (kv_time)entry->index * 1000);
    arena_release(&rig->result.arena);
    store_begin(store);
    if (store_apply(store, entry, true, &rig->result, &err) || store_commit(store, &err))
        fail_msg("%s", err.text);
    rig->hashes[rig->count++] = rig->result.hash;
    return rig->result.code;
}

static inline enum err_code rig_apply(struct rig *rig, struct entry_request request)
{
    request.privileged = true;
    request.author = AUTHOR;
    return rig_apply_as_it_is(rig, &request);
}

static inline struct rig *rig_at_level(unsigned level)
{
    struct rig *rig = mem_xzalloc(sizeof *rig);
    rig->member.memory = backend_memory_new(0);
    rig->member.store = fixture_open_bare(backend_memory_open(rig->member.memory));
    apply_level(rig->member.store, level);
    assert_ok(rig_apply(rig, (struct entry_request){.kind = ENTRY_LEASE_GRANT,
                                                    .lease = {.id = PIECE_LEASE, .ttl_s = 60}}));
    return rig;
}

static inline struct rig *rig_new(void)
{
    return rig_at_level(LEVEL_KNOWN);
}

static inline void rig_free(struct rig *rig)
{
    member_end(&rig->member);
    for (size_t i = 0; i < rig->count; i++)
        blob_unref(rig->log[i].payload);
    arena_release(&rig->result.arena);
    arena_release(&rig->arena);
    free(rig);
}

static inline kv_rev newest(struct rig *rig)
{
    return store_revision(rig->member.store);
}

static inline struct bytes keep_buf(struct rig *rig, struct buf *buf)
{
    struct bytes copy = arena_copy(&rig->arena, buf_bytes(buf));
    buf_release(buf);
    return copy;
}

/* Returns content that begins with a text which no other has. */
static inline struct bytes new_content(struct rig *rig, size_t size)
{
    char *text = arena_zalloc(&rig->arena, size + 32);
    snprintf(text, 32, "<content-%llu>", (unsigned long long)++rig->serial);
    return bytes_of(text, size);
}

static inline enum err_code run_op(struct rig *rig, struct kv_op op)
{
    return rig_apply(rig, (struct entry_request){.kind = ENTRY_TXN,
                                                 .txn = {.success = &op, .success_count = 1}});
}

static inline enum err_code run_put(struct rig *rig, struct kv_put put)
{
    return run_op(rig, (struct kv_op){.kind = KV_OP_PUT, .put = put});
}

/* Puts new content, and returns its revision. So do the other changes of files. */
static inline kv_rev put(struct rig *rig, const char *key, size_t size)
{
    assert_ok(run_put(rig, (struct kv_put){.key = bytes_of_text(key),
                                           .value = new_content(rig, size),
                                           .to_all_links = true}));
    return newest(rig);
}

static inline kv_rev delete_file(struct rig *rig, const char *key)
{
    assert_ok(run_op(rig, (struct kv_op){.kind = KV_OP_DELETE, .del.key = bytes_of_text(key)}));
    return newest(rig);
}

static inline enum err_code move(struct rig *rig, const char *from, const char *to, bool is_link)
{
    return run_op(rig, (struct kv_op){.kind = KV_OP_RENAME,
                                      .rename = {.from = bytes_of_text(from),
                                                 .to = bytes_of_text(to),
                                                 .replace = !is_link,
                                                 .is_link = is_link}});
}

static inline uint64_t upload_piece(struct rig *rig, size_t size)
{
    assert_ok(run_put(rig, (struct kv_put){.key = piece_key(++rig->piece_id, &rig->arena),
                                           .value = new_content(rig, size),
                                           .lease = PIECE_LEASE}));
    return rig->piece_id;
}

/* Puts a list of so many extents, which alternate between an inline piece and one with a row. */
static inline kv_rev put_pieces(struct rig *rig, const char *key, size_t extent_count)
{
    const uint64_t ids[] = {upload_piece(rig, INLINE_SIZE), upload_piece(rig, ROW_SIZE)};
    struct buf list = {0};
    uint64_t last = 0;
    for (size_t i = 0; i < extent_count; i++)
        piece_list_append(&list, &last, &(struct piece_extent){.id = ids[i % 2], .size = 16});
    assert_ok(run_put(rig, (struct kv_put){.key = bytes_of_text(key),
                                           .value = keep_buf(rig, &list),
                                           .is_list = true,
                                           .to_all_links = true}));
    return newest(rig);
}

/* Appends a new piece to a file that is not empty. It keeps its other pieces, or its value becomes
 * one. */
static inline kv_rev append_piece(struct rig *rig, const char *key)
{
    struct view view = view_open(store_backend(rig->member.store));
    struct buf first = {0}, list = {0}, patch = {0}, pieces = {0}, encoded = {0};
    struct head head;
    assert_ok(index_get(&view, bytes_of_text(key), newest(rig), NULL, &head, NULL, NULL));
    struct piece_edit edit = {.base = head.mod.main,
                              .value_id = head.list_size ? 0 : ++rig->piece_id};
    if (edit.value_id)
        piece_list_append(&first, &(uint64_t){0},
                          &(struct piece_extent){.id = edit.value_id, .size = head.size});
    struct bytes base = keep_buf(rig, &first);
    if (head.list_size)
        assert_ok(large_list(&view, &head, &rig->arena, &base, NULL));
    view_release(&view);
    struct piece_cursor cursor = {.list = cursor_of(base)};
    struct piece_extent extent;
    uint64_t last = 0;
    while (piece_cursor_next(&cursor, &extent))
        piece_list_append(&list, &last, &extent);
    extent = (struct piece_extent){.id = ++rig->piece_id, .size = INLINE_SIZE};
    piece_list_append(&list, &last, &extent);
    piece_patch_make(base, buf_bytes(&list), &patch);
    piece_edit_append_piece(&pieces, extent.id, new_content(rig, extent.size));
    edit.list_hash = piece_list_hash(keep_buf(rig, &list));
    edit.patch = keep_buf(rig, &patch);
    edit.pieces = keep_buf(rig, &pieces);
    piece_edit_encode(&edit, &encoded);
    assert_ok(run_put(rig, (struct kv_put){.key = bytes_of_text(key),
                                           .value = keep_buf(rig, &encoded),
                                           .is_list = true,
                                           .to_all_links = true}));
    return newest(rig);
}

/* Changes the history of all files, which are below "/d". */
static inline enum err_code change(struct rig *rig, struct history_change change)
{
    change.scope = (struct history_scope){HISTORY_TREE, B("/d")};
    change.may_be_empty = true;
    return rig_apply(rig, (struct entry_request){.kind = ENTRY_HISTORY, .change = change});
}

static inline enum err_code restore(struct rig *rig, kv_rev revision)
{
    return change(rig, (struct history_change){.action = HISTORY_RESTORE, .revision = revision});
}

static inline enum err_code undo(struct rig *rig, kv_rev revision)
{
    struct buf set = {0};
    revision_set_encode(&revision, 1, &set);
    return change(rig,
                  (struct history_change){.action = HISTORY_UNDO, .undone = keep_buf(rig, &set)});
}

static inline enum err_code pin(struct rig *rig, const char *name, kv_rev revision)
{
    return change(rig, (struct history_change){.action = HISTORY_PIN,
                                               .name = bytes_of_text(name),
                                               .revision = revision});
}

static inline enum err_code unpin(struct rig *rig, const char *name)
{
    return change(rig,
                  (struct history_change){.action = HISTORY_UNPIN, .name = bytes_of_text(name)});
}

static inline struct entry_request erasure_of(struct bytes list, kv_rev revision)
{
    return (struct entry_request){.kind = ENTRY_HISTORY,
                                  .privileged = true,
                                  .change = {.action = HISTORY_ERASE,
                                             .scope.kind = HISTORY_EVERYTHING,
                                             .revision = revision,
                                             .edits = list}};
}

/* Applies a compaction, and leaves its walk to be done. */
static inline enum err_code announce(struct rig *rig, kv_rev revision)
{
    return rig_apply(rig,
                     (struct entry_request){.kind = ENTRY_COMPACT, .compact.revision = revision});
}

/* Finishes all walks and, like a leader, credits what they have freed. */
static inline void walk_and_credit(struct rig *rig)
{
    struct entry_request credit = {.kind = ENTRY_COMPACTED};
    for (bool is_done = false; !is_done;)
        assert_ok(
            store_compact_step(rig->member.store, &is_done, &(kv_rev){0}, &(uint64_t){0}, NULL));
    while (store_compact_owes(rig->member.store, &credit.compact.revision, &credit.compacted_bytes))
        assert_ok(rig_apply(rig, credit));
}

/* ---- reading ---- */

/* *ret is a NULL pointer if the key does not exist. */
static inline enum err_code read_at(struct rig *rig, const char *key, kv_rev revision,
                                    struct bytes *ret)
{
    struct kv_range range = {.key = bytes_of_text(key), .revision = revision};
    struct kv_range_result found;
    enum err_code code =
        store_range(rig->member.store, &range, &rig->arena, &found, &(kv_rev){0}, NULL);
    *ret = !code && found.count ? found.items[0].value : (struct bytes){0};
    return code;
}

struct version {
    struct bytes key;
    struct head head;
};

struct versions {
    struct version *items; /* by key, and of each key the newest first */
    size_t count;
};

static inline struct versions read_versions(struct rig *rig)
{
    struct view view = view_open(store_backend(rig->member.store));
    struct view_iterator *rows = view_iterator_new(&view);
    struct buf all = {0};
    for (view_iterator_seek(rows, bytes_of(&(uint8_t){COLUMN_KEY}, 1));
         view_iterator_valid(rows) && view_iterator_key(rows).data[0] == COLUMN_KEY;
         view_iterator_next(rows)) {
        struct buf key = {0};
        struct version version;
        assert_ok(index_key_decode(view_iterator_key(rows), view_iterator_value(rows), &key,
                                   &version.head, NULL, NULL));
        version.key = keep_buf(rig, &key);
        buf_append(&all, bytes_of(&version, sizeof version));
    }
    view_iterator_free(rows);
    view_release(&view);
    struct versions versions = {arena_alloc(&rig->arena, all.size + 1),
                                all.size / sizeof(struct version)};
    if (all.size)
        memcpy(versions.items, all.data, all.size);
    buf_release(&all);
    return versions;
}

static inline void list_version(struct buf *list, const struct version *version)
{
    struct revision mod = version->head.mod;
    erasure_list_append(list, BYTES_EMPTY,
                        &(struct erasure_version){version->key, mod.main, mod.sub});
}

static inline uint64_t quota_used(struct store *store)
{
    uint64_t used;
    store_quota_get(store, &used, &(uint64_t){0}, &(uint64_t){0});
    return used;
}

/* Asserts that the quota counts exactly the keys, the values and the lease that the store has. All
 * walks are done and credited. */
static inline void assert_quota_is_exact(struct rig *rig)
{
    struct versions versions = read_versions(rig);
    uint64_t bytes = LEASE_BYTES;
    for (size_t i = 0; i < versions.count; i++) {
        const struct head *head = &versions.items[i].head;
        bool is_counted = head->is_tombstone || head->is_erased;
        for (size_t k = 0; k < i && !is_counted && !head->is_inline; k++)
            is_counted = !versions.items[k].head.is_erased &&
                         revision_compare(versions.items[k].head.place, head->place) == 0;
        bytes += versions.items[i].key.size + (is_counted ? 0 : stored_size(head));
    }
    assert_int_equal(quota_used(rig->member.store), bytes);
}

#endif
