/* Edits in the store (mvcc/store/edit.h): every version reads like a model, through renames, links,
 * restores, pins and compactions, and no chunk is lost or left over. */
#include "proto/base/rand.h"
#include "proto/piece_edit.h"
#include "tests/unit/history/fixture.h"

#define MODEL_SIZE 6000
#define STEPS 400

/* The expected content of a file, with the chunk and the offset in it from which each byte
 * comes. */
struct model {
    struct {
        uint64_t id; /* 0: a hole */
        uint32_t offset;
        uint8_t byte;
    } at[MODEL_SIZE];
    size_t size;
    bool is_in_pieces; /* false: it is stored as one plain value */
};

static struct rand chance;
static uint64_t last_piece;

static size_t below(size_t bound)
{
    return (size_t)rand_below(&chance, bound);
}

/* Appends the list of chunks (proto/pieces.h) that the store must have for model. */
static void model_list(const struct model *model, struct buf *ret)
{
    uint64_t last_id = 0;
    for (size_t start = 0, end = 0; start < model->size; start = end) {
        struct piece_extent extent = {model->at[start].id, model->at[start].offset, 0};
        while (end < model->size && model->at[end].id == extent.id &&
               (!extent.id || model->at[end].offset == extent.offset + end - start))
            end++;
        extent.size = end - start;
        piece_list_append(ret, &last_id, &extent);
    }
}

static bool model_is(const struct model *model, struct bytes value)
{
    bool is_equal = value.size == model->size;
    for (size_t i = 0; i < model->size && is_equal; i++)
        is_equal = value.data[i] == model->at[i].byte;
    return is_equal;
}

/* Sets a range to random bytes of the chunk id, or to a hole if id is 0. Copies them to ret. */
static void model_fill(struct model *model, size_t start, size_t size, uint64_t id, uint8_t *ret)
{
    for (size_t i = 0; i < size; i++) {
        model->at[start + i].id = id;
        model->at[start + i].offset = (uint32_t)i;
        model->at[start + i].byte = ret[i] = id ? (uint8_t)(1 + below(255)) : 0;
    }
    model->size = start + size > model->size ? start + size : model->size;
}

static struct kv_item item_of(struct tree *tree, const char *key)
{
    struct kv_range_result found;
    kv_rev read;
    struct kv_range range = {.key = bytes_of_text(key), .want_lists = true};
    assert_ok(store_range(tree->store, &range, &tree->arena, &found, &read, NULL));
    assert_int_equal(found.count, 1);
    return found.items[0];
}

static int64_t piece_count(struct tree *tree)
{
    struct kv_range_result found;
    kv_rev read;
    struct kv_range range = {
        .key = B(KV_PIECE_PREFIX), .range_end = B(KV_PIECE_PREFIX "g"), .count_only = true};
    assert_ok(store_range(tree->store, &range, &tree->arena, &found, &read, NULL));
    return found.total;
}

static uint64_t quota_used(struct tree *tree)
{
    struct store_history history;
    store_history_get(tree->store, &history);
    return history.used;
}

static enum err_code put_edit(struct tree *tree, const char *key, const struct piece_edit *edit)
{
    struct buf value = {0};
    piece_edit_encode(edit, &value);
    enum err_code code = apply_op(tree, (struct kv_op){.kind = KV_OP_PUT,
                                                       .put = {.key = bytes_of_text(key),
                                                               .value = buf_bytes(&value),
                                                               .is_list = true,
                                                               .to_all_links = true}});
    buf_release(&value);
    return code;
}

static void put_whole(struct tree *tree, const char *key, struct model *model, size_t size)
{
    uint8_t bytes[MODEL_SIZE];
    *model = (struct model){0};
    model_fill(model, 0, size, ++last_piece, bytes);
    assert_ok(put_file(tree, key, bytes_of(bytes, size)));
}

/* Changes count ranges, from offset on and with gaps between them. A hole or a change that reaches
 * the end may extend the file. */
