/* Permissions that another host changes between the kernel's own check and the request. A
 * refused call first gets ESTALE, so that the kernel resolves the path again and checks the
 * newest attributes. The tests repeat the call themselves. Until the thread has opened
 * something, it gets no second ESTALE, but the real error. The sim_* calls come from USER. */
#include "tests/unit/fs/op_file_fixture.h"

#include "fs/open/permits.h"
#include "fs/tree/access.h"

#define USER 1000
#define GUEST 2000

/* ---- requests of a user, and changes by another host ---- */

static int ask_as(struct sim_mount *mount, uid_t uid, struct kernel_request request)
{
    request.pid = P1;
    request.uid = request.gid = uid;
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

static int name_as(struct sim_mount *mount, uid_t uid, enum kernel_kind kind, uint64_t parent,
                   const char *name)
{
    return ask_as(mount, uid,
                  (struct kernel_request){.kind = kind,
                                          .node = parent,
                                          .name = bytes_of_text(name),
                                          .mode = 0755,
                                          .data = bytes_of_text("target")});
}

static int rename_as(struct sim_mount *mount, uid_t uid, uint64_t from, const char *name,
                     uint64_t to, const char *new_name)
{
    return ask_as(mount, uid,
                  (struct kernel_request){.kind = KERNEL_RENAME,
                                          .node = from,
                                          .new_parent = to,
                                          .name = bytes_of_text(name),
                                          .new_name = bytes_of_text(new_name)});
}

static int open_as(struct sim_mount *mount, uid_t uid, uint64_t node, int flags)
{
    struct kernel_request request = {
        .kind = KERNEL_OPEN, .node = node, .flags = flags, .pid = P1, .uid = uid, .gid = uid};
    struct sim_call *call = sim_mount_send(mount, &request);
    sim_mount_settle(mount);
    struct sim_file file = {node, call->answer.open.handle, flags, P1};
    int result = sim_mount_wait(mount, call);
    if (result == 0)
        sim_release(mount, &file);
    sim_mount_settle(mount);
    return result;
}

static int set_as(struct sim_mount *mount, uid_t uid, uint64_t node, unsigned set, struct stat attr)
{
    return ask_as(
        mount, uid,
        (struct kernel_request){.kind = KERNEL_SETATTR, .node = node, .set = set, .attr = attr});
}

static uint64_t found(struct sim_mount *mount, uint64_t parent, const char *name)
{
    uint64_t node;
    assert_int_equal(sim_lookup(mount, parent, name, &node), 0);
    return node;
}

/* Lets another host write the record of key, and its value unless that is NULL. meta.for_create
 * is the create revision of the file that the record belongs to; 0: the file is created now. */
static kv_rev other_writes(struct sim_mount *mount, const char *key, const char *value,
                           struct meta meta)
{
    struct buf record_key = {0}, record = {0};
    (meta.type == META_DIRECTORY ? meta_directory_key : meta_key)(&record_key, bytes_of_text(key));
    meta_encode(&meta, &record);
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT, .put = {.key = buf_bytes(&record_key), .value = buf_bytes(&record)}},
        {.kind = KV_OP_PUT,
         .put = {.key = bytes_of_text(key), .value = bytes_of_text(value ? value : "")}}};
    kv_rev revision = kv_direct_other_txn(
        &mount->direct, &(struct kv_txn){.success = ops, .success_count = value ? 2 : 1});
    buf_release(&record_key);
    buf_release(&record);
    return revision;
}

static struct meta owned(enum meta_type type, uid_t uid, mode_t mode, kv_rev created)
{
    return (struct meta){.type = type,
                         .has_mode = true,
                         .mode = mode,
                         .has_owner = true,
                         .uid = uid,
                         .gid = uid,
                         .for_create = created};
}

/* A new file, in the place of an older one. */
static kv_rev other_makes(struct sim_mount *mount, const char *key, const char *value, uid_t uid,
                          mode_t mode)
{
    kv_direct_other_delete(&mount->direct, key);
    return other_writes(mount, key, value, owned(META_FILE, uid, mode, 0));
}

static void other_changes(struct sim_mount *mount, const char *key, kv_rev created, uid_t uid,
                          mode_t mode)
{
    other_writes(mount, key, NULL, owned(META_FILE, uid, mode, created));
}

static void other_folder(struct sim_mount *mount, const char *key, uid_t uid, mode_t mode)
{
    other_writes(mount, key, NULL, owned(META_DIRECTORY, uid, mode, 0));
}

