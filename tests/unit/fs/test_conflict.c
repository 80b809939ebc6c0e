/* Conflicts: content that could not be saved, and is kept in the data folder instead
 * (fs/open/conflict.h). The first tests use the records in a real folder, and the others a
 * simulated mount. A conflict is unsettled while the outcome of its save is unknown. */
#include "tests/unit/fs/op_file_fixture.h"

#include <dirent.h>
#include <ftw.h>
#include <sys/syscall.h>

#include "fs/open/conflict.h"
#include "fs/open/conflict_store.h"
#include "fs/open/handles.h"
#include "proto/base/crc32c.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

struct lost {
    char data[64], folder[80]; /* the data folder, and the folder of conflicts in it */
    struct sim_mount mount;
};

static int setup_lost(void **state)
{
    struct lost *lost = mem_xzalloc(sizeof(*lost));
    snprintf(lost->data, sizeof(lost->data), "/tmp/concordfs-conflict-XXXXXX");
    if (!mkdtemp(lost->data))
        return -1;
    snprintf(lost->folder, sizeof(lost->folder), "%s/" CONFLICT_FOLDER, lost->data);
    sim_mount_init(&lost->mount);
    sim_mount_restart(&lost->mount, lost->data);
    *state = lost;
    return 0;
}

static int remove_one(const char *path, const struct stat *attr, int type, struct FTW *place)
{
    (void)attr, (void)type, (void)place;
    return remove(path);
}

static int teardown_lost(void **state)
{
    struct lost *lost = *state;
    sim_mount_release(&lost->mount);
    nftw(lost->data, remove_one, 8, FTW_DEPTH | FTW_PHYS);
    free(lost);
    return 0;
}

#define WITH_FOLDER(test) cmocka_unit_test_setup_teardown(test, setup_lost, teardown_lost)

/* ---- the folder ---- */

static void write_record(const struct lost *lost, uint64_t number, const char *name,
                         const char *content)
{
    struct conflict_record record = {.number = number,
                                     .key = BYTES_LITERAL("/a\nb"),
                                     .uid = 7,
                                     .gid = 8,
                                     .mode = 0640,
                                     .time = 9,
                                     .base = 10,
                                     .is_unsettled = true,
                                     .reason = BYTES_LITERAL("why")};
    assert_err(conflict_store_write(lost->folder, name, &record, bytes_of_text(content), NULL), OK);
}

static mode_t mode_of(const char *path)
{
    struct stat attr;
    assert_int_equal(stat(path, &attr), 0);
    return attr.st_mode & 07777;
}

static void test_record(void **state)
{
    struct lost *lost = *state;
    struct conflict_record record;
    struct bytes content;
    char path[128];
    write_record(lost, 1, "one", "");
    write_record(lost, 1, "one", "the bytes");
    assert_err(conflict_store_settle(lost->folder, "one", "no quorum", NULL), OK);
    assert_err(conflict_store_read(lost->folder, "one", &record, &content, NULL), OK);
    assert_bytes_equal(content, BYTES_LITERAL("the bytes"));
    assert_bytes_equal(record.key, BYTES_LITERAL("/a\nb"));
    assert_bytes_equal(record.reason, BYTES_LITERAL("no quorum"));
    assert_true(record.uid == 7 && record.gid == 8 && record.mode == 0640 && record.time == 9);
    assert_true(record.base == 10 && record.size == 9 && !record.is_unsettled);
    conflict_record_release(&record);
    assert_int_equal(mode_of(lost->folder), 0700);
    snprintf(path, sizeof(path), "%s/one", lost->folder);
    assert_int_equal(mode_of(path), 0600);
    assert_err(conflict_store_remove(lost->folder, "one", NULL), OK);
    assert_err(conflict_store_remove(lost->folder, "one", NULL), NOT_FOUND);
    assert_err(conflict_store_read(lost->folder, "one", &record, &content, NULL), NOT_FOUND);
}

