/* mvcc/mirror/arrivals, through a copy: wrong clocks, seeds, crashes, and writers that know no
 * arrivals. tests/mount/92-client-times.sh has the kinds of changes. */
#include "tests/test.h"

#include "mvcc/backend/batch.h"
#include "mvcc/mirror/copy.h"
#include "proto/meta.h"

#define FIRST (1000 * NS_PER_S)
#define AT(seconds) (FIRST + NS_PER_S * (seconds))
#define PRESERVED 7 /* the source's time of every file */

static struct backend_memory *disks[2];
static unsigned slot;
static struct copy *copy;

static void apply(struct copy *to, struct feed_item item)
{
    assert_int_equal(copy_apply(to, &item, NULL), ERR_OK);
}

/* Puts a file, with the record that gives it the time PRESERVED. */
static void put_file(struct copy *to, kv_rev revision, const char *key, const char *content)
{
    struct buf record_key = {0}, record = {0};
    struct feed_item item = {.kind = FEED_PUT,
                             .key = bytes_of_text(key),
                             .value = bytes_of_text(content),
                             .version = 1,
                             .point = {revision, revision},
                             .created = {revision, revision}};
    apply(to, item);
    meta_key(&record_key, item.key);
    meta_encode(&(struct meta){.has_mtime = true, .mtime = PRESERVED}, &record);
    item.key = buf_bytes(&record_key);
    item.value = buf_bytes(&record);
    apply(to, item);
    buf_release(&record_key);
    buf_release(&record);
}

/* Writes a revision that arrives at now. Without content, it deletes the key. */
static void change(kv_time now, const char *key, const char *content)
{
    kv_rev revision = copy_label(copy)->point.revision + 1;
    apply(copy, (struct feed_item){.kind = FEED_BEGIN, .point = {revision, revision}});
    if (content)
        put_file(copy, revision, key, content);
    else
        apply(copy, (struct feed_item){.kind = FEED_DELETE, .key = bytes_of_text(key)});
    copy_set_time(copy, now);
    apply(copy, (struct feed_item){.kind = FEED_END});
}

static void show(kv_time now)
{
    bool has_written;
    assert_int_equal(copy_open_arrivals(copy, now, true, &has_written, NULL), ERR_OK);
}

/* Leaves the copy as an earlier release has it, until show is called. */
static void reopen(void)
{
    copy_close(copy);
    assert_int_equal(copy_open(&copy, backend_memory_open(disks[slot]), NULL), ERR_OK);
}

/* Replaces the copy by one with the files a and b, which both have revision, as those of a pin. */
static void seed(kv_time now, kv_rev revision, const char *a, const char *b)
{
    struct copy_label label = {.source = {.cluster_id = 1, .prefix = BYTES_LITERAL("/p/")},
                               .point.revision = revision};
    struct copy *next;
    slot = 1 - slot;
    if (disks[slot])
        backend_memory_free(disks[slot]);
    disks[slot] = backend_memory_new(0);
    assert_int_equal(copy_create(&next, backend_memory_open(disks[slot]), &label, NULL), ERR_OK);
    copy_inherit_arrivals(next, copy, now);
    put_file(next, revision, "/p/a", a);
    put_file(next, revision, "/p/b", b);
    apply(next, (struct feed_item){.kind = FEED_END});
    copy_close(copy);
    copy = next;
}

static kv_time arrival_of(const char *key)
{
    struct kv_request request = {.kind = KV_LOOKUP, .lookup = kv_lookup_of(bytes_of_text(key))};
    assert_int_equal(store_read(copy_store(copy), &request, 0), ERR_OK);
    copy_add_arrivals(copy, &request);
    kv_time time = request.name.arrival_time;
    kv_request_release(&request);
    return time;
}

static size_t count_rows(void)
{
    struct view view = view_open(store_backend(copy_store(copy)));
    struct view_iterator *rows = view_iterator_new(&view);
    size_t count = 0;
    for (view_iterator_seek(rows, BYTES_LITERAL("m")); view_iterator_valid(rows);
         view_iterator_next(rows))
        count += bytes_starts_with(view_iterator_key(rows), BYTES_LITERAL("m_arrival"));
    view_iterator_free(rows);
    view_release(&view);
    return count;
}

