/* The rule of the quota at apply (proto/quota_room.h, mvcc/index/quota.h): it limits the files, and
 * with their history they may reach its ceiling. Unless a test sets another, the quota is 1 MiB. */
#include "proto/history_edit.h"
#include "proto/piece_edit.h"
#include "proto/revision_set.h"
#include "tests/helpers/chance.h"
#include "tests/unit/history/fixture.h"

#define OLD_LEVEL (LEVEL_HISTORY_SPACE - 1)
#define QUOTA ((uint64_t)MIB)
#define CEILING (2 * QUOTA + QUOTA / 16)
#define SIZE 50000
#define PAGE 4096

/* ---- figures ---- */

static struct store_history usage(struct tree *tree)
{
    struct store_history history;
    store_history_get(tree->store, &history);
    return history;
}

/* Expects the refusal of a write that no compaction could help. */
#define assert_refused(tree, call)                                                                 \
    do {                                                                                           \
        assert_err(call, NO_SPACE);                                                                \
        assert_int_equal(usage(tree).refused_bytes, 0);                                            \
    } while (0)

/* ---- changes ---- */

static struct bytes zeros(size_t size)
{
    static uint8_t content[MIB];
    assert_true(size <= sizeof content);
    return bytes_of(content, size);
}

static void set_quota(struct tree *tree, uint64_t bytes)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)bytes);
    assert_ok(put_file(tree, KV_CONFIG_PREFIX "quota", bytes_of_text(text)));
}

static struct kv_op put_op(const char *key, size_t size)
{
    return (struct kv_op){.kind = KV_OP_PUT,
                          .put = {.key = bytes_of_text(key), .value = zeros(size)}};
}

static struct kv_op delete_op(const char *key, const char *end)
{
    return (struct kv_op){.kind = KV_OP_DELETE,
                          .del = {.key = bytes_of_text(key), .range_end = bytes_of_text(end)}};
}

static struct entry_request txn_of(const struct kv_op *ops, size_t count)
{
    return (struct entry_request){.kind = ENTRY_TXN,
                                  .txn = {.success = ops, .success_count = count}};
}

static enum err_code put(struct tree *tree, const char *key, size_t size)
{
    return put_file(tree, key, zeros(size));
}

static enum err_code put_record(struct tree *tree, const char *key, struct meta meta)
{
    struct buf value = {0};
    meta_encode(&meta, &value);
    enum err_code code = put_file(tree, key, buf_bytes(&value));
    buf_release(&value);
    return code;
}

/* Deletes the files in the folder /d. Returns the revision. */
static kv_rev remove_all(struct tree *tree)
{
    assert_ok(apply_op(tree, delete_op("/d/", "/d0")));
    return newest(tree);
}

/* Uploads a chunk, and returns its extent. */
static struct piece_extent stage(struct tree *tree, size_t size)
{
    struct arena arena = {0};
    struct piece_extent extent = {.id = tree->index + 1, .size = size};
    struct kv_put put = {piece_key(extent.id, &arena), zeros(size), .lease = PIECE_LEASE};
    assert_ok(apply_op(tree, (struct kv_op){.kind = KV_OP_PUT, .put = put}));
    arena_release(&arena);
    return extent;
}

/* Releases value, which is a list or an edit. */
static enum err_code put_chunked(struct tree *tree, const char *key, struct buf *value)
{
    struct kv_put put = {bytes_of_text(key), buf_bytes(value), .is_list = true,
                         .to_all_links = true};
    enum err_code code = apply_op(tree, (struct kv_op){.kind = KV_OP_PUT, .put = put});
    buf_release(value);
    return code;
}

static struct buf list_of(struct piece_extent first, struct piece_extent second)
{
    struct buf list = {0};
    uint64_t last = 0;
    if (first.size)
        piece_list_append(&list, &last, &first);
    if (second.size)
        piece_list_append(&list, &last, &second);
    return list;
}

/* Saves a file of one chunk, and a hole of that size behind it. */
static enum err_code put_list(struct tree *tree, const char *key, struct piece_extent chunk,
                              uint64_t hole)
{
    struct buf list = list_of(chunk, (struct piece_extent){.size = hole});
    return put_chunked(tree, key, &list);
}