/* Each byte that is missing or different is found. */
static void test_damaged_record(void **state)
{
    struct lost *lost = *state;
    struct conflict_record record;
    struct bytes content;
    char path[128];
    write_record(lost, 1, "one", "bytes");
    snprintf(path, sizeof(path), "%s/one", lost->folder);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    off_t size = lseek(fd, 0, SEEK_END);
    for (off_t at = 0; at < size; at++) {
        uint8_t byte;
        assert_int_equal(pread(fd, &byte, 1, at), 1);
        byte ^= 4;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        assert_err(conflict_store_read(lost->folder, "one", &record, &content, NULL), CORRUPT);
        byte ^= 4;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    }
    for (off_t shorter = size - 1; shorter >= 0; shorter--) {
        assert_int_equal(ftruncate(fd, shorter), 0);
        assert_err(conflict_store_read(lost->folder, "one", &record, NULL, NULL), CORRUPT);
    }
    close(fd);
}

static bool fails_folder_sync;

/* Replaces the C library's function, so that a test can make the flush of a folder fail. */
int fsync(int fd)
{
    struct stat attr;
    if (!fails_folder_sync || fstat(fd, &attr) != 0 || !S_ISDIR(attr.st_mode))
        return (int)syscall(SYS_fsync, fd);
    errno = EIO;
    return -1;
}

/* The new record has replaced the old one by then, so it is the only copy of the content. */
static void test_record_survives_failed_sync(void **state)
{
    struct lost *lost = *state;
    struct conflict_record record;
    struct bytes content;
    write_record(lost, 1, "one", "the bytes");
    fails_folder_sync = true;
    enum err_code code = conflict_store_settle(lost->folder, "one", "no quorum", NULL);
    fails_folder_sync = false;
    assert_err(code, IO);
    assert_err(conflict_store_read(lost->folder, "one", &record, &content, NULL), OK);
    assert_bytes_equal(content, BYTES_LITERAL("the bytes"));
    conflict_record_release(&record);
}

/* The record is built by hand, as a sparse file, because writing it would take too long. */
static void test_record_of_largest_file(void **state)
{
    enum { FIELD_SIZE = 10 }; /* the number of the field that has the content's size */
    struct lost *lost = *state;
    struct conflict_record record;
    struct buf head = {0}, start = {0};
    char path[128];
    wire_put_u64(&head, FIELD_SIZE, FILE_SIZE_LIMIT);
    buf_append(&start, BYTES_LITERAL("cfslost1"));
    buf_append_le32(&start, (uint32_t)head.size);
    buf_append_le32(&start, crc32c(0, buf_bytes(&head)));
    buf_append(&start, buf_bytes(&head));
    write_record(lost, 1, "one", "");
    snprintf(path, sizeof(path), "%s/one", lost->folder);
    int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
    assert_int_equal(write(fd, start.data, start.size), start.size);
    assert_int_equal(ftruncate(fd, (off_t)(start.size + FILE_SIZE_LIMIT)), 0);
    close(fd);
    assert_err(conflict_store_read(lost->folder, "one", &record, NULL, NULL), OK);
    assert_int_equal(record.size, FILE_SIZE_LIMIT);
    conflict_record_release(&record);
    buf_release(&head);
    buf_release(&start);
}

static bool has_said(const struct lost *lost, const char *text)
{
    return memmem(lost->mount.said.data, lost->mount.said.size, text, strlen(text)) != NULL;
}

/* A start removes the temporary file that a kill has left. It reports an unreadable record, and
 * keeps it. */
static void test_torn_files(void **state)
{
    struct lost *lost = *state;
    char path[128];
    write_record(lost, 3, "three", "3");
    write_record(lost, 20, "twenty", "20");
    for (int i = 0; i < 2; i++) {
        snprintf(path, sizeof(path), "%s/%s", lost->folder, i ? ".new-4" : "damaged");
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        assert_int_equal(write(fd, "cfslost1", 8), 8);
        close(fd);
    }
    sim_mount_restart(&lost->mount, lost->data);
    assert_int_equal(access(path, F_OK), -1);
    assert_true(has_said(lost, "1 conflicts"));
    assert_true(has_said(lost, "damaged\" cannot be read: corrupt data"));
    assert_int_equal(conflicts_count(lost->mount.fs), 2);
    assert_string_equal(conflicts_get(lost->mount.fs, 0)->name, "three");
    assert_string_equal(conflicts_get(lost->mount.fs, 1)->name, "twenty");
}

