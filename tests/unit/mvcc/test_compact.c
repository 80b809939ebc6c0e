/* mvcc/store/compact.c: what its steps free, against a simple model; how many rows they touch;
 * walks that an older program began. A walk is the deletion, in steps, of the rows that a
 * compaction has made obsolete. */
#include "mvcc/store/store.h"

#include "mvcc/index/index.h"
#include "proto/base/limits.h"
#include "tests/helpers/chance.h"
#include "tests/unit/mvcc/store_fixture.h"

#define KEYS 40
#define CHANGES_MAX 20000
#define KEY_SIZE 8
#define OPS_MAX 12

/* ---- a backend with tombstones ---- */

/* Wraps a backend in memory, and keeps deleted rows ("graves") as LevelDB's tables do. Each
 * value below begins with a byte: 0 if the row is deleted, else 1. */
struct graves_backend {
    struct backend backend;
    struct backend *below;
    uint64_t moves; /* result: steps of all iterators, also over deleted rows */
};

struct graves_iterator {
    struct backend_iterator iterator;
    struct backend_iterator *below;
    uint64_t *moves;
};

static struct graves_backend *graves_of(struct backend *backend)
{
    return container_of(backend, struct graves_backend, backend);
}

static enum err_code graves_get(struct backend *backend, const struct backend_snapshot *snapshot,
                                struct bytes key, struct buf *ret, struct err *err)
{
    struct backend *below = graves_of(backend)->below;
    struct buf found = {0};
    enum err_code code = below->ops->get(below, snapshot, key, &found, err);
    if (!code && !found.data[0])
        code = ERR_NOT_FOUND;
    if (!code)
        buf_append(ret, bytes_skip(buf_bytes(&found), 1));
    buf_release(&found);
    return code;
}

static enum err_code graves_write(struct backend *backend, const struct backend_op *ops,
                                  size_t count, struct err *err)
{
    struct backend *below = graves_of(backend)->below;
    struct arena arena = {0};
    struct backend_op *marked = ARENA_NEW_ARRAY(&arena, struct backend_op, count);
    for (size_t i = 0; i < count; i++) {
        uint8_t *value = arena_zalloc(&arena, ops[i].value.size + 1);
        value[0] = !ops[i].is_delete;
        if (ops[i].value.size)
            memcpy(value + 1, ops[i].value.data, ops[i].value.size);
        marked[i] =
            (struct backend_op){.key = ops[i].key, .value = bytes_of(value, ops[i].value.size + 1)};
    }
    enum err_code code = below->ops->write(below, marked, count, err);
    arena_release(&arena);
    return code;
}

static struct backend_snapshot *graves_snapshot_new(struct backend *backend, bool passing)
{
    return graves_of(backend)->below->ops->snapshot_new(graves_of(backend)->below, passing);
}

static void graves_snapshot_free(struct backend *backend, struct backend_snapshot *snapshot)
{
    graves_of(backend)->below->ops->snapshot_free(graves_of(backend)->below, snapshot);
}

static enum err_code graves_log_current(struct backend *backend, uint64_t *ret, struct err *err)
{
    return graves_of(backend)->below->ops->log_current(graves_of(backend)->below, ret, err);
}

static bool graves_log_exists(struct backend *backend, uint64_t number)
{
    return graves_of(backend)->below->ops->log_exists(graves_of(backend)->below, number);
}

static enum err_code graves_flush(struct backend *backend, struct err *err)
{
    return graves_of(backend)->below->ops->flush(graves_of(backend)->below, err);
}

static enum err_code graves_forget_logs(struct backend *backend, struct err *err)
{
    return graves_of(backend)->below->ops->forget_logs(graves_of(backend)->below, err);
}

static void graves_close(struct backend *backend)
{
    backend_close(graves_of(backend)->below);
}

static struct graves_iterator *graves_iterator_of(const struct backend_iterator *iterator)
{
    return (struct graves_iterator *)container_of(iterator, struct graves_iterator, iterator);
}