/* ---- the rules ---- */

static void test_rules(void **state)
{
    (void)state;
    const struct caller user = {USER, USER, 0}, guest = {GUEST, GUEST, 0},
                        member = {GUEST, USER, 0}, root = {0, 0, 0};
    struct stat file = {.st_mode = S_IFREG | 0640, .st_uid = USER, .st_gid = USER};
    assert_true(access_permits(&user, &file, BYTES_EMPTY, R_OK | W_OK));
    assert_true(access_permits(&member, &file, BYTES_EMPTY, R_OK));
    assert_false(access_permits(&member, &file, BYTES_EMPTY, W_OK));
    assert_false(access_permits(&guest, &file, BYTES_EMPTY, R_OK));
    assert_true(access_permits(&root, &file, BYTES_EMPTY, R_OK | W_OK));
    assert_false(access_permits(&root, &file, BYTES_EMPTY, X_OK));
    file.st_mode = S_IFREG | 0047; /* the first class that fits is the one that counts */
    assert_false(access_permits(&user, &file, BYTES_EMPTY, R_OK));
    assert_false(access_permits(&member, &file, BYTES_EMPTY, W_OK));
    assert_true(access_permits(&guest, &file, BYTES_EMPTY, R_OK | W_OK | X_OK));

    struct stat sticky = {.st_mode = S_IFDIR | 01777}, open = {.st_mode = S_IFDIR | 0777};
    assert_true(access_may_remove(&user, &sticky, &file));
    assert_false(access_may_remove(&guest, &sticky, &file));
    assert_true(access_may_remove(&guest, &open, &file));
    assert_true(access_may_remove(&root, &sticky, &file));
}

static void test_rules_of_changes(void **state)
{
    (void)state;
    const struct caller user = {USER, USER, 0}, guest = {GUEST, GUEST, 0}, root = {0, 0, 0};
    struct stat file = {.st_mode = S_IFREG | 06755, .st_uid = USER, .st_gid = GUEST};
    struct access_change change = {.sets_mode = true, .mode = 02755};
    assert_int_equal(access_change(&guest, &file, &change), 0); /* a write clears such bits */
    change.mode = 0700;
    assert_int_equal(access_change(&guest, &file, &change), EPERM);
    change.mode = 06711;
    assert_int_equal(access_change(&user, &file, &change), 0);
    assert_int_equal(change.mode, 04711); /* set-gid of a group that is not the caller's */

    change = (struct access_change){.sets_uid = true, .uid = GUEST};
    assert_int_equal(access_change(&user, &file, &change), EPERM);
    assert_int_equal(access_change(&root, &file, &change), 0);
    assert_true(change.sets_mode);
    assert_int_equal(change.mode, 0755);
    change = (struct access_change){.sets_gid = true, .gid = USER};
    assert_int_equal(access_change(&user, &file, &change), 0);
    change.gid = 3;
    assert_int_equal(access_change(&user, &file, &change), EPERM);

    change = (struct access_change){.sets_times = true};
    assert_int_equal(access_change(&guest, &file, &change), EPERM);
    change = (struct access_change){.touches = true};
    assert_int_equal(access_change(&guest, &file, &change), EACCES);
    file.st_mode = S_IFREG | 0666;
    assert_int_equal(access_change(&guest, &file, &change), 0);
}

/* ---- open files ---- */

static void test_open_of_a_file_that_was_closed(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev created = other_makes(mount, "/f", "open", USER, 0644);
    uint64_t node = found(mount, NODE_ROOT, "f");
    other_changes(mount, "/f", created, 0, 0600);
    assert_int_equal(open_as(mount, USER, node, O_RDONLY), -ESTALE);
    assert_int_equal(open_as(mount, USER, node, O_RDONLY), -EACCES);
    /* A lookup by someone else refreshes the node, but the kernel checked our open before that. */
    found(mount, NODE_ROOT, "f");
    assert_int_equal(open_as(mount, USER, node, O_RDONLY), -EACCES);
    assert_int_equal(open_as(mount, 0, node, O_RDWR), 0);
    assert_int_equal(open_as(mount, USER, node, O_RDONLY), -ESTALE);
}

