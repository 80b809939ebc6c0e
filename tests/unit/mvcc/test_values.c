/* The backend that keeps large values in files beside LevelDB (mvcc/backend/values.h):
 * durability, collection, migration, copies and damage. The collector copies the live values of
 * a file with much garbage to a new file, and deletes the old one when no reader needs it. Tests
 * run it themselves, and observe values_disk_size in multiples of SIZE. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "mvcc/backend/findings.h"
#include "mvcc/backend/values_internal.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"
#include "tests/helpers/store.h"
#include "tests/unit/mvcc/home_fixture.h"

#define SIZE ((size_t)10000)

#define PLENTY ((uint64_t)MIB * MIB)

/* ---- the disk: these functions replace those of the C library ---- */

/* Tests set these: the free space that statvfs reports, and which flushes fail. */
static _Atomic uint64_t free_bytes = PLENTY;
static atomic_bool fails_file_sync, fails_folder_sync;

int statvfs(const char *restrict path, struct statvfs *restrict ret)
{
    (void)path;
    *ret =
        (struct statvfs){.f_frsize = KIB, .f_blocks = PLENTY / KIB, .f_bavail = free_bytes / KIB};
    return 0;
}

static int sync_unless(bool fails, long call, int fd)
{
    if (!fails)
        return (int)syscall(call, fd);
    errno = EIO;
    return -1;
}

int fdatasync(int fd)
{
    return sync_unless(fails_file_sync, SYS_fdatasync, fd);
}

int fsync(int fd)
{
    struct stat status;
    bool fails = fails_folder_sync && fstat(fd, &status) == 0 && S_ISDIR(status.st_mode);
    return sync_unless(fails, SYS_fsync, fd);
}

/* ---- helpers ---- */

struct rig {
    char *folder;
    struct backend *backend;
};

static void reopen(struct rig *rig)
{
    struct backend_leveldb_options options = {.folder = rig->folder, .create = true};
    backend_close(rig->backend);
    assert_ok(backend_leveldb_open(&rig->backend, &options, NULL));
}

static int set_up(void **state)
{
    struct rig *rig = *state = mem_xzalloc(sizeof *rig);
    rig->folder = test_folder_new();
    reopen(rig);
    return 0;
}

static int tear_down(void **state)
{
    struct rig *rig = *state;
    free_bytes = PLENTY;
    backend_close(rig->backend);
    test_folder_remove(rig->folder);
    free(rig);
    return 0;
}

#define KEY(number) bytes_of(((uint8_t[]){'v', (uint8_t)(number)}), 2)

/* The caller frees the bytes. */
static struct bytes value_of(uint64_t number, size_t size)
{
    uint8_t *value = mem_xalloc(size + 8);
    for (size_t i = 0; i < size; i += 8)
        put_le64(value + i, hash_u64(number << 32 | i));
    return bytes_of(value, size);
}

/* size 0 deletes. */
static void put(struct backend *backend, unsigned number, size_t size)
{
    struct backend_op op = {KEY(number), value_of(number, size), .is_delete = !size};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
    free((void *)(uintptr_t)op.value.data);
}

static void put_range(struct backend *backend, unsigned first, unsigned end, size_t size)
{
    for (unsigned number = first; number < end; number++)
        put(backend, number, size);
}

static bool is_value(struct bytes found, unsigned number, size_t size)
{
    struct bytes wanted = value_of(number, size);
    bool is_equal = bytes_equal(found, wanted);
    free((void *)(uintptr_t)wanted.data);
    return is_equal;
}

/* Reads every stride-th row in runs. Returns false if that fails. */
static bool read_in_runs(struct backend *backend, const struct backend_snapshot *snapshot,
                         unsigned first, unsigned end, unsigned stride, size_t size)
{
    struct backend_iterator *rows = backend->ops->iterator_new(backend, snapshot);
    struct value_run run = {0};
    uint8_t *all = mem_xzalloc((end - first) * size + 1);
    bool is_read = true;
    for (unsigned number = first; is_read && number < end; number += stride) {
        rows->ops->seek(rows, KEY(number));
        is_read = values_add_to_run(rows, &run, all + (number - first) * size, size);
    }
    is_read = is_read && values_end_run(rows, &run);
    for (unsigned number = first; is_read && number < end; number += stride)
        assert_true(is_value(bytes_of(all + (number - first) * size, size), number, size));
    rows->ops->free(rows);
    free(all);
    return is_read;
}

