/* An open file is renamed, alone or with a folder above it, by this mount or another host: what was written goes to its
 * new name. */
#include "tests/unit/fs/op_file_fixture.h"

#include <linux/fs.h>

#include "fs/open/handles.h"
#include "proto/base/rand.h"

static struct kernel_request rename_request(uint64_t from, const char *name, uint64_t to,
                                            const char *new_name, int flags)
{
    return (struct kernel_request){.kind = KERNEL_RENAME, .node = from, .name = bytes_of_text(name),
                                   .new_parent = to, .new_name = bytes_of_text(new_name),
                                   .flags = flags, .pid = P3, .uid = 1000, .gid = 1000};
}

static int move(struct sim_mount *mount, const char *name, const char *new_name, int flags)
{
    struct kernel_request request = rename_request(NODE_ROOT, name, NODE_ROOT, new_name, flags);
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

/* "/d/s/NAME", open, with a write in place that is not saved. */
static struct sim_file open_below(struct sim_mount *mount, const char *name, int flags)
{
    struct sim_file file;
    uint64_t directory, sub, node;
    char key[32];
    snprintf(key, sizeof(key), "/d/s/%s", name);
    kv_direct_other_put(&mount->direct, key, "0123456789");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
    assert_int_equal(sim_lookup(mount, directory, "s", &sub), 0);
    assert_int_equal(sim_lookup(mount, sub, name, &node), 0);
    assert_int_equal(sim_open(mount, node, flags, P1, &file), 0);
    if (flags & O_TRUNC)
        assert_int_equal(sim_truncate(mount, node, &file, 0, P1), 0);
    assert_int_equal(sim_write(mount, &file, 2, "xx"), 0);
    return file;
}

static struct sim_file open_file(struct sim_mount *mount, const char *name)
{
    struct sim_file file;
    char key[32];
    snprintf(key, sizeof(key), "/%s", name);
    kv_direct_other_put(&mount->direct, key, "0123456789");
    assert_int_equal(sim_open_path(mount, name, O_RDWR, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 2, "xx"), 0);
    return file;
}

/* Another host renames a file (with value_only) or a folder with all below it. */
static void other_move(struct sim_mount *mount, const char *from, const char *to, bool value_only)
{
    struct kv_op op = {.kind = KV_OP_RENAME,
                       .rename = {.from = bytes_of_text(from), .to = bytes_of_text(to), .replace = true,
                                  .value_only = value_only}};
    kv_direct_other_txn(&mount->direct, &(struct kv_txn){.success = &op, .success_count = 1});
}

static void test_file_moved_by_another_host(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file in_place = open_file(mount, "a"), whole, append;
    kv_direct_other_put(&mount->direct, "/b", "old");
    kv_direct_other_put(&mount->direct, "/c", "1\n");
    assert_int_equal(sim_open_path(mount, "b", O_WRONLY | O_TRUNC, P1, &whole), 0);
    assert_int_equal(sim_open_path(mount, "c", O_WRONLY | O_APPEND, P1, &append), 0);
    other_move(mount, "/a", "/a.1", true);
    other_move(mount, "/b", "/b.1", true);
    other_move(mount, "/b.1", "/b.2", true);
    other_move(mount, "/c", "/c.1", true);
    kv_direct_other_put(&mount->direct, "/c", "new log\n");
    assert_int_equal(sim_write(mount, &whole, 0, "new"), 0);
    assert_int_equal(sim_write(mount, &append, 0, "2\n"), 0);
    assert_int_equal(sim_close(mount, &in_place), 0);
    assert_int_equal(sim_close(mount, &whole), 0);
    assert_int_equal(sim_close(mount, &append), 0);
    assert_value(mount, "/a", NULL);
    assert_value(mount, "/a.1", "01xx456789");
    assert_value(mount, "/b", NULL);
    assert_value(mount, "/b.2", "new");
    assert_value(mount, "/c", "new log\n");
    assert_value(mount, "/c.1", "1\n2\n");
}

/* A new file whose folder is gone cannot be saved, also when the folder was renamed before. */
static void test_folder_removed_by_another_host(void **state)
{
    struct sim_mount *mount = *state;
    for (int moves = 0; moves < 2; moves++) {
        struct sim_file file;
        uint64_t directory;
        kv_direct_other_put(&mount->direct, "/d/a", "1");
        assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
        assert_int_equal(sim_create_below(mount, directory, "new", O_WRONLY | O_CREAT, 0644, P1, &file), 0);
        assert_int_equal(sim_write(mount, &file, 0, "made"), 0);
        if (moves)
            other_move(mount, "/d", "/e", false);
        kv_direct_other_delete(&mount->direct, moves ? "/e/a" : "/d/a");
        assert_int_equal(sim_close(mount, &file), -ENOENT);
    }
}

/* A WRITE long after open looks for the folder of a new file, which is renamed in the meantime. */
static void test_folder_moved_under_a_write(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t directory, sub;
    kv_direct_other_put(&mount->direct, "/d/s/a", "1");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
    assert_int_equal(sim_lookup(mount, directory, "s", &sub), 0);
    assert_int_equal(sim_create_below(mount, sub, "new", O_WRONLY | O_CREAT, 0644, P1, &file), 0);
    handle_by_id(mount->fs->handles, file.handle)->checked_ms -= 2000;
    struct kernel_request write = {.kind = KERNEL_WRITE, .node = file.node, .handle = file.handle, .has_handle = true,
                                   .data = BYTES_LITERAL("made"), .pid = P1};
    struct sim_call *call = sim_mount_send(mount, &write);
    other_move(mount, "/d", "/e", false);
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/e/s/new", "made");
}

static int make(struct sim_mount *mount, uint64_t parent, const char *name, enum kernel_kind kind, const char *moved_to)
{
    struct kernel_request request = {.kind = kind, .node = parent, .name = bytes_of_text(name), .mode = 0755,
                                     .pid = P1, .uid = 1000, .gid = 1000};
    if (kind == KERNEL_MKNOD)
        request.mode |= S_IFREG;
    struct sim_call *call = sim_mount_send(mount, &request);
    if (moved_to)
        other_move(mount, "/d", moved_to, false);
    return sim_mount_wait(mount, call);
}

/* What is made or renamed in a folder stays in it, also when the folder is renamed while the request is on its way. */
static void test_folder_moved_under_a_change(void **state)
{
    struct sim_mount *mount = *state;
    uint64_t directory;
    assert_int_equal(make(mount, NODE_ROOT, "d", KERNEL_MKDIR, NULL), 0);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
    assert_int_equal(make(mount, directory, "a", KERNEL_MKNOD, "/e"), 0);
    assert_value(mount, "/d/a", NULL);
    assert_value(mount, "/e/a", "");
    struct kernel_request rename = rename_request(directory, "a", directory, "b", 0);
    struct sim_call *call = sim_mount_send(mount, &rename);
    other_move(mount, "/e", "/f", false);
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_value(mount, "/e/b", NULL);
    assert_value(mount, "/f/b", "");
}

/* A file is opened with an answer that is older than a rename which this mount has heard of since. */
static void test_moved_before_it_is_opened(void **state)
{
    struct sim_mount *mount = *state;
    uint64_t id;
    kv_rev revision = kv_direct_other_put(&mount->direct, "/a", "1");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "a", &id), 0);
    other_move(mount, "/a", "/b", true);
    other_move(mount, "/b", "/c", true);
    struct fs_file file = {.has_key = true, .create_revision = revision, .mod_revision = revision};
    struct image *image = image_share(mount->fs->handles, node_by_id(&mount->fs->nodes, id), &file,
                                      BYTES_LITERAL("/a"), revision);
    assert_true(bytes_equal(buf_bytes(&image->place), BYTES_LITERAL("/c")));
    assert_int_equal(image->moves.count, 2);
    image_unref(image);
}