static void test_create_finds_a_file_of_another(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    other_makes(mount, "/f", "mine", USER, 0644);
    found(mount, NODE_ROOT, "f");
    other_makes(mount, "/f", "secret", 0, 0600);
    assert_int_equal(sim_create(mount, "f", O_RDWR | O_CREAT, 0644, P1, &file), -ESTALE);
    assert_int_equal(sim_create(mount, "f", O_RDWR | O_CREAT, 0644, P1, &file), -EACCES);
    assert_value(mount, "/f", "secret");
}

static void test_folder_that_was_closed(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    const enum kernel_kind makers[] = {KERNEL_MKDIR, KERNEL_SYMLINK, KERNEL_MKNOD};
    other_folder(mount, "/d", USER, 0777);
    other_makes(mount, "/d/f", "1", USER, 0644);
    uint64_t d = found(mount, NODE_ROOT, "d");
    found(mount, d, "f");
    assert_int_equal(name_as(mount, GUEST, KERNEL_MKDIR, d, "before"), 0);
    other_folder(mount, "/d", USER, 0755);
    assert_int_equal(name_as(mount, GUEST, KERNEL_MKDIR, d, "new"), -ESTALE);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(name_as(mount, GUEST, makers[i], d, "new"), -EACCES);
    assert_int_equal(name_as(mount, GUEST, KERNEL_UNLINK, d, "f"), -EACCES);
    assert_int_equal(name_as(mount, GUEST, KERNEL_RMDIR, d, "before"), -EACCES);
    assert_int_equal(rename_as(mount, GUEST, d, "f", NODE_ROOT, "f"), -EACCES);
    assert_int_equal(name_as(mount, USER, KERNEL_MKDIR, d, "new"), 0);
    other_folder(mount, "/d", 0, 0755);
    assert_int_equal(sim_create_below(mount, d, "late", O_WRONLY | O_CREAT, 0644, P1, &file),
                     -EACCES);
    assert_value(mount, "/d/f", "1");
}

/* ---- a name that two hosts make at once ---- */

static void test_pending_name_of_another(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_create(mount, "f", O_RDWR | O_CREAT, 0644, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "mine"), 0);
    other_makes(mount, "/f", "secret", 0, 0600);
    assert_int_equal(sim_fsync(mount, &file), -EACCES);
    assert_reads(mount, &file, "mine");
    found(mount, NODE_ROOT, "f"); /* this host shows the file that has the name */
    assert_int_equal(mount->attr.st_uid, 0);
    sim_close(mount, &file);
    assert_value(mount, "/f", "secret");
    assert_int_equal(conflicts_count(mount->fs), 1);
}

/* The name is to be there for a second program, and the maker has written nothing yet. */
static void test_pending_name_is_not_read(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_create(mount, "f", O_RDWR | O_CREAT, 0644, P1, &file), 0);
    other_makes(mount, "/f", "secret", 0, 0600);
    assert_int_equal(name_as(mount, USER, KERNEL_MKDIR, NODE_ROOT, "f"), -EEXIST);
    assert_reads(mount, &file, "");
    sim_close(mount, &file);
    assert_value(mount, "/f", "secret");
}

static void test_pending_name_that_may_be_shared(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    assert_int_equal(sim_create(mount, "log", O_WRONLY | O_CREAT | O_APPEND, 0644, P1, &file), 0);
    other_makes(mount, "/log", "theirs\n", GUEST, 0666);
    assert_int_equal(sim_write(mount, &file, 0, "mine\n"), 0);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/log", "theirs\nmine\n");
}

/* ---- sticky folders ---- */

static void test_sticky_folder(void **state)
{
    struct sim_mount *mount = *state;
    other_folder(mount, "/tmp", 0, 01777);
    kv_rev created = other_makes(mount, "/tmp/f", "mine", USER, 0644);
    other_makes(mount, "/tmp/mine", "mine", USER, 0644);
    uint64_t tmp = found(mount, NODE_ROOT, "tmp");
    found(mount, tmp, "f");
    found(mount, tmp, "mine");
    other_changes(mount, "/tmp/f", created, 0, 0644); /* chown alone */
    assert_int_equal(name_as(mount, USER, KERNEL_UNLINK, tmp, "f"), -ESTALE);
    assert_int_equal(name_as(mount, USER, KERNEL_UNLINK, tmp, "f"), -EPERM);
    other_makes(mount, "/tmp/f", "root's", 0, 0666); /* another file */
    assert_int_equal(name_as(mount, USER, KERNEL_UNLINK, tmp, "f"), -EPERM);
    assert_int_equal(rename_as(mount, USER, tmp, "f", tmp, "g"), -EPERM);
    assert_int_equal(rename_as(mount, USER, tmp, "mine", tmp, "f"), -EPERM);
    assert_value(mount, "/tmp/f", "root's");
    assert_int_equal(rename_as(mount, USER, tmp, "mine", tmp, "other"), 0);
    assert_int_equal(name_as(mount, USER, KERNEL_UNLINK, tmp, "other"), 0);
    assert_int_equal(name_as(mount, 0, KERNEL_UNLINK, tmp, "f"), 0);
}