/* Reads a row in all four ways. */
static void assert_row(struct backend *backend, const struct backend_snapshot *snapshot,
                       unsigned number, size_t size, enum err_code code)
{
    struct buf appended = {0};
    struct arena arena = {0};
    struct bytes found = {0};
    buf_append_u8(&appended, 7);
    assert_int_equal(read_in_runs(backend, snapshot, number, number + 1, 1, size), !code);
    assert_int_equal(backend->ops->get(backend, snapshot, KEY(number), &appended, NULL), code);
    assert_true(is_value(bytes_skip(buf_bytes(&appended), 1), number, code ? 0 : size));
    assert_int_equal(values_get(backend, snapshot, KEY(number), &arena, &found, NULL), code);
    assert_true(is_value(found, number, code ? 0 : size));
    struct backend_iterator *rows = backend->ops->iterator_new(backend, snapshot);
    rows->ops->seek(rows, KEY(number));
    assert_true(is_value(rows->ops->value(rows), number, code ? 0 : size));
    assert_int_equal(rows->ops->status(rows, NULL), code);
    assert_int_equal(rows->ops->valid(rows), !code);
    rows->ops->free(rows);
    arena_release(&arena);
    buf_release(&appended);
}

static void assert_range(struct backend *backend, unsigned first, unsigned end)
{
    for (unsigned number = first; number < end; number++)
        assert_row(backend, NULL, number, SIZE, ERR_OK);
}

/* Reports enough deleted bytes to make a collection due, and runs it to its end. */
static enum err_code collect(struct backend *backend)
{
    enum err_code code = ERR_OK;
    values_note_deleted(backend, VALUES_FILE_SIZE);
    while (!code && values_collect_is_due(backend))
        code = values_collect_step(backend, NULL);
    return code;
}

static void flush(struct backend *backend)
{
    assert_ok(backend->ops->flush(backend, NULL));
}

/* The result lives until the next call. */
static const char *path_of(const char *folder, uint64_t file)
{
    static char path[PATH_SIZE_MAX];
    char name[VALUE_FILE_NAME_SIZE];
    value_file_name(file, name);
    snprintf(path, sizeof path, "%s/%s", folder, name);
    return path;
}

static void overwrite(const char *path, off_t offset)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, "damage", 6, offset), 6);
    close(fd);
}

static size_t count_entries(const char *folder, bool (*counts)(const char *name))
{
    size_t count = 0;
    DIR *dir = opendir(folder);
    assert_non_null(dir);
    for (const struct dirent *entry; (entry = readdir(dir));)
        count += !counts || counts(entry->d_name);
    closedir(dir);
    return count;
}

static bool is_value_file(const char *name)
{
    return value_file_number(name) != 0;
}

/* ---- the backend ---- */

static void only_large_values_go_to_files(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    const size_t sizes[] = {SIZE, 32, VALUES_SIZE_MIN - 1, VALUES_SIZE_MIN, (size_t)MIB};
    for (unsigned i = 0; i < ARRAY_COUNT(sizes); i++) {
        put(backend, i, sizes[i]);
        /* Only after the first put, so that value stays in the tables despite its size. */
        values_enable(backend);
    }
    assert_int_equal(values_disk_size(backend), VALUES_SIZE_MIN + MIB);
    for (unsigned i = 0; i < ARRAY_COUNT(sizes); i++)
        assert_row(backend, NULL, i, sizes[i], ERR_OK);
}

static void a_value_cannot_pose_as_a_pointer(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    const uint8_t forged[32] = {0x80, 0, 'v', 'a', 'l', 'u', 'e', 's', 1, [24] = 8};
    struct backend_op op = {KEY(0), bytes_of(forged, sizeof forged), false};
    struct buf found = {0};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
    assert_ok(backend->ops->get(backend, NULL, op.key, &found, NULL));
    assert_true(bytes_equal(buf_bytes(&found), op.value));
    buf_release(&found);
}

