/* The fallback (mvcc/mirror/fallback.h), a host's second copy with the confirmed files, and the
 * packing of a copy, on LevelDB. A store that is closed loses what has had no checkpoint, as in
 * a crash. The current copy is in slot 0, and a return is built in slot 1. The fallback is in
 * the folder copy-2, and in copy-3 after a scrub. */
#include "tests/test.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mvcc/backend/log_reader.h"
#include "mvcc/mirror/fallback.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"

#define SEEDED 5 /* the revision at which the copy begins */
#define FILES 200
#define SMALL 1000 /* stays in a table */
#define LARGE 5000 /* is in a value file */

static char *folder;
static struct mirror_slots *slots;
static struct copy *current;
static struct fallback_span span; /* result of the last fallback_store or fallback_scrub */
static struct err err;
static bool has_links; /* a test clears it to make link(2) fail */

int link(const char *from, const char *to)
{
    errno = EPERM;
    return has_links ? linkat(AT_FDCWD, from, AT_FDCWD, to, 0) : -1;
}

/* Returns the PUT of a file at revision, which is valid until the next call. */
static struct feed_item file_at(unsigned number, kv_rev revision)
{
    static char key[16];
    static uint8_t value[LARGE];
    struct rand rand;
    size_t size = number % 10 ? SMALL : LARGE;
    snprintf(key, sizeof key, "/p/%u", number);
    rand_init(&rand, (uint64_t)revision * FILES + number);
    for (size_t i = 0; i < size; i++)
        value[i] = (uint8_t)rand_below(&rand, 256);
    return (struct feed_item){.kind = FEED_PUT,
                              .key = bytes_of_text(key),
                              .value = bytes_of(value, size),
                              .version = 1,
                              .created.revision = revision};
}

/* Applies a revision that rewrites the first count files, without a checkpoint. Returns it. */
static kv_rev change_files(unsigned count)
{
    kv_rev revision = copy_label(current)->point.revision + 1;
    struct feed_item item = {.kind = FEED_BEGIN, .point.revision = revision};
    assert_ok(copy_apply(current, &item, &err));
    for (unsigned number = 0; number < count; number++) {
        item = file_at(number, revision);
        assert_ok(copy_apply(current, &item, &err));
    }
    assert_ok(copy_apply(current, &(struct feed_item){.kind = FEED_END}, &err));
    return revision;
}

static void save_change(unsigned count)
{
    change_files(count);
    assert_ok(store_checkpoint(copy_store(current), &err));
}

static struct copy *create_copy(unsigned slot, kv_rev revision)
{
    struct copy_label label = {.source = {.cluster_id = 1, .prefix = BYTES_LITERAL("/p/")},
                               .point.revision = revision,
                               .seeded = revision};
    struct backend *backend;
    struct copy *copy;
    assert_ok(slots->erase(slots, slot, &err));
    assert_ok(slots->open(slots, slot, true, &backend, &err));
    assert_ok(copy_create(&copy, backend, &label, &err));
    return copy;
}

static void restart(void)
{
    struct backend *backend;
    copy_close(current);
    assert_ok(slots->open(slots, 0, false, &backend, &err));
    assert_ok(copy_open(&current, backend, &err));
}

static void expect_files(struct copy *copy, kv_rev revision)
{
    for (unsigned number = 0; number < FILES; number++) {
        struct feed_item file = file_at(number, revision);
        struct kv_request request = {.kind = KV_RANGE, .range.key = file.key};
        assert_ok(store_read(copy_store(copy), &request, 0));
        assert_int_equal(request.result.range.count, 1);
        assert_bytes_equal(request.result.range.items[0].value, file.value);
        kv_request_release(&request);
    }
}

/* Checks that the fallback has history from oldest to revision, and that a copy restored from it
 * has the files of revision. */
static void expect_return(kv_rev oldest, kv_rev revision)
{
    struct fallback_span found;
    assert_ok(fallback_find(slots, current, &found, &err));
    assert_int_equal(found.oldest, oldest);
    assert_int_equal(found.revision, revision);
    assert_int_equal(span.oldest, oldest);
    assert_int_equal(span.revision, revision);
    struct copy *seed = create_copy(1, copy_label(current)->point.revision + 1);
    assert_ok(fallback_restore(slots, current, seed, 1, &err));
    expect_files(seed, revision);
    copy_close(seed);
}