static void graves_pass(struct graves_iterator *self, void (*move)(struct backend_iterator *))
{
    struct backend_iterator *below = self->below;
    for (++*self->moves; below->ops->valid(below) && !below->ops->value(below).data[0];
         ++*self->moves)
        move(below);
}

static void graves_seek(struct backend_iterator *iterator, struct bytes key)
{
    struct graves_iterator *self = graves_iterator_of(iterator);
    self->below->ops->seek(self->below, key);
    graves_pass(self, self->below->ops->next);
}

static void graves_seek_last(struct backend_iterator *iterator)
{
    struct graves_iterator *self = graves_iterator_of(iterator);
    self->below->ops->seek_last(self->below);
    graves_pass(self, self->below->ops->previous);
}

static void graves_next(struct backend_iterator *iterator)
{
    struct graves_iterator *self = graves_iterator_of(iterator);
    self->below->ops->next(self->below);
    graves_pass(self, self->below->ops->next);
}

static void graves_previous(struct backend_iterator *iterator)
{
    struct graves_iterator *self = graves_iterator_of(iterator);
    self->below->ops->previous(self->below);
    graves_pass(self, self->below->ops->previous);
}

static bool graves_valid(const struct backend_iterator *iterator)
{
    struct backend_iterator *below = graves_iterator_of(iterator)->below;
    return below->ops->valid(below);
}

static struct bytes graves_key(const struct backend_iterator *iterator)
{
    struct backend_iterator *below = graves_iterator_of(iterator)->below;
    return below->ops->key(below);
}

static struct bytes graves_value(const struct backend_iterator *iterator)
{
    struct backend_iterator *below = graves_iterator_of(iterator)->below;
    return bytes_skip(below->ops->value(below), 1);
}

static enum err_code graves_status(const struct backend_iterator *iterator, struct err *err)
{
    struct backend_iterator *below = graves_iterator_of(iterator)->below;
    return below->ops->status(below, err);
}

static void graves_iterator_free(struct backend_iterator *iterator)
{
    struct graves_iterator *self = graves_iterator_of(iterator);
    self->below->ops->free(self->below);
    free(self);
}

static const struct backend_iterator_ops graves_iterator_ops = {
    .seek = graves_seek,
    .seek_last = graves_seek_last,
    .next = graves_next,
    .previous = graves_previous,
    .valid = graves_valid,
    .key = graves_key,
    .value = graves_value,
    .status = graves_status,
    .free = graves_iterator_free,
};

static struct backend_iterator *graves_iterator_new(struct backend *backend,
                                                    const struct backend_snapshot *snapshot)
{
    struct graves_backend *graves = graves_of(backend);
    struct graves_iterator *self = mem_xzalloc(sizeof(*self));
    self->iterator.ops = &graves_iterator_ops;
    self->below = graves->below->ops->iterator_new(graves->below, snapshot);
    self->moves = &graves->moves;
    return &self->iterator;
}

static const struct backend_ops graves_ops = {
    .get = graves_get,
    .write = graves_write,
    .snapshot_new = graves_snapshot_new,
    .snapshot_free = graves_snapshot_free,
    .iterator_new = graves_iterator_new,
    .log_current = graves_log_current,
    .log_exists = graves_log_exists,
    .flush = graves_flush,
    .forget_logs = graves_forget_logs,
    .close = graves_close,
};

static void graves_init(struct graves_backend *graves)
{
    *graves = (struct graves_backend){.backend.ops = &graves_ops, .below = backend_memory_lone()};
}

/* ---- the world ---- */

/* The model's record of one put or deletion. is_forgotten: a compaction has removed it. */
struct change {
    struct revision revision;
    int key;
    uint64_t size; /* of the value */
    bool is_delete, is_forgotten;
};