/* Overwrites the start of a file in chunks, within its first extent. */
static enum err_code edit_start(struct tree *tree, const char *key, size_t size)
{
    struct kv_range range = {.key = bytes_of_text(key), .want_lists = true};
    struct kv_range_result found;
    assert_ok(store_range(tree->store, &range, &tree->arena, &found, &(kv_rev){0}, NULL));
    struct buf list = {0}, patch = {0}, pieces = {0}, value = {0};
    struct piece_extent extent = {.id = tree->index + 1, .size = size};
    struct piece_cursor old = {.list = cursor_of(found.items->value)};
    uint64_t last = 0;
    piece_edit_append_piece(&pieces, extent.id, zeros(size));
    piece_list_append(&list, &last, &extent);
    for (uint64_t cut = size; piece_cursor_next(&old, &extent); cut = 0) {
        extent.offset += extent.id ? cut : 0;
        extent.size -= cut;
        if (extent.size)
            piece_list_append(&list, &last, &extent);
    }
    piece_patch_make(found.items->value, buf_bytes(&list), &patch);
    piece_edit_encode(&(struct piece_edit){.base = found.items->mod_revision,
                                           .list_hash = piece_list_hash(buf_bytes(&list)),
                                           .patch = buf_bytes(&patch),
                                           .pieces = buf_bytes(&pieces)},
                      &value);
    buf_release(&list);
    buf_release(&patch);
    buf_release(&pieces);
    return put_chunked(tree, key, &value);
}

static enum err_code publish(struct tree *tree, const char *key, size_t size)
{
    struct buf edits = {0};
    history_edit_append(&(struct history_edit){.key = bytes_of_text(key),
                                               .kind = HISTORY_EDIT_BYTES,
                                               .data = filled((int)tree->index, size)},
                        &edits);
    enum err_code code = change(tree, (struct history_change){.action = HISTORY_PUBLISH,
                                                              .scope = scope_of(""),
                                                              .unchanged_since = newest(tree),
                                                              .edits = buf_bytes(&edits)});
    buf_release(&edits);
    return code;
}

static enum err_code undo(struct tree *tree, kv_rev revision)
{
    struct buf set = {0};
    revision_set_encode(&revision, 1, &set);
    enum err_code code = change(tree, (struct history_change){.action = HISTORY_UNDO,
                                                              .scope = scope_of("/d"),
                                                              .undone = buf_bytes(&set)});
    buf_release(&set);
    return code;
}

static enum err_code change_lease(struct tree *tree, enum entry_request_kind kind)
{
    struct entry_request request = {
        .kind = kind, .lease = {.id = PIECE_LEASE, .ttl_s = 60}, .lease_owner = 1};
    return apply(tree, request, NULL);
}

/* Sizes the file /fill so that left bytes of the quota are free. */
static void fill(struct tree *tree, uint64_t left)
{
    assert_ok(put(tree, "/fill", 0));
    assert_ok(put(tree, "/fill", usage(tree).limit - usage(tree).files - left));
    assert_int_equal(usage(tree).files, usage(tree).limit - left);
}

/* Adds history until the ceiling refuses a rewrite of key, which has size bytes. */
static void fill_history(struct tree *tree, const char *key, size_t size)
{
    for (int i = 0; put(tree, key, size) == ERR_OK; i++)
        assert_true(i < 1000);
}

/* Saves count files in /d, each of size bytes. */
static void put_files(struct tree *tree, int count, size_t size, bool is_chunked)
{
    for (char key[] = "/d/A"; key[3] < 'A' + count; key[3]++)
        assert_ok(is_chunked ? put_list(tree, key, stage(tree, size), 0) : put(tree, key, size));
}

/* ---- stores ---- */

static struct tree *begin_at(unsigned level)
{
    struct tree *tree = tree_new_at(level);
    assert_ok(change_lease(tree, ENTRY_LEASE_GRANT));
    set_quota(tree, QUOTA);
    return tree;
}

static void end(struct tree *tree)
{
    validate(tree);
    tree_free(tree);
}

static void reopen(struct tree *tree)
{
    assert_ok(store_checkpoint(tree->store, NULL));
    store_close(tree->store);
    tree_reopen(tree);
}

static int setup_quota(void **state)
{
    *state = begin_at(LEVEL_KNOWN);
    return 0;
}

#define QUOTA_TEST(test) cmocka_unit_test_setup_teardown(test, setup_quota, teardown)

/* ---- the ceiling ---- */