static void space_returns_when_no_reader_needs_it(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    values_enable(backend);
    put_range(backend, 0, 100, SIZE);
    put_range(backend, 0, 40, 0);
    assert_ok(collect(backend));
    assert_int_equal(values_disk_size(backend), 100 * SIZE); /* less than half is garbage */

    struct backend_snapshot *snapshot = backend->ops->snapshot_new(backend, false);
    put_range(backend, 40, 90, 0);
    assert_ok(collect(backend));
    assert_row(backend, snapshot, 50, SIZE, ERR_OK);
    struct backend_iterator *rows = backend->ops->iterator_new(backend, snapshot);
    backend->ops->snapshot_free(backend, snapshot);
    assert_false(values_collect_is_due(backend));
    rows->ops->seek(rows, KEY(0));
    assert_true(is_value(rows->ops->value(rows), 40, SIZE));
    /* The iterator keeps the old file of 100 values, beside the copies of the 10 live ones. */
    assert_int_equal(values_disk_size(backend), 110 * SIZE);

    snapshot = backend->ops->snapshot_new(backend, false); /* a later one keeps nothing */
    rows->ops->free(rows);
    assert_true(values_collect_is_due(backend));
    assert_ok(values_collect_step(backend, NULL));
    assert_int_equal(values_disk_size(backend), 10 * SIZE);
    backend->ops->snapshot_free(backend, snapshot);
    reopen(*state);
    assert_range(((struct rig *)*state)->backend, 90, 100);
}

/* Returns the size of the files after the collector has reacted to that much free space. */
static uint64_t size_with_free(struct backend *backend, uint64_t bytes)
{
    free_bytes = bytes;
    values_tend(backend);
    while (values_collect_is_due(backend))
        assert_ok(values_collect_step(backend, NULL));
    values_tend(backend);
    assert_false(values_collect_is_due(backend)); /* it does not spin */
    return values_disk_size(backend);
}

static void a_tight_disk_gets_back_small_garbage(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    values_enable(backend);
    put_range(backend, 0, 100, SIZE);
    put_range(backend, 0, 10, 0);
    assert_ok(collect(backend));
    assert_int_equal(size_with_free(backend, 2 * (uint64_t)SPACE_LOW), 100 * SIZE);
    assert_int_equal(size_with_free(backend, 50 * SIZE), 100 * SIZE); /* no space for the copies */
    assert_int_equal(size_with_free(backend, SPACE_LOW), 90 * SIZE);

    put(backend, 10, 0);
    values_note_deleted(backend, MIB);
    assert_int_equal(size_with_free(backend, SPACE_LOW), 90 * SIZE); /* not worth it */
    struct backend_snapshot *snapshot = backend->ops->snapshot_new(backend, false);
    put_range(backend, 11, 20, 0);
    values_note_deleted(backend, MIB);
    /* The snapshot keeps the old file of 90 values, beside the copies of the 80 live ones. */
    assert_int_equal(size_with_free(backend, SPACE_LOW), (90 + 80) * SIZE);
    put_range(backend, 20, 30, 0);
    assert_ok(collect(backend));
    /* Nothing more is copied until the reader has released the old file. */
    assert_int_equal(size_with_free(backend, SPACE_LOW), (90 + 80) * SIZE);
    backend->ops->snapshot_free(backend, snapshot);
    assert_ok(values_collect_step(backend, NULL));
    assert_int_equal(size_with_free(backend, SPACE_LOW), 70 * SIZE);
    assert_range(backend, 30, 100);
}

static void a_failed_sync_is_never_forgotten(void **state)
{
    (void)state;
    atomic_bool *const faults[] = {&fails_file_sync, &fails_folder_sync};
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++) {
        char *folder = test_folder_new();
        struct value_files *files = NULL;
        struct value_pointer pointer;
        assert_ok(value_files_open(&files, folder, (struct value_extent){0}, NULL));
        assert_ok(value_files_append(files, &BYTES_LITERAL("x"), 1, &pointer, NULL));
        *faults[i] = true;
        enum err_code code = value_files_sync(files, NULL);
        *faults[i] = false;
        assert_int_equal(code, ERR_IO);
        assert_int_equal(value_files_sync(files, NULL), ERR_IO);
        assert_false(value_files_are_synced(files));
        value_files_close(files);
        test_folder_remove(folder);
    }
}

static void a_lost_file_is_found_without_a_read(void **state)
{
    struct rig *rig = *state;
    struct findings_report found = {0};
    values_enable(rig->backend);
    put_range(rig->backend, 0, 2, SIZE);
    flush(rig->backend);
    for (int round = 0; round < 3; round++) { /* intact, short, missing */
        const char *path = path_of(rig->folder, 1);
        if (round)
            assert_int_equal(round == 1 ? truncate(path, (off_t)(2 * SIZE - 1)) : unlink(path), 0);
        reopen(rig);
        values_enable(rig->backend);
        assert_ok(collect(rig->backend));
        assert_int_equal(findings_take(rig->backend->findings, &found), round > 0);
        buf_release(&found.values);
    }
    assert_non_null(strstr(found.value.text, "000001.val' is damaged: the file is missing"));
}