struct world {
    struct graves_backend graves;
    struct store *store;
    struct rand rand;
    struct change changes[CHANGES_MAX];
    size_t count;
    int newest[KEYS]; /* for each key, the index of its last change plus 1; 0: none */
    kv_rev floor;
};

static int setup(void **state)
{
    struct world *world = calloc(1, sizeof(*world));
    graves_init(&world->graves);
    world->store = fixture_open(&world->graves.backend);
    *state = world;
    return 0;
}

static int teardown(void **state)
{
    struct world *world = *state;
    store_close(world->store);
    free(world);
    return 0;
}

static struct bytes name(char to[KEY_SIZE + 1], const char *prefix, int number)
{
    snprintf(to, KEY_SIZE + 1, "%s%0*d", prefix, (int)(KEY_SIZE - strlen(prefix)), number);
    return bytes_of(to, KEY_SIZE);
}

/* ---- the model ---- */

static bool is_live(const struct world *world, int key)
{
    return world->newest[key] && !world->changes[world->newest[key] - 1].is_delete;
}

static void note(struct world *world, int key, struct revision revision, bool is_delete,
                 uint64_t size)
{
    assert_true(world->count < CHANGES_MAX);
    world->changes[world->count++] =
        (struct change){.revision = revision, .key = key, .is_delete = is_delete, .size = size};
    world->newest[key] = (int)world->count;
}

/* Forgets the changes that a compaction at target removes, and returns their bytes. */
static uint64_t model_compact(struct world *world, kv_rev target)
{
    bool is_superseded[KEYS] = {0};
    uint64_t bytes = 0;
    for (size_t i = world->count; i-- > 0;) {
        struct change *change = &world->changes[i];
        if (change->revision.main > target || change->is_forgotten)
            continue;
        change->is_forgotten =
            is_superseded[change->key] || (change->is_delete && change->revision.main < target);
        is_superseded[change->key] = true;
        bytes += change->is_forgotten ? KEY_SIZE + change->size : 0;
    }
    world->floor = target;
    return bytes;
}

/* ---- random txns ---- */

static void random_txn(struct world *world)
{
    static uint8_t value[2 * VALUE_INLINE_MAX];
    static char names[OPS_MAX][KEY_SIZE + 1];
    struct kv_op ops[OPS_MAX];
    bool is_used[KEYS] = {0};
    size_t count = 0, wanted = 1 + rand_below(&world->rand, OPS_MAX);
    struct revision revision = {store_revision(world->store) + 1, 0};
    for (size_t i = 0; i < wanted; i++) {
        int key = (int)rand_below(&world->rand, KEYS);
        bool is_delete = is_live(world, key) && rand_chance(&world->rand, 1, 2);
        if (is_used[key]) /* a txn changes a key once */
            continue;
        uint64_t size = is_delete ? 0 : rand_below(&world->rand, sizeof(value));
        struct bytes at = name(names[count], "/m", key);
        ops[count++] = is_delete
                           ? (struct kv_op){.kind = KV_OP_DELETE, .del = {.key = at}}
                           : (struct kv_op){.kind = KV_OP_PUT,
                                            .put = {.key = at, .value = bytes_of(value, size)}};
        is_used[key] = true;
        note(world, key, revision, is_delete, size);
        revision.sub++;
    }
    struct store_result result;
    if (count)
        assert_ok(fixture_txn(world->store,
                              &(struct kv_txn){.success = ops, .success_count = count}, &result));
    if (count)
        arena_release(&result.arena);
}

/* Rewrites the saved position of the walk as older programs store it: just after the previous
 * change, rather than at the next one. mvcc/FORMAT describes the row _walk. */
