/* Saving open files, request by request as kernels were seen to send them. */
#include "tests/unit/fs/op_file_fixture.h"

#include "fs/open/handles.h"
#include "fs/tree/state_internal.h"
#include "proto/base/mem.h"

/* ---- saving ---- */

/* echo 8080 > port: OPEN, SETATTR, FLUSH (of the first descriptor), WRITE, FLUSH. */
static void test_shell_redirection(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file, reader;
    kv_direct_other_put(&mount->direct, "/port", "80\n");
    assert_int_equal(sim_open_path(mount, "port", O_WRONLY | O_TRUNC, P1, &file), 0);
    assert_int_equal(mount->attr.st_size, 3);           /* a reader's pages are not to go */
    assert_int_equal(sim_flush_duplicate(mount, &file, P1), 0);
    assert_int_equal(sim_write(mount, &file, 0, "8080\n"), 0);
    assert_value(mount, "/port", "80\n");
    assert_int_equal(sim_open_path(mount, "port", O_RDONLY, P2, &reader), 0);
    assert_reads(mount, &reader, "80\n");
    assert_int_equal(sim_flush(mount, &file, P1), 0);
    assert_value(mount, "/port", "8080\n");
    assert_int_equal(writes(mount), 1);
    assert_reads(mount, &reader, "80\n");
    sim_release(mount, &file);
    sim_release(mount, &reader);
    assert_int_equal(writes(mount), 1);
}

/* echo 8080 > new: the name is there for this mount, and for nobody else, until it is saved. */
static void test_new_file_is_one_commit(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t node;
    assert_int_equal(sim_open_path(mount, "new", O_WRONLY | O_CREAT | O_TRUNC, P1, &file), 0);
    ino_t ino = mount->attr.st_ino;
    assert_int_equal(sim_flush_duplicate(mount, &file, P1), 0);
    assert_value(mount, "/new", NULL);
    assert_int_equal(sim_write(mount, &file, 0, "8080\n"), 0);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "new", &node), 0);
    assert_int_equal(node, file.node);
    assert_int_equal(mount->attr.st_size, 5);
    assert_int_equal(writes(mount), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/new", "8080\n");
    assert_int_equal(writes(mount), 1);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "new", &node), 0);
    assert_int_equal(node, file.node);
    assert_int_equal(mount->attr.st_ino, ino);
    assert_int_equal(mount->attr.st_size, 5);
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0644);
}

/* ( echo a; /bin/echo b; echo c ) > f: the child's FLUSH publishes no half. */
static void test_forked_child(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file, child;
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_CREAT | O_TRUNC, P1, &file), 0);
    child = file;
    child.pid = P2;
    assert_int_equal(sim_flush_duplicate(mount, &file, P1), 0);
    assert_int_equal(sim_write(mount, &file, 0, "a\n"), 0);
    assert_int_equal(sim_write(mount, &child, 2, "b\n"), 0);
    assert_int_equal(sim_flush(mount, &file, P2), 0);
    assert_value(mount, "/f", NULL);
    assert_int_equal(sim_write(mount, &file, 4, "c\n"), 0);
    assert_int_equal(sim_flush(mount, &file, P1 + 3), 0);       /* another thread of the opener */
    assert_value(mount, "/f", "a\nb\nc\n");
    assert_int_equal(writes(mount), 1);
    sim_release(mount, &file);
}

/* A parent opens, hands the file to its child, and closes: it is out, and each FLUSH publishes. */
static void test_opener_hands_over(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY, P1, &file), 0);
    file.pid = P2;
    assert_int_equal(sim_flush(mount, &file, P2), 0);
    assert_int_equal(sim_flush(mount, &file, P1), 0);           /* nothing dirty after a foreign one */
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    assert_value(mount, "/f", "old");
    assert_int_equal(sim_flush(mount, &file, P2), 0);
    assert_value(mount, "/f", "new");
    sim_release(mount, &file);
}

static void test_ftruncate_is_saved_by_the_first_close(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY, P1, &file), 0);
    assert_int_equal(sim_truncate(mount, file.node, &file, 0, P1), 0);
    assert_int_equal(sim_flush(mount, &file, P1), 0);
    assert_value(mount, "/f", "");
    sim_release(mount, &file);
}