/* A rename whose answer was lost has moved the file all the same. */
static void test_moved_without_an_answer(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/a", "old");
    assert_int_equal(sim_open_path(mount, "a", O_RDWR, P1, &file), 0);
    mount->direct.lose_answers = ERR_TIMEOUT;
    assert_true(move(mount, "a", "b", 0) != 0);
    mount->direct.lose_answers = ERR_OK;
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/a", NULL);
    assert_value(mount, "/b", "new");
}

/* A new file that is not saved yet stays where it was made when another host's file of that name goes. */
static void test_another_file_of_that_name(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_create(mount, "a", O_WRONLY | O_CREAT, 0644, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), 0);
    kv_direct_other_put(&mount->direct, "/a", "another");
    other_move(mount, "/a", "/b", true);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/a", "mine");
    assert_value(mount, "/b", "another");
}

/* A rewrite has an image of its own from the truncation on. */
static void test_moved_before_the_truncation(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t node;
    kv_direct_other_put(&mount->direct, "/a", "old");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "a", &node), 0);
    assert_int_equal(sim_open(mount, node, O_WRONLY | O_TRUNC, P1, &file), 0);
    other_move(mount, "/a", "/b", true);
    assert_int_equal(sim_truncate(mount, node, NULL, 0, P1), 0);
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/a", NULL);
    assert_value(mount, "/b", "new");
}