/* ---- attributes ---- */

static void test_former_owner(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev created = other_makes(mount, "/f", "x", USER, 0755);
    uint64_t node = found(mount, NODE_ROOT, "f");
    other_changes(mount, "/f", created, 0, 0755);
    const struct stat attr = {.st_mode = 04755, .st_gid = USER, .st_mtim = {5, 0}};
    assert_int_equal(set_as(mount, USER, node, KERNEL_SET_MODE, attr), -EPERM);
    assert_int_equal(set_as(mount, USER, node, KERNEL_SET_GID, attr), -EPERM);
    assert_int_equal(set_as(mount, USER, node, KERNEL_SET_MTIME, attr), -EPERM);
    assert_int_equal(set_as(mount, USER, node, KERNEL_SET_MTIME_NOW, attr), -EACCES);
    found(mount, NODE_ROOT, "f");
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0755);
    assert_int_equal(mount->attr.st_uid, 0);
    assert_int_equal(set_as(mount, 0, node, KERNEL_SET_MODE, attr), 0);
}

/* A program that has unsaved data sets the mode, which is saved with them. */
static void test_former_owner_with_unsaved_data(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    const struct stat attr = {.st_mode = 04755};
    kv_rev created = other_makes(mount, "/f", "x", USER, 0755);
    assert_int_equal(sim_open_path(mount, "f", O_RDWR, P1, &file), 0);
    assert_int_equal(sim_write(mount, &file, 0, "y"), 0);
    assert_int_equal(set_as(mount, USER, file.node, KERNEL_SET_MODE, attr), 0);
    other_changes(mount, "/f", created, 0, 0700);
    assert_int_equal(sim_close(mount, &file), 0);
    assert_value(mount, "/f", "y");
    found(mount, NODE_ROOT, "f");
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0700);
    assert_int_equal(mount->attr.st_uid, 0);
}

/* The first chmod gets ESTALE. If the file is replaced again before the retry, the chmod
 * succeeds as if it had come first, and the new file keeps its mode. */
static void test_change_of_a_file_that_was_replaced(void **state)
{
    struct sim_mount *mount = *state;
    const struct stat attr = {.st_mode = 0600};
    other_makes(mount, "/f", "1", USER, 0644);
    uint64_t node = found(mount, NODE_ROOT, "f");
    other_makes(mount, "/f", "2", USER, 0644);
    assert_int_equal(set_as(mount, USER, node, KERNEL_SET_MODE, attr), -ESTALE);
    node = found(mount, NODE_ROOT, "f");
    other_makes(mount, "/f", "3", USER, 0644);
    assert_int_equal(set_as(mount, USER, node, KERNEL_SET_MODE, attr), 0);
    found(mount, NODE_ROOT, "f");
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0644);
}

/* ---- changes that cross staged permissions (fs/open/crossing.h) ---- */

/* Makes /f with mode, and lets USER write to it. Returns its create revision. */
static kv_rev begin_writing(struct sim_mount *mount, mode_t mode, int flags, struct sim_file *ret)
{
    kv_rev created = other_makes(mount, "/f", "x", USER, mode);
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | flags, P1, ret), 0);
    assert_int_equal(sim_write(mount, ret, 0, "y"), 0);
    return created;
}

/* The writer is P1, so the chmod of P2 is committed at once. */
static void chmod_by(struct sim_mount *mount, pid_t pid, uid_t uid, const struct sim_file *file,
                     mode_t mode)
{
    struct kernel_request request = {.kind = KERNEL_SETATTR,
                                     .node = file->node,
                                     .pid = pid,
                                     .uid = uid,
                                     .gid = uid,
                                     .set = KERNEL_SET_MODE,
                                     .attr.st_mode = mode};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &request)), 0);
}

static mode_t mode_after_close(struct sim_mount *mount, struct sim_file *file)
{
    assert_int_equal(sim_close(mount, file), 0);
    assert_value(mount, "/f", "y");
    found(mount, NODE_ROOT, "f");
    return mount->attr.st_mode & 07777;
}