static void the_ceiling_follows_the_level(void **state)
{
    (void)state;
    for (unsigned level = OLD_LEVEL; level <= LEVEL_HISTORY_SPACE; level++) {
        struct tree *tree = begin_at(level);
        fill_history(tree, "/a", SIZE);
        assert_int_equal(usage(tree).refused_bytes, strlen("/a") + SIZE);
        uint64_t room = (level == OLD_LEVEL ? QUOTA : CEILING) - usage(tree).used - strlen("/a");
        assert_err(put(tree, "/a", room + 1), NO_SPACE);
        assert_ok(put(tree, "/a", room));
        compact_all(tree);
        assert_ok(put(tree, "/a", SIZE));
        end(tree);
    }
}

/* Old logs are replayed by this rule. */
static void the_old_level_counts_replaced_versions_and_staged_chunks(void **state)
{
    struct tree *tree = begin_at(OLD_LEVEL);
    (void)state;
    assert_ok(put(tree, "/a", 600000));
    assert_refused(tree, put(tree, "/b", 600000));
    assert_refused(tree, put(tree, "/a", 600000));
    struct piece_extent chunk = stage(tree, 400000);
    assert_refused(tree, put(tree, "/b", SIZE));
    assert_ok(put_list(tree, "/b", chunk, 0));
    assert_int_equal(store_quota_base(tree->store), usage(tree).live);
    end(tree);
}

static void a_write_that_the_files_refuse_requests_no_compaction(void **state)
{
    struct tree *tree = *state;
    assert_ok(put(tree, "/a", SIZE));
    fill(tree, SIZE / 2);
    while (usage(tree).used + SIZE < CEILING)
        assert_ok(put(tree, "/a", SIZE));
    assert_refused(tree, put(tree, "/b", SIZE));
    assert_refused(tree, publish(tree, "/b", SIZE));
    assert_err(put(tree, "/a", SIZE), NO_SPACE);
    assert_true(usage(tree).refused_bytes > SIZE);
    /* A store that is opened again after a full disk may not have that entry yet. */
    store_detach(tree->store);
    attach_store(tree);
    assert_int_equal(usage(tree).refused_bytes, 0);
}

/* ---- every writer stops at the quota ---- */

static void puts_stop_at_the_quota(void **state)
{
    struct tree *tree = *state;
    fill(tree, 1000);
    assert_refused(tree, put(tree, "/a", 1000 - 1)); /* the key counts */
    assert_ok(put(tree, "/a", 500));
    assert_refused(tree, put(tree, "/a", 1000 - 1));
    assert_ok(put(tree, "/a", 1000 - 2));
    assert_int_equal(usage(tree).files, QUOTA);
    assert_refused(tree, put(tree, "/b", 0));
}

static void txns_stop_at_the_quota(void **state)
{
    struct tree *tree = *state;
    struct kv_op inner = put_op("/b", 499);
    struct kv_op ops[] = {put_op("/a", 498), {.kind = KV_OP_TXN, .txn = txn_of(&inner, 1).txn}};
    fill(tree, 1000);
    assert_refused(tree, apply(tree, txn_of(ops, 2), NULL));
    inner = put_op("/b", 498);
    assert_ok(apply(tree, txn_of(ops, 2), NULL));
    assert_int_equal(usage(tree).files, QUOTA);
}

static void chunks_count_when_a_file_uses_them(void **state)
{
    struct tree *tree = *state;
    fill(tree, SIZE);
    struct piece_extent large = stage(tree, SIZE - 1), fitting = stage(tree, SIZE - 2);
    assert_int_equal(usage(tree).files, QUOTA - SIZE);
    assert_refused(tree, put_list(tree, "/a", large, 0));
    assert_ok(put_list(tree, "/a", fitting, 10 * QUOTA));
    uint64_t files = usage(tree).files;
    assert_in_range(files, QUOTA, QUOTA + 100); /* with the list, and the key of the chunk */
    assert_ok(change_lease(tree, ENTRY_LEASE_REVOKE));
    assert_int_equal(usage(tree).files, files);
    assert_int_equal(usage(tree).live, files);
}

static void edits_that_fill_holes_stop_at_the_quota(void **state)
{
    struct tree *tree = *state;
    struct buf list = list_of((struct piece_extent){.size = SIZE}, stage(tree, PAGE));
    assert_ok(put_chunked(tree, "/a", &list));
    fill(tree, PAGE);
    assert_refused(tree, edit_start(tree, "/a", PAGE + 1));
    assert_ok(edit_start(tree, "/a", PAGE));
}

