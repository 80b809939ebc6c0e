/* Shares: how much unsaved data each process may hold, in memory and on the disk, and how that
 * is counted (fs/staging/share.h). The share of process 1 stands for other programs that use up
 * the space. */
#include "tests/unit/fs/op_file_fixture.h"

#include "fs/open/handles.h"
#include "proto/base/mem.h"
#include "tests/helpers/chance.h"

static struct shares *shares_of(const struct sim_mount *mount)
{
    return &mount->fs->handles->shares;
}

static bool has_said(const struct sim_mount *mount, const char *text)
{
    return memmem(mount->said.data, mount->said.size, text, strlen(text)) != NULL;
}

static char *text_of(size_t size, char character)
{
    char *text = mem_xzalloc(size + 1);
    memset(text, character, size);
    return text;
}

/* Saves an empty file with number as its name. Then process opens it with O_TRUNC and writes
 * text, which stays unsaved. Returns the result of the write. */
static int rewrite(struct sim_mount *mount, int number, pid_t process, const char *text,
                   struct sim_file *ret)
{
    char name[16];
    snprintf(name, sizeof(name), "%d", number);
    struct sim_file file;
    assert_int_equal(sim_open_path(mount, name, O_WRONLY | O_CREAT, process, &file), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(sim_open_path(mount, name, O_WRONLY | O_TRUNC, process, ret), 0);
    return sim_write(mount, ret, 0, text);
}

/* The mount has no data folder, so all is in memory. One program fills its share. Others can
 * still write, and all that it holds can be saved. */
static void test_leaves_room(void **state)
{
    struct sim_mount *mount = *state;
    char *large = text_of(MIB, 'x');
    static struct sim_file files[600];
    int count = 0;
    while (count < 600 && rewrite(mount, count, P1, large, &files[count]) == 0)
        count++;
    assert_in_range(count, 200, STAGED_BYTES_WITHOUT_DISK_MAX / MIB / 2);
    assert_true(has_said(mount, "process 5000100 (?) has 2"));
    buf_clear(&mount->said);
    struct sim_file other;
    assert_int_equal(rewrite(mount, 1000, P1, large, &other), -ENOSPC);
    assert_int_equal(sim_close(mount, &other), 0);
    assert_false(has_said(mount, "process")); /* once is enough */
    assert_int_equal(rewrite(mount, 1001, P2, large, &other), 0);
    assert_int_equal(sim_close(mount, &other), 0);
    assert_int_equal(rewrite(mount, 1002, P3, "small", &other), 0);
    assert_int_equal(sim_close(mount, &other), 0);
    assert_value(mount, "/1002", "small");
    for (int i = 0; i <= count; i++)
        assert_int_equal(sim_close(mount, &files[i]), 0);
    assert_value(mount, "/0", large);
    sim_mount_settle(mount);
    assert_int_equal(shares_of(mount)->memory, 0);
    free(large);
}

/* There is room for small files of every process, whatever others hold. */
static void test_small_files_fit(void **state)
{
    struct sim_mount *mount = *state;
    struct share *others = share_of(shares_of(mount), 1);
    others->of->memory = others->memory = STAGED_BYTES_WITHOUT_DISK_MAX;
    char *half = text_of(STAGED_KEPT_BYTES / 2, 'x');
    struct sim_file files[3];
    assert_int_equal(rewrite(mount, 0, P1, half, &files[0]), 0);
    assert_int_equal(rewrite(mount, 1, P1, half, &files[1]), 0);
    assert_int_equal(rewrite(mount, 2, P1, "x", &files[2]), -ENOSPC);
    /* zeros take no room */
    assert_int_equal(sim_truncate(mount, files[1].node, &files[1], STAGED_KEPT_BYTES, P1), 0);
    assert_int_equal(sim_truncate(mount, files[1].node, &files[1], STAGED_KEPT_BYTES / 2, P1), 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(sim_close(mount, &files[i]), 0);
    assert_value(mount, "/1", half);
    share_give(others, others->memory, 0);
    share_unref(others);
    free(half);
}

/* Large files that a killed program leaves behind are saved some at a time, and small ones do not
 * wait for them. */
static void test_large_ones_wait(void **state)
{
    struct sim_mount *mount = *state;
    char *large = text_of(MIB, 'x');
    struct sim_file files[40], small;
    for (int i = 0; i < 40; i++)
        assert_int_equal(rewrite(mount, i, P1, large, &files[i]), 0);
    assert_int_equal(rewrite(mount, 40, P2, "small", &small), 0);
    for (int i = 0; i < 40; i++)
        sim_release(mount, &files[i]);
    assert_int_equal(mount->fs->handles->turns.bytes, TURNS_BYTES_MAX);
    assert_int_equal(sim_close(mount, &small), 0);
    assert_value(mount, "/40", "small");
    assert_value(mount, "/39", "");
    /* its OPEN waits for the older save */
    assert_int_equal(rewrite(mount, 39, P2, "newer", &small), 0);
    assert_int_equal(sim_close(mount, &small), 0);
    sim_mount_settle(mount);
    assert_value(mount, "/38", large);
    assert_value(mount, "/39", "newer");
    assert_int_equal(mount->fs->handles->turns.bytes, 0);
    free(large);
}

/* Reads more than the mount's cache of contents holds, so that all earlier ones are evicted. */
static void forget_contents(struct sim_mount *mount, const char *large)
{
    static struct sim_file files[CONTENT_BYTES_MAX / MIB + 1];
    char name[16];
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        snprintf(name, sizeof(name), "large-%zu", i);
        char key[32];
        snprintf(key, sizeof(key), "/%s", name);
        kv_direct_other_put(&mount->direct, key, large);
        assert_int_equal(sim_open_path(mount, name, O_RDONLY, P3, &files[i]), 0);
        assert_int_equal(sim_read(mount, &files[i], 0, 10), 0);
    }
    for (size_t i = 0; i < ARRAY_COUNT(files); i++)
        assert_int_equal(sim_close(mount, &files[i]), 0);
}

/* Saved data counts in no share. A program that continues to write gets it back, also after its
 * file was renamed or removed. */
static void test_goes_on_after_a_save(void **state)
{
    struct sim_mount *mount = *state;
    char *large = text_of(MIB, 'x');
    struct sim_file stays, moves, goes;
    struct stat attr = {.st_mode = 0600};
    assert_int_equal(sim_open_path(mount, "stays", O_RDWR | O_CREAT, P1, &stays), 0);
    assert_int_equal(sim_open_path(mount, "moves", O_RDWR | O_CREAT, P1, &moves), 0);
    assert_int_equal(sim_open_path(mount, "goes", O_RDWR | O_CREAT, P1, &goes), 0);
    struct sim_file *files[] = {&stays, &moves, &goes};
    for (int i = 0; i < 3; i++) {
        assert_int_equal(sim_write(mount, files[i], 0, "one"), 0);
        assert_int_equal(sim_fsync(mount, files[i]), 0);
    }
    assert_int_equal(shares_of(mount)->memory, 0);
    assert_int_equal(sim_rename(mount, "moves", "moved"), 0);
    assert_int_equal(sim_setattr(mount, moves.node, &moves, KERNEL_SET_MODE, &attr, P1), 0);
    assert_int_equal(sim_fsync(mount, &moves), 0);
    assert_int_equal(sim_unlink(mount, "goes"), 0);
    forget_contents(mount, large);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(sim_write(mount, files[i], 3, " two"), 0);
        assert_reads(mount, files[i], "one two");
        assert_int_equal(sim_close(mount, files[i]), 0);
    }
    assert_value(mount, "/stays", "one two");
    assert_value(mount, "/moved", "one two");
    assert_value(mount, "/goes", NULL);
    free(large);
}

