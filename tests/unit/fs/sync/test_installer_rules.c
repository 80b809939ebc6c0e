/* The installer with the words owner=, override and seed. installer_fixture.h explains the notation
 * of trees. test_installer_access.c has the rules in folders that other users can write. */
#include <pwd.h>
#include <sys/xattr.h>

#include "fs/sync/install_state.h"
#include "tests/unit/fs/sync/installer_fixture.h"

static struct passwd service; /* its name is NULL while the host lacks it */

struct passwd *find_user(const char *name) __asm__("__wrap_getpwnam");
struct passwd *find_user(const char *name)
{
    return service.pw_name && strcmp(name, service.pw_name) == 0 ? &service : NULL;
}

static enum err_code try_commit(const char *rules, const char *tree)
{
    fixture.rules_text = rules;
    return install(tree);
}

/* Installs a revision whose rollout has not ended. */
static void trial(const char *rules, const char *tree)
{
    if (try_commit(rules, tree))
        fail_msg("%s", fixture.err.text);
    assert_int_equal(inspect(), 0);
}

static void commit(const char *rules, const char *tree)
{
    trial(rules, tree);
    installer_confirm(fixture.installer);
    restart();
}

static void return_to(const char *rules, const char *tree)
{
    installer_set_undos(fixture.installer, &(struct installer_undos){.is_return = true});
    commit(rules, tree);
}

static void need_root(void)
{
    if (geteuid() != 0)
        test_lacks("root");
}

static void need_attributes(void)
{
    if (setxattr("dir", "user.test", "", 0, 0) != 0)
        test_lacks("extended attributes");
}

#define assert_dir(tree) assert_string_equal(tree_of("dir"), tree)
#define assert_owners(paths, owners)                                                               \
    shell("cd dir; set -- $(stat -c %u:%g " paths "); [ \"$*\" = '" owners "' ] || ! echo \"$*\"")

/* ---- modes ---- */

static void execute_bits_follow_an_override_while_it_lasts(void **state)
{
    (void)state;
    shell("cd dir; printf 0 | tee a b c >plain; chmod 640 b; chmod 755 c");
    const char *tree = "a=1:755 b=1:755 c=1 plain=1:755";
    commit("? override", tree);
    assert_dir("a=1:755 b=1:750 c=1 plain=1");
    commit(NULL, tree);
    assert_dir("a=1 b=1:640 c=1 plain=1");
    commit("? override", tree);
    commit("? override", "");
    assert_dir("a=0 b=0:640 c=0:755");
}

static void a_named_group_gets_the_bits_of_a_closed_file(void **state)
{
    (void)state;
    need_root();
    shell("cd dir; printf 0 | tee key public >user; chmod 600 *");
    const char *rules = "* owner=:7\nuser owner=7", *tree = "key=1:640 public=1 user=1:640";
    commit(rules, tree);
    assert_dir("key=1:640 public=1:600 user=1:600");
    commit(rules, "key=2:640");
    commit(rules, "key=2");
    assert_dir("key=2:600");
    commit(rules, "key=2:640");
    /* The earlier group returns, and must not inherit the access, even after a failure. */
    fixture.failing_flush = 2;
    assert_err(try_commit(NULL, "key=2:640"), NO_SPACE);
    commit(NULL, "key=2:640");
    assert_dir("key=2:600");
}

static void a_rule_neither_widens_nor_narrows_the_mask_of_an_acl(void **state)
{
    /* u::rw-, u:9:r--, g::r--, m::r--, o::--- */
    static const char acl[] = "\2\0\0\0\1\0\6\0\0\0\0\0\2\0\4\0\11\0\0\0\4\0\4\0\0\0\0\0"
                              "\20\0\4\0\0\0\0\0\40\0\0\0\0\0\0\0";
    (void)state;
    need_root();
    shell("printf 0 | tee dir/early >dir/late");
    if (setxattr("dir/early", "system.posix_acl_access", acl, sizeof acl - 1, 0) != 0)
        test_lacks("ACLs");
    shell("chmod 600 dir/*");
    commit("* owner=:7", "early=1:640 late=1:640");
    assert_int_equal(setxattr("dir/late", "system.posix_acl_access", acl, sizeof acl - 1, 0), 0);
    commit("* owner=:7", "early=2:640 late=2:640");
    assert_dir("early=2:600 late=2:640");
    shell("chmod 640 dir/early");
    restart();
    commit("* owner=:7", "early=2:640");
    commit("* owner=:7 override", "early=2:750");
    assert_dir("early=2:750");
    commit("* owner=:7", "early=2:750");
    assert_dir("early=2:640");
    /* The ACL outlasts a removal, even if a crash has lost its outcome. */
    fixture.race = "cp data/manifest intent";
    commit(NULL, "");
    shell("cp intent data/manifest");
    restart();
    commit(NULL, "early=3:640");
    assert_true(getxattr("dir/early", "system.posix_acl_access", NULL, 0) > 0);
}

