/* Flushes a real store until its MANIFEST is replaced (a trim, mvcc/backend/manifest_trim.h),
 * with crashes and failures at each step. The wrappers of write, fsync and rename see the steps.
 * Before each step of the first trim, they copy the store as a kill would leave it, and finish
 * opens all these copies. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mvcc/backend/backend.h"
#include "mvcc/backend/manifest.h"
#include "mvcc/backend/manifest_trim.h"
#include "mvcc/home/home_files.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "tests/test.h"

#define BLOCK_SIZE 32768
#define KEY_SIZE 3000       /* an edit has the first and last key of each table */
#define FLUSHES_TO_TRIM 12U /* enough for one trim */

enum step { STEP_NONE, STEP_WRITE, STEP_SYNC_FILE, STEP_RENAME, STEP_SYNC_FOLDER, STEP_COUNT };

static struct rig {
    char *folder;
    struct backend *backend;
    _Atomic unsigned durable; /* the value of the last flush that has succeeded */
    /* the last step of the running trim; the one that is to fail */
    _Atomic enum step step, failing;
    _Atomic unsigned trims; /* result: how many have reached their last step */
    struct crash {
        char *folder;
        unsigned durable;
    } crashes[STEP_COUNT]; /* what a kill before each step of the first trim leaves */
} rig;

/* Set while a thread's calls are the test's own. Only LevelDB's thread trims. */
static _Thread_local bool is_exempt;

static char *copy_store(void)
{
    glob_t files;
    char *copy = test_folder_new(), *pattern = mem_xformat("%s/[0-9CM]*", rig.folder);
    CHECK(glob(pattern, 0, NULL, &files) == 0);
    is_exempt = true;
    for (size_t i = 0; i < files.gl_pathc; i++) {
        struct buf content = {0};
        char *path = mem_xformat("%s%s", copy, strrchr(files.gl_pathv[i], '/'));
        CHECK(files_read(files.gl_pathv[i], &content, NULL) == ERR_OK);
        CHECK(files_write(path, buf_bytes(&content), NULL) == ERR_OK);
        buf_release(&content);
        free(path);
    }
    is_exempt = false;
    globfree(&files);
    free(pattern);
    return copy;
}

/* Returns false if the step is to fail. Checks the order of the steps, which is what makes a
 * loss of power harmless. */