static void test_a_rewrite_stays_one_if_o_append_is_set(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &file), 0);
    file.flags |= O_APPEND;
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    sim_mount_expire_timers(mount);
    assert_value(mount, "/f", "old");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "new");
}

static void test_bare_truncate(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_flush_duplicate(mount, &file, P1), 0);
    assert_value(mount, "/f", "old");
    assert_int_equal(sim_flush(mount, &file, P1), 0);           /* : > f */
    assert_value(mount, "/f", "");
    sim_release(mount, &file);

    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &file), 0);
    sim_mount_expire_timers(mount);                             /* ( sleep 8; echo x ) > f */
    assert_value(mount, "/f", "old");
    assert_int_equal(sim_write(mount, &file, 0, "x"), 0);
    sim_mount_expire_timers(mount);
    assert_value(mount, "/f", "old");
    sim_release(mount, &file);
    sim_mount_settle(mount);
    assert_value(mount, "/f", "x");

    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_value(mount, "/f", "");
    sim_release(mount, &file);
}

/* wait(); stat(): a commit that RELEASE began is awaited. */
static void test_release_is_awaited(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t node;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "longer"), 0);
    assert_int_equal(sim_flush(mount, &file, P2), 0);
    sim_release(mount, &file);
    assert_value(mount, "/f", "old");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
    assert_int_equal(mount->attr.st_size, 6);
    assert_value(mount, "/f", "longer");
}

static void test_sync_and_append(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_open_path(mount, "s", O_WRONLY | O_CREAT | O_SYNC, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "1"), 0);
    assert_value(mount, "/s", "1");
    assert_int_equal(sim_write(mount, &file, 1, "2"), 0);
    assert_value(mount, "/s", "12");
    assert_int_equal(sim_close(mount, &file), 0);

    assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_CREAT | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "one\n"), 0);
    assert_value(mount, "/log", NULL);
    sim_mount_expire_timers(mount);                             /* a second has passed */
    assert_value(mount, "/log", "one\n");
    char *line = malloc(70001);
    memset(line, 'x', 70000);
    line[70000] = '\0';
    assert_int_equal(sim_write(mount, &file, 0, line), 0);      /* more than 64 KiB do not wait */
    sim_mount_settle(mount);
    struct buf value = {0};
    assert_true(kv_direct_value(&mount->direct, "/log", &value));
    assert_int_equal(value.size, 70004);
    buf_release(&value);
    free(line);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* RELEASE comes in the background, too late for a program on another host. */
static void test_empty_file_is_saved_at_close_beside_a_reader(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file, reader;
    mount->direct.clock = image_now();                  /* or the times would be corrected */
    assert_int_equal(sim_open_path(mount, "new", O_RDWR | O_CREAT, P1, &file), 0);
    assert_int_equal(sim_open_path(mount, "new", O_RDONLY, P1, &reader), 0);
    assert_int_equal(sim_flush(mount, &file, P1), 0);
    assert_value(mount, "/new", "");
    sim_release(mount, &file);
    assert_int_equal(sim_close(mount, &reader), 0);
    assert_int_equal(writes(mount), 1);
}

static void test_exclusive_create_is_committed_first(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file, other;
    assert_int_equal(sim_create(mount, "lock", O_WRONLY | O_CREAT | O_EXCL, 0644, P1, &file), 0);
    assert_value(mount, "/lock", "");
    assert_int_equal(sim_create(mount, "lock", O_WRONLY | O_CREAT | O_EXCL, 0644, P2, &other),
                     -EEXIST);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(writes(mount), 3);                 /* each O_EXCL tried; the close removed the mark */

    /* A name that is pending here is committed first, so that the second one fails. */
    assert_int_equal(sim_create(mount, "p", O_WRONLY | O_CREAT, 0644, P1, &file), 0);
    assert_int_equal(sim_create(mount, "p", O_WRONLY | O_CREAT | O_EXCL, 0644, P2, &other), -EEXIST);
    assert_value(mount, "/p", "");
    assert_int_equal(sim_close(mount, &file), 0);
}