static void assert_mode(struct sim_mount *mount, uint64_t parent, const char *name, mode_t mode)
{
    uint64_t node;
    assert_int_equal(sim_lookup(mount, parent, name, &node), 0);
    assert_int_equal(sim_getattr(mount, node, P3), 0);
    assert_int_equal(mount->attr.st_mode & 07777, mode);
}

/* A change of attributes goes to the open file, also when it was renamed while the request was on its way. */
static void test_attributes_of_a_moved_file(void **state)
{
    struct sim_mount *mount = *state;
    struct stat attr = {.st_mode = S_IFREG | 0600};
    struct sim_file file;
    uint64_t directory;
    kv_direct_other_put(&mount->direct, "/d/a", "1");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
    assert_int_equal(sim_lookup(mount, directory, "a", &file.node), 0);
    assert_int_equal(sim_open(mount, file.node, O_RDONLY, P1, &file), 0);
    other_move(mount, "/d/a", "/d/b", true);
    kv_direct_other_put(&mount->direct, "/d/a", "another file");
    assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_MODE, &attr, P1), 0);
    assert_mode(mount, directory, "b", 0600);
    assert_mode(mount, directory, "a", 0644);
    other_move(mount, "/d", "/e", false);
    attr.st_mode = S_IFREG | 0640;
    assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_MODE, &attr, P1), 0);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "e", &directory), 0);
    assert_mode(mount, directory, "b", 0640);
    assert_int_equal(sim_getattr(mount, file.node, P2), 0);
    assert_int_equal(mount->attr.st_nlink, 1);
    assert_int_equal(mount->attr.st_mode & 07777, 0640);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* With a folder above it, saved before, while and after; and a file that was not committed yet. */
static void test_folder_moved_by_another_host(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_below(mount, "a", O_RDWR), fresh;
    uint64_t directory, sub;
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
    assert_int_equal(sim_lookup(mount, directory, "s", &sub), 0);
    assert_int_equal(sim_create_below(mount, sub, "fresh", O_WRONLY | O_CREAT, 0644, P1, &fresh), 0);
    assert_int_equal(sim_write(mount, &fresh, 0, "made"), 0);
    other_move(mount, "/d", "/e", false);
    struct sim_call *call = sim_flush_begin(mount, &file, P1);
    other_move(mount, "/e", "/f", false);
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_value(mount, "/f/s/a", "01xx456789");
    assert_int_equal(sim_write(mount, &file, 0, "yy"), 0);
    other_move(mount, "/f", "/g", false);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(sim_close(mount, &fresh), 0);
    assert_value(mount, "/g/s/a", "yyxx456789");
    assert_value(mount, "/g/s/fresh", "made");
    assert_value(mount, "/d/s/fresh", NULL);
}