static void overwritten_bytes_do_not_count_among_the_files(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_list(tree, "/a", stage(tree, SIZE), 0));
    assert_ok(move(tree, "/a", "/link", true));
    uint64_t files = usage(tree).files;
    assert_ok(edit_start(tree, "/a", SIZE / 2));
    assert_in_range(usage(tree).files, files, files + 200);
    assert_true(usage(tree).live > files + SIZE / 2);
    assert_ok(apply_op(tree, delete_op("/a", "")));
    assert_ok(apply_op(tree, delete_op("/link", "")));
    assert_int_equal(usage(tree).files, usage(tree).live);
}

static void a_link_counts_with_its_name(void **state)
{
    struct tree *tree = *state;
    assert_ok(put(tree, "/a", SIZE));
    fill(tree, strlen("/link"));
    assert_refused(tree, move(tree, "/a", "/link2", true));
    assert_ok(move(tree, "/a", "/link", true));
}

static void folders_stop_after_the_reserve(void **state)
{
    struct tree *tree = *state;
    const struct meta folder = {.type = META_DIRECTORY, .has_mode = true, .mode = 0700};
    set_quota(tree, 4 * QUOTA);
    put_files(tree, 3, MIB, false);
    assert_ok(put_record(tree, KV_DIR_PREFIX "/old", folder));
    uint64_t files = usage(tree).files;
    set_quota(tree, files - QUOTA_RESERVE);
    assert_refused(tree, put_record(tree, KV_DIR_PREFIX "/new", folder));
    assert_ok(put_record(tree, KV_DIR_PREFIX "/old", folder));
    set_quota(tree, files - QUOTA_RESERVE + 100);
    assert_ok(put_record(tree, KV_DIR_PREFIX "/new", folder));
}

static void a_publish_stops_at_the_quota(void **state)
{
    struct tree *tree = *state;
    fill(tree, SIZE);
    assert_refused(tree, publish(tree, "/a", SIZE));
    assert_ok(publish(tree, "/a", SIZE - 200));
    assert_refused(tree, publish(tree, "/a", SIZE + 1));
}

static void restore_and_undo_stop_after_the_reserve(void **state)
{
    (void)state;
    for (int round = 0; round < 4; round++) {
        struct tree *tree = begin_at(LEVEL_KNOWN);
        set_quota(tree, 2 * QUOTA);
        put_files(tree, 3, 500000, round & 1);
        kv_rev removal = remove_all(tree);
        assert_ok(put(tree, "/other", MIB));
        uint64_t needed = usage(tree).files + 1500000 - QUOTA_RESERVE;
        set_quota(tree, needed - 1000);
        assert_refused(tree, round & 2 ? undo(tree, removal) : restore(tree, "/d", removal - 1));
        set_quota(tree, needed + 1000);
        assert_ok(round & 2 ? undo(tree, removal) : restore(tree, "/d", removal - 1));
        end(tree);
    }
}

static void a_pin_needs_space_only_for_its_keys(void **state)
{
    struct tree *tree = *state;
    put_files(tree, 2, SIZE, false);
    assert_ok(put_list(tree, "/d/large", stage(tree, SIZE), 0));
    fill(tree, 0);
    assert_refused(tree, pin_action(tree, HISTORY_PIN, "/d", "p"));
    assert_refused(tree, change(tree, (struct history_change){.action = HISTORY_PIN,
                                                              .scope = scope_of("/absent"),
                                                              .name = B("p"),
                                                              .may_be_empty = true}));
    compact_all(tree);
    fill(tree, 1000);
    assert_ok(pin_action(tree, HISTORY_PIN, "/d", "p"));
}

static void a_pin_of_the_past_needs_space_for_what_is_deleted(void **state)
{
    struct tree *tree = *state;
    put_files(tree, 2, SIZE, false);
    struct history_change past = {.action = HISTORY_PIN,
                                  .scope = scope_of("/d"),
                                  .name = B("p"),
                                  .revision = store_revision(tree->store)};
    remove_all(tree);
    fill(tree, 1000);
    assert_refused(tree, change(tree, past));
    set_quota(tree, QUOTA + 2UL * SIZE);
    assert_ok(change(tree, past));
}

static void entries_with_one_base_stop_together(void **state)
{
    struct tree *tree = begin_at(OLD_LEVEL);
    (void)state;
    fill(tree, 10UL * (SIZE + 2));
    tree_set_level(tree, LEVEL_HISTORY_SPACE);
    uint64_t base = store_quota_base(tree->store);
    tree->group = 15; /* nothing is published in between */
    for (char key[] = "/a"; key[1] < 'a' + 15; key[1]++) {
        struct kv_op op = put_op(key, SIZE);
        struct entry_request request = txn_of(&op, 1);
        request.quota_base = base;
        assert_int_equal(tree_apply(tree, &request, NULL), key[1] < 'k' ? ERR_OK : ERR_NO_SPACE);
    }
    assert_int_equal(usage(tree).files, QUOTA);
    assert_int_equal(store_quota_base(tree->store), base);
    end(tree);
}

