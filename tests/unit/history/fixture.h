/* A store in which each revision has a note of its author, and short forms of the requests of
 * proto/history.h. The state of a test is a struct tree, which applies entries directly, without
 * Raft. The teardown validates the store. */
#ifndef TESTS_UNIT_HISTORY_FIXTURE_H
#define TESTS_UNIT_HISTORY_FIXTURE_H

#include "mvcc/store/store_internal.h"
#include "proto/pieces.h"
#include "tests/helpers/store.h"
#include "tests/unit/mvcc/tree_fixture.h"

#define PIECE_LEASE 9            /* holds a chunk from its upload until a file refers to it */
#define AUTHOR B("\x0a\x04host") /* an encoded note with the host name "host" */

static inline enum err_code apply(struct tree *tree, struct entry_request request,
                                  struct kv_op_result *ret)
{
    request.privileged = true;
    request.author = AUTHOR;
    if (tree->store->level >= LEVEL_HISTORY_SPACE)
        request.quota_base = store_quota_base(tree->store);
    return tree_apply(tree, &request, ret);
}

static inline enum err_code apply_op(struct tree *tree, struct kv_op op)
{
    return apply(
        tree,
        (struct entry_request){.kind = ENTRY_TXN, .txn = {.success = &op, .success_count = 1}},
        NULL);
}

static inline enum err_code put_file(struct tree *tree, const char *key, struct bytes value)
{
    return apply_op(
        tree,
        (struct kv_op){.kind = KV_OP_PUT,
                       .put = {.key = bytes_of_text(key), .value = value, .to_all_links = true}});
}

static inline int setup(void **state)
{
    struct tree *tree = tree_new();
    assert_ok(apply(tree,
                    (struct entry_request){.kind = ENTRY_LEASE_GRANT,
                                           .lease = {.id = PIECE_LEASE, .ttl_s = 60}},
                    NULL));
    *state = tree;
    return 0;
}

static inline void validate(struct tree *tree)
{
    struct err err;
    if (store_validate(tree->store, &err))
        fail_msg("%s", err.text);
}

static inline int teardown(void **state)
{
    validate(*state);
    tree_free(*state);
    return 0;
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

/* Stores a file that consists of one new chunk with this content. */
static inline enum err_code put_large(struct tree *tree, const char *key, struct bytes content)
{
    struct arena arena = {0};
    struct buf list = {0};
    uint64_t last = 0, id = tree->index + 1;
    assert_ok(apply_op(
        tree, (struct kv_op){
                  .kind = KV_OP_PUT,
                  .put = {.key = piece_key(id, &arena), .value = content, .lease = PIECE_LEASE}}));
    piece_list_append(&list, &last, &(struct piece_extent){.id = id, .size = content.size});
    enum err_code code = apply_op(tree, (struct kv_op){.kind = KV_OP_PUT,
                                                       .put = {.key = bytes_of_text(key),
                                                               .value = buf_bytes(&list),
                                                               .is_list = true,
                                                               .to_all_links = true}});
    buf_release(&list);
    arena_release(&arena);
    return code;
}

static inline enum err_code move(struct tree *tree, const char *from, const char *to, bool is_link)
{
    return apply_op(tree, (struct kv_op){.kind = KV_OP_RENAME,
                                         .rename = {.from = bytes_of_text(from),
                                                    .to = bytes_of_text(to),
                                                    .replace = !is_link,
                                                    .is_link = is_link}});
}

static inline struct history_scope scope_of(const char *key)
{
    return (struct history_scope){HISTORY_TREE, bytes_of_text(key)};
}

static inline kv_rev newest(struct tree *tree)
{
    return store_revision(tree->store);
}

static inline enum err_code change(struct tree *tree, struct history_change change)
{
    return apply(tree, (struct entry_request){.kind = ENTRY_HISTORY, .change = change}, NULL);
}

static inline enum err_code restore(struct tree *tree, const char *key, kv_rev revision)
{
    return change(tree, (struct history_change){.action = HISTORY_RESTORE,
                                                .scope = scope_of(key),
                                                .revision = revision});
}

static inline enum err_code pin_action(struct tree *tree, enum history_action action,
                                       const char *key, const char *name)
{
    return change(tree, (struct history_change){
                            .action = action, .scope = scope_of(key), .name = bytes_of_text(name)});
}

/* Pins the current state of a folder, and returns the revision of the pin. */
static inline kv_rev pin(struct tree *tree, const char *key, const char *name)
{
    assert_ok(pin_action(tree, HISTORY_PIN, key, name));
    return KV_PIN_BASE + newest(tree);
}

/* Sends the query and its result through their encodings. ret lives until the next change. */
static inline enum err_code try_query(struct tree *tree, struct history_query query,
                                      struct history_result *ret)
{
    struct buf encoded = {0};
    struct history_query decoded;
    history_query_encode(&query, &encoded);
    assert_true(history_query_decode(buf_bytes(&encoded), &tree->arena, &decoded));
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &decoded};
    enum err_code code = store_read(tree->store, &request, 0);
    *ret = (struct history_result){0};
    buf_clear(&encoded);
    if (!code)
        history_result_encode(request.history, &encoded);
    assert_true(history_result_decode(buf_bytes(&encoded), &tree->arena, ret));
    tree->err = request.err;
    kv_request_release(&request);
    buf_release(&encoded);
    return code;
}

