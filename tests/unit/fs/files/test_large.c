/* Large files, which are stored in chunks ("pieces" in names, proto/pieces.h): what they read
 * like, what a change costs in the quota, and that no chunk is lost or left over. The tests
 * apply each write to the file "f" and to the buffer model, and compare the two. */
#include "fs/open/handles.h"
#include "proto/pieces.h"
#include "tests/unit/fs/files/fixture.h"

#define SIZE_MAX_TRIED (3UL * MIB)

static struct rand chance;
static struct buf model; /* what the file should hold */

static void model_resize(size_t size)
{
    size_t old = model.size;
    if (size > old)
        memset(buf_extend(&model, size - old), 0, size - old);
    model.size = size;
}

static void write_both(struct sim_mount *mount, const struct sim_file *file, size_t offset,
                       size_t size)
{
    const char *text = letters(&chance, size);
    assert_int_equal(sim_write(mount, file, (off_t)offset, text), 0);
    model_resize(offset + size > model.size ? offset + size : model.size);
    memcpy(model.data + offset, text, size);
}

/* Empties the model, opens the file f, and writes count MiB. */
static struct sim_file begin(struct sim_mount *mount, int flags, size_t count)
{
    struct sim_file file;
    buf_clear(&model);
    assert_int_equal(sim_open_path(mount, "f", O_CREAT | flags, FIRST, &file), 0);
    while (count--)
        write_both(mount, &file, model.size, MIB);
    return file;
}

static void assert_saved(struct sim_mount *mount)
{
    struct buf value = {0};
    assert_true(kv_direct_value(&mount->direct, "/f", &value));
    assert_true(bytes_equal(buf_bytes(&value), buf_bytes(&model)));
    buf_release(&value);
}

static void assert_part(struct sim_mount *mount, const struct sim_file *file, size_t offset,
                        size_t size)
{
    struct bytes rest = bytes_skip(buf_bytes(&model), offset);
    assert_int_equal(sim_read(mount, file, (off_t)offset, size), 0);
    assert_true(bytes_equal(buf_bytes(&mount->data),
                            bytes_of(rest.data, rest.size < size ? rest.size : size)));
}

static void pieces_go_ahead_and_appear_at_close(void **state)
{
    struct sim_mount *mount = *state;
    int64_t lease;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = begin(mount, O_RDWR | O_TRUNC, 4);
    sim_mount_settle(mount);
    /* The 4 MiB are already uploaded, as chunks of 256 KiB that are attached to a lease. */
    assert_int_equal(count_keys(mount, KV_PIECE_PREFIX, &lease), 16);
    assert_true(history_of(mount).live > 4UL * MIB);
    assert_value(mount, "/f", "old");
    assert_part(mount, &file, 1000, MIB);
    uint64_t before = writes(mount);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(writes(mount), before + 1);
    /* Now that a file refers to them, neither the end of the lease nor a deletion removes them. */
    kv_direct_expire(&mount->direct, lease);
    struct kv_op all = {.kind = KV_OP_DELETE,
                        .del = {.key = BYTES_LITERAL(KV_PIECE_PREFIX),
                                .range_end = BYTES_LITERAL(KV_PIECE_PREFIX "g")}};
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = &all, .success_count = 1});
    assert_saved(mount);
}

static void pieces_that_have_expired_are_not_published(void **state)
{
    struct sim_mount *mount = *state;
    int64_t lease;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = begin(mount, O_WRONLY | O_TRUNC, 2);
    sim_mount_settle(mount);
    count_keys(mount, KV_PIECE_PREFIX, &lease);
    kv_direct_expire(&mount->direct, lease);
    assert_int_equal(count_keys(mount, KV_PIECE_PREFIX, NULL), 0);
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    assert_value(mount, "/f", "old");
    assert_int_equal(conflicts_count(mount->fs), 1);
    assert_true(bytes_equal(blob_bytes(conflicts_get(mount->fs, 0)->content), buf_bytes(&model)));
}