/* ---- owner= ---- */

static void the_earlier_owner_returns_part_by_part(void **state)
{
    (void)state;
    need_root();
    shell("mkdir dir/shared; printf 0 >dir/old; chown 5:6 dir/old");
    const char *tree = "old=1 new/ new/f=1 new/l>f shared/ shared/f=1";
    commit("* owner=8:9", tree);
    assert_owners("old new new/f new/l shared shared/f", "8:9 8:9 8:9 8:9 0:0 8:9");
    (void)take_pending();
    commit("* owner=:7", tree);
    assert_owners("old new new/f", "5:7 0:7 0:7");
    assert_non_null(strstr(take_pending(), " old "));
    commit(NULL, tree);
    assert_owners("old new new/f new/l shared shared/f", "5:6 0:0 0:0 0:0 0:0 0:0");
    shell("chown 4 dir/old");
    commit(NULL, "old=2");
    assert_owners("old", "4:6");
}

static void the_owner_of_a_rule_is_repaired_and_does_not_outlast_its_file(void **state)
{
    (void)state;
    need_root();
    commit("* owner=8:8", "d/ f=1");
    shell("chown 5:5 dir/d dir/f");
    assert_int_equal(inspect(), 2);
    commit("* owner=8:8", "d/ f=1");
    assert_owners("d f", "8:8 8:8");
    commit(NULL, "");
    commit(NULL, "d/ f=1");
    assert_owners("d f", "0:0 0:0");
}

static void the_option_wins_and_a_client_without_root_needs_it(void **state)
{
    (void)state;
    need_root();
    shell("chown -R 7 .");
    CHECK(seteuid(7) == 0);
    restart();
    assert_err(try_commit("f owner=8", "f=1 g=1"), DENIED);
    assert_non_null(strstr(fixture.err.text, "-o owner="));
    assert_dir("");
    fixture.options.owner = (struct layout_owner){.has_uid = true, .uid = 7};
    restart();
    commit("f owner=8:8", "f=1");
    assert_owners("f", "7:0");
}

static void a_new_rule_ends_the_tolerance_for_a_hook(void **state)
{
    (void)state;
    need_root();
    fixture.options.is_reviewed = true;
    restart();
    trial(NULL, "f=1");
    shell("chown 5 dir/f");
    installer_review(fixture.installer);
    commit("f owner=8", "f=1");
    assert_owners("f", "8:0");
}

static void names_are_resolved_anew_and_only_if_a_file_needs_them(void **state)
{
    (void)state;
    need_root();
    service = (struct passwd){.pw_name = (char *)"app", .pw_uid = 8};
    const char *rules = "f owner=app\nabsent owner=nobody";
    commit(rules, "f=1 g=1");
    service.pw_uid = 9;
    commit(rules, "f=1 g=2");
    assert_owners("f g", "9:0 0:0");
    struct file_set *input = file_set_ref(fixture.rules.input), *files;
    service.pw_name = NULL;
    assert_err(tree_rules_apply(&fixture.rules, input, false, &files, &fixture.err), INVALID);
    assert_non_null(strstr(fixture.err.text, "line 1: this host has no user \"app\""));
    assert_ok(tree_rules_apply(&fixture.rules, input, true, &files, NULL));
    assert_true(file_set_equal(files, input));
    file_set_unref(files);
    file_set_unref(input);
    commit(rules, "g=2");
}

/* ---- override ---- */

static void an_overridden_file_or_link_returns_as_it_was(void **state)
{
    (void)state;
    need_root();
    commit(NULL, "");
    shell("cd dir; printf own >f; chown 5:6 f; chmod 750 f; ln -s own l; chown -h 5:5 l; "
          "printf 1 >same; printf own >gone");
    assert_err(try_commit(NULL, "f=1"), CONFLICT);
    commit("* override owner=8:8", "f=1 gone=1 l=1 new=1 same=1");
    assert_dir("f=1:640 gone=1 l=1 new=1 same=1");
    shell("printf upgraded >dir/f");
    assert_int_equal(inspect(), 1);
    commit("* override owner=8:8", "f=2 gone=1 l=1 new=1 same=1");
    shell("rm dir/gone");
    commit(NULL, "");
    assert_dir("f=own:750 gone=own l>own same=1");
    assert_owners("f l same", "5:6 5:5 0:0");
    assert_err(try_commit(NULL, "f=1"), CONFLICT);
    return_to(NULL, "f=1");
}

