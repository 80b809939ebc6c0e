/* Pins: named snapshots of a folder that outlive a compaction. mkdir and rmdir in its .snapshot
 * make and remove them. Only root and the member's user, here geteuid(), may use them. */
#include "proto/history.h"
#include "tests/unit/fs/history/fixture.h"

static struct listed listed;

static int in_snapshots(struct sim_mount *mount, uid_t uid, enum kernel_kind kind, const char *name)
{
    return ask_name(mount, uid, kind, node_at(mount, "d/.snapshot"), name);
}

static void on_changed(struct kv_request *request, enum err_code code)
{
    assert_int_equal(code, ERR_OK);
    kv_request_release(request);
}

/* Changes the pin "kept" of /d without the mount. */
static void change_elsewhere(struct sim_mount *mount, enum history_action action)
{
    const struct history_change change = {.action = action,
                                          .scope = {HISTORY_TREE, BYTES_LITERAL("/d")},
                                          .name = BYTES_LITERAL("kept")};
    struct kv_request request = {
        .kind = KV_HISTORY_CHANGE, .change = &change, .privileged = true, .done = on_changed};
    kv_submit(&mount->direct.kv, &request);
    sim_mount_settle(mount);
}

static void test_a_pin_outlives_history(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/sub/f", "old");
    set_mode(mount, "d/sub/f", 0640);
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_MKDIR, "kept"), 0);
    ino_t ino = mount->attr.st_ino;
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_MKDIR, "kept"), -EEXIST);
    kv_direct_other_put(&mount->direct, "/d/sub/f", "new");
    compact_all(mount);
    assert_content(mount, ROOT, walk(mount, ROOT, "d/.snapshot/kept/sub/f"), "old");
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0640);
    assert_true(list(mount, ROOT, "d/.snapshot", &listed) > 0);
    assert_string_equal(listed.at[0].name, "kept");
    assert_int_equal(listed.at[0].entry.ino, ino);
    assert_int_equal(list(mount, ROOT, "d/.snapshot/kept/sub", &listed), 1);

    uint64_t pin = node_at(mount, "d/.snapshot/kept");
    assert_int_equal(ask_name(mount, ROOT, KERNEL_RMDIR, pin, "sub"), -EROFS);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_MKDIR, pin, "new"), -EROFS);
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_RMDIR, "kept"), 0);
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_RMDIR, "kept"), -ENOENT);
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_LOOKUP, "kept"), -ENOENT);
    assert_value(mount, "/d/sub/f", "new");
}

static void test_a_pin_belongs_to_one_folder(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/sub/f", "");
    change_elsewhere(mount, HISTORY_PIN);
    assert_int_equal(walk(mount, ROOT, "d/sub/.snapshot/kept"), -ENOENT);
    assert_int_equal(walk(mount, ROOT, ".snapshot/kept"), -ENOENT);
    assert_true(list(mount, ROOT, ".snapshot", &listed) > 0);
    assert_true(listed_revision(&listed, 0) > 0);
    assert_int_equal(ask_name(mount, ROOT, KERNEL_MKDIR, node_at(mount, ".snapshot"), "kept"), 0);
    assert_content(mount, ROOT, walk(mount, ROOT, ".snapshot/kept/d/sub/f"), "");
}

static void test_another_pin_of_the_same_name(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/f", "first");
    change_elsewhere(mount, HISTORY_PIN);
    int64_t first = walk(mount, ROOT, "d/.snapshot/kept/f");
    ino_t ino = mount->attr.st_ino;
    assert_content(mount, ROOT, first, "first");
    change_elsewhere(mount, HISTORY_UNPIN);
    kv_direct_other_put(&mount->direct, "/d/f", "other");
    change_elsewhere(mount, HISTORY_PIN);
    assert_int_equal(read_as(mount, ROOT, first), -ESTALE);
    assert_content(mount, ROOT, walk(mount, ROOT, "d/.snapshot/kept/f"), "other");
    assert_int_not_equal(mount->attr.st_ino, ino);
}