/* Sends change while the store has chunks that it has not acknowledged, and 1.5 MiB are free. */
static int change_near_quota(struct kernel_request change)
{
    void *state;
    setup_files(&state);
    struct sim_mount *mount = state;
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "quota", "33554432"); /* 32 MiB */
    struct sim_file file = begin(mount, O_RDWR | O_TRUNC, 2);
    sim_mount_settle(mount);
    mount->direct.hold_responses = true;
    write_both(mount, &file, model.size, MIB);
    sim_mount_settle(mount);
    write_both(mount, &file, model.size, MIB);
    sim_mount_settle(mount);
    assert_true(history_of(mount).live > 4UL * MIB);
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "quota", "5767168"); /* 5.5 MiB */
    change.node = file.node;
    change.pid = FIRST;
    change.has_handle = true;
    change.handle = file.handle;
    struct sim_call *call = sim_mount_send(mount, &change);
    sim_mount_settle(mount);
    mount->direct.hold_responses = false;
    int result = sim_mount_wait(mount, call);
    assert_int_equal(sim_close(mount, &file), 0);
    teardown_files(&state);
    return result;
}

static void chunks_in_flight_count_once_in_the_quota(void **state)
{
    (void)state;
    const struct kernel_request fitting[] = {
        {.kind = KERNEL_WRITE, .offset = 4L * MIB, .data = BYTES_LITERAL("x")},
        {.kind = KERNEL_FALLOCATE, .offset = 4L * MIB, .length = MIB},
        {.kind = KERNEL_SETATTR, .set = KERNEL_SET_SIZE, .attr.st_size = 5L * MIB},
    };
    const struct kernel_request excess = {
        .kind = KERNEL_FALLOCATE, .offset = 4L * MIB, .length = 2L * MIB};
    for (size_t i = 0; i < ARRAY_COUNT(fitting); i++)
        assert_int_equal(change_near_quota(fitting[i]), 0);
    assert_int_equal(change_near_quota(excess), -ENOSPC);
}

/* Returns how many bytes a file of 1 MiB accepts in a quota of 4 MiB, while its saves fail. */
static size_t append_until_refused(struct sim_mount *mount)
{
    const size_t size = 100000;
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "quota", "4194304");
    struct sim_file file = begin(mount, O_WRONLY | O_APPEND, 1);
    assert_int_equal(sim_fsync(mount, &file), 0);
    mount->direct.refuse_writes = ERR_NO_SPACE;
    size_t accepted = 0;
    for (; accepted < 5UL * MIB && sim_write(mount, &file, 0, letters(&chance, size)) == 0;
         accepted += size)
        sim_mount_settle(mount);
    mount->direct.refuse_writes = ERR_OK;
    assert_int_equal(sim_close(mount, &file), 0);
    return accepted;
}

static void appends_that_cannot_be_saved_are_refused(void **state)
{
    assert_in_range(append_until_refused(*state), 3UL * MIB - 100000, 3UL * MIB);
}

static void at_the_old_level_they_are_refused_earlier(void **state)
{
    struct sim_mount *mount = *state;
    hold_old_quota(&mount->direct);
    assert_in_range(append_until_refused(mount), MIB / 2, 2UL * MIB);
}

/* Holds the save of a first append, which is one value, and appends until a write waits for it. */
static void append_during_save(const char *quota, size_t old_size, size_t first_size)
{
    void *state;
    setup_files(&state);
    struct sim_mount *mount = state;
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "quota", quota);
    kv_direct_other_put(&mount->direct, "/fill", letters(&chance, 500000));
    struct sim_file file = begin(mount, O_WRONLY | O_APPEND, 0);
    if (old_size)
        write_both(mount, &file, 0, old_size);
    assert_int_equal(sim_fsync(mount, &file), 0);
    mount->direct.hold_writes = true;
    write_both(mount, &file, model.size, first_size);
    struct kernel_request append = {.kind = KERNEL_WRITE,
                                    .node = file.node,
                                    .pid = FIRST,
                                    .has_handle = true,
                                    .handle = file.handle,
                                    .flags = O_WRONLY | O_APPEND,
                                    .data = bytes_of(letters(&chance, 50000), 50000)};
    int result = 0;
    while (result == 0 && mount->direct.hold_writes) {
        struct sim_call *call = sim_mount_send(mount, &append);
        sim_mount_settle(mount);
        /* The first write that has to wait lets the save proceed, and ends the loop. */
        mount->direct.hold_writes &= call->answered;
        result = sim_mount_wait(mount, call);
        if (result == 0)
            buf_append(&model, append.data);
    }
    assert_true(result == 0 || result == -ENOSPC);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_close(mount, &file), 0);
    assert_saved(mount);
    teardown_files(&state);
}