static void test_folder_above(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file in_place = open_below(mount, "a", O_RDWR);
    struct sim_file append = open_below(mount, "b", O_RDWR | O_APPEND);
    struct sim_file whole = open_below(mount, "c", O_RDWR | O_TRUNC);
    assert_int_equal(move(mount, "d", "e", 0), 0);
    assert_int_equal(move(mount, "e", "f", 0), 0);
    assert_int_equal(sim_close(mount, &in_place), 0);
    assert_int_equal(sim_close(mount, &append), 0);
    assert_int_equal(sim_close(mount, &whole), 0);
    assert_value(mount, "/f/s/a", "01xx456789");
    assert_value(mount, "/f/s/b", "0123456789xx");
    assert_value(mount, "/d/s/a", NULL);
    assert_value(mount, "/e/s/b", NULL);
    assert_value(mount, "/d/s/c", NULL);
    assert_int_equal(conflicts_count(mount->fs), 0);
}

/* More writes than a list holds can be saved over their own base alone: a rename leaves it that. */
static void test_fixed(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_below(mount, "a", O_RDWR);
    for (int i = 0; i < 5000; i++)
        assert_int_equal(sim_write(mount, &file, i % 2 ? 0 : 8, "y"), 0);
    assert_int_equal(move(mount, "d", "e", 0), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/e/s/a", "y1xx4567y9");
}

/* The handle goes on after its save, and after the next rename. */
static void test_again_and_again(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount, "f");
    for (int i = 0; i < 4; i++) {
        char from[] = {(char)('f' + i), 0}, to[] = {(char)('g' + i), 0}, key[] = {'/', to[0], 0};
        assert_int_equal(move(mount, from, to, 0), 0);
        assert_int_equal(sim_fsync(mount, &file), 0);
        assert_value(mount, key, i == 0 ? "01xx456789" : i == 1 ? "zzxx456789" : "zzzz456789");
        assert_int_equal(sim_write(mount, &file, i ? 2 : 0, "zz"), 0);
    }
    assert_int_equal(sim_close(mount, &file), 0);
}

/* What another host wrote, before the rename or after it, is not written over in place. */
static void test_changed_elsewhere_too(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount, "f");
    assert_int_equal(move(mount, "f", "g", 0), 0);
    assert_int_equal(sim_write(mount, &file, 4, "yy"), 0);
    kv_direct_other_put(&mount->direct, "/g", "theirs");
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    assert_value(mount, "/g", "theirs");
    assert_value(mount, "/f", NULL);
    sim_mount_settle(mount);
    assert_int_equal(conflicts_count(mount->fs), 1);
}

/* What is known to be overtaken is not moved. */
static void test_changed_elsewhere_before(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_file(mount, "f");
    kv_direct_other_put(&mount->direct, "/f", "theirs");
    assert_int_equal(move(mount, "f", "g", 0), -ESTALE);
    assert_value(mount, "/f", "theirs");
    assert_value(mount, "/g", NULL);
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    sim_mount_settle(mount);
    assert_int_equal(conflicts_count(mount->fs), 1);
}

/* Another handle of this mount has saved between: both have their bytes in the end. */
static void test_two_handles(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file one = open_file(mount, "f"), two;
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P2, &two), 0);
    assert_int_equal(sim_write(mount, &two, 8, "yy"), 0);
    assert_int_equal(sim_close(mount, &two), 0);
    assert_int_equal(move(mount, "f", "g", 0), 0);
    assert_int_equal(sim_close(mount, &one), 0);
    assert_value(mount, "/g", "01xx4567yy");
}