static void age_walk(struct world *world, kv_rev target)
{
    uint8_t key[] = "m_walk\0\0\0\0\0\0\0\0";
    struct buf row = {0};
    struct backend *backend = &world->graves.backend;
    put_be64(key + 6, (uint64_t)target);
    assert_ok(backend->ops->get(backend, NULL, bytes_of(key, 14), &row, NULL));
    struct revision place = revision_decode(row.data + 8), before = {0, 0};
    for (size_t i = 0; i < world->count; i++)
        if (revision_compare(world->changes[i].revision, place) < 0)
            before = world->changes[i].revision;
    before.sub++;
    revision_encode(row.data + 8, before);
    struct backend_op op = {.key = bytes_of(key, 14), .value = buf_bytes(&row)};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
    buf_release(&row);
}

static uint64_t walk(struct world *world, kv_rev target, bool is_aged)
{
    bool done = false;
    kv_rev revision = 0;
    uint64_t bytes = 0;
    while (!done) {
        assert_ok(store_compact_step(world->store, &done, &revision, &bytes, NULL));
        if (!done && is_aged && rand_chance(&world->rand, 1, 2))
            age_walk(world, target);
    }
    assert_int_equal(revision, target);
    return bytes;
}

static void frees_what_the_model_does(void **state)
{
    struct world *world = *state;
    for (uint64_t round = 0; round < 24; round++) {
        rand_init(&world->rand, round);
        for (int i = 0; i < 100; i++)
            random_txn(world);
        kv_rev newest = store_revision(world->store);
        kv_rev target =
            newest - (kv_rev)rand_below(&world->rand, (uint32_t)(newest - world->floor));
        assert_ok(fixture_compact(world->store, target));
        assert_int_equal(walk(world, target, round % 2), model_compact(world, target));
        fixture_validate(world->store);
    }
}

/* A delete takes the metadata with it, which a put behind it in the txn makes anew. */
static void forgets_a_tombstone_of_the_target_that_was_replaced(void **state)
{
    struct store *store = ((struct world *)*state)->store;
    struct bytes meta = B(".concordfs/meta//k");
    struct kv_op ops[] = {{.kind = KV_OP_DELETE, .del = {.key = B("/k")}},
                          {.kind = KV_OP_PUT, .put = {.key = meta}}};
    struct store_result result;
    fixture_put(store, B("/k"), B("value"));
    fixture_put(store, meta, BYTES_EMPTY);
    assert_ok(fixture_txn(store, &(struct kv_txn){.success = ops, .success_count = 2}, &result));
    arena_release(&result.arena);
    assert_ok(fixture_compact(store, result.revision));
    assert_int_equal(fixture_walk(store, result.revision), strlen("/kvalue") + 2 * meta.size);
    fixture_put(store, B("/a"), B("last"));
    assert_ok(fixture_compact(store, result.revision + 1));
    assert_int_equal(fixture_walk(store, result.revision + 1), strlen("/k"));
    fixture_validate(store);
}

/* ---- rows that are touched ---- */

static void delete_all(struct store *store)
{
    struct kv_op op = {.kind = KV_OP_DELETE, .del = {.key = B("/w"), .range_end = B("/x")}};
    assert_ok(fixture_op(store, op, NULL));
}

/* Compacts everything, and checks that the rows which a step passes stay bounded, however many
 * earlier steps have deleted. The first step is exempt. */
static void check_steps(struct world *world)
{
    uint64_t second = 0, steps = 0;
    bool done = false;
    kv_rev revision;
    uint64_t bytes;
    assert_ok(fixture_compact(world->store, store_revision(world->store)));
    for (; !done; steps++) {
        uint64_t before = world->graves.moves;
        assert_ok(store_compact_step(world->store, &done, &revision, &bytes, NULL));
        uint64_t moves = world->graves.moves - before;
        second = steps == 1 ? moves : second;
        if (steps > 1)
            assert_in_range(moves, 0, 4 * COMPACT_STEP_ROWS);
    }
    assert_in_range(second, 1, 4 * COMPACT_STEP_ROWS);
    assert_in_range(steps, 20, 1000);
}