/* tar x and cp -a: owner, mode and times are saved with the content. */
static void extract(struct sim_mount *mount, const char *name, int flags, uint64_t commits)
{
    struct sim_file file;
    struct stat attr = {.st_mode = S_IFREG | 0640, .st_uid = 5, .st_gid = 6,
                        .st_mtim = {1000000000, 5}, .st_atim = {1000000001, 6}};
    uint64_t node, before = writes(mount);
    mount->is_root = true;
    assert_int_equal(sim_create(mount, name, O_WRONLY | O_CREAT | flags, 0600, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "content"), 0);
    assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_MTIME | KERNEL_SET_ATIME, &attr,
                                 P1), 0);
    assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_UID | KERNEL_SET_GID, &attr, P1),
                     0);
    assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_MODE, &attr, P1), 0);
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_int_equal(mount->attr.st_mtim.tv_sec, 1000000000);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(writes(mount), before + commits);
    for (int i = 0; i < 2; i++) {                       /* as told, and as it is found */
        assert_int_equal(mount->attr.st_mode, S_IFREG | 0640);
        assert_int_equal(mount->attr.st_uid, 5);
        assert_int_equal(mount->attr.st_gid, 6);
        assert_int_equal(mount->attr.st_mtim.tv_sec, 1000000000);
        assert_int_equal(mount->attr.st_atim.tv_nsec, 6);
        assert_int_equal(sim_lookup(mount, NODE_ROOT, name, &node), 0);
        assert_int_equal(mount->attr.st_size, 7);
    }
    assert_int_equal(node, file.node);
}

static void test_attributes_are_saved_with_the_content(void **state)
{
    struct sim_mount *mount = *state;
    mount->direct.clock = image_now();                  /* or the times would be corrected */
    extract(mount, "plain", 0, 1);
    extract(mount, "exclusive", O_EXCL, 2);
    extract(mount, "again", 0, 1);
}

/* A later write makes the time that was set before it pass. */
static void test_written_after_utimens(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    struct stat attr = {.st_mtim = {1000000000, 0}};
    uint64_t node;
    assert_int_equal(sim_create(mount, "f", O_WRONLY | O_CREAT, 0644, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "a"), 0);
    assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_MTIME, &attr, P1), 0);
    assert_int_equal(sim_write(mount, &file, 1, "b"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
    assert_true(mount->attr.st_mtim.tv_sec > 1000000000);
}

/* chmod on an open, dirty file by another process does not wait for the writer. */
static void test_attributes_from_elsewhere(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    struct stat attr = {.st_mode = S_IFREG | 0600};
    uint64_t node;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    assert_int_equal(sim_setattr(mount, file.node, NULL, KERNEL_SET_MODE, &attr, P2), 0);
    assert_int_equal(writes(mount), 1);
    assert_int_equal(sim_getattr(mount, file.node, P1), 0);
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0600);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "new");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0600);
}

static void test_truncate_without_a_handle(void **state)
{
    struct sim_mount *mount = *state;
    uint64_t node;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "content");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
    assert_int_equal(sim_truncate(mount, node, NULL, 3, P2), 0);
    assert_int_equal(mount->attr.st_size, 3);
    assert_value(mount, "/f", "con");
    assert_int_equal(sim_truncate(mount, node, NULL, 5, P2), 0);
    struct buf value = {0};
    assert_true(kv_direct_value(&mount->direct, "/f", &value));
    assert_bytes_equal(buf_bytes(&value), bytes_of("con\0\0", 5));
    buf_release(&value);
    assert_int_equal(sim_truncate(mount, node, NULL, FILE_SIZE_MAX_DEFAULT + 1, P2), -EFBIG);
    assert_int_equal(sim_truncate(mount, node, NULL, 0, P2), 0);
    assert_value(mount, "/f", "");

    /* With a handle it is staged. */
    assert_int_equal(sim_open(mount, node, O_RDWR, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "abcdef"), 0);
    assert_int_equal(sim_truncate(mount, node, &file, 2, P1), 0);
    assert_int_equal(mount->attr.st_size, 2);
    assert_value(mount, "/f", "");
    assert_reads(mount, &file, "ab");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "ab");
}