static void edit(struct tree *tree, const char *key, struct model *model, size_t offset,
                 size_t count)
{
    struct buf base = {0}, list = {0}, patch = {0}, pieces = {0};
    /* The first edit of a plain value turns that value into a chunk, with this id. */
    uint64_t value_id = model->is_in_pieces ? 0 : ++last_piece;
    for (size_t i = 0; value_id && i < model->size; i++)
        model->at[i].id = value_id;
    model_list(model, &base);
    offset += offset == 0; /* so that the value is used */
    for (; count > 0 && offset <= model->size && offset + 3 <= MODEL_SIZE; count--) {
        uint8_t bytes[3];
        size_t size = 1 + below(3);
        uint64_t id = below(10) ? ++last_piece : 0;
        model_fill(model, offset, size, id, bytes);
        if (id)
            piece_edit_append_piece(&pieces, id, bytes_of(bytes, size));
        offset += size + (offset + size < model->size);
    }
    model->is_in_pieces = true;
    model_list(model, &list);
    piece_patch_make(buf_bytes(&base), buf_bytes(&list), &patch);
    struct piece_edit request = {item_of(tree, key).mod_revision, value_id,
                                 piece_list_hash(buf_bytes(&list)), buf_bytes(&patch),
                                 buf_bytes(&pieces)};
    assert_ok(put_edit(tree, key, &request));
    assert_true(bytes_equal(item_of(tree, key).value, buf_bytes(&list)));
    buf_release(&base);
    buf_release(&list);
    buf_release(&patch);
    buf_release(&pieces);
}

static void delete_all(struct tree *tree)
{
    assert_ok(apply_op(
        tree, (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = B("/"), .range_end = B("0")}}));
}

static void random_edits_read_like_a_model(void **state)
{
    struct tree *tree = *state;
    static struct model model, pinned, versions[STEPS];
    kv_rev revisions[STEPS], pin_revision = 0;
    size_t oldest = 0;
    tree->unchecked = true;
    put_whole(tree, "/d/f", &model, 4000);
    assert_ok(move(tree, "/d/f", "/d/link", true));
    for (size_t step = 0; step < STEPS; step++) {
        size_t what = below(100), old = oldest + below(step - oldest + 1);
        if (what < 2) {
            put_whole(tree, "/d/f", &model, below(2) ? 100 : 4000);
        } else if (what < 12) {
            edit(tree, "/d/f", &model, below(model.size / 4), 700);
        } else if (what < 80) {
            edit(tree, "/d/f", &model, below(4) ? below(model.size) : model.size, 1 + below(3));
        } else if (what < 85) {
            assert_ok(move(tree, "/d", "/e", false));
            assert_ok(move(tree, "/e", "/d", false));
        } else if (what < 92 && old < step) {
            assert_ok(restore(tree, "/d", revisions[old]));
            if (!model_is(&model, value_at(tree, B("/d/f"), 0)))
                model = versions[old];
        } else if (what < 96) {
            if (pin_revision)
                assert_ok(pin_action(tree, HISTORY_UNPIN, "/d", "pin"));
            pin_revision = pin(tree, "/d", "pin");
            pinned = model;
        } else if (old < step) {
            assert_ok(announce(tree, revisions[old] > tree->store->floor ? revisions[old]
                                                                         : newest(tree)));
            walk(tree, SIZE_MAX);
            validate(tree);
            while (oldest < step && revisions[oldest] < tree->store->floor)
                oldest++;
        }
        assert_ok(put_file(tree, "/tick", B("")));
        versions[step] = model;
        revisions[step] = newest(tree);
        old = oldest + below(step - oldest + 1);
        assert_true(model_is(&model, value_at(tree, B("/d/link"), 0)));
        assert_true(model_is(&versions[old], value_at(tree, B("/d/f"), revisions[old])));
        assert_true(!pin_revision || model_is(&pinned, value_at(tree, B("/d/f"), pin_revision)));
    }
    assert_ok(pin_action(tree, HISTORY_UNPIN, "/d", "pin"));
    delete_all(tree);
    assert_int_equal(piece_count(tree), 0);
}

static void a_long_list_is_stored_as_a_patch(void **state)
{
    struct tree *tree = *state;
    static struct model model, first;
    put_whole(tree, "/d/f", &model, 5000);
    edit(tree, "/d/f", &model, 0, 1500);
    size_t list_size = item_of(tree, "/d/f").value.size;
    assert_true(list_size > 8000);
    uint64_t before = quota_used(tree);
    edit(tree, "/d/f", &model, model.size, 1);
    assert_in_range(quota_used(tree) - before, 1, 200);
    kv_rev revision = newest(tree);
    first = model;
    for (int i = 0; i < 200; i++)
        edit(tree, "/d/f", &model, below(model.size), 1);
    assert_in_range((quota_used(tree) - before) / 200, 1, list_size / 10);

    delete_all(tree);
    assert_int_equal(piece_count(tree), 0);
    assert_ok(restore(tree, "/d", revision));
    compact_all(tree);
    assert_true(model_is(&first, value_at(tree, B("/d/f"), 0)));
}