static void test_later_chmod_of_this_host_stands(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    begin_writing(mount, 02775, O_TRUNC, &file);
    chmod_by(mount, P2, 0, &file, 0640);
    assert_int_equal(mode_after_close(mount, &file), 0640);

    begin_writing(mount, 0644, 0, &file);
    chmod_by(mount, P1, USER, &file, 0600);
    chmod_by(mount, P2, 0, &file, 04755);
    assert_int_equal(mode_after_close(mount, &file), 04755);

    /* chmod u+x does not see the mode of a private rewrite. */
    begin_writing(mount, 0644, O_TRUNC, &file);
    chmod_by(mount, P1, USER, &file, 0600);
    chmod_by(mount, P2, 0, &file, 0744);
    assert_int_equal(mode_after_close(mount, &file), 0700);

    /* chmod o-rx copies a bit that the private write has cleared. */
    begin_writing(mount, 04755, O_TRUNC, &file);
    chmod_by(mount, P2, 0, &file, 04750);
    assert_int_equal(mode_after_close(mount, &file), 0750);
}

static void test_chmod_of_another_host(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    kv_rev created = begin_writing(mount, 0644, 0, &file);
    chmod_by(mount, P1, USER, &file, 0666);
    other_changes(mount, "/f", created, USER, 0750);
    assert_int_equal(mode_after_close(mount, &file), 0640);

    created = begin_writing(mount, 0644, 0, &file);
    other_changes(mount, "/f", created, USER, 0600);
    sim_mount_settle(mount);
    chmod_by(mount, P1, USER, &file, 0755);
    assert_int_equal(mode_after_close(mount, &file), 0755);

    created = begin_writing(mount, 0755, O_TRUNC, &file);
    other_changes(mount, "/f", created, 0, 04755);
    assert_int_equal(mode_after_close(mount, &file), 0755);
}

static void test_owner_cannot_open_a_file_that_is_being_taken(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    begin_writing(mount, 0644, O_TRUNC, &file);
    assert_int_equal(set_as(mount, 0, file.node, KERNEL_SET_UID, (struct stat){.st_uid = 0}), 0);
    chmod_by(mount, P2, 0, &file, 0700);
    chmod_by(mount, P2, USER, &file, 04777);
    assert_int_equal(mode_after_close(mount, &file), 0700);
    assert_int_equal(mount->attr.st_uid, 0);
}

static void test_own_save_does_not_cross(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file;
    begin_writing(mount, 0644, 0, &file);
    chmod_by(mount, P1, USER, &file, 0600);
    struct kernel_request fsync = {.kind = KERNEL_FSYNC,
                                   .node = file.node,
                                   .pid = P1,
                                   .has_handle = true,
                                   .handle = file.handle};
    mount->direct.hold_writes = true;
    struct sim_call *call = sim_mount_send(mount, &fsync);
    chmod_by(mount, P1, USER, &file, 0755);
    assert_false(call->answered);
    mount->direct.hold_writes = false;
    assert_int_equal(sim_mount_wait(mount, call), 0);
    assert_int_equal(mode_after_close(mount, &file), 0755);
}

static void test_chmod_outlasts_a_replaced_truncation(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file idle, writer;
    other_makes(mount, "/f", "x", USER, 0644);
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P1, &idle), 0);
    assert_int_equal(sim_open_path(mount, "f", O_WRONLY | O_TRUNC, P2, &writer), 0);
    assert_int_equal(sim_write(mount, &writer, 0, "y"), 0);
    chmod_by(mount, P1, USER, &idle, 0600);
    assert_int_equal(sim_close(mount, &writer), 0);
    assert_int_equal(mode_after_close(mount, &idle), 0600);
}

static void test_what_an_open_needs(void **state)
{
    (void)state;
    assert_int_equal(permits_mask(O_RDONLY), R_OK);
    assert_int_equal(permits_mask(O_WRONLY), W_OK);
    assert_int_equal(permits_mask(O_RDWR), R_OK | W_OK);
    assert_int_equal(permits_mask(O_RDONLY | O_TRUNC), R_OK | W_OK);
}

/* ---- the directory that a walk begins at, on a distant member (fs/tree/barrier.h) ---- */