static void test_too_big(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, KV_CONFIG_PREFIX "max_file_size", "1048576");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_CREAT, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, MIB - 2, "ab"), 0);
    assert_int_equal(sim_write(mount, &file, MIB - 1, "ab"), -EFBIG);
    assert_int_equal(sim_write(mount, &file, 0, "ab"), -EFBIG);        /* the program may have missed it */
    assert_int_equal(sim_fsync(mount, &file), -EFBIG);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", NULL);

    /* A rewrite that is refused leaves the old file whole, an appender loses the refused line alone. */
    kv_direct_other_put(&mount->direct, "/f", "old\n");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    assert_int_equal(sim_write(mount, &file, INT64_MAX - 1, "ab"), -EFBIG);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "old\n");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_APPEND, P1, &file), 0);
    char *line = mem_xalloc(MIB + 1);
    memset(line, 'x', MIB);
    line[MIB] = 0;
    assert_int_equal(sim_write(mount, &file, 0, line), -EFBIG);
    free(line);
    assert_int_equal(sim_write(mount, &file, 0, "line\n"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "old\nline\n");
}

/* ---- races ---- */

/* Who writes a line every half a second is heard of after a second, and not when he pauses. */
static void test_appends_do_not_put_off_the_save(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/log", "0\n");
    assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "a\n"), 0);
    struct fs_timer *timer = &handle_by_id(mount->fs->handles, file.handle)->image->timer;
    assert_false(list_is_empty(&timer->link));
    int64_t due_ms = timer->at_ms -= 10;
    assert_int_equal(sim_write(mount, &file, 0, "b\n"), 0);
    assert_int_equal(timer->at_ms, due_ms);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/log", "0\na\nb\n");
}

static void test_first_append_to_a_new_file_does_not_wait_for_a_pause(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_CREAT | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "a\n"), 0);
    const struct fs_timer *timer = &handle_by_id(mount->fs->handles, file.handle)->image->timer;
    assert_false(list_is_empty(&timer->link));
    assert_true(timer->at_ms <= fs_now_ms() + APPEND_FIRST_MS);
    assert_int_equal(sim_close(mount, &file), 0);
}

static void test_appends_of_all_hosts_stay(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file a, b;
    kv_direct_other_put(&mount->direct, "/log", "0\n");
    assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_APPEND, P1, &a), 0);
    assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_APPEND, P2, &b), 0);
    assert_int_equal(sim_write(mount, &a, 0, "a\n"), 0);
    assert_int_equal(sim_write(mount, &b, 0, "b\n"), 0);
    kv_direct_other_put(&mount->direct, "/log", "0\nother\n");
    assert_int_equal(sim_close(mount, &a), 0);
    assert_int_equal(sim_close(mount, &b), 0);
    assert_value(mount, "/log", "0\nother\na\nb\n");
}

/* A handle that goes on appending is based on what its last save left there. */
static void test_append_goes_on(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_open_path(mount, "log", O_RDWR | O_CREAT | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "1\n"), 0);
    assert_int_equal(sim_fsync(mount, &file), 0);
    kv_direct_other_put(&mount->direct, "/log", "1\nother\n");
    assert_int_equal(sim_write(mount, &file, 0, "2\n"), 0);
    assert_reads(mount, &file, "1\n2\n");
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_value(mount, "/log", "1\nother\n2\n");
    assert_reads(mount, &file, "1\nother\n2\n");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(writes(mount), 3);                         /* one was refused and repeated */
}

/* The answer to an append was lost: asked again it is not appended twice. */
static void test_append_with_a_lost_answer(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/log", "0\n");
    assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "1\n"), 0);
    mount->direct.lose_answers = ERR_TIMEOUT;
    mount->direct.lose_count = 1;
    assert_int_equal(sim_fsync(mount, &file), -ETIMEDOUT);
    assert_int_equal(sim_fsync(mount, &file), 0);
    assert_value(mount, "/log", "0\n1\n");
    assert_int_equal(sim_write(mount, &file, 0, "2\n"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/log", "0\n1\n2\n");
}

static void test_last_close_wins_whole(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), 0);
    kv_direct_other_put(&mount->direct, "/f", "theirs, and longer");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "mine");
}

/* The time for a save was over when it began. Other hosts were faster, once: that alone is no conflict. */
static void test_a_late_save_looks_again(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "1");
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 1, "3"), 0);
    mount->fs->options.timeo_ms = -1000;
    struct sim_call *call = sim_flush_begin(mount, &file, P1);
    kv_direct_other_put(&mount->direct, "/f", "12");
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_value(mount, "/f", "123");
    sim_release(mount, &file);
}

