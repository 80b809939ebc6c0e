/* Fixture for the tests of saves, large files, hard links and locks: a simulated mount at
 * LEVEL_KNOWN, whose store is validated at teardown. The actors are:
 *
 *   - processes of this host, which send requests as the kernel would (sim_open, sim_write...).
 *     The mount is a struct sim_mount (tests/sim/door/sim_mount.h). Ids in the same hundred are
 *     threads of one process, and sim_process sets what /proc would show of it.
 *   - another host, whose changes enter the store at once (kv_direct_other_put, other_append).
 *   - the member, mount->direct. A test sets its hold_*, refuse_* and lose_* fields to delay or
 *     fail requests.
 *
 * Results are in mount->attr and mount->data (the last response), mount->said (the log) and
 * conflicts_count. assert_value checks what is saved, and assert_reads what one handle shows.
 * The mount caches the member's status; setting mount->fs->status_ms to 0 makes it read that
 * again. */
#ifndef TESTS_UNIT_FILES_FIXTURE_H
#define TESTS_UNIT_FILES_FIXTURE_H

#include "fs/request/filesystem.h"
#include "proto/base/rand.h"
#include "tests/helpers/store.h"
#include "tests/unit/fs/op_file_fixture.h"

/* The ids of two simulated processes, the same as P1 and P2. */
#define FIRST 5000100
#define SECOND 5000200

static inline int setup_files(void **state)
{
    setup(state);
    sim_mount_expire_timers(*state); /* a new mount looks for the leases of an earlier daemon */
    return 0;
}

/* Opens a file of the root folder for the thread pid. From now on the member is not alone, so
 * the mount expects other hosts and stores its locks. */
static inline struct sim_file open_as(struct sim_mount *mount, const char *name, int flags,
                                      pid_t pid)
{
    struct sim_file file;
    mount->direct.status.alone = false;
    mount->fs->status_ms = 0;
    int result = sim_open_path(mount, name, flags, pid, &file);
    if (result == -ESTALE) /* the kernel tries once more */
        result = sim_open_path(mount, name, flags, pid, &file);
    assert_int_equal(result, 0);
    return file;
}

/* Appends to a file as another mount does: its record keeps the generation, which tells readers
 * that the new version only extends the old one. The record, if the file has one, holds no
 * times. */
static inline void other_append(struct sim_mount *mount, const char *key, const char *text)
{
    struct arena arena = {0};
    struct buf value = {0}, record_key = {0}, record = {0};
    struct kv_range_result file, old;
    struct meta meta = {0};
    kv_rev revision;
    meta_key(&record_key, bytes_of_text(key));
    assert_ok(store_range(mount->direct.store, &(struct kv_range){.key = bytes_of_text(key)},
                          &arena, &file, &revision, NULL));
    assert_ok(store_range(mount->direct.store, &(struct kv_range){.key = buf_bytes(&record_key)},
                          &arena, &old, &revision, NULL));
    if (old.count)
        assert_ok(meta_decode(old.items->value, &arena, &meta));
    /* If the record has no generation, or was not written with the value, the value begins one. */
    if (!meta.generation || old.items->mod_revision != file.items->mod_revision)
        meta.generation = file.items->mod_revision;
    meta.for_create = file.items->create_revision;
    meta_encode(&meta, &record);
    buf_append(&value, file.items->value);
    buf_append(&value, bytes_of_text(text));
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT, .put = {.key = bytes_of_text(key), .value = buf_bytes(&value)}},
        {.kind = KV_OP_PUT, .put = {.key = buf_bytes(&record_key), .value = buf_bytes(&record)}}};
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = ops, .success_count = 2});
    mount->fs->status_ms = 0;
    buf_release(&value);
    buf_release(&record_key);
    buf_release(&record);
    arena_release(&arena);
}

/* Fires every timer that is set, however distant, and completes the resulting work. It does not
 * move the clock, so tests date a stored time back where the code compares it. */
static inline void pass_time(struct sim_mount *mount)
{
    sim_mount_settle(mount);
    sim_mount_expire_timers(mount);
    sim_mount_settle(mount);
}

static inline void assert_sound(struct sim_mount *mount)
{
    struct err err = {0};
    if (store_validate(mount->direct.store, &err) != ERR_OK)
        fail_msg("%s", err.text);
}

static inline int teardown_files(void **state)
{
    struct sim_mount *mount = *state;
    fs_stop(mount->fs);
    pass_time(mount);
    assert_sound(mount);
    return teardown(state);
}

/* Returns how many keys begin with prefix; *ret_lease, unless NULL, is that of the first one. */
static inline int64_t count_keys(struct sim_mount *mount, const char *prefix, int64_t *ret_lease)
{
    struct arena arena = {0};
    struct buf end = {0};
    struct kv_range_result found;
    kv_rev revision;
    kv_prefix_end(&end, bytes_of_text(prefix));
    struct kv_range range = {
        .key = bytes_of_text(prefix), .range_end = buf_bytes(&end), .keys_only = true};
    assert_ok(store_range(mount->direct.store, &range, &arena, &found, &revision, NULL));
    if (ret_lease)
        *ret_lease = found.count ? found.items[0].lease : 0;
    arena_release(&arena);
    buf_release(&end);
    return found.total;
}

static inline struct store_history history_of(struct sim_mount *mount)
{
    struct store_history history;
    store_history_get(mount->direct.store, &history);
    return history;
}

/* Discards all history. The put of "tick" supplies a revision after every earlier change. */
static inline void compact_all(struct sim_mount *mount)
{
    kv_direct_compact(&mount->direct, kv_direct_other_put(&mount->direct, "tick", ""));
}

/* Returns size letters: 1021 random ones, repeated. The text is borrowed until the next call. */
static inline const char *letters(struct rand *rand, size_t size)
{
    static char text[MIB + 1];
    for (size_t i = 0; i < size; i++)
        text[i] = (char)(i < 1021 ? 'a' + (int)rand_below(rand, 26) : text[i - 1021]);
    text[size] = 0;
    return text;
}

#define WITH_FILES(test) cmocka_unit_test_setup_teardown(test, setup_files, teardown_files)

#endif
