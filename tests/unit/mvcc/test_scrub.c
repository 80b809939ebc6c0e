/* A scrub rewrites the store's tables, so that compacted data is no longer on the disk
 * (mvcc/store/scrub.h). */
#include <dirent.h>

#include "mvcc/store/scrub.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"
#include "mvcc/home/home_files.h"
#include "tests/unit/mvcc/home_fixture.h"

/* ---- the entry ---- */

static struct store *store_at_level(unsigned level)
{
    struct store_options options = sender_options;
    struct store *store = NULL;
    options.backend = backend_memory_lone();
    options.level = LEVEL_KNOWN;
    assert_ok(store_open(&store, &options, NULL));
    apply_level(store, level);
    fill(store, 1, 10);
    return store;
}

static enum err_code scrub(struct store *store, kv_rev revision, bool privileged)
{
    struct entry_request request = {.kind = ENTRY_COMPACT,
                                    .privileged = privileged,
                                    .compact = {.revision = revision, .scrub = true}};
    struct store_result result;
    assert_ok(fixture_apply(store, &request, &result, NULL));
    return result.code;
}

static void refused_scrubs_change_nothing(void **state)
{
    (void)state;
    struct store *early = store_at_level(LEVEL_FILES), *store = store_at_level(LEVEL_MOUNTS);
    assert_int_equal(scrub(early, 5, true), ERR_INVALID);
    assert_int_equal(scrub(store, 5, false), ERR_DENIED);
    assert_int_equal(scrub(store, 11, true), ERR_FUTURE);
    assert_int_equal(store_scrub_index(early) + store_scrub_index(store), 0);
    assert_int_equal(store_compact_revision(early) + store_compact_revision(store), 0);
    store_close(early);
    store_close(store);
}

static void a_scrub_is_repeatable_and_its_completion_is_local(void **state)
{
    (void)state;
    struct store *store = store_at_level(LEVEL_MOUNTS);
    for (kv_rev revision = 6; revision >= 5; revision--) {
        assert_ok(scrub(store, revision, true));
        assert_int_equal(store_scrub_index(store), store_applied(store));
        assert_int_equal(store_scrub_get(store).requested.floor, 6);
    }
    fixture_walk(store, 6);
    uint64_t hash = hash_of(store);
    assert_ok(store_scrub_complete(store, &(struct scrub_completion){12, 1, 2}, NULL));
    assert_int_equal(store_scrub_get(store).completed.index, 12);
    assert_int_equal(hash_of(store), hash);
    fixture_validate(store);
    store_close(store);
}

/* ---- the tables ---- */

#define VALUE_SIZE (256 * KIB)

/* Random bytes, which LevelDB stores as they are. */
static struct bytes value_of(uint64_t number, size_t size)
{
    static uint64_t words[VALUE_SIZE / 8];
    for (size_t i = 0; i < size / 8; i++)
        words[i] = hash_u64(number << 32 | i);
    return bytes_of(words, size);
}

/* An empty value deletes the row. */
static void write_row(struct backend *backend, unsigned number, struct bytes value)
{
    char key[16];
    snprintf(key, sizeof key, "v%05u", number);
    struct backend_op op = {bytes_of_text(key), value, .is_delete = value.size == 0};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
}

static bool is_in_a_file(const struct place *place, uint64_t number)
{
    char *store = mem_xformat("%s/store", place->folder);
    struct bytes text = value_of(number, 32);
    DIR *folder = opendir(store);
    bool is_found = false;
    for (const struct dirent *entry; !is_found && (entry = readdir(folder));) {
        struct buf content = {0};
        char *path = mem_xformat("%s/%s", store, entry->d_name);
        if (entry->d_type != DT_DIR && files_read(path, &content, NULL) == ERR_OK && content.size)
            is_found = memmem(content.data, content.size, text.data, text.size) != NULL;
        buf_release(&content);
        free(path);
    }
    closedir(folder);
    free(store);
    return is_found;
}

static struct backend *reopen(struct place *place, struct backend *backend)
{
    if (backend)
        assert_ok(backend->ops->flush(backend, NULL));
    backend_close(backend);
    assert_ok(home_open(place->home, true, &backend, NULL));
    return backend;
}

/* Writes count rows of size bytes and deletes every 50th. Then checks that a rewrite of at least
 * steps_min steps erases these from the files. A snapshot first keeps the deleted values until
 * they are in the deepest tables, where LevelDB's own compaction never looks at them again. */
static void rewrite_erases(unsigned count, size_t size, unsigned steps_min)
{
    struct place place = place_new(true);
    struct backend *backend = reopen(&place, NULL);
    struct home_rewrite rewrite = {0};
    unsigned steps = 0;
    for (unsigned i = 0; i < count; i++)
        write_row(backend, i, value_of(i, size));
    struct backend_snapshot *snapshot = backend->ops->snapshot_new(backend, true);
    for (unsigned i = 0; i < count; i += 50)
        write_row(backend, i, BYTES_EMPTY);
    backend->ops->reclaim(backend, BYTES_EMPTY, BYTES_LITERAL("z"));
    backend->ops->snapshot_free(backend, snapshot);
    backend = reopen(&place, backend);
    if (steps_min == 1)
        backend->ops->reclaim(backend, BYTES_EMPTY, BYTES_LITERAL("z"));
    assert_true(is_in_a_file(&place, 0));

    for (; !rewrite.is_done; steps++) {
        assert_true(steps < 20);
        assert_ok(home_rewrite_select(place.home, backend, &rewrite, NULL));
        assert_ok(home_rewrite_merge(place.home, backend, &rewrite, NULL));
    }
    assert_true(steps >= steps_min);
    backend = reopen(&place, backend);
    assert_ok(home_sweep(place.home, backend, NULL));
    for (unsigned i = 0; i < count; i++) {
        struct buf value = {0};
        char key[16];
        snprintf(key, sizeof key, "v%05u", i);
        assert_int_equal(backend->ops->get(backend, NULL, bytes_of_text(key), &value, NULL),
                         i % 50 ? ERR_OK : ERR_NOT_FOUND);
        if (i % 50)
            assert_bytes_equal(buf_bytes(&value), value_of(i, size));
        else
            assert_false(is_in_a_file(&place, i));
        buf_release(&value);
    }
    home_rewrite_release(&rewrite);
    backend_close(backend);
    place_free(&place);
}

static void a_table_of_one_key_is_rewritten(void **state)
{
    (void)state;
    rewrite_erases(1, 64, 1);
}

static void a_table_of_the_deepest_level_is_rewritten(void **state)
{
    (void)state;
    rewrite_erases(120, 64, 1);
}

static void a_large_store_is_rewritten_in_steps(void **state)
{
    (void)state;
    rewrite_erases(200, VALUE_SIZE, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refused_scrubs_change_nothing),
        cmocka_unit_test(a_scrub_is_repeatable_and_its_completion_is_local),
        cmocka_unit_test(a_table_of_one_key_is_rewritten),
        cmocka_unit_test(a_table_of_the_deepest_level_is_rewritten),
        cmocka_unit_test(a_large_store_is_rewritten_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