/* ---- what does not grow ---- */

static void put_samples(struct tree *tree)
{
    assert_ok(put(tree, "/small", 10));
    assert_ok(put(tree, "/value", SIZE));
    assert_ok(put(tree, "/published", SIZE));
    assert_ok(put_list(tree, "/large", stage(tree, SIZE), 0));
    put_files(tree, 3, 100, false);
}

/* The changes that free space come last. */
static void change_samples(struct tree *tree)
{
    struct kv_op lease_only = put_op("/value", 0);
    lease_only.put.ignore_value = true;
    assert_refused(tree, put(tree, "/small", 11));
    assert_ok(put(tree, "/small", 10));
    assert_ok(put(tree, "/value", SIZE));
    assert_ok(apply_op(tree, lease_only));
    assert_ok(put_list(tree, "/large", stage(tree, SIZE), 0));
    assert_ok(edit_start(tree, "/large", PAGE));
    assert_ok(put_record(tree, KV_META_PREFIX "/small", (struct meta){.has_mode = true}));
    assert_ok(publish(tree, "/published", SIZE));
    assert_ok(move(tree, "/small", "/a-longer-name", false));
    assert_refused(tree, put(tree, "/new", 0));
    struct kv_op ops[] = {put_op("/new", 3 * 104 - 4 + 1), delete_op("/d/", "/d0")};
    assert_refused(tree, apply(tree, txn_of(ops, 2), NULL));
    ops[0].put.value.size--;
    assert_ok(apply(tree, txn_of(ops, 2), NULL));
    assert_ok(put(tree, "/value", SIZE - 1));
    assert_ok(apply_op(tree, delete_op("/value", "")));
}

static void a_full_quota_admits_what_does_not_grow(void **state)
{
    put_samples(*state);
    fill(*state, 0);
    change_samples(*state);
}

static void so_does_a_quota_below_the_files_and_the_reserve(void **state)
{
    struct tree *tree = *state;
    set_quota(tree, 4 * QUOTA);
    put_samples(tree);
    for (char key[] = "/1"; key[1] <= '3'; key[1]++)
        assert_ok(put(tree, key, MIB));
    set_quota(tree, 2 * QUOTA);
    change_samples(tree);
}

/* ---- repairs ---- */

/* Undoes the removal of /d at the ceiling, when the files that come back fill the quota and its
 * reserve. So nothing may be counted twice. */
static void undo_removal_at_the_limits(struct tree *tree)
{
    uint64_t files = usage(tree).files;
    kv_rev removal = remove_all(tree);
    set_quota(tree, files + 2000 - QUOTA_RESERVE);
    /* Staged chunks reach the ceiling without adding to the files. */
    uint64_t ceiling = quota_ceiling(usage(tree).limit, LEVEL_KNOWN);
    while (usage(tree).used + PIECE_KEY_SIZE < ceiling) {
        uint64_t room = ceiling - usage(tree).used - PIECE_KEY_SIZE;
        stage(tree, room < SIZE ? room : SIZE);
    }
    assert_ok(undo(tree, removal));
    assert_true(usage(tree).overdraft > 0);
    assert_int_equal(usage(tree).floor, 0);
    assert_in_range(usage(tree).files, files - 1000, files + 1000);
}

static void a_removal_is_undone_beyond_the_ceiling(void **state)
{
    set_quota(*state, 4 * QUOTA);
    put_files(*state, 5, 500000, false);
    undo_removal_at_the_limits(*state);
}

static void so_is_that_of_hard_links(void **state)
{
    set_quota(*state, 4 * QUOTA);
    put_files(*state, 5, 500000, false);
    assert_ok(move(*state, "/d/A", "/d/link1", true));
    assert_ok(move(*state, "/d/A", "/d/link2", true));
    assert_ok(move(*state, "/d/B", "/outside", true));
    undo_removal_at_the_limits(*state);
}

static void so_is_that_of_large_files_which_a_pin_holds(void **state)
{
    set_quota(*state, 4 * QUOTA);
    put_files(*state, 5, 500000, true);
    pin(*state, "/d", "p");
    undo_removal_at_the_limits(*state);
}