static void appends_accepted_during_a_save_are_saved(void **state)
{
    (void)state;
    append_during_save("3500000", 1000, 900000); /* the value becomes chunks */
    append_during_save("3500000", 0, 900000);
    append_during_save("1400000", 1000, 300000); /* it stays one value */
}

static void a_page_costs_a_page(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin(mount, O_RDWR, 8);
    assert_int_equal(sim_fsync(mount, &file), 0);
    uint64_t before = history_of(mount).used;
    write_both(mount, &file, 5000000, 4096);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(sim_rename(mount, "f", "g"), 0);
    assert_int_equal(sim_rename(mount, "g", "f"), 0);
    assert_in_range(history_of(mount).used - before, 4096, 5000);
    compact_all(mount);
    assert_saved(mount);
}

static void a_reader_keeps_its_version_while_history_has_it(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin(mount, O_WRONLY, 2);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, SECOND, &file), 0);
    assert_part(mount, &file, 0, 10);
    compact_all(mount);
    kv_direct_other_put(&mount->direct, "/f", "small");
    assert_part(mount, &file, MIB, 10);
    compact_all(mount);
    assert_int_equal(sim_read(mount, &file, 2000000, 10), -ESTALE);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* Compacts everything as a member does: when the mount consents. */
static void compact_with_consent(struct sim_mount *mount)
{
    struct kv_observer *observer = mount->direct.observer;
    kv_rev revision = kv_direct_other_put(&mount->direct, "tick", "");
    kv_direct_announce_compaction(&mount->direct, revision);
    while (!observer->may_compact(observer, revision))
        pass_time(mount);
    kv_direct_walk(&mount->direct);
}

static struct sim_file open_for_reading(struct sim_mount *mount, const char *path)
{
    struct sim_file file;
    assert_int_equal(sim_open_path(mount, path, O_RDONLY, SECOND, &file), 0);
    return file;
}

static void assert_whole(struct sim_mount *mount, const struct sim_file *file)
{
    for (size_t offset = 0; offset < model.size; offset += MIB)
        assert_part(mount, file, offset, MIB);
}

/* Returns the bytes that the mount holds itself, such as copies of compacted versions. */
static uint64_t kept_bytes(const struct sim_mount *mount)
{
    return mount->fs->handles->shares.memory + mount->fs->handles->shares.disk;
}

static void removed_files_stay_readable_after_a_compaction(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file large = begin(mount, O_WRONLY, 3);
    assert_int_equal(sim_close(mount, &large), 0);
    kv_direct_other_put(&mount->direct, "/small", "old");
    large = open_for_reading(mount, "f");
    struct sim_file small = open_for_reading(mount, "small");
    compact_with_consent(mount);
    assert_int_equal(kept_bytes(mount), 0);
    kv_direct_other_delete(&mount->direct, "/f");
    kv_direct_other_put(&mount->direct, "/small", "new");
    compact_with_consent(mount);
    compact_with_consent(mount);
    assert_whole(mount, &large);
    assert_reads(mount, &small, "old");
    assert_int_equal(sim_close(mount, &large), 0);
    assert_int_equal(sim_close(mount, &small), 0);
    assert_true(kept_bytes(mount) > 0); /* they are freed in steps */
    pass_time(mount);
    pass_time(mount);
    assert_int_equal(kept_bytes(mount), 0);
}