static void a_step_does_not_pass_what_others_deleted(void **state)
{
    struct world *world = *state;
    char to[KEY_SIZE + 1];
    for (int i = 0; i < 4000; i++)
        fixture_put(world->store, name(to, "/w", i), B("value"));
    delete_all(world->store);
    fixture_put(world->store, B("/a"), B("last"));
    check_steps(world);
}

/* The names descend, so each key sorts directly before all those that were deleted earlier. */
static void nor_the_keys_behind_a_new_one(void **state)
{
    struct world *world = *state;
    char to[KEY_SIZE + 1];
    for (int i = 4000; i > 0; i--) {
        fixture_put(world->store, name(to, "/w", i), B("value"));
        fixture_delete(world->store, name(to, "/w", i));
    }
    fixture_put(world->store, B("/a"), B("last"));
    check_steps(world);
}

/* ---- progress ---- */

/* The row has more changes than a step, and they all claim the same revision. */
static void a_walk_that_cannot_get_past_a_damaged_row_fails(void **state)
{
    struct world *world = *state;
    struct backend *backend = &world->graves.backend;
    uint8_t key[1 + REVISION_SIZE] = {COLUMN_REVISION};
    struct buf row = {0}, repeated = {0};
    bool done;
    kv_rev revision;
    uint64_t bytes;
    fixture_put(world->store, B("/a"), B("value"));
    revision_encode(key + 1, (struct revision){store_revision(world->store), 0});
    assert_ok(fixture_compact(world->store, store_revision(world->store)));
    struct backend_op op = {.key = bytes_of(key, sizeof key)};
    assert_ok(backend->ops->get(backend, NULL, op.key, &row, NULL));
    buf_append(&repeated, buf_bytes(&row));
    for (int i = 0; i < COMPACT_STEP_ROWS; i++)
        buf_append(&repeated, bytes_skip(buf_bytes(&row), sizeof(kv_time)));
    op.value = buf_bytes(&repeated);
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
    assert_ok(store_compact_step(world->store, &done, &revision, &bytes, NULL));
    assert_err(store_compact_step(world->store, &done, &revision, &bytes, NULL), CORRUPT);
    buf_release(&row);
    buf_release(&repeated);
}

static kv_rev reclaimed; /* the values below this revision */

static uint64_t huge_size(struct backend *backend, struct bytes from, struct bytes to)
{
    (void)backend, (void)from, (void)to;
    return UINT64_MAX;
}

static void note_reclaimed(struct backend *backend, struct bytes from, struct bytes to)
{
    (void)backend;
    if (from.data[0] != COLUMN_VALUE)
        return;
    assert_int_equal(get_be64(from.data + 1), reclaimed);
    reclaimed = (kv_rev)get_be64(to.data + 1);
}

static void reclaiming_passes_revisions_that_are_larger_than_a_step(void **state)
{
    struct world *world = *state;
    static struct backend_ops ops;
    ops = graves_ops;
    ops.disk_size = huge_size;
    ops.reclaim = note_reclaimed;
    for (int i = 0; i < 10; i++)
        fixture_put(world->store, B("/a"), B("value"));
    kv_rev floor = store_revision(world->store);
    assert_ok(fixture_compact(world->store, floor));
    world->graves.backend.ops = &ops;
    for (kv_rev step = 1; step <= floor; step++) {
        store_reclaim_step(world->store);
        assert_int_equal(reclaimed, step);
        assert_int_equal(store_reclaim_is_due(world->store, false), step < floor);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(frees_what_the_model_does, setup, teardown),
        cmocka_unit_test_setup_teardown(forgets_a_tombstone_of_the_target_that_was_replaced, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_step_does_not_pass_what_others_deleted, setup, teardown),
        cmocka_unit_test_setup_teardown(nor_the_keys_behind_a_new_one, setup, teardown),
        cmocka_unit_test_setup_teardown(a_walk_that_cannot_get_past_a_damaged_row_fails, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(reclaiming_passes_revisions_that_are_larger_than_a_step,
                                        setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