static void test_exchange(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file below = open_below(mount, "a", O_RDWR);
    struct sim_file one = open_file(mount, "f"), two = open_file(mount, "g");
    kv_direct_other_put(&mount->direct, "/e/s/a", "another");
    assert_int_equal(sim_write(mount, &two, 4, "yy"), 0);
    assert_int_equal(move(mount, "f", "g", RENAME_EXCHANGE), 0);
    assert_int_equal(move(mount, "d", "e", RENAME_EXCHANGE), 0);
    assert_int_equal(sim_close(mount, &one), 0);
    assert_int_equal(sim_close(mount, &two), 0);
    assert_int_equal(sim_close(mount, &below), 0);
    assert_value(mount, "/g", "01xx456789");
    assert_value(mount, "/f", "01xxyy6789");
    assert_value(mount, "/e/s/a", "01xx456789");
    assert_value(mount, "/d/s/a", "another");
}

/* The rename is committed first, and the save's txn, in flight behind it, is based on the old key. */
static void test_save_behind_the_rename(void **state)
{
    struct sim_mount *mount = *state;
    for (int above = 0; above < 2; above++) {
        struct sim_file file = above ? open_below(mount, "a", O_RDWR) : open_file(mount, "f");
        struct kernel_request request =
            above ? rename_request(NODE_ROOT, "d", NODE_ROOT, "e", 0)
                  : rename_request(NODE_ROOT, "f", NODE_ROOT, "g", 0);
        mount->direct.hold_writes = true;
        struct sim_call *rename = sim_mount_send(mount, &request);
        struct sim_call *flush = sim_flush_begin(mount, &file, P1);
        sim_mount_settle(mount);
        mount->direct.hold_writes = false;
        assert_int_equal(sim_mount_wait(mount, rename), 0);
        assert_int_equal(sim_mount_wait(mount, flush), 0);
        assert_value(mount, above ? "/e/s/a" : "/g", "01xx456789");
        assert_value(mount, above ? "/d/s/a" : "/f", NULL);
        sim_release(mount, &file);
    }
}

/* The save looks for its file when it is at the new name already and the rename is not answered. */
static void test_looked_for_before_the_answer(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file, other;
    kv_direct_other_put(&mount->direct, "/f", "0123456789");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P2, &other), 0);
    assert_int_equal(sim_write(mount, &other, 8, "yy"), 0);
    assert_int_equal(sim_close(mount, &other), 0);              /* so that the next one has to look */
    mount->direct.hold_writes = true;
    struct kernel_request request = rename_request(NODE_ROOT, "f", NODE_ROOT, "g", 0);
    struct sim_call *rename = sim_mount_send(mount, &request);
    sim_mount_settle(mount);
    struct kv_op op = {.kind = KV_OP_RENAME,
                       .rename = {.from = BYTES_LITERAL("/f"), .to = BYTES_LITERAL("/aside")}};
    struct kv_txn there = {.success = &op, .success_count = 1};
    kv_direct_other_txn(&mount->direct, &there);
    assert_int_equal(sim_write(mount, &file, 0, "xx"), 0);
    struct sim_call *flush = sim_flush_begin(mount, &file, P1);
    sim_mount_settle(mount);                                    /* nothing is there now */
    op.rename.from = BYTES_LITERAL("/aside");
    op.rename.to = BYTES_LITERAL("/f");
    kv_direct_other_txn(&mount->direct, &there);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_mount_wait(mount, rename), 0);
    sim_mount_expire_timers(mount);
    assert_int_equal(sim_mount_wait(mount, flush), 0);
    assert_value(mount, "/g", "01234567yyxx");
    assert_value(mount, "/f", NULL);
    assert_int_equal(conflicts_count(mount->fs), 0);
    sim_release(mount, &file);
}