static void clients_get_the_whole_value(void **state)
{
    struct tree *tree = *state;
    static struct model model;
    struct kv_op_result result;
    uint8_t value[MODEL_SIZE];
    put_whole(tree, "/f", &model, 5000);
    edit(tree, "/f", &model, 0, 1500);
    edit(tree, "/f", &model, 17, 1);
    for (size_t i = 0; i < model.size; i++)
        value[i] = model.at[i].byte;
    struct kv_compare compare = {
        .key = B("/f"), .target = KV_COMPARE_VALUE, .value = bytes_of(value, model.size)};
    struct kv_op ops[] = {
        {.kind = KV_OP_RANGE, .range = {.key = B("/"), .range_end = B("0")}},
        {.kind = KV_OP_PUT, .put = {.key = B("/f"), .value = B("new"), .want_previous = true}}};
    struct kv_txn txn = {
        .compares = &compare, .compare_count = 1, .success = ops, .success_count = 2};
    assert_ok(apply(tree, (struct entry_request){.kind = ENTRY_TXN, .txn = txn}, &result));
    assert_true(result.txn.succeeded);
    assert_true(model_is(&model, result.txn.results[0].range.items[0].value));
    assert_true(model_is(&model, result.txn.results[1].put.previous.value));
    assert_int_equal(piece_count(tree), 0);
}

static void equal_content_in_another_form_is_no_change(void **state)
{
    struct tree *tree = *state;
    static struct model model;
    put_whole(tree, "/d/f", &model, 3000);
    edit(tree, "/d/f", &model, 10, 1);
    kv_rev in_pieces = newest(tree);
    struct buf value = {0};
    buf_assign(&value, value_at(tree, B("/d/f"), 0));
    assert_ok(put_file(tree, "/d/f", buf_bytes(&value)));
    struct history_result diff = query(tree, (struct history_query){.kind = HISTORY_DIFF,
                                                                    .scope = scope_of("/d"),
                                                                    .revision = in_pieces,
                                                                    .limit = 10});
    assert_int_equal(diff.count, 1);
    assert_int_equal(diff.differences[0].aspects, HISTORY_MTIME);
    buf_release(&value);
}

static void wrong_edits_change_nothing(void **state)
{
    struct tree *tree = *state;
    assert_ok(put_large(tree, "/other", B("other")));
    uint64_t taken = tree->index - 1; /* the id of the chunk of /other */
    assert_ok(put_file(tree, "/f", B("hello")));
    kv_rev revision = newest(tree);
    /* The value becomes chunk 100, and chunk 101 is appended. */
    const struct piece_edit good = {revision, 100,
                                    piece_list_hash(B("\xc8\x01\x01\x05\x02\x01\x01")),
                                    B("\x05\xca\x01\x01\x01"), B("\x65\x01!")};
    struct piece_edit bad[] = {good, good, good, good, good, good, good, good};
    bad[0].base--;       /* an outdated version */
    bad[1].value_id = 0; /* no id for the plain value */
    bad[2].list_hash++;
    bad[3].patch = B("\x06");                 /* keeps 6 of 5 bytes */
    bad[4].pieces = B("\x65\x01!\x66\x01?");  /* also carries chunk 102, which is unused */
    bad[5].pieces = B("");                    /* lacks chunk 101 */
    bad[6].patch = B("\x05\xca\x01\x01\x02"); /* takes 2 bytes of a chunk of 1 */
    bad[6].list_hash = piece_list_hash(B("\xc8\x01\x01\x05\x02\x01\x02"));
    /* The value is to become a chunk whose id is in use. */
    const uint8_t list[] = {(uint8_t)(2 * taken), 1, 5};
    bad[7] =
        (struct piece_edit){revision, taken, piece_list_hash(bytes_of(list, 3)), B("\x05"), {0}};
    const enum err_code codes[] = {ERR_CONFLICT, ERR_INVALID,  ERR_INVALID, ERR_INVALID,
                                   ERR_INVALID,  ERR_CONFLICT, ERR_INVALID, ERR_EXISTS};
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++)
        assert_int_equal(put_edit(tree, "/f", &bad[i]), codes[i]);
    tree->store->level = LEVEL_FILES;
    assert_int_equal(put_edit(tree, "/f", &good), ERR_INVALID);
    tree->store->level = LEVEL_KNOWN;
    assert_int_equal(newest(tree), revision);
    assert_ok(put_edit(tree, "/f", &good));
    assert_true(bytes_equal(value_at(tree, B("/f"), 0), B("hello!")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(random_edits_read_like_a_model), TEST(a_long_list_is_stored_as_a_patch),
        TEST(clients_get_the_whole_value),    TEST(equal_content_in_another_form_is_no_change),
        TEST(wrong_edits_change_nothing),
    };
    rand_init(&chance, 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