/* ---- the counters, after whatever programs do ---- */

#define FILES 6

struct random {
    struct sim_mount *mount;
    struct rand rand;
    struct sim_file files[FILES];
    bool is_open[FILES];
    char *text; /* of 300 KiB */
};

static void open_one(struct random *random, size_t at)
{
    static const int flags[] = {O_WRONLY | O_CREAT, O_WRONLY | O_CREAT | O_TRUNC,
                                O_RDWR | O_CREAT | O_APPEND};
    static const pid_t processes[] = {P1, P2, P3};
    char name[] = {(char)('a' + rand_below(&random->rand, 4)), '\0'};
    random->is_open[at] =
        sim_open_path(random->mount, name, flags[rand_below(&random->rand, 3)],
                      processes[rand_below(&random->rand, 3)], &random->files[at]) == 0;
}

static void write_some(struct random *random, const struct sim_file *file)
{
    size_t size =
        (size_t)rand_below(&random->rand, rand_chance(&random->rand, 1, 2) ? 100 : 300 * KIB);
    off_t offset = (off_t)rand_below(&random->rand, 200 * KIB);
    (void)sim_write(random->mount, file, offset, random->text + 300 * KIB - size);
}

/* It is removed, or another host changes or removes it: then what is staged here may become a
 * conflict. */