static int set_up(void **state)
{
    (void)state;
    seed(FIRST, 5, "a", "b");
    show(FIRST);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    copy_close(copy);
    copy = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(disks); i++) {
        if (disks[i])
            backend_memory_free(disks[i]);
        disks[i] = NULL;
    }
    return 0;
}

static void only_changed_names_have_rows(void **state)
{
    (void)state;
    assert_int_equal(count_rows(), 0);
    change(AT(1), "/p/deep/er/c", "c");
    assert_int_equal(arrival_of("/p/deep/er/c"), AT(1));
    assert_int_equal(arrival_of("/p"), AT(1));
    assert_int_equal(arrival_of("/p/a"), FIRST);
    change(AT(2), "/p/deep/er/c", NULL);
    assert_int_equal(arrival_of("/p"), AT(2));
    assert_int_equal(count_rows(), 1);
}

static void times_advance_while_the_clock_is_behind(void **state)
{
    (void)state;
    change(AT(100), "/p/a", "1");
    change(AT(100), "/p/a", "2");
    kv_time second = arrival_of("/p/a");
    assert_true(second > AT(100) && second < AT(100) + NS_PER_MS);
    reopen();
    show(AT(10));
    change(AT(10), "/p/a", "3");
    assert_int_equal(arrival_of("/p/a"), second + NS_PER_S);
    change(AT(10) + NS_PER_MS, "/p/a", "4"); /* a busy file does not run ahead */
    assert_int_equal(arrival_of("/p/a"), second + NS_PER_S + NS_PER_MS);
    seed(AT(20), 50, "5", "b");
    show(AT(20));
    assert_int_equal(arrival_of("/p/a"), second + 2 * NS_PER_S + NS_PER_MS);
    change(AT(200), "/p/a", "6");
    assert_int_equal(arrival_of("/p/a"), AT(200));
}

static void a_seed_changes_only_the_times_of_other_content(void **state)
{
    (void)state;
    change(AT(1), "/p/a", "1");
    seed(AT(2), 50, "1", "b");
    show(AT(3));
    assert_int_equal(arrival_of("/p/a"), AT(1));
    assert_int_equal(arrival_of("/p/b"), FIRST);
    seed(AT(4), 60, "1", "B");
    show(AT(5));
    assert_int_equal(arrival_of("/p/a"), AT(1));
    assert_int_equal(arrival_of("/p/b"), AT(5));
}

static void a_seed_arrives_once_after_a_crash(void **state)
{
    (void)state;
    seed(AT(1), 50, "A", "b");
    reopen();
    show(AT(2));
    assert_int_equal(arrival_of("/p/a"), AT(2));
    reopen();
    show(AT(3));
    assert_int_equal(arrival_of("/p/a"), AT(2));
    assert_int_equal(arrival_of("/p/b"), FIRST);
}

/* That release has shown the source's times, and has left rows that no longer fit their files. */
static void an_earlier_release_makes_the_arrivals_unknown(void **state)
{
    (void)state;
    change(AT(1), "/p/a", "1");
    reopen();
    change(AT(2), "/p/a", "2");
    for (int start = 0; start < 2; start++) {
        reopen();
        show(AT(3));
        assert_int_equal(arrival_of("/p/a"), 0);
        assert_int_equal(arrival_of("/p/b"), 0);
    }
    change(AT(4), "/p/a", "3");
    seed(AT(5), 50, "3", "b");
    reopen();
    show(AT(6));
    assert_int_equal(arrival_of("/p/a"), AT(4));
    assert_int_equal(arrival_of("/p/b"), 0);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_changed_names_have_rows),
        TEST(times_advance_while_the_clock_is_behind),
        TEST(a_seed_changes_only_the_times_of_other_content),
        TEST(a_seed_arrives_once_after_a_crash),
        TEST(an_earlier_release_makes_the_arrivals_unknown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
