/* Permissions in .snapshot (fs/special/past_access.h): a file shows its old mode, but its
 * current permissions apply as well. The files belong to user and group 1000. Each caller has
 * its uid as its group, and a file is "closed" when a chmod takes access away. */
#include "tests/unit/fs/op_file_fixture.h"

#define OWNER 1000
#define OTHER 2000

static int ask(struct sim_mount *mount, enum kernel_kind kind, uint64_t node, const char *name,
               uid_t uid, pid_t pid)
{
    struct kernel_request request = {.kind = kind,
                                     .node = node,
                                     .name = bytes_of_text(name),
                                     .uid = uid,
                                     .gid = uid,
                                     .pid = pid,
                                     .size = 100};
    return sim_mount_wait(mount, sim_mount_send(mount, &request));
}

/* OPEN by uid, and RELEASE. */
static int opens(struct sim_mount *mount, uint64_t node, uid_t uid, pid_t pid)
{
    struct kernel_request request = {
        .kind = KERNEL_OPEN, .node = node, .uid = uid, .gid = uid, .pid = pid};
    struct sim_call *call = sim_mount_send(mount, &request);
    while (!call->answered)
        kv_direct_turn(&mount->direct);
    struct sim_file file = {node, call->answer.open.handle, O_RDONLY, pid};
    int result = sim_mount_wait(mount, call);
    if (result == 0)
        sim_release(mount, &file);
    sim_mount_settle(mount);
    return result;
}

static uint64_t found(struct sim_mount *mount, uint64_t parent, const char *name)
{
    uint64_t node;
    assert_int_equal(sim_lookup(mount, parent, name, &node), 0);
    return node;
}

static void change_mode(struct sim_mount *mount, uint64_t parent, const char *name, mode_t mode)
{
    struct stat attr = {.st_mode = mode};
    assert_int_equal(
        sim_setattr(mount, found(mount, parent, name), NULL, KERNEL_SET_MODE, &attr, P1), 0);
}

/* As chown and chmod of the root user. */
static void change_owner(struct sim_mount *mount, const char *name, uid_t uid, gid_t gid,
                         mode_t mode)
{
    struct kernel_request request = {.kind = KERNEL_SETATTR,
                                     .node = found(mount, NODE_ROOT, name),
                                     .pid = P1,
                                     .set = KERNEL_SET_UID | KERNEL_SET_GID,
                                     .attr = {.st_uid = uid, .st_gid = gid, .st_mode = mode}};
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &request)), 0);
    request.set = KERNEL_SET_MODE;
    assert_int_equal(sim_mount_wait(mount, sim_mount_send(mount, &request)), 0);
}

static uint64_t past_of(struct sim_mount *mount, uint64_t directory, kv_rev revision)
{
    char name[24];
    snprintf(name, sizeof(name), "%lld", (long long)revision);
    return found(mount, found(mount, directory, ".snapshot"), name);
}

static void test_a_file_that_was_closed(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev then = kv_direct_other_put(&mount->direct, "/f", "1");
    uint64_t f = found(mount, past_of(mount, NODE_ROOT, then), "f");
    assert_int_equal(opens(mount, f, OTHER, P1), 0);
    change_mode(mount, NODE_ROOT, "f", 0600);
    assert_int_equal(sim_getattr(mount, f, P1), 0);
    assert_int_equal(mount->attr.st_mode, S_IFREG | 0644);
    assert_int_equal(opens(mount, f, OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_GETXATTR, f, "user.x", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_GETXATTR, f, "user.x", OWNER, P1), -ENODATA);
    assert_int_equal(opens(mount, f, OWNER, P1), 0);
    assert_int_equal(opens(mount, f, 0, P1), 0);
    change_mode(mount, NODE_ROOT, "f", 0000);
    assert_int_equal(opens(mount, f, OWNER, P1), -EACCES);
    change_mode(mount, NODE_ROOT, "f", 0644);
    assert_int_equal(opens(mount, f, OTHER, P1), 0);
}

static void test_groups(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev then = kv_direct_other_put(&mount->direct, "/f", "1");
    uint64_t f = found(mount, past_of(mount, NODE_ROOT, then), "f");
    change_owner(mount, "f", 7, 50, 0640);
    assert_int_equal(opens(mount, f, OWNER, P1), -EACCES);
    assert_int_equal(opens(mount, f, 50, P1), 0);
    change_owner(mount, "f", 7, 50, 0604); /* the group is shut out */
    assert_int_equal(opens(mount, f, OWNER, P1), 0);
    assert_int_equal(opens(mount, f, 50, P1), -EACCES);
}