static void the_word_may_come_after_the_takeover(void **state)
{
    (void)state;
    need_attributes();
    shell("cd dir; printf own >f; chmod 600 f; printf 1 >equal; printf 1 >same; ln -s own l; "
          "mkdir a; printf one >a/b; printf two >a%b");
    commit(NULL, "a/ a/b=1 a%b=1 equal=1 f=1 l=1 new=1 same=1");
    shell("chmod 644 dir/f");
    assert_int_equal(inspect(), 1);
    commit(NULL, "a/ a/b=1 a%b=1 equal=2 f=1 l=1 new=1 same=1");
    commit("* override", "");
    assert_dir("a/ a/b=one a%b=two equal=1 f=own:600 l>own same=1");
    assert_int_equal(installer_status_get(fixture.installer).files, 0);
}

static void an_original_without_a_note_returns_too(void **state)
{
    (void)state;
    shell("printf own >dir/f; chmod 640 dir/f");
    commit(NULL, "f=1");
    shell("cd data/originals; for f in *; do cat $f >../x; mv ../x $f; done");
    commit("f override", "");
    assert_dir("f=own:640");
}

static void no_old_copy_returns_where_the_host_had_no_file(void **state)
{
    (void)state;
    shell("printf own >dir/f");
    commit("f override", "f=1");
    commit(NULL, "");
    shell("rm dir/f");
    commit("f override", "f=1");
    commit(NULL, "");
    assert_dir("");
}

static void a_scrub_keeps_originals_and_a_lost_data_folder_does_not(void **state)
{
    (void)state;
    need_attributes();
    const char *rules = "* override\nseed seed";
    shell("printf own >dir/f; printf own >dir/g");
    commit(rules, "f=1 g=1 seed=1");
    assert_ok(installer_scrub(fixture.installer, NULL));
    commit(rules, "g=1 seed=1");
    shell("rm -r data; printf service >dir/seed");
    restart();
    commit(rules, "g=2 seed=2");
    assert_dir("f=own g=2 seed=service");
    commit(rules, "");
    assert_dir("f=own seed=service");
}

/* ---- seed ---- */

static void a_seed_is_only_written_where_it_is_missing(void **state)
{
    (void)state;
    shell("printf own >dir/local; ln -s nowhere dir/link");
    commit("* seed", "link=1 local=1 new=1");
    assert_string_equal(take_pending(), " new ");
    shell("chmod 600 dir/new");
    commit("* seed", "link=2 local=2 new=2");
    assert_dir("link>nowhere local=own new=1:600");
    assert_string_equal(take_pending(), " ");
    shell("rm dir/local dir/new");
    assert_int_equal(inspect(), 2);
    commit("* seed", "link=2 local=2 new=2");
    commit(NULL, "");
    assert_dir("link>nowhere local=2 new=2");
}

static void only_an_unchanged_seed_is_taken_back(void **state)
{
    (void)state;
    commit(NULL, "");
    shell("printf 1 >dir/local");
    trial("* seed", "changed=1 d/ d/unchanged=1 local=1");
    shell("printf service >dir/changed");
    return_to(NULL, "");
    assert_dir("changed=service local=1");
}

static void a_changed_seed_needs_a_word_or_a_return(void **state)
{
    (void)state;
    assert_ok(scope_add(&fixture.scope, "", "f", NULL));
    assert_ok(scope_add(&fixture.scope, "", "g", NULL));
    commit("* seed", "f=1 g=1");
    shell("printf service >dir/f");
    assert_err(try_commit(NULL, "f=2 g=2"), CONFLICT);
    assert_non_null(strstr(fixture.err.text, "no longer a seed"));
    commit("f override", "f=2 g=2");
    assert_dir("f=2 g=2");
    shell("grep -q service data/originals/*");
    commit("* seed", "f=2 g=2");
    shell("printf again >dir/g");
    return_to("f override", "f=2 g=2");
    assert_dir("f=2 g=2");
    shell("grep -q again data/edits/*");
}