static int set_xattr(struct sim_mount *mount, const struct sim_file *file, const char *name, size_t size)
{
    static const char value[XATTR_SIZE_MAX + 1];
    struct kernel_request request = {.kind = KERNEL_SETXATTR, .node = file->node, .pid = P1,
                                     .name = bytes_of_text(name), .data = bytes_of(value, size)};
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

/* Attributes wait for the save with the data; names and values of all of them have one bound. */
static void test_room_for_unsaved_xattrs(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    uint64_t before = writes(mount);
    assert_int_equal(set_xattr(mount, &file, "user.a", 1000), 0);
    assert_int_equal(set_xattr(mount, &file, "user.b", XATTR_SIZE_MAX - 1000 - 11), -ENOSPC);
    assert_int_equal(set_xattr(mount, &file, "user.b", XATTR_SIZE_MAX - 1000 - 12), 0);
    assert_int_equal(set_xattr(mount, &file, "user.a", 1000), 0);       /* in its own place */
    assert_int_equal(writes(mount), before);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "new");
}

static int list_xattrs(struct sim_mount *mount, uint64_t node)
{
    struct kernel_request request = {.kind = KERNEL_LISTXATTR, .node = node, .pid = P2, .size = XATTR_LIST_SIZE_MAX};
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

/* No attribute is taken that would make the list of names too long to be read, before and after the save. */
static void test_room_for_xattr_names(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    char name[NAME_SIZE_MAX + 1];
    int fitting = XATTR_LIST_SIZE_MAX / (int)sizeof(name);
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_CREAT, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "text"), 0);
    for (int i = 0; i <= fitting; i++) {
        snprintf(name, sizeof(name), "user.%0250d", i);
        assert_int_equal(set_xattr(mount, &file, name, 0), i < fitting ? 0 : -ENOSPC);
    }
    assert_int_equal(sim_close(mount, &file), 0);
    assert_int_equal(set_xattr(mount, &file, name, 0), -ENOSPC);
    assert_int_equal(set_xattr(mount, &file, "user.a", 0), -ENOSPC);
    assert_int_equal(list_xattrs(mount, file.node), 0);
    assert_int_equal(mount->data.size, XATTR_LIST_SIZE_MAX);
    snprintf(name, sizeof(name), "user.%0250d", 0);
    assert_int_equal(set_xattr(mount, &file, name, 1), 0);              /* that one is in the list */
}

static void test_in_place_writes_and_other_hosts(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "0123456789");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 2, "xx"), 0);
    kv_direct_other_put(&mount->direct, "/f", "abcdefghij");
    assert_int_equal(sim_flush(mount, &file, P1), -ESTALE);
    sim_release(mount, &file);
    sim_mount_settle(mount);
    assert_value(mount, "/f", "abcdefghij");
    assert_int_equal(conflicts_count(mount->fs), 1);
    const struct conflict *conflict = conflicts_get(mount->fs, 0);
    assert_bytes_equal(blob_bytes(conflict->content), bytes_of_text("01xx456789"));
    assert_bytes_equal(conflict->key, bytes_of_text("/f"));
    assert_ptr_equal(conflicts_find(mount->fs, conflict->number), conflict);
    assert_null(conflicts_find(mount->fs, conflict->number + 1));
}

/* The newest conflict's name after its time, once an update of that file in place was refused. */
static const char *refuse_update(struct sim_mount *mount, const char *name)
{
    struct sim_file file;
    char key[NAME_SIZE_MAX + 2];
    snprintf(key, sizeof(key), "/%s", name);
    kv_direct_other_put(&mount->direct, key, "0");
    assert_int_equal(sim_open_path(mount, name, O_RDWR, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "x"), 0);
    kv_direct_other_put(&mount->direct, key, "1");
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    sim_mount_settle(mount);
    return strchr(conflicts_get(mount->fs, conflicts_count(mount->fs) - 1)->name, 'Z');
}