static void migration_empties_the_tables(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    put_range(backend, 0, 200, SIZE);
    flush(backend);
    assert_false(values_collect_is_due(backend));
    assert_true(backend->ops->disk_size(backend, KEY(0), KEY(255)) > 190 * SIZE);
    values_enable(backend);
    while (values_collect_is_due(backend))
        assert_ok(values_collect_step(backend, NULL));
    assert_int_equal(values_disk_size(backend), 200 * SIZE);
    assert_true(backend->ops->disk_size(backend, KEY(0), KEY(255)) < 2 * SIZE);
    assert_range(backend, 0, 200);
}

static void damage_costs_only_the_values_concerned(void **state)
{
    struct rig *rig = *state;
    values_enable(rig->backend);
    put_range(rig->backend, 0, 10, SIZE);
    assert_ok(collect(rig->backend)); /* ends the first file */
    put(rig->backend, 10, SIZE);
    flush(rig->backend);
    /* Damages row 7, cuts row 9 short, and removes the file of row 10. */
    overwrite(path_of(rig->folder, 1), (off_t)(7 * SIZE + 5));
    assert_int_equal(truncate(path_of(rig->folder, 1), (off_t)(10 * SIZE - 1)), 0);
    assert_int_equal(unlink(path_of(rig->folder, 2)), 0);
    reopen(rig);
    values_enable(rig->backend);
    put_range(rig->backend, 0, 6, 0);
    assert_int_equal(collect(rig->backend), ERR_CORRUPT);
    assert_false(values_collect_is_due(rig->backend));
    for (unsigned number = 6; number <= 10; number++)
        assert_row(rig->backend, NULL, number, SIZE,
                   number == 6 || number == 8 ? ERR_OK : ERR_CORRUPT);

    assert_true(findings_explain(rig->backend->findings, ERR_CORRUPT));
    put_range(rig->backend, 7, 11, 0);
    assert_ok(collect(rig->backend));
    assert_int_equal(values_disk_size(rig->backend), SIZE);
}

static void values_of_lost_rows_are_deleted_with_the_logs(void **state)
{
    struct rig *rig = *state;
    char *copy = mem_xformat("%s/copy", rig->folder);
    values_enable(rig->backend);
    put_range(rig->backend, 0, 3, SIZE);
    /* The scrub writes rows again as it found them. */
    const uint8_t stale[16] = {1};
    struct backend_op op = {BYTES_LITERAL(VALUES_END_ROW), bytes_of(stale, sizeof stale), false};
    assert_ok(rig->backend->ops->write(rig->backend, &op, 1, NULL));
    flush(rig->backend);
    put(rig->backend, 3, SIZE);
    reopen(rig);
    values_enable(rig->backend);
    put(rig->backend, 3, SIZE);
    assert_int_equal(link(path_of(rig->folder, 1), copy), 0);
    reopen(rig);
    assert_int_equal(values_disk_size(rig->backend), 5 * SIZE);
    assert_ok(rig->backend->ops->forget_logs(rig->backend, NULL));
    assert_int_equal(values_disk_size(rig->backend), 4 * SIZE); /* the copy does not change */

    assert_int_equal(unlink(copy), 0);
    reopen(rig);
    values_enable(rig->backend);
    put(rig->backend, 3, SIZE);
    assert_ok(rig->backend->ops->forget_logs(rig->backend, NULL));
    assert_int_equal(values_disk_size(rig->backend), 4 * SIZE);
    assert_range(rig->backend, 0, 4);
    free(copy);
}