static void a_return_to_a_seed_takes_back_what_has_replaced_it(void **state)
{
    (void)state;
    need_root();
    const char *seeds = "changed=2 equal=2 unchanged=2";
    commit("* seed", "changed=1 equal=1 unchanged=1");
    commit("* seed", seeds);
    shell("cd dir; printf service >changed; chown 5:6 changed; chmod 660 changed");
    commit("* override owner=8", "changed=bad equal=1 unchanged=bad");
    return_to("* seed", seeds);
    assert_dir("changed=service:660 equal=1 unchanged=1");
    assert_owners("changed equal unchanged", "5:6 0:0 0:0");
    assert_err(try_commit(NULL, "changed=2"), CONFLICT);

    commit("* seed", "new=1");
    commit("* owner=8", "new=bad");
    return_to("* seed", "new=1");
    shell("grep -q 1 dir/new");
    assert_owners("new", "0:0");
    commit("* override", "new=2");
    commit("* seed", "new=3");
    shell("grep -q 2 dir/new");
}

static void an_override_gives_a_released_seed_back(void **state)
{
    (void)state;
    shell("printf ancient >dir/f");
    commit(NULL, "f=1");
    commit("f seed", "");
    commit("f override", "f=2");
    commit(NULL, "");
    assert_dir("f=1");
    trial("f override", "f=bad");
    shell("printf edit >dir/f");
    return_to("f seed", "");
    assert_dir("f=1");
    commit("f override", "f=3");
    return_to("f seed", ""); /* this is a release, and no undo */
    assert_dir("f=3");
}

static void a_seed_that_was_given_back_is_borrowed_again(void **state)
{
    (void)state;
    commit("f seed", "f=1");
    for (unsigned round = 0; round < 2; round++) {
        commit("f override", round ? "f=2" : "f=1");
        commit(NULL, "");
        assert_dir("f=1");
    }
}

static void an_undone_word_seed_leaves_no_original(void **state)
{
    (void)state;
    commit("f override", "f=1");
    commit("f seed", "f=1");
    return_to("f override", "f=1");
    commit(NULL, "");
    assert_dir("");
}

static void a_released_file_stays_and_blocks_no_return(void **state)
{
    (void)state;
    commit(NULL, "d/ d/f=1");
    commit("f seed", "");
    shell("printf service >dir/d/f");
    commit("f seed", "");
    assert_dir("d/ d/f=service");
    assert_err(try_commit(NULL, "d/ d/f=1"), CONFLICT);
    return_to(NULL, "d/ d/f=1");
    assert_dir("d/ d/f=1");
    shell("grep -q service data/originals/*");
}

static void a_return_of_a_released_file_keeps_its_earlier_owner_and_limit(void **state)
{
    (void)state;
    need_root();
    commit("f owner=8", "f=1:600");
    commit("f seed", "");
    return_to("f owner=8", "f=1:600");
    commit(NULL, "f=2");
    assert_dir("f=2");
    assert_owners("f", "0:0");
}

static void a_failed_return_still_takes_over_what_an_override_gave_back(void **state)
{
    (void)state;
    shell("printf 0 >dir/f");
    commit(NULL, "f=1");
    bool has_failed = true;
    for (unsigned flush = 1; has_failed; flush++) {
        commit("f override", "");
        assert_dir("f=0");
        installer_set_undos(fixture.installer, &(struct installer_undos){.is_return = true});
        fixture.failing_flush = flush;
        has_failed = try_commit(NULL, "f=1");
        restart();
        return_to(NULL, "f=1");
        assert_dir("f=1");
    }
}

static void no_old_copy_returns_after_a_failed_removal(void **state)
{
    (void)state;
    shell("printf 0 >dir/f");
    commit(NULL, "f=1");
    commit(NULL, "");
    commit("f override", "f=2");
    fixture.failing_flush = 1;
    assert_err(try_commit("f override", ""), NO_SPACE);
    commit("f override", "");
    assert_dir("");
}

static void with_delete_only_published_seeds_stay(void **state)
{
    (void)state;
    const char *rules = "* seed\nf override";
    fixture.options.deletes_strays = true;
    restart();
    shell("cd dir; printf own >f; printf own >kept; printf own >local; printf own >stray");
    commit(rules, "f=1 kept=1 local=1 new=1");
    assert_dir("f=1 kept=own local=own new=1");
    commit(rules, "kept=1");
    assert_dir("kept=own");
}

/* ---- failures ---- */

#define RULES_A "key owner=8:8\nf override owner=8\nseed seed"
#define TREE_A "f=1 key=1 seed=1"

static void assert_state(bool has_rules)
{
    if (has_rules) {
        assert_dir("f=1:640 key=1 seed=service");
        assert_owners("f key", "8:6 8:8");
    } else {
        assert_dir("f=own:640 key=1 seed=service");
        assert_owners("f key", "5:6 0:0");
    }
}