static bool begin_step(enum step step)
{
    if (is_exempt)
        return true;
    CHECK(step == rig.step + 1);
    if (!rig.crashes[step].folder) {
        rig.crashes[step].durable = rig.durable;
        rig.crashes[step].folder = copy_store();
    }
    bool fails = step == rig.failing;
    rig.trims += step == STEP_SYNC_FOLDER;
    rig.step = fails || step == STEP_SYNC_FOLDER ? STEP_NONE : step;
    errno = ENOSPC;
    return !fails;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(write) __real_write, __wrap_write;
__typeof__(fsync) __real_fsync, __wrap_fsync;
__typeof__(rename) __real_rename, __wrap_rename;

ssize_t __wrap_write(int fd, const void *from, size_t size)
{
    return __real_write(fd, from, begin_step(STEP_WRITE) ? size : size / 2);
}

int __wrap_fsync(int fd)
{
    struct stat file;
    bool is_folder = fstat(fd, &file) == 0 && S_ISDIR(file.st_mode);
    return begin_step(is_folder ? STEP_SYNC_FOLDER : STEP_SYNC_FILE) ? __real_fsync(fd) : -1;
}

int __wrap_rename(const char *from, const char *to)
{
    return begin_step(STEP_RENAME) ? __real_rename(from, to) : -1;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct bytes long_key(void)
{
    static const char key[KEY_SIZE] = "key";
    return bytes_of(key, sizeof key);
}

/* Returns -1 if no file has such a name. */
static off_t size_of(const char *folder, const char *name)
{
    glob_t files = {0};
    struct stat file = {.st_size = -1};
    char *pattern = mem_xformat("%s/%s", folder, name);
    if (glob(pattern, 0, NULL, &files) == 0)
        (void)stat(files.gl_pathv[0], &file);
    globfree(&files);
    free(pattern);
    return file.st_size;
}

static void start(enum step failing)
{
    rig = (struct rig){.folder = test_folder_new(), .failing = failing};
    struct backend_leveldb_options options = {.folder = rig.folder, .create = true};
    assert_ok(backend_leveldb_open(&rig.backend, &options, NULL));
}

static enum err_code flush(unsigned count)
{
    enum err_code code = ERR_OK;
    while (!code && count--) {
        unsigned value = rig.durable + 1;
        struct backend_op op = {long_key(), bytes_of(&value, sizeof value), false};
        code = rig.backend->ops->write(rig.backend, &op, 1, NULL);
        code = code ? code : rig.backend->ops->flush(rig.backend, NULL);
        rig.durable += !code;
    }
    return code;
}

static void assert_recovers(struct crash crash)
{
    struct backend *backend;
    struct buf row = {0};
    unsigned value;
    struct backend_leveldb_options options = {.folder = crash.folder};
    assert_ok(backend_leveldb_open(&backend, &options, NULL));
    assert_ok(backend->ops->get(backend, NULL, long_key(), &row, NULL));
    backend_close(backend);
    memcpy(&value, row.data, sizeof value);
    /* The flush that was running at the crash may or may not have taken effect. */
    assert_in_range(value, crash.durable, crash.durable + 1);
    assert_int_equal(size_of(crash.folder, "*tmp"), -1);
    buf_release(&row);
    test_folder_remove(crash.folder);
}

static void finish(void)
{
    backend_close(rig.backend);
    assert_int_equal(size_of(rig.folder, "*tmp"), -1);
    assert_recovers((struct crash){rig.folder, rig.durable});
    for (size_t step = STEP_WRITE; step < STEP_COUNT; step++) {
        assert_non_null(rig.crashes[step].folder);
        assert_recovers(rig.crashes[step]);
    }
}

static void both_files_stay_small(void **state)
{
    (void)state;
    start(STEP_NONE);
    for (unsigned i = 0; i < 10 * FLUSHES_TO_TRIM; i++) {
        assert_ok(flush(1));
        assert_in_range(size_of(rig.folder, "MANIFEST-*"), 1, 3 * MANIFEST_TRIM_SIZE_MIN);
        assert_in_range(size_of(rig.folder, "LOG"), 0, 32768);
    }
    finish();
}

static void a_failure_before_the_replacement_only_delays_it(void **state)
{
    (void)state;
    for (enum step step = STEP_WRITE; step <= STEP_RENAME; step++) {
        start(step);
        assert_ok(flush(FLUSHES_TO_TRIM));
        assert_int_equal(rig.trims, 0);
        rig.failing = STEP_NONE;
        assert_ok(flush(2 * FLUSHES_TO_TRIM));
        assert_true(rig.trims > 0);
        finish();
    }
}

static void a_replacement_that_may_not_be_durable_stops_the_writes(void **state)
{
    (void)state;
    start(STEP_SYNC_FOLDER);
    assert_err(flush(FLUSHES_TO_TRIM), NO_SPACE);
    finish();
}

static void damage_is_not_hidden(void **state)
{
    (void)state;
    start(STEP_NONE);
    assert_ok(flush(2));
    char *path = manifest_find(rig.folder);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, "damage", 6, KEY_SIZE), 6);
    assert_ok(flush(FLUSHES_TO_TRIM));
    backend_close(rig.backend);
    assert_int_equal(rig.trims, 0);
    close(fd);
    free(path);
    test_folder_remove(rig.folder);
}

/* A record cannot end within the 7 bytes of a block's first header. */
static void the_padding_reaches_each_offset_in_a_block(void **state)
{
    (void)state;
    for (size_t end = 8; end <= BLOCK_SIZE; end += end < 40 || end > BLOCK_SIZE - 150 ? 1 : 101) {
        struct manifest version = {.size = BLOCK_SIZE + end, .next_file = 77}, decoded;
        struct buf file = {0};
        manifest_encode_aligned(&version, &file);
        assert_int_equal(file.size % BLOCK_SIZE, end % BLOCK_SIZE);
        assert_ok(manifest_decode(buf_bytes(&file), 1, &decoded, NULL));
        assert_int_equal(decoded.next_file, 77);
        manifest_release(&decoded);
        buf_release(&file);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_files_stay_small),
        cmocka_unit_test(a_failure_before_the_replacement_only_delays_it),
        cmocka_unit_test(a_replacement_that_may_not_be_durable_stops_the_writes),
        cmocka_unit_test(damage_is_not_hidden),
        cmocka_unit_test(the_padding_reaches_each_offset_in_a_block),
    };
    is_exempt = true;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