static void test_recent_barriers(void **state)
{
    (void)state;
    struct barriers barriers = {0};
    const int64_t end = NS_PER_S;
    barriers_note(&barriers, P1, end - BARRIER_MOMENT_NS + 1, end);
    assert_false(barriers_has_recent(&barriers, P1, end));
    barriers_note(&barriers, 0, 0, end);
    assert_false(barriers_has_recent(&barriers, 0, end));
    barriers_note(&barriers, P1, 0, end);
    assert_true(barriers_has_recent(&barriers, P1, end + BARRIER_MOMENT_NS));
    assert_false(barriers_has_recent(&barriers, P1, end + BARRIER_MOMENT_NS + 1));
    assert_false(barriers_has_recent(&barriers, P1 + BARRIER_THREADS, end));
}

/* Sends GUEST's GETATTR right after a slow barrier. Returns true if it waits for another one.
 * The slow one ends an hour from now, to stay recent however long the test takes. */
static bool getattr_waits(struct sim_mount *mount, uint64_t node)
{
    struct kernel_request request = {
        .kind = KERNEL_GETATTR, .node = node, .pid = P1, .uid = GUEST, .gid = GUEST};
    barriers_note(&mount->fs->barriers, P1, 0, fs_now_ns() + 3600 * NS_PER_S);
    mount->direct.hold_reads = true;
    struct sim_call *call = sim_mount_send(mount, &request);
    sim_mount_settle(mount);
    bool waits = !call->answered;
    mount->direct.hold_reads = false;
    assert_int_equal(sim_mount_wait(mount, call), 0);
    return waits;
}

static void test_walk_after_a_slow_barrier(void **state)
{
    struct sim_mount *mount = *state;
    mount->direct.status.alone = false;
    other_folder(mount, "/d", USER, 0755);
    other_makes(mount, "/d/f", "1", USER, 0644);
    uint64_t folder = found(mount, NODE_ROOT, "d");
    assert_true(getattr_waits(mount, found(mount, folder, "f")));
    assert_true(getattr_waits(mount, NODE_ROOT)); /* its first one */
    assert_false(getattr_waits(mount, NODE_ROOT));
    assert_false(getattr_waits(mount, folder));

    struct kernel_request lookup = {
        .kind = KERNEL_LOOKUP, .node = folder, .name = BYTES_LITERAL("new"), .pid = P1};
    mount->direct.hold_reads = true;
    struct sim_call *call = sim_mount_send(mount, &lookup);
    sim_mount_settle(mount);
    assert_false(call->answered);
    other_makes(mount, "/d/new", "2", USER, 0644);
    mount->direct.hold_reads = false;
    assert_int_equal(sim_mount_wait(mount, call), 0);

    assert_false(getattr_waits(mount, folder));
    other_folder(mount, "/d", USER, 0700); /* it arrives with the barrier of the LOOKUP */
    assert_int_equal(name_as(mount, GUEST, KERNEL_LOOKUP, folder, "f"), -ESTALE);
    assert_int_equal(name_as(mount, GUEST, KERNEL_LOOKUP, folder, "f"), -EACCES);
    assert_int_equal(name_as(mount, USER, KERNEL_LOOKUP, folder, "f"), 0);
    assert_true(getattr_waits(mount, folder));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rules),
        cmocka_unit_test(test_rules_of_changes),
        cmocka_unit_test(test_what_an_open_needs),
        cmocka_unit_test(test_recent_barriers),
        WITH_MOUNT(test_walk_after_a_slow_barrier),
        WITH_MOUNT(test_open_of_a_file_that_was_closed),
        WITH_MOUNT(test_create_finds_a_file_of_another),
        WITH_MOUNT(test_folder_that_was_closed),
        WITH_MOUNT(test_pending_name_of_another),
        WITH_MOUNT(test_pending_name_is_not_read),
        WITH_MOUNT(test_pending_name_that_may_be_shared),
        WITH_MOUNT(test_sticky_folder),
        WITH_MOUNT(test_former_owner),
        WITH_MOUNT(test_former_owner_with_unsaved_data),
        WITH_MOUNT(test_change_of_a_file_that_was_replaced),
        WITH_MOUNT(test_later_chmod_of_this_host_stands),
        WITH_MOUNT(test_chmod_of_another_host),
        WITH_MOUNT(test_owner_cannot_open_a_file_that_is_being_taken),
        WITH_MOUNT(test_own_save_does_not_cross),
        WITH_MOUNT(test_chmod_outlasts_a_replaced_truncation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