/* Another host renames the folder of a new file, and makes that name first. */
static void test_pending_moved_and_made_elsewhere(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t directory;
    kv_direct_other_put(&mount->direct, "/d/a", "1");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
    assert_int_equal(sim_create_below(mount, directory, "new", O_RDWR | O_CREAT | O_APPEND, 0644, P1, &file), 0);
    other_move(mount, "/d", "/e", false);
    kv_direct_other_put(&mount->direct, "/e/new", "theirs,");
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/e/new", "theirs,mine");
}

/* A name that nobody else knows yet, in a folder that is renamed. */
static void test_pending_below(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = open_below(mount, "a", O_RDWR), made;
    uint64_t directory, sub;
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &directory), 0);
    assert_int_equal(sim_lookup(mount, directory, "s", &sub), 0);
    struct kernel_request create = {.kind = KERNEL_CREATE, .node = directory, .pid = P1, .uid = 1000,
                                    .gid = 1000, .name = BYTES_LITERAL("new"), .flags = O_RDWR | O_CREAT,
                                    .mode = S_IFREG | 0644};
    struct sim_call *call = sim_mount_send(mount, &create);
    sim_mount_settle(mount);
    made = (struct sim_file){call->answer.entry.node, call->answer.open.handle, O_RDWR, P1};
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_int_equal(sim_write(mount, &made, 0, "mine"), 0);
    assert_int_equal(move(mount, "d", "e", 0), 0);
    assert_int_equal(sim_close(mount, &made), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/e/new", "mine");
    assert_value(mount, "/d/new", NULL);
}

/* The outcome of the save is not known when the file is renamed. */
static void test_unknown_and_moved(void **state)
{
    struct sim_mount *mount = *state;
    for (int happened = 0; happened < 2; happened++) {
        struct sim_file file = open_file(mount, "f");
        if (happened)
            mount->direct.lose_answers = ERR_TIMEOUT;
        else
            mount->direct.refuse_writes = ERR_TIMEOUT;
        mount->direct.lose_count = 1;
        assert_int_equal(sim_fsync(mount, &file), -ETIMEDOUT);
        mount->direct.refuse_writes = ERR_OK;
        assert_int_equal(sim_write(mount, &file, 6, "yy"), 0);
        assert_int_equal(move(mount, "f", "g", 0), 0);
        assert_int_equal(sim_close(mount, &file), 0);
        assert_value(mount, "/g", "01xx45yy89");
        assert_value(mount, "/f", NULL);
    }
    assert_int_equal(conflicts_count(mount->fs), 0);
}

/* ---- drawn ---- */

/* The folder, and the file in it, are renamed again and again; saves end in every way. */
struct drawn {
    struct sim_mount *mount;
    struct rand rand;
    struct sim_file file;
    uint64_t parent;
    int folder, name;
    char content[11];
};

static struct kernel_request draw_rename(struct drawn *drawn)
{
    static const char *const folders[] = {"d", "e"}, *const names[] = {"a", "b"};
    int *which = rand_below(&drawn->rand, 2) ? &drawn->folder : &drawn->name;
    const char *const *words = which == &drawn->folder ? folders : names;
    uint64_t parent = which == &drawn->folder ? NODE_ROOT : drawn->parent;
    *which = !*which;
    return rename_request(parent, words[!*which], parent, words[*which], 0);
}

/* The save may be on its way while the rename is. */
static void draw_save_and_rename(struct drawn *drawn)
{
    struct kv_direct *direct = &drawn->mount->direct;
    struct kernel_request rename = draw_rename(drawn);
    struct sim_call *flush = sim_flush_begin(drawn->mount, &drawn->file, drawn->file.pid);
    for (uint64_t turns = rand_below(&drawn->rand, 5); turns; turns--)
        kv_direct_turn(direct);
    struct sim_call *renaming = sim_mount_send(drawn->mount, &rename);
    assert_int_equal(sim_mount_wait(drawn->mount, renaming), 0);
    while (!flush->answered)
        sim_mount_expire_timers(drawn->mount);
    assert_int_equal(sim_mount_wait(drawn->mount, flush), 0);
}