/* ---- the mount ---- */

static struct sim_file write_new(struct lost *lost, const char *name, const char *text)
{
    struct sim_file file;
    assert_int_equal(sim_open_path(&lost->mount, name, O_WRONLY | O_CREAT | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_write(&lost->mount, &file, 0, text), 0);
    return file;
}

static void assert_conflict(struct lost *lost, size_t index, const char *content)
{
    struct sim_file file;
    uint64_t node = NODE_ROOT;
    const struct conflict *conflict = conflicts_get(lost->mount.fs, index);
    assert_non_null(conflict);
    const char *path[] = {".fs", "conflicts", conflict->name};
    for (size_t i = 0; i < ARRAY_COUNT(path); i++)
        assert_int_equal(sim_lookup(&lost->mount, node, path[i], &node), 0);
    assert_int_equal(sim_open(&lost->mount, node, O_RDONLY, P1, &file), 0);
    assert_reads(&lost->mount, &file, content);
    sim_release(&lost->mount, &file);
}

/* Timers pass, and nothing is in flight. */
static void wait_long(struct lost *lost)
{
    for (int i = 0; i < 10; i++)
        sim_mount_expire_timers(&lost->mount);
}

/* close answers when the bytes are on the disk; they outlive the mount, and are in no file. */
static void test_no_quorum(void **state)
{
    struct lost *lost = *state;
    struct sim_file file = write_new(lost, "f", "bytes");
    lost->mount.direct.refuse_writes = ERR_NO_LEADER;
    lost->mount.holds_jobs = true;
    struct sim_call *call = sim_flush_begin(&lost->mount, &file, P1);
    sim_mount_settle(&lost->mount);
    assert_false(call->answered);
    assert_int_equal(conflicts_count(lost->mount.fs), 0);
    lost->mount.holds_jobs = false;
    assert_int_equal(sim_mount_wait(&lost->mount, call), -EROFS);
    assert_conflict(lost, 0, "bytes");
    sim_release(&lost->mount, &file);
    lost->mount.direct.refuse_writes = ERR_OK;
    wait_long(lost);
    assert_value(&lost->mount, "/f", NULL);
    sim_mount_restart(&lost->mount, lost->data);
    assert_int_equal(conflicts_count(lost->mount.fs), 1);
    assert_conflict(lost, 0, "bytes");
    assert_true(has_said(lost, "\"/f\" was not saved: no quorum."));
}

/* A refused WRITE ends a rewrite; what was written before it is kept. */
static void test_refused_write(void **state)
{
    struct lost *lost = *state;
    struct sim_file file = write_new(lost, "f", "first");
    /* A WRITE checks the quorum again only after CHECK_AGAIN_MS. */
    handle_by_id(lost->mount.fs->handles, file.handle)->checked_ms -= 2000;
    lost->mount.direct.has_no_leader = true;
    assert_int_equal(sim_write(&lost->mount, &file, 5, "second"), -EROFS);
    (void)sim_close(&lost->mount, &file);
    sim_mount_settle(&lost->mount);
    lost->mount.direct.has_no_leader = false;
    assert_conflict(lost, 0, "first");
    assert_value(&lost->mount, "/f", NULL);
}

/* What is staged when the mount ends. */
static void test_end_without_quorum(void **state)
{
    struct lost *lost = *state;
    (void)write_new(lost, "f", "bytes");
    lost->mount.direct.refuse_writes = ERR_NO_LEADER;
    sim_mount_restart(&lost->mount, lost->data);
    lost->mount.direct.refuse_writes = ERR_OK;
    assert_conflict(lost, 0, "bytes");
}

/* Who tries again, and succeeds, has no conflict. */
static void test_saved_later(void **state)
{
    struct lost *lost = *state;
    struct sim_file file = write_new(lost, "f", "bytes");
    lost->mount.direct.refuse_writes = ERR_NO_LEADER;
    assert_int_equal(sim_fsync(&lost->mount, &file), -EROFS);
    assert_int_equal(sim_write(&lost->mount, &file, 5, "+"), 0);
    assert_int_equal(sim_fsync(&lost->mount, &file), -EROFS);
    assert_int_equal(conflicts_count(lost->mount.fs), 1);
    assert_conflict(lost, 0, "bytes+");
    lost->mount.direct.refuse_writes = ERR_OK;
    assert_int_equal(sim_close(&lost->mount, &file), 0);
    sim_mount_settle(&lost->mount);
    assert_value(&lost->mount, "/f", "bytes+");
    assert_int_equal(conflicts_count(lost->mount.fs), 0);
    struct conflict_files files;
    assert_err(conflict_store_list(lost->folder, &files, NULL), OK);
    assert_int_equal(files.count, 0);
    conflict_files_release(&files);
}

/* The mount finds out what became of a save whose answer was lost. */
static void test_unknown_outcome(void **state)
{
    struct lost *lost = *state;
    for (int happens = 0; happens < 2; happens++) {
        for (int is_new = 0; is_new < 2; is_new++) {
            const char *key = is_new ? (happens ? "/new1" : "/new0") : "/old";
            if (!is_new)
                kv_direct_other_put(&lost->mount.direct, key, "before");
            struct sim_file file = write_new(lost, key + 1, "bytes");
            lost->mount.direct.delay_write = true;
            assert_int_equal(sim_close(&lost->mount, &file), -ETIMEDOUT);
            sim_mount_settle(&lost->mount);
            size_t count = conflicts_count(lost->mount.fs);
            assert_true(conflicts_get(lost->mount.fs, count - 1)->is_unsettled);
            if (happens)
                kv_direct_apply_delayed(&lost->mount.direct);
            wait_long(lost);
            assert_value(&lost->mount, key, happens ? "bytes" : is_new ? NULL : "before");
            assert_int_equal(conflicts_count(lost->mount.fs), happens ? count - 1 : count);
            assert_true(has_said(lost, happens ? "\" was saved after all"
                                               : "\" was not saved: the conflict"));
            assert_true(happens || !conflicts_get(lost->mount.fs, count - 1)->is_unsettled);
            blob_unref(lost->mount.direct.delayed); /* it never comes */
            lost->mount.direct.delayed = NULL;
        }
    }
}

/* Nobody can find out after the end of the mount: it is a conflict. */
static void test_unknown_outcome_and_restart(void **state)
{
    struct lost *lost = *state;
    struct conflict_record record;
    struct sim_file file = write_new(lost, "f", "bytes");
    lost->mount.direct.delay_write = true;
    assert_int_equal(sim_close(&lost->mount, &file), -ETIMEDOUT);
    sim_mount_restart(&lost->mount, lost->data);
    assert_conflict(lost, 0, "bytes");
    const struct conflict *conflict = conflicts_get(lost->mount.fs, 0);
    assert_err(conflict_store_read(lost->folder, conflict->name, &record, NULL, NULL), OK);
    assert_false(record.is_unsettled);
    assert_non_null(memmem(record.reason.data, record.reason.size, "the mount ended", 15));
    conflict_record_release(&record);
}

/* The error stays that of the save, and the log says that the bytes are lost. */
static void test_no_room(void **state)
{
    struct lost *lost = *state;
    struct sim_file file = write_new(lost, "f", "bytes");
    /* no folder can be made there */
    close(open(lost->folder, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    lost->mount.direct.refuse_writes = ERR_NO_LEADER;
    assert_int_equal(sim_close(&lost->mount, &file), -EROFS);
    sim_mount_settle(&lost->mount);
    assert_int_equal(conflicts_count(lost->mount.fs), 0);
    assert_true(has_said(lost, "Its content is lost: cannot open"));
    lost->mount.direct.refuse_writes = ERR_OK;
}

/* What somebody removes from the folder is noticed by the next listing. */
static void test_dropped(void **state)
{
    struct lost *lost = *state;
    uint64_t node;
    write_record(lost, 1, "one", "1");
    write_record(lost, 2, "two", "2");
    sim_mount_restart(&lost->mount, lost->data);
    assert_err(conflict_store_remove(lost->folder, "one", NULL), OK);
    assert_int_equal(conflicts_count(lost->mount.fs), 2);
    assert_int_equal(sim_lookup(&lost->mount, NODE_ROOT, ".fs", &node), 0);
    assert_int_equal(sim_lookup(&lost->mount, node, "conflicts", &node), 0);
    struct kernel_request close = {
        .kind = KERNEL_RELEASEDIR, .node = node, .pid = P1, .has_handle = true};
    close.handle = sim_opendir(&lost->mount, node, P1);
    assert_int_equal(sim_mount_wait(&lost->mount, sim_mount_send(&lost->mount, &close)), 0);
    assert_int_equal(conflicts_count(lost->mount.fs), 1);
    assert_string_equal(conflicts_get(lost->mount.fs, 0)->name, "two");
}

static void test_limit(void **state)
{
    struct lost *lost = *state;
    char name[16];
    for (int i = 1; i <= CONFLICTS_MAX + 2; i++) {
        snprintf(name, sizeof(name), "%d", i);
        write_record(lost, (uint64_t)i, name, "x");
    }
    sim_mount_restart(&lost->mount, lost->data);
    sim_mount_settle(&lost->mount);
    assert_int_equal(conflicts_count(lost->mount.fs), CONFLICTS_MAX);
    assert_int_equal(conflicts_evicted(lost->mount.fs), 2);
    assert_string_equal(conflicts_get(lost->mount.fs, 0)->name, "3");
    assert_true(conflict_store_lacks(lost->folder, "2"));
    assert_true(
        has_said(lost, "the conflict \"2\" of \"/a\nb\" is dropped: at most 1000 conflicts"));

    /* Many lost files displace one conflict with content, not one each. */
    for (int i = 0; i < 3; i++)
        conflict_add_lost(lost->mount.fs, BYTES_LITERAL("/b"), &(struct stat){0});
    sim_mount_settle(&lost->mount);
    sim_mount_restart(&lost->mount, lost->data);
    assert_int_equal(conflicts_count(lost->mount.fs), CONFLICTS_MAX);
    assert_string_equal(conflicts_get(lost->mount.fs, 0)->name, "4");
    assert_true(conflicts_get(lost->mount.fs, CONFLICTS_MAX - 1)->is_lost);
}

/* Adds a conflict as a hard link of the record "1", which saves writing its content again. */
static void link_record(const struct lost *lost, int number)
{
    char *first = mem_xformat("%s/1", lost->folder),
         *path = mem_xformat("%s/%d", lost->folder, number);
    assert_int_equal(link(first, path), 0);
    free(first);
    free(path);
}

static void test_limit_of_bytes(void **state)
{
    struct lost *lost = *state;
    struct conflict_record record = {
        .number = 1, .key = BYTES_LITERAL("/a"), .reason = BYTES_LITERAL("why")};
    int count = CONFLICT_BYTES_MAX / MIB;
    char *content = mem_xzalloc(MIB);
    assert_err(conflict_store_write(lost->folder, "1", &record, bytes_of(content, MIB), NULL), OK);
    free(content);
    for (int i = 2; i <= count; i++)
        link_record(lost, i);
    sim_mount_restart(&lost->mount, lost->data);
    assert_int_equal(conflicts_count(lost->mount.fs), count);
    link_record(lost, count + 1);
    sim_mount_restart(&lost->mount, lost->data);
    assert_int_equal(conflicts_count(lost->mount.fs), count);
    assert_int_equal(conflicts_evicted(lost->mount.fs), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FOLDER(test_record),
        WITH_FOLDER(test_damaged_record),
        WITH_FOLDER(test_record_survives_failed_sync),
        WITH_FOLDER(test_record_of_largest_file),
        WITH_FOLDER(test_torn_files),
        WITH_FOLDER(test_no_quorum),
        WITH_FOLDER(test_refused_write),
        WITH_FOLDER(test_end_without_quorum),
        WITH_FOLDER(test_saved_later),
        WITH_FOLDER(test_unknown_outcome),
        WITH_FOLDER(test_unknown_outcome_and_restart),
        WITH_FOLDER(test_no_room),
        WITH_FOLDER(test_dropped),
        WITH_FOLDER(test_limit),
        WITH_FOLDER(test_limit_of_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