/* The disk is full at each flush of a change, in both directions. Then the client may restart, and
 * either repeats the change or takes it back. */
static void a_failed_installation_loses_no_owner_and_no_original(void **state)
{
    (void)state;
    need_root();
    shell("cd dir; printf own >f; chown 5:6 f; chmod 640 f; printf service >seed");
    commit(NULL, "key=1");
    for (unsigned way = 0; way < 8; way++) {
        bool adds_rules = way & 1, ends_with_rules = way & 2, has_failed = true;
        unsigned flush = 1;
        for (; has_failed; flush++) {
            commit(adds_rules ? NULL : RULES_A, adds_rules ? "key=1" : TREE_A);
            fixture.failing_flush = flush;
            has_failed = try_commit(adds_rules ? RULES_A : NULL, adds_rules ? TREE_A : "key=1");
            if (way & 4)
                restart();
            commit(ends_with_rules ? RULES_A : NULL, ends_with_rules ? TREE_A : "key=1");
            assert_state(ends_with_rules);
        }
        assert_true(flush > 4);
    }
}

static void a_failed_return_to_a_seed_is_repeated(void **state)
{
    (void)state;
    shell("printf service >dir/changed");
    commit("* seed", "changed=1 plain=1");
    bool has_failed = true;
    for (unsigned flush = 1; has_failed; flush++) {
        commit("changed override", "changed=bad plain=bad");
        installer_set_undos(fixture.installer, &(struct installer_undos){.is_return = true});
        fixture.failing_flush = flush;
        has_failed = try_commit("* seed", "changed=1 plain=1");
        restart();
        return_to("* seed", "changed=1 plain=1");
        assert_dir("changed=service plain=1");
    }
}

/* ---- the format ---- */

static bool accept_frame(void *context, struct bytes payload)
{
    (void)context, (void)payload;
    return true;
}

static enum err_code read_as_before_rules(void)
{
    struct frame_log log = {.folder = "data", .name = INSTALLER_MANIFEST_NAME, .format = 2};
    return frame_log_read(&log, accept_frame, NULL, NULL);
}

static void the_format_rises_with_the_first_word_and_stays(void **state)
{
    (void)state;
    commit("other seed", "f=1");
    assert_ok(read_as_before_rules());
    commit("f seed", "f=1");
    assert_err(read_as_before_rules(), OUTDATED);
    commit(NULL, "f=1");
    fixture.installer->manifest.log.size = 0; /* the next save replaces the file */
    commit(NULL, "f=2");
    assert_err(read_as_before_rules(), OUTDATED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(execute_bits_follow_an_override_while_it_lasts),
        TEST(a_named_group_gets_the_bits_of_a_closed_file),
        TEST(a_rule_neither_widens_nor_narrows_the_mask_of_an_acl),
        TEST(the_earlier_owner_returns_part_by_part),
        TEST(the_owner_of_a_rule_is_repaired_and_does_not_outlast_its_file),
        TEST(the_option_wins_and_a_client_without_root_needs_it),
        TEST(a_new_rule_ends_the_tolerance_for_a_hook),
        TEST(names_are_resolved_anew_and_only_if_a_file_needs_them),
        TEST(an_overridden_file_or_link_returns_as_it_was),
        TEST(the_word_may_come_after_the_takeover),
        TEST(an_original_without_a_note_returns_too),
        TEST(no_old_copy_returns_where_the_host_had_no_file),
        TEST(a_scrub_keeps_originals_and_a_lost_data_folder_does_not),
        TEST(a_seed_is_only_written_where_it_is_missing),
        TEST(only_an_unchanged_seed_is_taken_back),
        TEST(a_changed_seed_needs_a_word_or_a_return),
        TEST(a_return_to_a_seed_takes_back_what_has_replaced_it),
        TEST(an_override_gives_a_released_seed_back),
        TEST(a_seed_that_was_given_back_is_borrowed_again),
        TEST(an_undone_word_seed_leaves_no_original),
        TEST(a_released_file_stays_and_blocks_no_return),
        TEST(a_return_of_a_released_file_keeps_its_earlier_owner_and_limit),
        TEST(a_failed_return_still_takes_over_what_an_override_gave_back),
        TEST(no_old_copy_returns_after_a_failed_removal),
        TEST(with_delete_only_published_seeds_stay),
        TEST(a_failed_installation_loses_no_owner_and_no_original),
        TEST(a_failed_return_to_a_seed_is_repeated),
        TEST(the_format_rises_with_the_first_word_and_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