/* Returns the bytes of the matching files that have no other name. */
static off_t unshared_size(const char *pattern)
{
    char *path = mem_xformat("%s/%s", folder, pattern);
    struct stat file;
    glob_t found = {0};
    off_t size = 0;
    (void)glob(path, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (stat(found.gl_pathv[i], &file) == 0 && file.st_nlink == 1)
            size += file.st_size;
    globfree(&found);
    free(path);
    return size;
}

static int set_up(void **state)
{
    (void)state;
    has_links = true;
    folder = test_folder_new();
    slots = mirror_slots_leveldb_new(folder, false);
    current = create_copy(0, SEEDED);
    assert_ok(copy_apply(current, &(struct feed_item){.kind = FEED_END}, &err));
    save_change(FILES);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    copy_close(current);
    mirror_slots_leveldb_free(slots);
    test_folder_remove(folder);
    return 0;
}

/* Returns the revision of the confirmed files, which have had no checkpoint before. */
static kv_rev begin_trial(void)
{
    kv_rev confirmed = change_files(FILES);
    assert_ok(fallback_store(slots, 0, current, &span, &err));
    save_change(FILES);
    return confirmed;
}

static void its_cost_grows_neither_with_files_nor_with_checkpoints(void **state)
{
    (void)state;
    for (int i = 0; i < 20; i++)
        save_change(1);
    store_pack(copy_store(current)); /* so that no merge replaces a table meanwhile */
    assert_ok(fallback_store(slots, 0, current, &span, &err));
    assert_in_range(unshared_size("copy-2/*"), 1, 500);
}

static void both_stores_survive_what_the_other_does_to_their_files(void **state)
{
    (void)state;
    kv_rev confirmed = begin_trial();
    expect_return(SEEDED, confirmed);
    expect_files(current, confirmed + 1);
    store_pack(copy_store(current));
    change_files(FILES);
    restart();
    expect_return(SEEDED, confirmed);
    assert_ok(fallback_erase(slots, &err));
    restart();
    expect_files(current, confirmed + 1);
}

static void without_hard_links_the_files_are_copied(void **state)
{
    (void)state;
    has_links = false;
    kv_rev confirmed = begin_trial();
    restart();
    expect_return(confirmed, confirmed);
}

static void an_interrupted_scrub_keeps_the_files_and_is_repeated(void **state)
{
    (void)state;
    kv_rev confirmed = begin_trial();
    /* An interrupted scrub leaves an unfinished copy in this slot. */
    copy_close(create_copy(MIRROR_SLOT_SCRUBBED_FALLBACK, confirmed));
    expect_return(SEEDED, confirmed);
    assert_ok(fallback_scrub(slots, &span, &err));
    assert_int_equal(unshared_size("copy-2/*"), 0);
    assert_int_equal(unshared_size("copy-3/*.val"), FILES / 10 * LARGE);
    expect_return(confirmed, confirmed);
    assert_ok(fallback_erase(slots, &err));
    assert_err(fallback_find(slots, current, &span, &err), NOT_FOUND);
}

static void a_pack_is_due_only_after_a_large_change(void **state)
{
    (void)state;
    struct store *store = copy_store(current);
    assert_false(store_pack_is_due(store, FILES * SMALL / 2));
    assert_true(store_pack_is_due(store, MIB));
    store_pack(store);
    save_change(2);
    assert_false(store_pack_is_due(store, MIB));
    save_change(FILES);
    assert_true(store_pack_is_due(store, MIB));
}

static void a_manifest_may_span_blocks(void **state)
{
    (void)state;
    /* A block has 32,768 bytes, of which a header takes 7. So 32,761 bytes fill exactly one
     * block, and 65,522 fill two. */
    static const size_t sizes[] = {1, 32761, 32762, 65522, 70000};
    static uint8_t edit[70000];
    for (size_t i = 0; i < sizeof edit; i++)
        edit[i] = (uint8_t)i;
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        struct buf file = {0};
        struct bytes record;
        leveldb_log_encode(bytes_of(edit, sizes[i]), &file);
        struct log_reader reader = {.from = buf_bytes(&file)};
        assert_true(log_reader_next(&reader, &record));
        assert_bytes_equal(record, bytes_of(edit, sizes[i]));
        assert_int_equal(reader.end, file.size);
        log_reader_release(&reader);
        buf_release(&file);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(its_cost_grows_neither_with_files_nor_with_checkpoints),
        TEST(both_stores_survive_what_the_other_does_to_their_files),
        TEST(without_hard_links_the_files_are_copied),
        TEST(an_interrupted_scrub_keeps_the_files_and_is_repeated),
        TEST(a_pack_is_due_only_after_a_large_change),
        cmocka_unit_test(a_manifest_may_span_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