/* Their keys alone exceed the reserve. */
static void so_is_that_of_tiny_files(void **state)
{
    struct tree *tree = *state;
    char key[1000];
    tree->unchecked = true;
    set_quota(tree, 2 * QUOTA);
    for (int i = 0; i < 2000; i++) {
        (void)snprintf(key, sizeof key, "/d/%0200d/%0200d/%0200d", 0, 0, i);
        assert_ok(put(tree, key, 1));
    }
    kv_rev removal = remove_all(tree);
    fill_history(tree, "/other", SIZE);
    assert_ok(undo(tree, removal));
    assert_true(usage(tree).overdraft > QUOTA_RESERVE);
    assert_non_null(tree_value(tree, key));
}

static void the_files_never_refuse_a_rollback(void **state)
{
    struct tree *tree = *state;
    set_quota(tree, 4 * QUOTA);
    put_files(tree, 3, MIB, false);
    struct history_change rollback = {
        .action = HISTORY_RESTORE, .scope = scope_of("/d"), .revision = remove_all(tree) - 1};
    set_quota(tree, QUOTA);
    assert_refused(tree, change(tree, rollback));
    rollback.has_new_times = true;
    assert_ok(change(tree, rollback));
    assert_true(usage(tree).overdraft > 0);
}

static void values_that_only_a_pin_keeps_count_once(void **state)
{
    (void)state;
    for (int is_chunked = 0; is_chunked < 2; is_chunked++) {
        struct tree *tree = begin_at(LEVEL_KNOWN);
        set_quota(tree, 2 * QUOTA);
        put_files(tree, 3, 500000, is_chunked);
        kv_rev pinned = pin(tree, "/d", "p");
        remove_all(tree);
        assert_ok(put(tree, "/other", 0));
        compact_all(tree);
        assert_refused(tree, put(tree, "/other", 600000));
        fill(tree, 0);
        assert_ok(restore(tree, "/d", pinned));
        assert_in_range(usage(tree).files, 2 * QUOTA, 2 * QUOTA + 1000);
        end(tree);
    }
}

/* ---- members ---- */

/* Applies a request that trees[proposer] has proposed to both stores. */
static enum err_code apply_on_both(struct tree *trees[2], size_t proposer,
                                   struct entry_request request)
{
    enum err_code codes[2];
    request.quota_base = store_quota_base(trees[proposer]->store);
    for (size_t i = 0; i < 2; i++)
        codes[i] = tree_apply(trees[i], &request, NULL);
    assert_int_equal(codes[0], codes[1]);
    assert_int_equal(store_position(trees[0]->store).hash, store_position(trees[1]->store).hash);
    return codes[0];
}

static void walk_without_credit(struct tree *tree)
{
    for (bool is_done = false; !is_done;)
        assert_ok(store_compact_step(tree->store, &is_done, &(kv_rev){0}, &(uint64_t){0}, NULL));
}

static void members_that_compact_at_different_paces_apply_alike(void **state)
{
    enum { FAST, SLOW };
    struct tree *trees[] = {begin_at(LEVEL_KNOWN), begin_at(LEVEL_KNOWN)};
    struct kv_op op = put_op("/b", 600000);
    struct entry_request release = {
        .kind = ENTRY_HISTORY,
        .privileged = true,
        .change = {.action = HISTORY_UNPIN, .scope = scope_of("/d"), .name = B("p")}};
    uint64_t hashes[2];
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        put_files(trees[i], 1, 600000, false);
        pin(trees[i], "/d", "p");
        assert_ok(announce(trees[i], remove_all(trees[i])));
    }
    walk_without_credit(trees[FAST]);
    assert_int_equal(usage(trees[FAST]).files, usage(trees[SLOW]).files + 600000);
    assert_err(apply_on_both(trees, FAST, txn_of(&op, 1)), NO_SPACE);
    assert_ok(apply_on_both(trees, SLOW, txn_of(&op, 1)));
    assert_ok(apply_on_both(trees, FAST, release));
    walk_without_credit(trees[SLOW]);
    assert_int_equal(usage(trees[FAST]).files, usage(trees[SLOW]).files);
    for (size_t i = 0; i < 2; i++) {
        assert_ok(store_hash(trees[i]->store, &hashes[i], NULL));
        end(trees[i]);
    }
    assert_int_equal(hashes[0], hashes[1]);
}

