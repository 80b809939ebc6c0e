/* In which folders an open rewrite creates its file again after a rollback (fs/open/recreate.h).
 * tests/script/rollout has a real rollout. */
#include "proto/history.h"
#include "proto/rollout.h"
#include "tests/unit/fs/history/fixture.h"

static void set_folder_owner(struct sim_mount *mount, uid_t uid)
{
    const struct kernel_request request = {.kind = KERNEL_SETATTR,
                                           .node = node_at(mount, "d"),
                                           .set = KERNEL_SET_UID,
                                           .attr.st_uid = uid};
    assert_int_equal(send_as(mount, ROOT, request, NULL), 0);
}

static void create_folder(struct sim_mount *mount, uid_t uid)
{
    assert_int_equal(ask_name(mount, ROOT, KERNEL_MKDIR, NODE_ROOT, "d"), 0);
    set_folder_owner(mount, uid);
}

/* Restores /d. Only the field tells a rollback from a user's restore with the same message. */
static void restore(struct sim_mount *mount, kv_rev base, enum author_restore kind)
{
    const struct author author = {.has_uid = true, .restore = kind};
    const struct history_change change = {.action = HISTORY_RESTORE,
                                          .scope = {HISTORY_TREE, BYTES_LITERAL("/d")},
                                          .revision = base,
                                          .may_be_empty = true,
                                          .message = BYTES_LITERAL("rollback of revision 1")};
    const struct kv_request request = {
        .kind = KV_HISTORY_CHANGE, .change = &change, .author = &author, .privileged = true};
    struct store_result result = {0};
    kv_direct_apply(&mount->direct, kv_direct_encode_write(&mount->direct, &request), &result);
    assert_ok(result.code);
    arena_release(&result.arena);
    sim_mount_settle(mount);
}

enum removal { REMOVES_FILE, REMOVES_FOLDER, USER_REMOVES_FILE, OLD_MEMBER_REMOVES_FILE };

/* Returns an open rewrite of d/f, which a rollback has removed. The folder belonged to OWNER. */
static struct sim_file rewrite_during_rollback(struct sim_mount *mount, enum removal removal)
{
    struct sim_file file;
    kv_rev before_folder = kv_direct_other_put(&mount->direct, "/unrelated", "");
    create_folder(mount, OWNER);
    kv_rev before_file = newest(mount);
    kv_direct_other_put(&mount->direct, "/d/f", "old");
    assert_int_equal(sim_open(mount, node_at(mount, "d/f"), O_WRONLY | O_TRUNC, P1, &file), 0);
    assert_int_equal(sim_truncate(mount, file.node, NULL, 0, P1), 0);
    assert_int_equal(sim_write(mount, &file, 0, "new"), 0);
    restore(mount, removal == REMOVES_FOLDER ? before_folder : before_file,
            removal == USER_REMOVES_FILE         ? AUTHOR_USER_RESTORE
            : removal == OLD_MEMBER_REMOVES_FILE ? AUTHOR_NO_RESTORE
                                                 : AUTHOR_ROLLBACK);
    assert_value(mount, "/d/f", NULL);
    return file;
}

static void assert_close_saves(struct sim_mount *mount, const struct sim_file *file)
{
    assert_int_equal(sim_close(mount, file), 0);
    assert_value(mount, "/d/f", "new");
    assert_int_equal(conflicts_count(mount->fs), 0);
}

static void assert_close_keeps_conflict(struct sim_mount *mount, const struct sim_file *file)
{
    assert_int_equal(sim_close(mount, file), 0);
    pass_time(mount);
    assert_value(mount, "/d/f", NULL);
    assert_int_equal(conflicts_count(mount->fs), 1);
    assert_bytes_equal(blob_bytes(conflicts_get(mount->fs, 0)->content), BYTES_LITERAL("new"));
}

static void a_new_folder_of_the_same_owner_is_used(void **state)
{
    struct sim_file file = rewrite_during_rollback(*state, REMOVES_FOLDER);
    create_folder(*state, OWNER);
    assert_close_saves(*state, &file);
}

static void a_new_folder_of_another_owner_is_not_used(void **state)
{
    struct sim_file file = rewrite_during_rollback(*state, REMOVES_FOLDER);
    create_folder(*state, OTHER);
    assert_close_keeps_conflict(*state, &file);
}

static void the_same_folder_is_used_after_a_chown(void **state)
{
    struct sim_file file = rewrite_during_rollback(*state, REMOVES_FILE);
    set_folder_owner(*state, OTHER);
    assert_close_saves(*state, &file);
}

static void a_file_in_place_of_the_folder_is_not_used(void **state)
{
    struct sim_mount *mount = *state;
    struct sim_file file = rewrite_during_rollback(mount, REMOVES_FOLDER);
    kv_direct_other_put(&mount->direct, "/d", "file");
    assert_close_keeps_conflict(mount, &file);
}

static void a_users_message_makes_no_rollback(void **state)
{
    struct sim_file file = rewrite_during_rollback(*state, USER_REMOVES_FILE);
    assert_close_keeps_conflict(*state, &file);
}

static void a_rollback_of_release_2_0_is_recognized(void **state)
{
    struct sim_file file = rewrite_during_rollback(*state, OLD_MEMBER_REMOVES_FILE);
    assert_close_saves(*state, &file);
}

static void old_notes_tell_the_kind_of_rollback(void **state)
{
    struct note note = {.action = HISTORY_RESTORE,
                        .message = BYTES_LITERAL("rollback of revision 17: h: exit status 1")};
    (void)state;
    assert_int_equal(rollout_restore_of(&note), AUTHOR_ROLLBACK);
    note.message = BYTES_LITERAL("rollback of revision 17, which failed on h: exit status 1");
    assert_int_equal(rollout_restore_of(&note), AUTHOR_GUARDED_ROLLBACK);
    note.message = BYTES_EMPTY;
    assert_int_equal(rollout_restore_of(&note), AUTHOR_USER_RESTORE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_HISTORY(a_new_folder_of_the_same_owner_is_used),
        WITH_HISTORY(a_new_folder_of_another_owner_is_not_used),
        WITH_HISTORY(the_same_folder_is_used_after_a_chown),
        WITH_HISTORY(a_file_in_place_of_the_folder_is_not_used),
        WITH_HISTORY(a_users_message_makes_no_rollback),
        WITH_HISTORY(a_rollback_of_release_2_0_is_recognized),
        cmocka_unit_test(old_notes_tell_the_kind_of_rollback),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
