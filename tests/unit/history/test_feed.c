/* mvcc/history/feed.c: the pages of a feed have each item once, wherever they end. */
#include "mvcc/history/source.h"
#include "mvcc/index/names_internal.h"
#include "proto/base/hash.h"
#include "proto/feed.h"
#include "tests/unit/history/fixture.h"

#define CHUNKS 2     /* of a large file */
#define SMALL 20     /* the size of a chunk, and of a small file */
#define PAGES_MAX 10 /* of one reading */

/* What a reading has received. */
struct received {
    size_t items[FEED_PROGRESS]; /* of each kind */
    uint64_t hash;               /* of the keys and the pieces, in their order */
};

/* Where pages have ended. */
struct ends {
    unsigned seed_parts; /* a bit for each */
    bool among_pieces, among_changes, between_revisions;
};

static void note_end(struct ends *ends, const struct feed_cursor *cursor)
{
    ends->among_pieces |= cursor->offset > 0;
    ends->among_changes |= cursor->phase == FEED_CHANGING && !cursor->offset;
    ends->between_revisions |= cursor->phase == FEED_CURRENT;
    if (cursor->phase == FEED_SEEDING)
        ends->seed_parts |= 1u << cursor->index;
}

static void receive(struct received *received, struct bytes page)
{
    struct feed_item item;
    struct cursor items = cursor_of(page);
    while (feed_item_next(&items, &item)) {
        received->items[item.kind]++;
        received->hash = hash_bytes(hash_u64(received->hash + item.offset), item.key);
    }
    assert_false(items.failed);
}

/* Reads feed up to the newest revision. */
static enum err_code read_all(struct tree *tree, struct feed_query feed, struct ends *ends,
                              struct received *ret)
{
    struct history_query query = {.kind = HISTORY_FEED, .feed = &feed};
    struct arena keys = {0};
    enum err_code code = ERR_OK;
    *ret = (struct received){0};
    for (int pages = 0;
         !code && (feed.cursor.phase != FEED_CURRENT || feed.cursor.point.revision < newest(tree));
         pages++) {
        struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
        assert_in_range(pages, 0, PAGES_MAX);
        if (pages)
            note_end(ends, &feed.cursor);
        code = store_read(tree->store, &request, 0);
        if (!code) {
            receive(ret, request.history->feed->items);
            feed.cursor = request.history->feed->next;
            feed.cursor.key = arena_copy(&keys, feed.cursor.key);
        }
        kv_request_release(&request);
    }
    arena_release(&keys);
    return code;
}

static void put_chunks(struct tree *tree, const char *key)
{
    struct arena arena = {0};
    struct buf list = {0};
    uint64_t last = 0;
    for (int i = 0; i < CHUNKS; i++) {
        struct piece_extent extent = {.id = tree->index + 1, .size = SMALL};
        struct kv_put chunk = {
            .key = piece_key(extent.id, &arena), .value = filled(i, SMALL), .lease = PIECE_LEASE};
        assert_ok(apply_op(tree, (struct kv_op){.kind = KV_OP_PUT, .put = chunk}));
        piece_list_append(&list, &last, &extent);
    }
    struct kv_put file = {.key = bytes_of_text(key), .value = buf_bytes(&list), .is_list = true};
    assert_ok(apply_op(tree, (struct kv_op){.kind = KV_OP_PUT, .put = file}));
    buf_release(&list);
    arena_release(&arena);
}

/* Makes a change of each kind, after a first file of padding bytes. */
static void fill(struct tree *tree, size_t padding)
{
    assert_ok(put_file(tree, "/p/0", filled(0, padding)));
    tree_mkdir(tree, "/p");
    tree_mkdir(tree, "/p/a");
    tree_mkdir(tree, "/p/a/empty");
    put_chunks(tree, "/p/a/large");
    assert_ok(put_file(tree, "/p/a/small", filled(1, SMALL)));
    tree_meta(tree, "/p/a/small", &(struct meta){.has_mode = true, .mode = 0600});
    assert_ok(put_file(tree, "/outside", B("x")));
    assert_ok(move(tree, "/p/a", "/p/b", false));
    put_chunks(tree, "/p/gone");
    tree_delete(tree, "/p/gone");
}

/* The padding moves the end of the first page over all items that follow it. */
static struct ends read_with_each_padding(struct feed_query feed)
{
    struct received whole = {0}, paged;
    struct ends ends = {0};
    feed.prefix = B("/p/");
    for (size_t room = 2000; room > 0; room -= 5) {
        void *tree;
        setup(&tree);
        fill(tree, FEED_MESSAGE_BYTES - room);
        assert_ok(read_all(tree, feed, &ends, &paged));
        if (!whole.hash) {
            assert_false(ends.seed_parts || ends.among_pieces || ends.among_changes ||
                         ends.between_revisions);
            whole = paged;
        }
        /* A page of a jump repeats the times of the folders above its first key. */
        if (feed.wants_jump)
            assert_int_equal(paged.items[FEED_PUT], whole.items[FEED_PUT]);
        else
            assert_int_equal(paged.hash, whole.hash);
        assert_int_equal(paged.items[FEED_PIECE], whole.items[FEED_PIECE]);
        assert_int_equal(paged.items[FEED_DELETE], whole.items[FEED_DELETE]);
        assert_int_equal(paged.items[FEED_END], whole.items[FEED_END]);
        teardown(&tree);
    }
    assert_true(ends.among_pieces);
    return ends;
}

static void a_seed_continues_in_each_part(void **state)
{
    (void)state;
    struct ends ends = read_with_each_padding((struct feed_query){.cursor.phase = FEED_UNSEEDED});
    /* After the parts of keys come the prefix's own folder, and the times of folders. */
    assert_int_equal(ends.seed_parts, (1u << (PART_COUNT + 2)) - 1);
}

static void changes_continue_within_and_between_revisions(void **state)
{
    (void)state;
    struct ends ends = read_with_each_padding((struct feed_query){0});
    assert_true(ends.among_changes);
    assert_true(ends.between_revisions);
}

static void a_jump_continues_at_each_change(void **state)
{
    (void)state;
    struct feed_query jump = {.wants_jump = true};
    assert_true(read_with_each_padding(jump).among_changes);
}

/* The rows in the folder "/p/z" lack the end of their escaped directory, so no key can be decoded
 * from them to continue at. */
static void a_seed_that_cannot_get_past_damaged_rows_fails(void **state)
{
    struct tree *tree = tree_new();
    struct backend *backend = tree->backend;
    struct buf row = {0}, value = {0};
    struct received received;
    (void)state;
    tree_mkdir(tree, "/p/a");
    name_key_append(&row, name_parts_of(B("/p/a")));
    assert_ok(backend->ops->get(backend, NULL, buf_bytes(&row), &value, NULL));
    for (int i = 0; i < 5000; i++) {
        buf_clear(&row);
        buf_append_format(&row, "%c/p/z%d", COLUMN_NAMES, i);
        struct backend_op op = {.key = buf_bytes(&row), .value = buf_bytes(&value)};
        assert_ok(backend->ops->write(backend, &op, 1, NULL));
    }
    struct feed_query seed = {.prefix = B("/p/"), .cursor.phase = FEED_UNSEEDED};
    assert_err(read_all(tree, seed, &(struct ends){0}, &received), CORRUPT);
    buf_release(&row);
    buf_release(&value);
    tree_free(tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_seed_continues_in_each_part),
        cmocka_unit_test(changes_continue_within_and_between_revisions),
        cmocka_unit_test(a_jump_continues_at_each_change),
        cmocka_unit_test(a_seed_that_cannot_get_past_damaged_rows_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