static void test_names_of_conflicts(void **state)
{
    struct sim_mount *mount = *state;
    char name[NAME_SIZE_MAX + 1];
    memset(name, 'n', NAME_SIZE_MAX);
    name[NAME_SIZE_MAX] = '\0';
    assert_string_equal(refuse_update(mount, "a\tb"), "Z-1-a?b");
    assert_memory_equal(refuse_update(mount, name), "Z-2-nnn", 7);
    assert_int_equal(strlen(conflicts_get(mount->fs, 1)->name), NAME_SIZE_MAX);
}

static uint64_t look_below(struct sim_mount *mount, uint64_t parent, const char *name)
{
    uint64_t node = 0;
    assert_int_equal(sim_lookup(mount, parent, name, &node), 0);
    return node;
}

static void lose_writes(struct sim_mount *mount, int round)
{
    struct sim_file file;
    kv_direct_other_put(&mount->direct, "/f", "0123456789");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 2, round ? "yy" : "xx"), 0);
    kv_direct_other_put(&mount->direct, "/f", "theirs");
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    sim_mount_settle(mount);
}

/* What was lost is read again by its owner until newer ones need the room; to others it is not there. */
static void test_conflicts_are_files(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file lost;
    lose_writes(mount, 0);
    const struct conflict *conflict = conflicts_get(mount->fs, 0);
    uint64_t folder = look_below(mount, look_below(mount, NODE_ROOT, ".fs"), "conflicts");
    uint64_t node = look_below(mount, folder, conflict->name);
    assert_int_equal(sim_open(mount, node, O_RDONLY, P1, &lost), 0);
    assert_reads(mount, &lost, "01xx456789");
    assert_int_equal(sim_getattr(mount, node, P1), 0);
    assert_int_equal(mount->attr.st_size, 10);
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0400);
    struct kernel_request other = {.kind = KERNEL_LOOKUP, .node = folder, .pid = P2, .uid = 1001,
                                   .name = bytes_of_text(conflict->name)};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &other)), -ENOENT);
    for (int i = 0; i < CONFLICTS_MAX; i++)
        lose_writes(mount, 1);
    assert_reads(mount, &lost, "01xx456789");
    sim_release(mount, &lost);
    sim_mount_settle(mount);
    assert_int_equal(sim_getattr(mount, node, P1), -ENOENT);
    assert_int_equal(sim_open(mount, node, O_RDONLY, P1, &lost), -ENOENT);
}

static void test_in_place_writes_of_one_mount_merge(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file a, b, c;
    kv_direct_other_put(&mount->direct, "/f", "0123456789");
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &a), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P2, &b), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P3, &c), 0);
    assert_int_equal(sim_write(mount, &a, 0, "a"), 0);
    assert_int_equal(sim_write(mount, &b, 5, "b"), 0);
    assert_reads(mount, &c, "a1234b6789");                      /* as on a local disk */
    assert_value(mount, "/f", "0123456789");
    assert_int_equal(sim_close(mount, &a), 0);
    assert_value(mount, "/f", "a1234b6789");
    assert_int_equal(sim_close(mount, &b), 0);
    assert_int_equal(sim_write(mount, &c, 9, "c"), 0);
    kv_direct_other_put(&mount->direct, "/f", "theirs");        /* one link is not ours */
    assert_int_equal(sim_close(mount, &c), -ESTALE);
    assert_value(mount, "/f", "theirs");
}

/* Who only reads, or closes without a change, publishes nothing of what another program is writing. */
static void test_a_close_publishes_its_own_changes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file writer, other, reader;
    kv_direct_other_put(&mount->direct, "/f", "0123");
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, P3, &reader), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &writer), 0);
    assert_int_equal(sim_write(mount, &writer, 0, "ab"), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P2, &other), 0);
    assert_reads(mount, &other, "ab23");
    assert_int_equal(sim_close(mount, &other), 0);
    assert_value(mount, "/f", "0123");
    assert_reads(mount, &reader, "ab23");
    assert_int_equal(sim_close(mount, &writer), 0);
    assert_value(mount, "/f", "ab23");
    assert_reads(mount, &reader, "ab23");
    assert_int_equal(sim_getattr(mount, reader.node, P3), 0);
    assert_int_equal(mount->attr.st_size, 4);
    sim_release(mount, &reader);
}

