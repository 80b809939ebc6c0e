/* Builds the folders that an interrupted flush or compaction of LevelDB leaves. Each of these
 * writes a table, appends an edit to the MANIFEST, and then deletes the files that it has
 * replaced. While those still exist, the store can open without the edit. The same loss after
 * their deletion is damage. */
#include <glob.h>
#include <unistd.h>

#include "mvcc/backend/backend.h"
#include "mvcc/home/home_files.h"
#include "proto/base/mem.h"
#include "tests/test.h"

#define KEY BYTES_LITERAL("key")

enum edit { FLUSH, COMPACTION };
/* What is lost: the table that the last edit adds, bytes of that edit, or an earlier table. */
enum loss { NEW_TABLE, EDIT_BEGINNING, EDIT_END, OLD_TABLE };
enum progress { UNFINISHED, FINISHED };

static void flush_value(struct backend *backend, const char *value)
{
    struct backend_op op = {KEY, bytes_of_text(value), false};
    assert_ok(backend->ops->write(backend, &op, 1, NULL));
    assert_ok(backend->ops->flush(backend, NULL));
}

static glob_t list(const char *folder, const char *name)
{
    glob_t found;
    char *pattern = mem_xformat("%s/%s", folder, name);
    assert_int_equal(glob(pattern, 0, NULL, &found), 0);
    free(pattern);
    return found;
}

/* Links the tables and logs that the folder to lacks. */
static void link_files(const char *from, const char *to)
{
    glob_t files = list(from, "*.l[do][bg]");
    for (size_t i = 0; i < files.gl_pathc; i++) {
        char *path = mem_xformat("%s%s", to, strrchr(files.gl_pathv[i], '/'));
        assert_true(access(path, F_OK) == 0 || link(files.gl_pathv[i], path) == 0);
        free(path);
    }
    globfree(&files);
}

static void make_store(const char *folder, enum edit edit, enum progress progress)
{
    struct backend_leveldb_options options = {.folder = folder, .create = true};
    struct backend *backend;
    char *replaced = test_folder_new();
    assert_ok(backend_leveldb_open(&backend, &options, NULL));
    flush_value(backend, "older");
    flush_value(backend, "durable");
    link_files(folder, replaced);
    if (edit == FLUSH)
        flush_value(backend, "newer");
    else
        backend->ops->reclaim(backend, BYTES_LITERAL("a"), BYTES_LITERAL("z"));
    backend_close(backend);
    /* Brings back the replaced files, as if LevelDB had not deleted them yet. */
    if (progress == UNFINISHED)
        link_files(replaced, folder);
    test_folder_remove(replaced);
}

static struct buf read_manifest(const char *folder)
{
    struct buf edits = {0};
    glob_t manifests = list(folder, "MANIFEST-*");
    assert_ok(files_read(manifests.gl_pathv[0], &edits, NULL));
    globfree(&manifests);
    return edits;
}

static void lose(const char *folder, enum loss loss)
{
    glob_t tables = list(folder, "*.ldb"), manifests = list(folder, "MANIFEST-*");
    struct buf edits = read_manifest(folder);
    size_t last = 0;
    /* Finds the last edit. A header has 7 bytes: a checksum of 4, and then the size, which is
     * below 256 here. */
    for (size_t at = 0; at < edits.size; at += 7 + (size_t)edits.data[at + 4])
        last = at;
    if (loss == EDIT_BEGINNING)
        memset(edits.data + last, 0, 4);
    else if (loss == EDIT_END)
        memset(edits.data + edits.size - 12, 0, 12);
    else
        assert_int_equal(unlink(tables.gl_pathv[loss == NEW_TABLE ? tables.gl_pathc - 1 : 0]), 0);
    assert_ok(files_remove(manifests.gl_pathv[0], NULL));
    assert_ok(files_write(manifests.gl_pathv[0], buf_bytes(&edits), NULL));
    buf_release(&edits);
    globfree(&tables);
    globfree(&manifests);
}

static void assert_opens(const char *folder)
{
    struct backend_leveldb_options options = {.folder = folder};
    struct backend *backend;
    struct buf value = {0};
    assert_ok(backend_leveldb_open(&backend, &options, NULL));
    assert_ok(backend->ops->get(backend, NULL, KEY, &value, NULL));
    assert_true(bytes_equal(buf_bytes(&value), BYTES_LITERAL("durable")));
    backend_close(backend);
    buf_release(&value);
}

static void assert_is_refused(const char *folder)
{
    struct backend_leveldb_options options = {.folder = folder};
    struct backend *backend;
    struct buf before = read_manifest(folder);
    assert_err(backend_leveldb_open(&backend, &options, NULL), CORRUPT);
    struct buf after = read_manifest(folder);
    assert_true(bytes_equal(buf_bytes(&before), buf_bytes(&after)));
    buf_release(&before);
    buf_release(&after);
}

static void try_loss(enum edit edit, enum progress progress, enum loss loss,
                     void (*assert_start)(const char *folder))
{
    char *folder = test_folder_new();
    make_store(folder, edit, progress);
    lose(folder, loss);
    assert_start(folder);
    assert_start(folder); /* the first start must not change the outcome */
    test_folder_remove(folder);
}

static void an_unfinished_edit_is_removed(void **state)
{
    (void)state;
    for (enum loss loss = NEW_TABLE; loss <= EDIT_END; loss++) {
        try_loss(FLUSH, UNFINISHED, loss, assert_opens);
        try_loss(COMPACTION, UNFINISHED, loss, assert_opens);
    }
}

static void the_same_loss_after_a_finished_edit_is_damage(void **state)
{
    (void)state;
    for (enum loss loss = NEW_TABLE; loss <= EDIT_END; loss++) {
        try_loss(FLUSH, FINISHED, loss, assert_is_refused);
        try_loss(COMPACTION, FINISHED, loss, assert_is_refused);
    }
}

static void an_unfinished_edit_does_not_excuse_a_missing_older_table(void **state)
{
    (void)state;
    try_loss(FLUSH, UNFINISHED, OLD_TABLE, assert_is_refused);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unfinished_edit_is_removed),
        cmocka_unit_test(the_same_loss_after_a_finished_edit_is_damage),
        cmocka_unit_test(an_unfinished_edit_does_not_excuse_a_missing_older_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
