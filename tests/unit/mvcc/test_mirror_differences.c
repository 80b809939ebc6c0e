/* mvcc/mirror/differences: what telling a jump costs, and what it takes for a rename. */
#include "tests/test.h"

#include "mvcc/mirror/differences.h"
#include "proto/meta.h"

#define SEEDED 5
#define ORIGIN 7

static const struct backend_ops *real_ops;
static const struct backend_iterator_ops *real_iterator_ops;
static size_t moves, told, renames;

static void count_seek(struct backend_iterator *iterator, struct bytes key)
{
    moves++;
    real_iterator_ops->seek(iterator, key);
}

static void count_next(struct backend_iterator *iterator)
{
    moves++;
    real_iterator_ops->next(iterator);
}

static struct backend_iterator *new_counting_iterator(struct backend *backend,
                                                      const struct backend_snapshot *snapshot)
{
    static struct backend_iterator_ops ops;
    struct backend_iterator *iterator = real_ops->iterator_new(backend, snapshot);
    real_iterator_ops = iterator->ops;
    ops = *iterator->ops;
    ops.seek = count_seek;
    ops.next = count_next;
    iterator->ops = &ops;
    return iterator;
}

static void count_change(struct kv_observer *observer, const struct kv_changed *changed)
{
    (void)observer;
    told += (changed->changes & KV_CHANGED_CREATED) != 0;
    renames += changed->may_be_rename;
}

static void apply(struct copy *copy, struct feed_item item)
{
    assert_int_equal(copy_apply(copy, &item, NULL), ERR_OK);
}

static struct copy *begin_jump(struct backend *backend, kv_rev last)
{
    struct copy_label label = {
        .source = {.cluster_id = 1, .origin_id = ORIGIN, .prefix = BYTES_LITERAL("/p/")},
        .point.revision = SEEDED};
    struct copy *copy;
    assert_int_equal(copy_create(&copy, backend, &label, NULL), ERR_OK);
    copy_keep_history(copy);
    apply(copy, (struct feed_item){.kind = FEED_END});
    apply(copy, (struct feed_item){.kind = FEED_BEGIN, .point.revision = last, .is_jump = true});
    return copy;
}

static void create_key(struct copy *copy, const char *key, struct bytes value, kv_rev revision)
{
    apply(copy, (struct feed_item){.kind = FEED_PUT,
                                   .key = bytes_of_text(key),
                                   .value = value,
                                   .version = 1,
                                   .point.revision = revision,
                                   .created.revision = revision});
}

/* Ends the jump, counts what telling it does, and closes copy. */
static void tell_jump(struct copy *copy)
{
    apply(copy, (struct feed_item){.kind = FEED_END});
    moves = told = renames = 0;
    assert_int_equal(differences_tell(&(struct copy_pair){copy, copy, true, SEEDED},
                                      &(struct kv_observer){.changed = count_change}, NULL),
                     ERR_OK);
    copy_close(copy);
}

/* Returns how often iterators move to tell a jump that brings a new folder with so many files. */
static size_t moves_for_new_folder(int files)
{
    struct backend *backend = backend_memory_lone();
    struct backend_ops ops = *(real_ops = backend->ops);
    char key[32];
    ops.iterator_new = new_counting_iterator;
    backend->ops = &ops;
    struct copy *copy = begin_jump(backend, SEEDED + files);
    for (int i = 1; i <= files; i++) {
        (void)snprintf(key, sizeof key, "/p/new/%d", i);
        create_key(copy, key, BYTES_EMPTY, SEEDED + i);
    }
    tell_jump(copy);
    assert_int_equal(told, files);
    return moves;
}

static size_t renames_for_record(uint64_t file_id)
{
    struct copy *copy = begin_jump(backend_memory_lone(), SEEDED + 1);
    struct buf record = {0};
    meta_encode(&(struct meta){.type = META_DIRECTORY, .file_id = file_id}, &record);
    create_key(copy, KV_DIR_PREFIX "/p/d", buf_bytes(&record), SEEDED + 1);
    tell_jump(copy);
    buf_release(&record);
    return renames;
}

/* mkdir stores no id, and chmod of a folder of keys stores the one that it has. */
static void only_the_id_of_another_folder_hints_at_a_rename(void **state)
{
    (void)state;
    assert_int_equal(renames_for_record(0), 0);
    assert_int_equal(renames_for_record(meta_file_id(ORIGIN, BYTES_LITERAL("/p/d"), 0, NULL)), 0);
    assert_int_equal(renames_for_record(meta_file_id(ORIGIN, BYTES_LITERAL("/p/e"), 0, NULL)), 1);
}

static void a_new_folder_costs_in_proportion_to_its_files(void **state)
{
    (void)state;
    size_t few = moves_for_new_folder(50);
    assert_in_range(moves_for_new_folder(500), few, 12 * few);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_folder_costs_in_proportion_to_its_files),
        cmocka_unit_test(only_the_id_of_another_folder_hints_at_a_rename)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