static inline struct history_result query(struct tree *tree, struct history_query query)
{
    struct history_result result;
    assert_ok(try_query(tree, query, &result));
    return result;
}

/* Runs at most steps steps of the pending compactions. Like the leader, it then applies the entry
 * that credits the freed bytes to the quota. */
static inline void walk(struct tree *tree, size_t steps)
{
    for (bool is_done = false; !is_done && steps-- > 0;) {
        kv_rev revision;
        uint64_t bytes;
        assert_ok(store_compact_step(tree->store, &is_done, &revision, &bytes, NULL));
        struct entry_request credit = {
            .kind = ENTRY_COMPACTED, .compact = {.revision = revision}, .compacted_bytes = bytes};
        if (revision)
            assert_ok(apply(tree, credit, NULL));
    }
}

/* Applies a compaction at revision. The rows are deleted only by walk. */
static inline enum err_code announce(struct tree *tree, kv_rev revision)
{
    return apply(tree,
                 (struct entry_request){.kind = ENTRY_COMPACT, .compact = {.revision = revision}},
                 NULL);
}

static inline void compact_all(struct tree *tree)
{
    assert_ok(announce(tree, newest(tree)));
    walk(tree, SIZE_MAX);
}

/* Returns the value of key; a NULL pointer if it does not exist. */
static inline struct bytes value_at(struct tree *tree, struct bytes key, kv_rev revision)
{
    struct kv_range_result found;
    kv_rev read;
    assert_ok(store_range(tree->store, &(struct kv_range){.key = key, .revision = revision},
                          &tree->arena, &found, &read, NULL));
    return found.count ? found.items[0].value : (struct bytes){0};
}

static inline struct kv_name name_of(struct tree *tree, const char *directory, const char *name)
{
    struct kv_name found;
    assert_ok(tree_lookup(tree, directory, name, &found));
    return found;
}

/* Returns size equal bytes, which live until the next call. */
static inline struct bytes filled(int byte, size_t size)
{
    static uint8_t content[100000];
    memset(content, byte, size);
    return bytes_of(content, size);
}

/* Gives the detached store of tree its backend again. */
static inline void attach_store(struct tree *tree)
{
    tree->backend = tree_backend(tree);
    struct store_options options = {.backend = tree->backend,
                                    .cluster_id = TREE_CLUSTER,
                                    .member_id = 1,
                                    .generation = 1,
                                    .level = LEVEL_KNOWN};
    assert_ok(store_attach(tree->store, &options, NULL));
}

#endif