static void test_a_directory_on_the_path(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/d/sub/f", "1");
    kv_rev then = kv_direct_other_put(&mount->direct, "/d/sub/deep/g", "1");
    uint64_t d = found(mount, past_of(mount, NODE_ROOT, then), "d"), sub = found(mount, d, "sub");
    uint64_t f = found(mount, sub, "f"), deep = found(mount, sub, "deep");
    change_mode(mount, found(mount, NODE_ROOT, "d"), "sub", 0700);
    assert_int_equal(ask(mount, KERNEL_LOOKUP, d, "sub", OTHER, P1), 0);
    assert_int_equal(mount->attr.st_mode, S_IFDIR | 0755);
    assert_int_equal(ask(mount, KERNEL_GETATTR, sub, "", OTHER, P1), 0);
    assert_int_equal(ask(mount, KERNEL_OPENDIR, sub, "", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_LOOKUP, sub, "f", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_LOOKUP, sub, "none", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_GETATTR, f, "", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_READLINK, f, "", OTHER, P1), -EACCES);
    assert_int_equal(opens(mount, f, OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_LOOKUP, deep, "g", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_LOOKUP, deep, "g", OWNER, P1), 0);
    /* The same from within the directory, and after it is gone. */
    uint64_t live = found(mount, found(mount, NODE_ROOT, "d"), "sub");
    assert_int_equal(ask(mount, KERNEL_LOOKUP, past_of(mount, live, then), "f", OTHER, P1),
                     -EACCES);
    assert_int_equal(sim_rename(mount, "d", "e"), 0);
    assert_int_equal(opens(mount, f, OTHER, P1), -EACCES);
    assert_int_equal(opens(mount, f, OWNER, P1), 0);
}

/* A file that ended keeps the permissions it had last, also when another one has its name. */
static void test_files_that_are_gone(void **state)
{
    struct sim_mount *mount = *state;
    kv_direct_other_put(&mount->direct, "/kept", "1");
    kv_direct_other_put(&mount->direct, "/moved", "1");
    kv_direct_other_put(&mount->direct, "/open", "1");
    kv_rev then = kv_direct_other_put(&mount->direct, "/gone", "1");
    uint64_t past = past_of(mount, NODE_ROOT, then);
    uint64_t gone = found(mount, past, "gone"), moved = found(mount, past, "moved"),
             open = found(mount, past, "open");
    change_mode(mount, NODE_ROOT, "gone", 0600);
    change_mode(mount, NODE_ROOT, "moved", 0600);
    change_mode(mount, NODE_ROOT, "open", 0600);
    change_mode(mount, NODE_ROOT, "open", 0644);
    for (int i = 0; i < 5; i++)
        kv_direct_other_put(&mount->direct, "/gone", "2");
    assert_int_equal(sim_unlink(mount, "gone"), 0);
    assert_int_equal(sim_unlink(mount, "open"), 0);
    assert_int_equal(sim_rename(mount, "moved", "away"), 0);
    assert_int_equal(opens(mount, gone, OTHER, P1), -EACCES);
    assert_int_equal(opens(mount, moved, OTHER, P1), -EACCES);
    assert_int_equal(opens(mount, open, OTHER, P1), 0);
    assert_int_equal(opens(mount, gone, OWNER, P1), 0);
    kv_direct_other_put(&mount->direct, "/gone", "public");
    assert_int_equal(opens(mount, gone, OTHER, P1), -EACCES);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(sim_unlink(mount, "gone"), 0);
        kv_direct_other_put(&mount->direct, "/gone", "public");
    }
    assert_int_equal(opens(mount, gone, OTHER, P1), -EACCES);
    /* Replaced first, then closed, then removed. */
    uint64_t kept = found(mount, past, "kept");
    kv_direct_other_put(&mount->direct, "/new", "2");
    assert_int_equal(sim_rename(mount, "new", "kept"), 0);
    assert_int_equal(opens(mount, kept, OTHER, P1), 0);
    change_mode(mount, NODE_ROOT, "kept", 0600);
    assert_int_equal(opens(mount, kept, OTHER, P1), -EACCES);
    assert_int_equal(sim_unlink(mount, "kept"), 0);
    assert_int_equal(opens(mount, kept, OTHER, P1), -EACCES);
}