static void descriptors_and_small_files_are_bounded(void **state)
{
    enum { COUNT = VALUE_FILES_OPEN_MAX + 8 };
    struct rig *rig = *state;
    values_enable(rig->backend);
    for (unsigned number = 0; number < COUNT; number++) {
        put(rig->backend, number, SIZE);
        assert_ok(collect(rig->backend));
    }
    assert_true(count_entries(rig->folder, is_value_file) < COUNT / 2);
    assert_range(rig->backend, 0, COUNT);

    char *folder = test_folder_new();
    struct value_files *files = NULL;
    struct value_pointer pointers[COUNT];
    uint8_t byte;
    assert_ok(value_files_open(&files, folder, (struct value_extent){0}, NULL));
    size_t before = count_entries("/proc/self/fd", NULL);
    for (unsigned i = 0; i < COUNT; i++) {
        assert_ok(value_files_append(files, &BYTES_LITERAL("x"), 1, &pointers[i], NULL));
        assert_ok(value_files_sync(files, NULL));
        value_files_cut(files);
    }
    for (unsigned i = 0; i < COUNT; i++)
        assert_ok(value_files_read(files, &pointers[i], &byte, NULL));
    assert_true(count_entries("/proc/self/fd", NULL) <= before + VALUE_FILES_OPEN_MAX);
    value_files_close(files);
    test_folder_remove(folder);
}

static uint64_t count_bytes_until_checkpoint(struct backend *backend,
                                             void (*tend)(struct backend *))
{
    uint64_t log, bytes = 0;
    assert_ok(backend->ops->log_current(backend, &log, NULL));
    for (; backend->ops->log_exists(backend, log) && bytes <= 2 * VALUES_CHECKPOINT_MAX;
         bytes += (size_t)MIB) {
        put(backend, 0, (size_t)MIB);
        if (tend)
            tend(backend);
    }
    return bytes;
}

static void checkpoints_come_after_a_bounded_number_of_bytes(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    struct backend_op row = {BYTES_LITERAL("k"), value_of(0, VALUES_CHECKPOINT_MIN / 2), false};
    values_enable(backend);
    assert_int_equal(count_bytes_until_checkpoint(backend, values_tend), VALUES_CHECKPOINT_MIN);
    assert_int_equal(count_bytes_until_checkpoint(backend, NULL), 2 * VALUES_CHECKPOINT_MAX);
    assert_ok(backend->ops->write(backend, &row, 1, NULL));
    flush(backend);
    assert_int_equal(count_bytes_until_checkpoint(backend, values_tend), VALUES_CHECKPOINT_MAX);
    assert_int_equal(count_bytes_until_checkpoint(backend, values_settle), VALUES_CHECKPOINT_MIN);
    free((void *)(uintptr_t)row.value.data);
}

static void erasing_leaves_no_garbage(void **state)
{
    struct backend *backend = ((struct rig *)*state)->backend;
    uint64_t pass = 0;
    values_enable(backend);
    put_range(backend, 0, 50, SIZE);
    assert_ok(collect(backend));
    put_range(backend, 50, 100, SIZE);
    put(backend, 0, 0);
    put(backend, 99, 0);
    for (bool is_done = false; !is_done;) {
        assert_ok(values_erase_step(backend, &pass, &is_done, NULL));
        assert_ok(values_collect_step(backend, NULL));
    }
    assert_int_equal(values_disk_size(backend), 98 * SIZE);
    assert_range(backend, 1, 99);
}

/* Writes count small rows behind the value number, where the row of its owners would be. */
static void put_small_rows(struct backend *backend, unsigned number, size_t count)
{
    struct arena arena = {0};
    struct backend_op *ops = ARENA_NEW_ARRAY(&arena, struct backend_op, count);
    for (size_t i = 0; i < count; i++) {
        uint8_t key[] = {'v', (uint8_t)number, (uint8_t)(i >> 8), (uint8_t)i};
        ops[i] = (struct backend_op){.key = arena_copy(&arena, bytes_of(key, sizeof key)),
                                     .value = BYTES_LITERAL("\2")};
    }
    assert_ok(backend->ops->write(backend, ops, count, NULL));
    arena_release(&arena);
}

/* Each round has one more small row behind the first value. So the first step of both phases ends
 * at the last value, then at the small row before it, and then at the value before that. */
static void a_collection_continues_at_each_kind_of_row(void **state)
{
    enum { STEP_ROWS = 65536 };
    struct backend *backend = ((struct rig *)*state)->backend;
    values_enable(backend);
    put_range(backend, 0, 3, SIZE);
    put_small_rows(backend, 1, 1);
    for (size_t count = STEP_ROWS - 3; count < STEP_ROWS; count++) {
        put_small_rows(backend, 0, count);
        put_range(backend, 0, 3, SIZE); /* most of the bytes become garbage */
        put_range(backend, 0, 3, SIZE);
        assert_ok(collect(backend));
        assert_int_equal(values_disk_size(backend), 3 * SIZE);
        assert_range(backend, 0, 3);
    }
}