static void growth_and_staged_bytes_survive_reopening(void **state)
{
    struct tree *tree = *state;
    fill(tree, SIZE);
    struct piece_extent chunk = stage(tree, SIZE - 2);
    uint64_t base = store_quota_base(tree->store);
    reopen(tree);
    assert_int_equal(usage(tree).files, QUOTA - SIZE);
    assert_int_equal(store_quota_base(tree->store), base);
    assert_ok(put_list(tree, "/a", chunk, 0));
    assert_refused(tree, put(tree, "/b", 0));
}

/* Until they are saved or deleted, they count among the files. */
static void chunks_from_before_the_rise_leave_no_error(void **state)
{
    struct tree *tree = begin_at(OLD_LEVEL);
    (void)state;
    struct piece_extent saved = stage(tree, SIZE);
    stage(tree, SIZE);
    tree_set_level(tree, LEVEL_HISTORY_SPACE);
    struct piece_extent later = stage(tree, PAGE);
    assert_ok(put_list(tree, "/a", saved, 0));
    reopen(tree);
    assert_ok(put_list(tree, "/b", later, 0));
    assert_ok(change_lease(tree, ENTRY_LEASE_REVOKE));
    assert_int_equal(usage(tree).files, usage(tree).live);
    assert_in_range(usage(tree).files, SIZE + PAGE, SIZE + PAGE + 1000);
    fill(tree, 100);
    assert_refused(tree, put(tree, "/c", 99));
    assert_ok(put(tree, "/c", 98));
    end(tree);
}

static void a_base_needs_its_level(void **state)
{
    struct tree *tree = begin_at(OLD_LEVEL);
    struct kv_op op = put_op("/a", 1);
    struct entry_request request = txn_of(&op, 1);
    (void)state;
    request.quota_base = 1;
    assert_err(tree_apply(tree, &request, NULL), INVALID);
    assert_null(tree_value(tree, "/a"));
    tree_set_level(tree, LEVEL_HISTORY_SPACE);
    assert_ok(tree_apply(tree, &request, NULL));
    end(tree);
}

/* ---- random changes ---- */

#define SEEDS 6
#define STEPS 500
#define KEYS 16
#define OVERHEAD 1000 /* what one change may add in lists, records and notes */

enum action { PUT, SAVE, PUBLISH, DELETE, RENAME, LINK, CHMOD, RESTORE, UNDO, PIN, UNPIN, OTHER };

/* Returns the size of the file at key; -1 if there is none. */
static int64_t size_of(struct tree *tree, const char *key)
{
    struct bytes value = value_at(tree, bytes_of_text(key), 0);
    return value.data ? (int64_t)value.size : -1;
}

static uint64_t count_staged(struct tree *tree)
{
    struct kv_range range = {.key = B(KV_PIECE_PREFIX), .range_end = B(KV_PIECE_PREFIX "g")};
    struct kv_range_result found;
    uint64_t sum = 0;
    assert_ok(store_range(tree->store, &range, &tree->arena, &found, &(kv_rev){0}, NULL));
    for (size_t i = 0; i < found.count; i++)
        sum += found.items[i].lease ? PIECE_KEY_SIZE + found.items[i].value.size : 0;
    return sum;
}

static enum err_code act(struct tree *tree, struct rand *rand, enum action action, const char *key,
                         size_t size)
{
    char other[] = "/d/A", record[32];
    kv_rev past = newest(tree) - (kv_rev)rand_below(rand, 20);
    past = past > 1 ? past : 1;
    other[3] = (char)('A' + rand_below(rand, KEYS));
    (void)snprintf(record, sizeof record, KV_META_PREFIX "%s", key);
    switch (action) {
    case PUT:
        return put(tree, key, size);
    case SAVE:
        return put_list(tree, key, stage(tree, size), 0);
    case PUBLISH:
        return publish(tree, key, size < SIZE ? size : SIZE);
    case DELETE:
        return apply_op(tree, delete_op(key, ""));
    case RENAME:
    case LINK:
        return move(tree, key, other, action == LINK);
    case CHMOD:
        return put_record(tree, record, (struct meta){.has_mode = true, .mode = 0600});
    case RESTORE:
        return restore(tree, "/d", past);
    case UNDO:
        return undo(tree, past);
    case PIN:
    case UNPIN:
        return pin_action(tree, action == PIN ? HISTORY_PIN : HISTORY_UNPIN, "/d", "p");
    default:
        reopen(tree);
        assert_ok(change_lease(tree, ENTRY_LEASE_REVOKE));
        return change_lease(tree, ENTRY_LEASE_GRANT);
    }
}