static void draw_unknown(struct drawn *drawn)
{
    struct kv_direct *direct = &drawn->mount->direct;
    if (rand_below(&drawn->rand, 2))
        direct->lose_answers = ERR_TIMEOUT;
    else
        direct->refuse_writes = ERR_SESSION_LOST;
    sim_fsync(drawn->mount, &drawn->file);
    direct->lose_answers = direct->refuse_writes = ERR_OK;
}

static void draw_step(struct drawn *drawn)
{
    struct kernel_request rename;
    char byte[] = {(char)('a' + rand_below(&drawn->rand, 26)), 0};
    uint64_t offset = rand_below(&drawn->rand, 10);
    switch (rand_below(&drawn->rand, 5)) {
    case 0:
        draw_unknown(drawn);
        break;
    case 1:
        draw_save_and_rename(drawn);
        break;
    case 2:
        rename = draw_rename(drawn);
        assert_int_equal(sim_mount_wait(drawn->mount, sim_mount_send(drawn->mount, &rename)), 0);
        break;
    default:
        assert_int_equal(sim_write(drawn->mount, &drawn->file, (off_t)offset, byte), 0);
        drawn->content[offset] = byte[0];
    }
}

static void test_drawn_moves(void **state)
{
    (void)state;
    for (unsigned seed = 0; seed < 300; seed++) {
        struct sim_mount mount;
        struct drawn drawn = {.mount = &mount, .content = "0123456789"};
        char key[] = "/d/a";
        uint64_t node;
        sim_mount_init(&mount);
        rand_init(&drawn.rand, seed);
        kv_direct_other_put(&mount.direct, "/d/a", drawn.content);
        assert_int_equal(sim_lookup(&mount, NODE_ROOT, "d", &drawn.parent), 0);
        assert_int_equal(sim_lookup(&mount, drawn.parent, "a", &node), 0);
        assert_int_equal(sim_open(&mount, node, O_RDWR, P1, &drawn.file), 0);
        for (int i = 0; i < 40; i++)
            draw_step(&drawn);
        assert_int_equal(sim_close(&mount, &drawn.file), 0);
        key[1] = drawn.folder ? 'e' : 'd';
        key[3] = drawn.name ? 'b' : 'a';
        assert_value(&mount, key, drawn.content);
        assert_int_equal(conflicts_count(mount.fs), 0);
        sim_mount_release(&mount);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_MOUNT(test_file_moved_by_another_host),
        WITH_MOUNT(test_folder_removed_by_another_host),
        WITH_MOUNT(test_folder_moved_under_a_write),
        WITH_MOUNT(test_folder_moved_under_a_change),
        WITH_MOUNT(test_moved_before_it_is_opened),
        WITH_MOUNT(test_moved_without_an_answer),
        WITH_MOUNT(test_another_file_of_that_name),
        WITH_MOUNT(test_moved_before_the_truncation),
        WITH_MOUNT(test_attributes_of_a_moved_file),
        WITH_MOUNT(test_folder_moved_by_another_host),
        WITH_MOUNT(test_folder_above),
        WITH_MOUNT(test_fixed),
        WITH_MOUNT(test_again_and_again),
        WITH_MOUNT(test_changed_elsewhere_too),
        WITH_MOUNT(test_changed_elsewhere_before),
        WITH_MOUNT(test_two_handles),
        WITH_MOUNT(test_exchange),
        WITH_MOUNT(test_save_behind_the_rename),
        WITH_MOUNT(test_looked_for_before_the_answer),
        WITH_MOUNT(test_pending_below),
        WITH_MOUNT(test_pending_moved_and_made_elsewhere),
        WITH_MOUNT(test_unknown_and_moved),
        cmocka_unit_test(test_drawn_moves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
