/* mvcc/mirror/differences: telling a jump costs in proportion to its changes. */
#include "tests/test.h"

#include "mvcc/mirror/differences.h"

#define SEEDED 5

static const struct backend_ops *real_ops;
static const struct backend_iterator_ops *real_iterator_ops;
static size_t moves, told;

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
}

static void apply(struct copy *copy, struct feed_item item)
{
    assert_int_equal(copy_apply(copy, &item, NULL), ERR_OK);
}

/* Returns how often iterators move to tell a jump that brings a new folder with so many files. */
static size_t moves_for_new_folder(int files)
{
    struct backend *backend = backend_memory_lone();
    struct backend_ops ops = *(real_ops = backend->ops);
    struct copy_label label = {.source = {.cluster_id = 1, .prefix = BYTES_LITERAL("/p/")},
                               .point.revision = SEEDED};
    struct copy *copy;
    char key[32];
    ops.iterator_new = new_counting_iterator;
    backend->ops = &ops;
    assert_int_equal(copy_create(&copy, backend, &label, NULL), ERR_OK);
    copy_keep_history(copy);
    apply(copy, (struct feed_item){.kind = FEED_END});
    apply(copy, (struct feed_item){
                    .kind = FEED_BEGIN, .point.revision = SEEDED + files, .is_jump = true});
    for (int i = 1; i <= files; i++) {
        (void)snprintf(key, sizeof key, "/p/new/%d", i);
        apply(copy, (struct feed_item){.kind = FEED_PUT,
                                       .key = bytes_of_text(key),
                                       .version = 1,
                                       .point.revision = SEEDED + i,
                                       .created.revision = SEEDED + i});
    }
    apply(copy, (struct feed_item){.kind = FEED_END});
    moves = told = 0;
    assert_int_equal(differences_tell(&(struct copy_pair){copy, copy, true, SEEDED},
                                      &(struct kv_observer){.changed = count_change}, NULL),
                     ERR_OK);
    assert_int_equal(told, files);
    copy_close(copy);
    return moves;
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
        cmocka_unit_test(a_new_folder_costs_in_proportion_to_its_files)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