static struct backend *merging;

static bool never(struct backend *tables)
{
    (void)tables;
    return false;
}

/* LevelDB may end its log at any moment of this call. */
static void write_during_merge(struct backend *tables)
{
    (void)tables;
    assert_true(value_files_are_synced(values_of(merging)->files));
    put(merging, 1, SIZE);
    assert_true(value_files_are_synced(values_of(merging)->files));
}

static void writes_sync_only_beside_a_merge(void **state)
{
    (void)state;
    char *folder = test_folder_new();
    struct backend *tables = backend_memory_lone();
    struct backend_ops ops = *tables->ops;
    ops.hasten = write_during_merge;
    tables->ops = &ops;
    assert_ok(values_open(&merging, &(struct values_options){folder, tables, never}, NULL));
    values_enable(merging);
    for (int round = 0; round < 2; round++) {
        put(merging, 0, SIZE);
        assert_false(value_files_are_synced(values_of(merging)->files));
        merging->ops->hasten(merging);
    }
    assert_int_equal(values_disk_size(merging), 4 * SIZE);
    backend_close(merging);
    test_folder_remove(folder);
}

struct race {
    struct backend *backend;
    atomic_bool stops;
    atomic_uint passes, failures;
};

static void *collect_beside(void *context)
{
    struct race *race = context;
    for (; !race->stops; race->passes++)
        race->failures += collect(race->backend) != ERR_OK;
    return NULL;
}

static void *read_beside(void *context)
{
    struct race *race = context;
    struct buf found = {0};
    for (unsigned number = 0; !race->stops; number = (number + 1) % 8, usleep(20)) {
        buf_clear(&found);
        race->failures += race->backend->ops->get(race->backend, NULL, KEY(number), &found, NULL) ||
                          !is_value(buf_bytes(&found), number, found.size);
    }
    buf_release(&found);
    return NULL;
}

static void the_collector_never_undoes_a_write(void **state)
{
    struct race race = {.backend = ((struct rig *)*state)->backend};
    pthread_t collector, reader;
    size_t sizes[8];
    values_enable(race.backend);
    for (unsigned number = 0; number < 8; number++)
        put(race.backend, number, sizes[number] = SIZE);
    assert_int_equal(pthread_create(&collector, NULL, collect_beside, &race), 0);
    assert_int_equal(pthread_create(&reader, NULL, read_beside, &race), 0);
    for (unsigned turn = 0; turn < 1500 || race.passes < 10; turn++) {
        unsigned number = (unsigned)(hash_u64(turn) % 8);
        assert_row(race.backend, NULL, number, sizes[number], ERR_OK);
        put(race.backend, number, sizes[number] = SIZE - turn % 5000);
    }
    race.stops = true;
    pthread_join(collector, NULL);
    pthread_join(reader, NULL);
    assert_int_equal(race.failures, 0);
}

/* ---- the store ---- */

static size_t count_value_files(const struct home_copy *copy)
{
    size_t count = 0;
    for (size_t i = 0; i < copy->manifest.count; i++)
        count += is_value_file(copy->manifest.files[i].name);
    return count;
}

static void a_store_migrates_at_its_level_and_keeps_its_hash(void **state)
{
    (void)state;
    struct source disk = source_new(true), memory = source_new(false);
    for (unsigned level = LEVEL_MOUNTS - 1; level <= LEVEL_MOUNTS; level++) {
        apply_level(disk.store, level);
        apply_level(memory.store, level);
        fill(disk.store, 0, 90);
        fill(memory.store, 0, 90);
        uint64_t size = values_disk_size(disk.backend);
        assert_int_equal(hash_of(disk.store), hash_of(memory.store));
        assert_ok(collect(disk.backend));
        assert_int_equal(values_disk_size(disk.backend) > size, level == LEVEL_MOUNTS);
        assert_int_equal(hash_of(disk.store), hash_of(memory.store));
        assert_ok(store_validate(disk.store, NULL));
        struct home_copy *copy = copy_of(&disk.place, disk.store, disk.backend);
        assert_int_equal(count_value_files(copy) > 0, level == LEVEL_MOUNTS);
        home_copy_close(copy);
    }
    source_free(&disk);
    source_free(&memory);
}