static void a_version_is_readable_while_the_compaction_waits(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_for_reading(mount, "f");
    kv_direct_announce_compaction(&mount->direct, kv_direct_other_put(&mount->direct, "/f", "new"));
    assert_reads(mount, &file, "old");
    kv_direct_walk(&mount->direct);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void pieces_are_kept_when_their_last_owner_goes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin(mount, O_WRONLY, 3);
    assert_int_equal(sim_close(mount, &file), 0);
    file = open_for_reading(mount, "f");
    struct kv_op rename = {.kind = KV_OP_RENAME,
                           .rename = {.from = BYTES_LITERAL("/f"), .to = BYTES_LITERAL("/g")}};
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = &rename, .success_count = 1});
    compact_with_consent(mount);
    assert_int_equal(kept_bytes(mount), 0);
    kv_direct_other_delete(&mount->direct, "/g");
    compact_with_consent(mount);
    assert_whole(mount, &file);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void a_scratch_file_keeps_its_saved_and_unsaved_parts(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin(mount, O_RDWR, 2);
    assert_int_equal(sim_fsync(mount, &file), 0);
    write_both(mount, &file, model.size, MIB);
    write_both(mount, &file, 100, 4096);
    assert_int_equal(sim_unlink(mount, "f"), 0);
    compact_with_consent(mount);
    assert_whole(mount, &file);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void without_space_for_a_copy_the_reader_gets_an_error(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin(mount, O_WRONLY, 2);
    assert_int_equal(sim_close(mount, &file), 0);
    file = open_for_reading(mount, "f");
    kv_direct_other_delete(&mount->direct, "/f");
    mount->fs->handles->shares.memory += STAGED_BYTES_WITHOUT_DISK_MAX;
    compact_with_consent(mount);
    mount->fs->handles->shares.memory -= STAGED_BYTES_WITHOUT_DISK_MAX;
    assert_int_equal(sim_read(mount, &file, 0, 10), -ESTALE);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void appends_of_two_writers_stay_a_short_list(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file files[2] = {begin(mount, O_WRONLY | O_APPEND, 2)};
    assert_int_equal(sim_fsync(mount, &files[0]), 0);
    struct kv_op again = {.kind = KV_OP_PUT,
                          .put = {.key = BYTES_LITERAL("/f"), .ignore_value = true}};
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = &again, .success_count = 1});
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_APPEND, SECOND, &files[1]), 0);
    for (int i = 0; i < 200; i++) {
        write_both(mount, &files[i % 2], model.size, 50);
        assert_int_equal(sim_fsync(mount, &files[i % 2]), 0);
    }
    assert_int_equal(sim_close(mount, &files[0]), 0);
    assert_int_equal(sim_close(mount, &files[1]), 0);
    pass_time(mount);
    assert_saved(mount);
    /* The first 2 MiB are 8 chunks. The 200 appends have been merged into a few more. */
    assert_in_range(count_keys(mount, KV_PIECE_PREFIX, NULL), 9, 8 + 24);
}

/* Saves a file of size bytes as one value, and opens it again. */
static struct sim_file begin_whole(struct sim_mount *mount, int flags, size_t size)
{
    struct sim_file file = begin(mount, O_WRONLY | O_TRUNC, 0);
    write_both(mount, &file, 0, size);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(count_keys(mount, KV_PIECE_PREFIX, NULL), 0);
    assert_int_equal(sim_open_path(mount, "f", flags, FIRST, &file), 0);
    return file;
}

/* Saves, and returns what that adds to the quota. It has to be one txn. */
static uint64_t cost_of_save(struct sim_mount *mount, const struct sim_file *file)
{
    uint64_t used = history_of(mount).used, txns = writes(mount);
    assert_int_equal(sim_fsync(mount, file), 0);
    assert_int_equal(writes(mount), txns + 1);
    return history_of(mount).used - used;
}