/* These renames have no notes, as in the history of release 0.2 and of a client mount. */
static void test_names_that_a_file_had(void **state)
{
    struct sim_mount *mount = *state;
    char key[32];
    for (int i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "/d/%03d", i);
        kv_direct_other_put(&mount->direct, key, "1");
    }
    kv_direct_other_put(&mount->direct, "/tmp", "1");
    kv_rev then = kv_direct_other_put(&mount->direct, "/f", "1");
    uint64_t past = past_of(mount, NODE_ROOT, then);
    uint64_t tmp = found(mount, past, "tmp"), last = found(mount, found(mount, past, "d"), "099");
    assert_int_equal(sim_rename(mount, "tmp", "f"), 0);
    assert_int_equal(sim_rename(mount, "f", "aside"), 0);
    kv_rev aside_at = kv_direct_other_put(&mount->direct, "/f", "2");
    uint64_t aside = found(mount, past_of(mount, NODE_ROOT, aside_at), "aside");
    assert_int_equal(sim_unlink(mount, "aside"), 0);
    assert_int_equal(sim_rename(mount, "d", "e"), 0);
    assert_int_equal(opens(mount, tmp, OTHER, P1), 0);
    assert_int_equal(opens(mount, aside, OTHER, P1), 0);
    assert_int_equal(opens(mount, last, OTHER, P1), 0);
    change_mode(mount, NODE_ROOT, "f", 0600);
    change_mode(mount, found(mount, NODE_ROOT, "e"), "099", 0600);
    assert_int_equal(opens(mount, tmp, OTHER, P1), -EACCES);
    assert_int_equal(opens(mount, aside, OTHER, P1), -EACCES);
    assert_int_equal(opens(mount, last, OTHER, P1), -EACCES);
    assert_int_equal(opens(mount, tmp, OWNER, P1), 0);
}

/* Local state does not decide: without a quorum only the superuser reads the past. */
static void test_without_a_quorum(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev then = kv_direct_other_put(&mount->direct, "/f", "1");
    uint64_t f = found(mount, past_of(mount, NODE_ROOT, then), "f");
    mount->direct.has_no_leader = true;
    assert_int_equal(opens(mount, f, OWNER, P1), -ETIMEDOUT);
    assert_int_equal(opens(mount, f, 0, P1), 0);
    mount->direct.has_no_leader = false;
}

/* ---- on a distant member (fs/tree/barrier.h) ---- */

/* Sends a request of OTHER while no new barrier can be passed, and P1 has just passed a slow
 * one. So a request that needs its own barrier times out. The slow one ends an hour from now, to
 * stay recent however long the test takes. */
static int ask_after_barrier(struct sim_mount *mount, enum kernel_kind kind, uint64_t node,
                             const char *name, pid_t pid)
{
    barriers_note(&mount->fs->barriers, P1, 0, fs_now_ns() + 3600 * NS_PER_S);
    mount->direct.has_no_leader = true;
    int result = ask(mount, kind, node, name, OTHER, pid);
    mount->direct.has_no_leader = false;
    return result;
}

static void test_only_requests_without_content_share_a_barrier(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev then = kv_direct_other_put(&mount->direct, "/d/f", "1");
    uint64_t d = found(mount, past_of(mount, NODE_ROOT, then), "d"), f = found(mount, d, "f");
    assert_int_equal(ask_after_barrier(mount, KERNEL_LOOKUP, d, "f", P1), 0);
    assert_int_equal(ask_after_barrier(mount, KERNEL_GETATTR, f, "", P1), 0);
    assert_int_equal(ask_after_barrier(mount, KERNEL_LISTXATTR, f, "", P1), 0);
    assert_int_equal(ask_after_barrier(mount, KERNEL_LOOKUP, d, "f", P2), -ETIMEDOUT);
    assert_int_equal(ask_after_barrier(mount, KERNEL_OPEN, f, "", P1), -ETIMEDOUT);
    assert_int_equal(ask_after_barrier(mount, KERNEL_OPENDIR, d, "", P1), -ETIMEDOUT);
    assert_int_equal(ask_after_barrier(mount, KERNEL_READLINK, f, "", P1), -ETIMEDOUT);
    assert_int_equal(ask_after_barrier(mount, KERNEL_GETXATTR, f, "user.x", P1), -ETIMEDOUT);
}

static void test_a_refusal_has_its_own_barrier(void **state)
{
    struct sim_mount *mount = *state;
    kv_rev then = kv_direct_other_put(&mount->direct, "/d/f", "1");
    uint64_t d = found(mount, past_of(mount, NODE_ROOT, then), "d"), f = found(mount, d, "f");
    change_mode(mount, NODE_ROOT, "d", 0700);
    assert_int_equal(ask_after_barrier(mount, KERNEL_LOOKUP, d, "f", P1), -ETIMEDOUT);
    assert_int_equal(ask_after_barrier(mount, KERNEL_GETATTR, f, "", P1), -ETIMEDOUT);
    assert_int_equal(ask(mount, KERNEL_LOOKUP, d, "f", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_GETATTR, f, "", OTHER, P1), -EACCES);
    assert_int_equal(ask(mount, KERNEL_LISTXATTR, f, "", OTHER, P1), -EACCES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_MOUNT(test_a_file_that_was_closed),
        WITH_MOUNT(test_groups),
        WITH_MOUNT(test_a_directory_on_the_path),
        WITH_MOUNT(test_files_that_are_gone),
        WITH_MOUNT(test_names_that_a_file_had),
        WITH_MOUNT(test_without_a_quorum),
        WITH_MOUNT(test_only_requests_without_content_share_a_barrier),
        WITH_MOUNT(test_a_refusal_has_its_own_barrier)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