static void interfere(struct random *random)
{
    char key[] = {'/', (char)('a' + rand_below(&random->rand, 4)), '\0'};
    if (rand_chance(&random->rand, 1, 4))
        (void)sim_unlink(random->mount, key + 1);
    else if (rand_chance(&random->rand, 1, 3))
        kv_direct_other_delete(&random->mount->direct, key);
    else
        kv_direct_other_put(&random->mount->direct, key, "of another host");
}

static void step(struct random *random)
{
    struct sim_mount *mount = random->mount;
    size_t at = (size_t)rand_below(&random->rand, FILES);
    const struct sim_file *file = &random->files[at];
    if (!random->is_open[at]) {
        open_one(random, at);
        return;
    }
    switch (rand_below(&random->rand, 8)) {
    case 0:
        (void)sim_truncate(mount, file->node, file, (off_t)rand_below(&random->rand, 400 * KIB),
                           file->pid);
        break;
    case 1:
        (void)sim_fsync(mount, file);
        break;
    case 2:
        interfere(random);
        break;
    case 3:
        sim_mount_expire_timers(mount);
        break;
    case 4:
        if (rand_chance(&random->rand, 1, 2))
            (void)sim_flush(mount, file, file->pid);
        sim_release(mount, file);
        random->is_open[at] = false;
        break;
    default:
        write_some(random, file);
        break;
    }
}

static void run(struct sim_mount *mount, uint64_t seed)
{
    struct random random = {.mount = mount, .text = text_of(300 * KIB, 'r')};
    rand_init(&random.rand, seed);
    for (int i = 0; i < 150; i++)
        step(&random);
    for (size_t i = 0; i < FILES; i++)
        if (random.is_open[i])
            sim_release(mount, &random.files[i]);
    sim_mount_settle(mount);
    sim_mount_expire_timers(mount);
    sim_mount_expire_timers(mount); /* those that the first ones have set */
    const struct shares *shares = shares_of(mount);
    if (shares->all.count != 1 || shares->disk != 0)
        fail_msg("seed %llu: %zu shares, %llu bytes on the disk", (unsigned long long)seed,
                 shares->all.count, (unsigned long long)shares->disk);
    assert_int_equal(mount->fs->handles->turns.bytes, 0);
    free(random.text);
}