static void the_first_change_of_a_value_does_not_copy_it(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_whole(mount, O_RDWR, 900000);
    write_both(mount, &file, 400000, 10);
    write_both(mount, &file, model.size, 100);
    assert_in_range(cost_of_save(mount, &file), 110, 4096 + 500);
    compact_all(mount);
    assert_saved(mount);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void appends_cost_little_and_leave_few_pieces(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_whole(mount, O_WRONLY | O_APPEND, 10000);
    uint64_t cost = 0;
    for (int i = 0; i < 3000; i++) {
        write_both(mount, &file, model.size, 100);
        cost += cost_of_save(mount, &file);
    }
    assert_in_range(cost / 3000, 100, 1000);
    assert_in_range(count_keys(mount, KV_PIECE_PREFIX, NULL), 2, 32);
    assert_saved(mount);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void holes_cost_nothing(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_whole(mount, O_RDWR, 10);
    write_both(mount, &file, 900000, 10);
    assert_in_range(cost_of_save(mount, &file), 10, 500);
    assert_saved(mount);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void a_file_that_loses_much_is_one_value_again(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_whole(mount, O_RDWR, 900000);
    const size_t sizes[] = {500000, 20000, 0, 5000}; /* 0: most of it is overwritten */
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        write_both(mount, &file, model.size, 100);
        assert_in_range(cost_of_save(mount, &file), 100, 500);
        if (sizes[i]) {
            assert_int_equal(sim_truncate(mount, file.node, &file, (off_t)sizes[i], FIRST), 0);
            model_resize(sizes[i]);
        } else {
            write_both(mount, &file, 0, model.size - 1);
        }
        assert_int_equal(sim_fsync(mount, &file), 0);
        assert_int_equal(count_keys(mount, KV_PIECE_PREFIX, NULL), 0);
        assert_saved(mount);
    }
    assert_int_equal(sim_close(mount, &file), 0);
}

/* The list of what is written meanwhile is too long to be replayed (STAGING_FIXED). */
static void a_view_follows_the_merge_of_a_running_save(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin_whole(mount, O_RDWR | O_APPEND, 100000);
    for (int i = 0; i < 7; i++) {
        write_both(mount, &file, model.size, 100);
        assert_int_equal(sim_fsync(mount, &file), 0);
    }
    write_both(mount, &file, model.size, 100);
    struct image *image = container_of(mount->fs->handles->images.next, struct image, all);
    image_save(image, NULL, NULL);
    assert_ok(staging_write(&image->staging, 0, BYTES_LITERAL("!")));
    model.data[0] = '!';
    image->staging.live.kind = STAGING_FIXED;
    sim_mount_settle(mount);
    assert_int_equal(count_keys(mount, KV_PIECE_PREFIX, NULL), 2);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_saved(mount);
}

/* The twin is the mount's copy of the content that the kernel has in mapped pages
 * (fs/tree/nodes.h). */
static void the_twin_of_mapped_pages_does_not_keep_saved_bytes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin(mount, O_RDWR, 2);
    assert_int_equal(sim_fsync(mount, &file), 0);
    write_both(mount, &file, 8192, 4096);
    struct image *image = container_of(mount->fs->handles->images.next, struct image, all);
    struct rope twin = {0};
    rope_assign(&twin, staging_view(&image->staging));
    image->node->inode.twin = &twin;
    assert_int_equal(sim_fsync(mount, &file), 0);
    image->node->inode.twin = NULL;
    assert_int_equal(kept_bytes(mount), 0);
    assert_true(rope_is_same(&twin, &image->content->rope));
    rope_release(&twin);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void a_sequential_reader_loads_several_pieces_at_once(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = begin(mount, O_WRONLY, 20);
    assert_int_equal(sim_fsync(mount, &file), 0);
    write_both(mount, &file, 5 * MIB + 100, 4096);
    assert_int_equal(sim_close(mount, &file), 0);
    file = open_for_reading(mount, "f");
    uint64_t before = mount->direct.requests;
    for (size_t offset = 0; offset < model.size; offset += 128 * KIB)
        assert_part(mount, &file, offset, 128 * KIB);
    assert_in_range(mount->direct.requests - before, 20, 30); /* of 81 pieces */
    assert_true(mount->fs->handles->uploads.pieces.cached_bytes < 2 * MIB);

    /* Loads do not return deleted pieces, and may outlive their reader. */
    kv_direct_other_delete(&mount->direct, "/f");
    for (size_t offset = 0; offset < 4 * MIB; offset += 100000)
        assert_part(mount, &file, offset, 100000);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* Starts a save, lets number of its transactions pass, and then adds a fault. 0: the rest time
 * out and are not applied. 1: they are applied, but their responses are lost. 2: the program
 * writes during the save. */
static void save_with_fault(struct sim_mount *mount, const struct sim_file *file, uint64_t number,
                            uint64_t fault)
{
    struct kv_direct *direct = &mount->direct;
    uint64_t until = writes(mount) + number;
    struct sim_call *call = sim_mount_send(mount, &(struct kernel_request){.kind = KERNEL_FSYNC,
                                                                           .node = file->node,
                                                                           .has_handle = true,
                                                                           .handle = file->handle});
    while (writes(mount) < until && kv_direct_turn(direct)) {
    }
    direct->refuse_writes = fault == 0 ? ERR_TIMEOUT : ERR_OK;
    direct->lose_answers = fault == 1 ? ERR_TIMEOUT : ERR_OK;
    if (fault == 2)
        write_both(mount, file, model.size, 100);
    (void)sim_mount_wait(mount, call);
    sim_mount_settle(mount);
    direct->refuse_writes = direct->lose_answers = ERR_OK;
}

/* Makes one random write, truncation, read, save with a fault, or checked save. Offsets and
 * sizes are divided by scale. */
static void step(struct sim_mount *mount, const struct sim_file *file, size_t scale)
{
    uint64_t what = rand_below(&chance, 40);
    size_t offset = rand_below(&chance, rand_below(&chance, 2) ? SIZE_MAX_TRIED : 300000) / scale;
    size_t size = 1 + rand_below(&chance, rand_below(&chance, 8) ? 5000 : MIB) / scale;
    if (what < 26) {
        write_both(mount, file, file->flags & O_APPEND ? model.size : offset, size);
    } else if (what < 27) {
        assert_int_equal(sim_truncate(mount, file->node, file, (off_t)offset, FIRST), 0);
        model_resize(offset);
    } else if (what < 34) {
        assert_part(mount, file, offset, size);
    } else if (what < 37) {
        save_with_fault(mount, file, rand_below(&chance, 3), what - 34);
    } else {
        assert_int_equal(sim_fsync(mount, file), 0);
        assert_saved(mount);
        compact_all(mount);
    }
}

static void random_changes_with_faults_read_like_a_buffer(void **state)
{
    struct sim_mount *mount = *state;
    uint64_t each = test_repetitions(3, 12);
    for (uint64_t seed = 1; seed <= 3 * each; seed++) {
        rand_init(&chance, seed);
        struct sim_file file = begin(mount, seed % 3 ? O_RDWR : O_RDWR | O_APPEND, 0);
        for (int i = 0; i < 250; i++)
            step(mount, &file, seed <= each ? 1 : seed <= 2 * each ? 10 : 100);
        assert_int_equal(sim_fsync(mount, &file), 0);
        assert_int_equal(sim_close(mount, &file), 0);
        assert_saved(mount);
        assert_sound(mount);
        assert_int_equal(sim_unlink(mount, "f"), 0);
        pass_time(mount);
        pass_time(mount);
        assert_int_equal(count_keys(mount, KV_PIECE_PREFIX, NULL), 0);
    }
}

static void malformed_lists_have_no_size(void **state)
{
    (void)state;
    /* A valid list: all of chunk 1, and 5 zeros. Each extent is three varints. */
    assert_int_equal(piece_list_size(BYTES_LITERAL("\x02\x01\x00"
                                                   "\x00\x00\x05")),
                     PIECE_SIZE + 5);
    /* A truncated extent; chunk id 0; an extent beyond the largest chunk; zeros beyond the
     * largest file. */
    assert_int_equal(piece_list_size(BYTES_LITERAL("\x02\x01")), 0);
    assert_int_equal(piece_list_size(BYTES_LITERAL("\x00\x01\x05")), 0);
    assert_int_equal(piece_list_size(BYTES_LITERAL("\x02\x02\x80\x80\x40")), 0);
    assert_int_equal(piece_list_size(BYTES_LITERAL("\x00\x00\x81\x80\x80\x80\x20")), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(pieces_go_ahead_and_appear_at_close),
        WITH_FILES(pieces_that_have_expired_are_not_published),
        cmocka_unit_test(chunks_in_flight_count_once_in_the_quota),
        WITH_FILES(appends_that_cannot_be_saved_are_refused),
        WITH_FILES(at_the_old_level_they_are_refused_earlier),
        cmocka_unit_test(appends_accepted_during_a_save_are_saved),
        WITH_FILES(a_page_costs_a_page),
        WITH_FILES(a_reader_keeps_its_version_while_history_has_it),
        WITH_FILES(removed_files_stay_readable_after_a_compaction),
        WITH_FILES(a_version_is_readable_while_the_compaction_waits),
        WITH_FILES(pieces_are_kept_when_their_last_owner_goes),
        WITH_FILES(a_scratch_file_keeps_its_saved_and_unsaved_parts),
        WITH_FILES(without_space_for_a_copy_the_reader_gets_an_error),
        WITH_FILES(appends_of_two_writers_stay_a_short_list),
        WITH_FILES(the_first_change_of_a_value_does_not_copy_it),
        WITH_FILES(appends_cost_little_and_leave_few_pieces),
        WITH_FILES(holes_cost_nothing),
        WITH_FILES(a_file_that_loses_much_is_one_value_again),
        WITH_FILES(a_view_follows_the_merge_of_a_running_save),
        WITH_FILES(the_twin_of_mapped_pages_does_not_keep_saved_bytes),
        WITH_FILES(a_sequential_reader_loads_several_pieces_at_once),
        WITH_FILES(random_changes_with_faults_read_like_a_buffer),
        cmocka_unit_test(malformed_lists_have_no_size),
    };
    rand_init(&chance, 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