/* A rewrite is seen whole, also by programs of its own host; those that have the old version open keep it. */
static void test_a_rewrite_stands_apart(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file writer, before, during, after;
    kv_direct_other_put(&mount->direct, "/f", "old");
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, P2, &before), 0);
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &writer), 0);
    assert_int_equal(sim_write(mount, &writer, 0, "ne"), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, P3, &during), 0);
    assert_reads(mount, &during, "old");
    assert_int_equal(sim_write(mount, &writer, 2, "w"), 0);
    assert_int_equal(sim_close(mount, &writer), 0);
    assert_int_equal(sim_open_path(mount, "f", O_RDONLY, P1, &after), 0);
    assert_reads(mount, &after, "new");
    assert_reads(mount, &before, "old");
    assert_reads(mount, &during, "old");
    sim_release(mount, &before);
    sim_release(mount, &during);
    sim_release(mount, &after);
}

static void test_created_elsewhere_meanwhile(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t node;
    assert_int_equal(sim_open_path(mount, "a", O_WRONLY | O_CREAT | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), 0);
    kv_direct_other_put(&mount->direct, "/a", "theirs");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/a", "mine");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "a", &node), 0);

    assert_int_equal(sim_open_path(mount, "b", O_WRONLY | O_CREAT | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine\n"), 0);
    kv_direct_other_put(&mount->direct, "/b", "theirs\n");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/b", "theirs\nmine\n");

    assert_int_equal(sim_open_path(mount, "c", O_WRONLY | O_CREAT, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), 0);
    kv_direct_other_put(&mount->direct, "/c", "theirs");
    assert_int_equal(sim_close(mount, &file), -ESTALE);
    assert_value(mount, "/c", "theirs");
}

/* Handles of one mount take turns: nothing is refused, whatever the order. */
static void test_saves_of_one_mount_take_turns(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file files[8];
    struct sim_call *calls[8];
    kv_direct_other_put(&mount->direct, "/log", "");
    for (int i = 0; i < 8; i++) {
        assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_APPEND, P1, &files[i]), 0);
        assert_int_equal(sim_write(mount, &files[i], 0, (char[]){(char)('a' + i), '\n', 0}), 0);
    }
    for (int i = 0; i < 8; i++)
        calls[i] = sim_flush_begin(mount, &files[i], P1);
    for (int i = 0; i < 8; i++)
        assert_int_equal(sim_mount_wait(mount, calls[i]), 0);
    assert_value(mount, "/log", "a\nb\nc\nd\ne\nf\ng\nh\n");
    assert_true(writes(mount) <= 8);
    for (int i = 0; i < 8; i++)
        sim_release(mount, &files[i]);
}

/* Another host appends before each of our tries: in the end ours is there too. */
static void test_append_that_loses_often(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    struct buf value = {0};
    kv_direct_other_put(&mount->direct, "/log", "0");
    assert_int_equal(sim_open_path(mount, "log", O_WRONLY | O_APPEND, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), 0);
    struct sim_call *call = sim_flush_begin(mount, &file, P1);
    for (int i = 0; i < 200; i++) {
        char text[32];
        snprintf(text, sizeof(text), "theirs %d ", i);
        if (i % 3 == 0)
            kv_direct_other_put(&mount->direct, "/log", text);
        kv_direct_turn(&mount->direct);
        LIST_FOR_EACH(link, &mount->fs->tree_state->timers)
            container_of(link, struct fs_timer, link)->at_ms = 0;
        fs_on_alarm(mount->fs);
    }
    assert_int_equal(sim_mount_wait(mount, call), 0);
    sim_release(mount, &file);
    assert_true(kv_direct_value(&mount->direct, "/log", &value));
    assert_true(value.size > 4);
    buf_release(&value);
}

/* A file that was made and not saved: all programs of this host see what is written, other hosts nothing. */
static void test_pending_name_and_other_processes(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file, other;
    uint64_t node;
    assert_int_equal(sim_open_path(mount, "f", O_RDWR | O_CREAT, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "half"), 0);
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "f", &node), 0);
    assert_int_equal(sim_open(mount, node, O_RDONLY, P2, &other), 0);
    assert_reads(mount, &other, "half");
    sim_release(mount, &other);
    assert_value(mount, "/f", NULL);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR | O_CREAT, P2, &other), 0);
    assert_int_equal(other.node, file.node);
    assert_int_equal(sim_write(mount, &file, 4, " and half"), 0);
    assert_reads(mount, &other, "half and half");
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "half and half");
    assert_reads(mount, &other, "half and half");
    assert_int_equal(sim_close(mount, &other), 0);
    assert_int_equal(writes(mount), 1);
}