/* Memory has little room, so that contents move to the disk. */
static void test_counters(void **state)
{
    struct sim_mount *mount = *state;
    char *folder = test_folder_new();
    sim_mount_restart(mount, folder);
    struct share *others = share_of(shares_of(mount), 1);
    others->of->memory = others->memory = STAGED_MEMORY_MAX - MIB;
    for (uint64_t seed = 1; seed <= 30; seed++)
        run(mount, seed);
    assert_non_null(shares_of(mount)->spill);
    assert_int_equal(shares_of(mount)->memory, STAGED_MEMORY_MAX - MIB);
    share_give(others, others->memory, 0);
    share_unref(others);
    sim_mount_restart(mount, folder);
    test_folder_remove(folder);
}

/* Checks that share can take exactly size more bytes of the disk. */
static void take_all(struct share *share, uint64_t size)
{
    assert_true(share_take_disk(share, size - 1));
    assert_true(share_take_disk(share, 1));
    assert_false(share_take_disk(share, 1));
}

/* The first program gets half of the disk's part, the second half of what is left; nothing is
 * written here. */
static void test_limit_on_the_disk(void **state)
{
    struct sim_mount *mount = *state;
    char *folder = test_folder_new();
    sim_mount_restart(mount, folder);
    struct share *one = share_of(shares_of(mount), 1), *two = share_of(shares_of(mount), 2);
    struct spill *spill = share_spill(one);
    /* else the disk is the limit */
    if (spill && spill_room(spill, STAGED_DISK_KEPT) > STAGED_BYTES_MAX) {
        take_all(one, STAGED_BYTES_MAX / 2);
        take_all(two, STAGED_BYTES_MAX / 4);
    }
    /* A file of the largest size can wait here until it is known to fit. */
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "max_file_size", "3221225472"); /* 3 GiB */
    mount->fs->status_ms = 0;
    if (spill && spill_room(spill, STAGED_DISK_KEPT) > 2 * STAGED_BYTES_MAX)
        assert_true(share_take_disk(one, fs_file_size_max(mount->fs) - one->disk));
    share_give(one, 0, one->disk);
    share_give(two, 0, two->disk);
    share_unref(one);
    share_unref(two);
    sim_mount_restart(mount, folder);
    test_folder_remove(folder);
}

/* A chunk begins on the disk. Then the disk has no more space for it, but the memory has. */
static void test_chunk_returns_to_memory(void **state)
{
    struct sim_mount *mount = *state;
    char *folder = test_folder_new(), *half = text_of(STAGED_KEPT_BYTES, 'x');
    sim_mount_restart(mount, folder);
    struct shares *shares = shares_of(mount);
    struct share *others = share_of(shares, 1), *share = share_of(shares, 2);
    struct draft *draft = draft_new(share);
    shares->memory = others->memory = STAGED_MEMORY_MAX;
    assert_ok(draft_write(draft, 0, bytes_of_text(half)));
    assert_ok(draft_write(draft, STAGED_KEPT_BYTES, BYTES_LITERAL("y")));
    assert_true(share->disk > 0);
    shares->disk += others->disk = SPILL_BYTES_MAX;
    assert_err(draft_write(draft, STAGED_KEPT_BYTES + 1, bytes_of_text(half)), NO_SPACE);
    share_give(others, others->memory, 0);
    assert_ok(draft_write(draft, STAGED_KEPT_BYTES + 1, bytes_of_text(half)));
    assert_int_equal(share->disk, 0);
    char *whole = mem_xformat("%sy%s", half, half);
    assert_true(bytes_equal(draft_bytes(draft), bytes_of_text(whole)));
    draft_free(draft);
    share_give(others, 0, others->disk);
    share_unref(others);
    share_unref(share);
    free(whole);
    free(half);
    sim_mount_restart(mount, folder);
    test_folder_remove(folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_MOUNT(test_leaves_room),
        WITH_MOUNT(test_small_files_fit),
        WITH_MOUNT(test_large_ones_wait),
        WITH_MOUNT(test_goes_on_after_a_save),
        WITH_MOUNT(test_counters),
        WITH_MOUNT(test_limit_on_the_disk),
        WITH_MOUNT(test_chunk_returns_to_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