/* A page stays locked until its READ is answered, so only the first OPEN may store the content. */
static void test_the_first_open_stores_a_small_content(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/f", "pinned");
    change_elsewhere(mount, HISTORY_PIN);
    int64_t file = walk(mount, ROOT, "d/.snapshot/kept/f");
    size_t stored = 0;
    mount->kernel.note_count = 0;
    assert_content(mount, ROOT, file, "pinned");
    assert_content(mount, ROOT, file, "pinned");
    assert_content(mount, ROOT, walk(mount, ROOT, "d/f"), "pinned");
    for (size_t i = 0; i < mount->kernel.note_count; i++) {
        const struct kernel_note *note = &mount->kernel.notes[i];
        stored += note->kind == KERNEL_NOTE_STORE;
        if (note->kind == KERNEL_NOTE_STORE)
            assert_true(note->node == (uint64_t)file && note->name.size == strlen("pinned"));
    }
    assert_int_equal(stored, 1);
}

static void test_other_users(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/f", "pinned");
    assert_int_equal(in_snapshots(mount, OTHER, KERNEL_MKDIR, "kept"), -EACCES);
    assert_int_equal(in_snapshots(mount, geteuid(), KERNEL_MKDIR, "kept"), 0);
    assert_content(mount, geteuid(), walk(mount, geteuid(), "d/.snapshot/kept/f"), "pinned");
    assert_int_equal(in_snapshots(mount, OTHER, KERNEL_LOOKUP, "kept"), -ENOENT);
    assert_int_equal(in_snapshots(mount, OTHER, KERNEL_RMDIR, "kept"), -EACCES);
    assert_true(list(mount, OTHER, "d/.snapshot", &listed) > 0);
    assert_true(listed_revision(&listed, 0) > 0);

    /* Nodes that the kernel has from root. */
    uint64_t pin = node_at(mount, "d/.snapshot/kept"), file = node_at(mount, "d/.snapshot/kept/f");
    static const enum kernel_kind kinds[] = {KERNEL_GETATTR, KERNEL_OPEN, KERNEL_READLINK,
                                             KERNEL_GETXATTR, KERNEL_LISTXATTR};
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
        assert_int_equal(ask_name(mount, OTHER, kinds[i], file, "system.posix_acl_access"),
                         -EACCES);
    assert_int_equal(ask_name(mount, OTHER, KERNEL_LOOKUP, pin, "f"), -EACCES);
    assert_int_equal(ask_name(mount, OTHER, KERNEL_OPENDIR, pin, ""), -EACCES);
    kv_rev revision = node_by_id(&mount->fs->nodes, pin)->revision;
    assert_int_equal(walk(mount, OTHER, "d/.snapshot/%" PRId64, revision), -ENOENT);
}

static void test_refusals(void **state)
{
    struct sim_mount *mount = *state;
    /* A pin's name must not look like a revision or a time, or begin with "-" or ".". */
    static const char *const names[] = {"812", "2026-12-24", "@1", "15m", "now", "-x", ".git"};
    kv_direct_other_put(&mount->direct, "/d/f", "");
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        assert_int_equal(in_snapshots(mount, ROOT, KERNEL_MKDIR, names[i]), -EINVAL);
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_RMDIR, "2"), -EROFS);
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_RMDIR, "@history"), -EROFS);
    mount->fs->options.read_only = true;
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_MKDIR, "kept"), -EROFS);
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_RMDIR, "kept"), -EROFS);
    mount->fs->options.read_only = false;
    mount->direct.refuse_writes = ERR_TIMEOUT; /* it may have been created */
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_MKDIR, "kept"), -ETIMEDOUT);
    mount->direct.refuse_writes = ERR_NOT_CAPABLE;
    assert_int_equal(in_snapshots(mount, ROOT, KERNEL_MKDIR, "kept"), -EOPNOTSUPP);
    mount->direct.refuse_writes = ERR_OK;
}

int main(void)
{
    const struct CMUnitTest tests[] = {WITH_HISTORY(test_a_pin_outlives_history),
                                       WITH_HISTORY(test_a_pin_belongs_to_one_folder),
                                       WITH_HISTORY(test_another_pin_of_the_same_name),
                                       WITH_HISTORY(test_the_first_open_stores_a_small_content),
                                       WITH_HISTORY(test_other_users),
                                       WITH_HISTORY(test_refusals)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