/* Returns true if the files have refused the change. */
static bool random_step(struct tree *tree, struct rand *rand, bool has_pins)
{
    char key[] = "/d/A";
    key[3] = (char)('A' + rand_below(rand, KEYS));
    enum action action = (enum action)rand_below(rand, rand_chance(rand, 1, 2) ? 2 : OTHER + 1);
    int64_t old = size_of(tree, key);
    size_t size = 1 + rand_below(rand, rand_chance(rand, 1, 5) ? 100 : 300000);
    if (old > 0 && rand_chance(rand, 1, 3))
        size = (size_t)old;
    if (action == PIN && !has_pins)
        return false;
    /* So the ceiling refuses nothing. */
    if (usage(tree).used + size + OVERHEAD > CEILING) {
        assert_ok(change_lease(tree, ENTRY_LEASE_REVOKE));
        assert_ok(change_lease(tree, ENTRY_LEASE_GRANT));
        (void)pin_action(tree, HISTORY_UNPIN, "/d", "p");
        assert_ok(put(tree, "/tick", 0));
        compact_all(tree);
        return false;
    }
    uint64_t before = usage(tree).files;
    enum err_code code = act(tree, rand, action, key, size);
    uint64_t after = usage(tree).files;
    validate(tree); /* which counts the live bytes again */
    assert_int_equal(after, usage(tree).live - count_staged(tree));
    if (action <= PUBLISH ? (int64_t)size <= old
                          : action != LINK && (action < RESTORE || action > PIN))
        assert_int_not_equal(code, ERR_NO_SPACE);
    /* What a pin holds stays among the files when it is replaced. */
    uint64_t most = action == RESTORE || action == UNDO ? QUOTA + QUOTA_RESERVE : QUOTA;
    if (!has_pins && after > (before > most ? before : most) + OVERHEAD)
        fail_msg("action %d took the files from %llu to %llu bytes", (int)action,
                 (unsigned long long)before, (unsigned long long)after);
    return code == ERR_NO_SPACE;
}

static void random_changes_keep_the_rule(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct tree *tree = begin_at(LEVEL_KNOWN);
        struct rand rand;
        int refusals = 0;
        rand_init(&rand, seed);
        for (int step = 0; step < STEPS; step++)
            refusals += random_step(tree, &rand, seed % 3 == 0);
        assert_in_range(refusals, STEPS / 50, STEPS / 2);
        end(tree);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_ceiling_follows_the_level),
        cmocka_unit_test(the_old_level_counts_replaced_versions_and_staged_chunks),
        QUOTA_TEST(a_write_that_the_files_refuse_requests_no_compaction),
        QUOTA_TEST(puts_stop_at_the_quota),
        QUOTA_TEST(txns_stop_at_the_quota),
        QUOTA_TEST(chunks_count_when_a_file_uses_them),
        QUOTA_TEST(edits_that_fill_holes_stop_at_the_quota),
        QUOTA_TEST(overwritten_bytes_do_not_count_among_the_files),
        QUOTA_TEST(a_link_counts_with_its_name),
        QUOTA_TEST(folders_stop_after_the_reserve),
        QUOTA_TEST(a_publish_stops_at_the_quota),
        cmocka_unit_test(restore_and_undo_stop_after_the_reserve),
        QUOTA_TEST(a_pin_needs_space_only_for_its_keys),
        QUOTA_TEST(a_pin_of_the_past_needs_space_for_what_is_deleted),
        cmocka_unit_test(entries_with_one_base_stop_together),
        QUOTA_TEST(a_full_quota_admits_what_does_not_grow),
        QUOTA_TEST(so_does_a_quota_below_the_files_and_the_reserve),
        QUOTA_TEST(a_removal_is_undone_beyond_the_ceiling),
        QUOTA_TEST(so_is_that_of_hard_links),
        QUOTA_TEST(so_is_that_of_large_files_which_a_pin_holds),
        QUOTA_TEST(so_is_that_of_tiny_files),
        QUOTA_TEST(the_files_never_refuse_a_rollback),
        cmocka_unit_test(values_that_only_a_pin_keeps_count_once),
        cmocka_unit_test(members_that_compact_at_different_paces_apply_alike),
        QUOTA_TEST(growth_and_staged_bytes_survive_reopening),
        cmocka_unit_test(chunks_from_before_the_rise_leave_no_error),
        cmocka_unit_test(a_base_needs_its_level),
        cmocka_unit_test(random_changes_keep_the_rule),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