/* The folder of a new name has changed when the call that makes the name returns. */
static void test_folder_of_a_new_name(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    uint64_t folder;
    kv_direct_other_put(&mount->direct, "/d/old", "");
    assert_int_equal(sim_lookup(mount, NODE_ROOT, "d", &folder), 0);
    assert_int_equal(sim_getattr(mount, folder, P1), 0);
    kv_time before = layout_time(mount->attr.st_mtim);
    assert_int_equal(sim_create_below(mount, folder, "new", O_WRONLY | O_CREAT, 0644, P1, &file), 0);
    assert_value(mount, "/d/new", NULL);
    assert_int_equal(sim_getattr(mount, folder, P1), 0);
    assert_true(layout_time(mount->attr.st_mtim) > before);
    assert_int_equal(sim_close(mount, &file), 0);
}

/* A pause of its writer publishes a new file, again and again: (echo start; sleep 2; echo end) > job.log */
static void test_new_file_is_seen_after_a_pause(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_open_path(mount, "job.log", O_WRONLY | O_CREAT | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "start\n"), 0);
    assert_value(mount, "/job.log", NULL);
    sim_mount_expire_timers(mount);
    assert_value(mount, "/job.log", "start\n");
    assert_int_equal(sim_write(mount, &file, 6, "end\n"), 0);
    sim_mount_expire_timers(mount);
    assert_value(mount, "/job.log", "start\nend\n");
    assert_int_equal(sim_close(mount, &file), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_MOUNT(test_shell_redirection),
        WITH_MOUNT(test_new_file_is_one_commit),
        WITH_MOUNT(test_forked_child),
        WITH_MOUNT(test_opener_hands_over),
        WITH_MOUNT(test_ftruncate_is_saved_by_the_first_close),
        WITH_MOUNT(test_a_rewrite_stays_one_if_o_append_is_set),
        WITH_MOUNT(test_bare_truncate),
        WITH_MOUNT(test_release_is_awaited),
        WITH_MOUNT(test_sync_and_append),
        WITH_MOUNT(test_empty_file_is_saved_at_close_beside_a_reader),
        WITH_MOUNT(test_exclusive_create_is_committed_first),
        WITH_MOUNT(test_attributes_are_saved_with_the_content),
        WITH_MOUNT(test_written_after_utimens),
        WITH_MOUNT(test_attributes_from_elsewhere),
        WITH_MOUNT(test_truncate_without_a_handle),
        WITH_MOUNT(test_too_big),
        WITH_MOUNT(test_appends_do_not_put_off_the_save),
        WITH_MOUNT(test_first_append_to_a_new_file_does_not_wait_for_a_pause),
        WITH_MOUNT(test_appends_of_all_hosts_stay),
        WITH_MOUNT(test_append_goes_on),
        WITH_MOUNT(test_append_with_a_lost_answer),
        WITH_MOUNT(test_last_close_wins_whole),
        WITH_MOUNT(test_a_late_save_looks_again),
        WITH_MOUNT(test_room_for_unsaved_xattrs),
        WITH_MOUNT(test_room_for_xattr_names),
        WITH_MOUNT(test_in_place_writes_and_other_hosts),
        WITH_MOUNT(test_names_of_conflicts),
        WITH_MOUNT(test_conflicts_are_files),
        WITH_MOUNT(test_in_place_writes_of_one_mount_merge),
        WITH_MOUNT(test_a_close_publishes_its_own_changes),
        WITH_MOUNT(test_a_rewrite_stands_apart),
        WITH_MOUNT(test_new_file_is_seen_after_a_pause),
        WITH_MOUNT(test_folder_of_a_new_name),
        WITH_MOUNT(test_created_elsewhere_meanwhile),
        WITH_MOUNT(test_saves_of_one_mount_take_turns),
        WITH_MOUNT(test_append_that_loses_often),
        WITH_MOUNT(test_pending_name_and_other_processes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