static void a_copy_outlives_the_collector(void **state)
{
    (void)state;
    struct source source = source_new(true);
    struct place place = place_new(true);
    struct store_options options = receiver_options;
    struct store_mark mark;
    apply_level(source.store, LEVEL_MOUNTS);
    assert_ok(collect(source.backend));
    uint64_t hash = hash_of(source.store), pass = 0;
    struct home_copy *copy = copy_of(&source.place, source.store, source.backend);
    fill(source.store, 0, 90); /* the linked file grows */
    struct backend_op garbage = {KEY(255), value_of(0, SIZE), false};
    assert_ok(source.backend->ops->write(source.backend, &garbage, 1, NULL));
    free((void *)(uintptr_t)garbage.value.data);
    put(source.backend, 255, 0);
    for (bool is_done = false; !is_done;)
        assert_ok(values_erase_step(source.backend, &pass, &is_done, NULL));

    send_all(copy, place.home);
    finish(place.home);
    adopt(place.home, &options, &mark);
    assert_ok(home_flip(place.home, NULL));
    options.level = LEVEL_KNOWN;
    struct store *store = place_open(&place, &options);
    assert_int_equal(hash_of(store), hash);
    store_close(store);
    store_mark_release(&mark);
    home_copy_close(copy);
    place_free(&place);
    source_free(&source);
}

static void a_damaged_value_does_not_spread(void **state)
{
    (void)state;
    struct source source = source_new(true);
    struct place place = place_new(true);
    char *folder = mem_xformat("%s/store", source.place.folder);
    apply_level(source.store, LEVEL_MOUNTS);
    assert_ok(collect(source.backend));
    overwrite(path_of(folder, 1), 100);
    struct home_copy *copy = copy_of(&source.place, source.store, source.backend);
    send_all(copy, place.home);
    assert_int_equal(home_incoming_finish(place.home, NULL), ERR_CORRUPT);
    home_copy_close(copy);
    place_free(&place);
    source_free(&source);
    free(folder);
}

static void each_value_of_a_run_is_verified(void **state)
{
    struct rig *rig = *state;
    put_range(rig->backend, 0, 2, SIZE); /* in the tables */
    values_enable(rig->backend);
    put_range(rig->backend, 2, 50, SIZE);
    put(rig->backend, 45, SIZE);
    assert_true(read_in_runs(rig->backend, NULL, 0, 50, 1, SIZE));
    assert_true(read_in_runs(rig->backend, NULL, 0, 50, 2, SIZE));
    assert_false(read_in_runs(rig->backend, NULL, 0, 2, 1, SIZE - 1));
    assert_false(read_in_runs(rig->backend, NULL, 2, 4, 1, SIZE - 1));
    overwrite(path_of(rig->folder, 1), 3 * SIZE + 100); /* row 5 */
    assert_false(read_in_runs(rig->backend, NULL, 0, 10, 1, SIZE));
    assert_false(read_in_runs(rig->backend, NULL, 0, 50, 1, SIZE));
    assert_true(read_in_runs(rig->backend, NULL, 6, 50, 1, SIZE));
}

#define WITH_BACKEND(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_BACKEND(only_large_values_go_to_files),
        WITH_BACKEND(a_value_cannot_pose_as_a_pointer),
        WITH_BACKEND(space_returns_when_no_reader_needs_it),
        WITH_BACKEND(a_tight_disk_gets_back_small_garbage),
        cmocka_unit_test(a_failed_sync_is_never_forgotten),
        WITH_BACKEND(a_lost_file_is_found_without_a_read),
        WITH_BACKEND(migration_empties_the_tables),
        WITH_BACKEND(damage_costs_only_the_values_concerned),
        WITH_BACKEND(each_value_of_a_run_is_verified),
        WITH_BACKEND(values_of_lost_rows_are_deleted_with_the_logs),
        WITH_BACKEND(descriptors_and_small_files_are_bounded),
        WITH_BACKEND(checkpoints_come_after_a_bounded_number_of_bytes),
        WITH_BACKEND(erasing_leaves_no_garbage),
        WITH_BACKEND(a_collection_continues_at_each_kind_of_row),
        cmocka_unit_test(writes_sync_only_beside_a_merge),
        WITH_BACKEND(the_collector_never_undoes_a_write),
        cmocka_unit_test(a_store_migrates_at_its_level_and_keeps_its_hash),
        cmocka_unit_test(a_copy_outlives_the_collector),
        cmocka_unit_test(a_damaged_value_does_not_spread),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
