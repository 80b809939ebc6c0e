/* Root's installer beside an unprivileged user: fs/sync/install_access.h and trusted_path.h.
 * USER is the stranger, who replaces paths in order to read private files. The ids 8 and 9 are
 * services to which root gives access. installer_fixture.h explains the notation of trees.
 *
 * The tests named "an_upgrade" remove the recorded owner and ACL from the manifest, to imitate
 * that of an older release. */
#include <ftw.h>
#include <grp.h>
#include <inttypes.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "fs/sync/install_state.h"
#include "tests/helpers/chance.h"
#include "tests/unit/fs/sync/installer_fixture.h"

#define USER 7
#define AS_USER(commands) "setpriv --reuid 7 --regid 7 --clear-groups sh -ec '" commands "'"
/* Whatever is created afterwards has a later time of birth. */
#define AWAIT_TICK "touch early; until [ late -nt early ]; do touch late; done"

static void assert_installs(const char *tree)
{
    (void)inspect();
    if (install(tree))
        fail_msg("%s", fixture.err.text);
    assert_int_equal(inspect(), 0);
}

static void assert_owner(const char *path, uid_t uid, gid_t gid)
{
    struct stat about;
    assert_int_equal(lstat(path, &about), 0);
    assert_int_equal(about.st_uid, uid);
    assert_int_equal(about.st_gid, gid);
}

/* Runs commands as root, and restarts the installer for directory. Skips the test without root
 * or ACLs. */
static void begin(const char *commands, const char *directory)
{
    if (geteuid() != 0 || setgroups(0, NULL) != 0 ||
        system("setfacl -m u:7:x . && setfacl -b .") != 0)
        test_lacks("root and ACLs");
    CHECK(chmod(".", 0755) == 0);
    shell(commands);
    snprintf(fixture.directory, sizeof fixture.directory, "%s/%s", fixture.home, directory);
    restart();
}

static void only_links_that_no_stranger_controls_are_followed(void **state)
{
    (void)state;
    begin("mkdir home closed; chown 7 home; ln -s dir/../home own", "own/dir");
    assert_installs("key=1");
    shell(AS_USER("mv home/dir home/old; ln -s ../closed home/dir"));
    assert_err(install("key=2"), DENIED);
    shell("chown -h 0 home/dir"); /* the user may have moved a link of root */
    assert_err(install("key=2"), DENIED);
    assert_string_equal(tree_of("closed"), "");
    shell("rm home/dir");
    assert_installs("key=2");
}

static void a_user_may_renew_an_own_directory_but_not_move_in_another(void **state)
{
    (void)state;
    begin("install -d -o 7 home home/dir; mkdir home/closed; printf x >home/closed/key",
          "home/dir");
    assert_installs("key=1");
    restart();
    shell(AS_USER("mv home/dir home/old; mv home/closed home/dir"));
    assert_err(install("key=2"), CONFLICT);
    assert_string_equal(tree_of("home/dir"), "key=x");
    shell(AS_USER("mv home/dir home/closed; mkdir home/dir"));
    assert_installs("key=2");
}

/* Makes "top/merged" the root of a container, whose image has the folder "etc/conf.d". A
 * tmpfs is the second choice, because it does not reuse inode numbers. */
static void begin_in_container(void)
{
    begin("mkdir top", "top/merged/etc");
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        system("umask 022; layer() (cd top && mkdir -p image/etc/conf.d upper work merged && "
               "mount -t overlay -o lowerdir=image,upperdir=upper,workdir=work overlay merged); "
               "layer || { mount -t tmpfs -o mode=755 tmpfs top && layer; }") != 0)
        test_lacks("mount namespaces and overlayfs");
    shell(AWAIT_TICK);
}

static int leave_container(void **state)
{
    (void)umount2("top/merged", MNT_DETACH);
    (void)umount2("top", MNT_DETACH);
    return tear_down(state);
}

static void a_folder_of_an_image_stays_the_same_when_it_is_written(void **state)
{
    (void)state;
    begin_in_container();
    assert_int_equal(install("conf.d/ conf.d/site=1 main=1"), ERR_OK);
    /* In another directory, this would count as a local file instead. */
    shell("printf x >top/merged/etc/main");
    assert_installs("conf.d/ conf.d/site=2 main=1");
    assert_int_equal(installer_status_get(fixture.installer).local_edits, 1);
    assert_string_equal(tree_of("top/merged/etc"), "conf.d/ conf.d/site=2 main=1");
}

static void a_folder_that_is_replaced_in_a_container_is_noticed(void **state)
{
    (void)state;
    begin_in_container();
    fixture.race = "rmdir top/merged/etc/conf.d && mkdir top/merged/etc/conf.d";
    assert_err(install("conf.d/ conf.d/site=1"), CONFLICT);
    assert_string_equal(tree_of("top/merged/etc"), "conf.d/");
    /* On ext4, a folder of the upper layer passes its inode number on. */
    for (int round = 0; round < 5; round++) {
        struct file_access old = {0};
        int fd = open("top/merged/etc/conf.d", O_PATH | O_CLOEXEC);
        assert_int_equal(attributes_read(fd, &old), 0);
        close(fd);
        shell(AWAIT_TICK "; rmdir top/merged/etc/conf.d && mkdir top/merged/etc/conf.d");
        fd = open("top/merged/etc/conf.d", O_PATH | O_CLOEXEC);
        assert_int_equal(attributes_verify(fd, old.identity), ESTALE);
        close(fd);
        file_access_release(&old);
    }
}

static void a_substitute_gets_what_root_gave_the_installed_file(void **state)
{
    (void)state;
    begin("chmod 777 dir", "dir");
    assert_installs("key=1:640 public=1");
    shell("chown 8:8 dir/key; setfacl -m u:9:r dir/key; getfacl dir/key >expected");
    assert_int_equal(inspect(), 0);
    restart();
    shell(AS_USER("rm -f dir/*; : >dir/key; printf 1 >dir/public; setfacl -m u:7:r dir/key"));
    assert_int_equal(inspect(), 2);
    assert_installs("key=1:640 public=1");
    shell("getfacl dir/key | cmp - expected");
    assert_owner("dir/public", 0, 0);
    shell(AS_USER("rm -f dir/key; : >dir/key"));
    assert_installs("");
    assert_installs("key=2:640");
    assert_owner("dir/key", 8, 8);
}

static void a_copy_by_root_does_not_bring_back_a_former_owner(void **state)
{
    (void)state;
    begin("install -o 7 /dev/null dir/key", "dir");
    assert_installs("key=1:600");
    shell("chown 8 dir/key; sed -i s/1/x/ dir/key");
    assert_installs("key=2:600");
    assert_owner("dir/key", 8, 0);
}

static void setfacl_opens_a_private_file_until_the_acl_goes(void **state)
{
    (void)state;
    begin("chmod 755 dir", "dir");
    assert_installs("key=1:600");
    shell("setfacl -m u:7:r dir/key");
    assert_installs("key=1:600");
    assert_installs("key=2:600");
    assert_installs("");
    restart();
    assert_installs("key=3:600");
    shell(AS_USER("grep -q 3 dir/key") " && setfacl -b dir/key");
    assert_installs("key=4:600");
    assert_string_equal(tree_of("dir"), "key=4:600");
}

static void an_upgrade_keeps_the_chown_of_a_private_folder(void **state)
{
    (void)state;
    begin("chmod 777 dir", "dir");
    assert_installs("d/:700 d/key=1 e/:700 e/key=1");
    file_access_release(&sync_manifest_edit(&fixture.installer->manifest, "d")->access);
    file_access_release(&sync_manifest_edit(&fixture.installer->manifest, "e")->access);
    shell("chown -R 8 dir/d; " AS_USER("mv dir/e dir/old; mkdir -m 700 dir/e; : >dir/e/key"));
    assert_err(install("d/:700 d/key=2 e/:700 e/key=2"), CONFLICT);
    shell("rm -r dir/e");
    assert_installs("d/:700 d/key=2 e/:700 e/key=2");
    assert_owner("dir/d/key", 8, 0);
    assert_installs("");
    restart();
    assert_installs("d/:700 d/key=2");
    assert_owner("dir/d", 8, 0);
}

static void an_upgrade_keeps_filling_the_folder_of_a_service(void **state)
{
    (void)state;
    begin("install -d -m 700 -o 8 dir/d", "dir");
    assert_installs("d/:700 d/key=1");
    file_access_release(&sync_manifest_edit(&fixture.installer->manifest, "d")->access);
    shell("chmod 777 dir");
    assert_installs("d/:700 d/key=2");
    assert_installs("");
    restart();
    assert_installs("d/:700 d/key=3");
}

static void a_substitute_by_the_hook_stays_but_passes_nothing_on(void **state)
{
    (void)state;
    fixture.options.is_reviewed = true;
    begin("chmod 777 dir", "dir");
    assert_installs("key=1:600");
    shell("install -o 7 -m 400 dir/key new; mv new dir/key");
    installer_review(fixture.installer);
    assert_int_equal(inspect(), 0);
    assert_installs("key=2:600");
    assert_owner("dir/key", 0, 0);
}

static void a_substitute_for_a_private_folder_stays_untrusted(void **state)
{
    (void)state;
    begin("chown 7 dir", "dir");
    assert_installs("d/:700 d/key=1:600");
    shell(AS_USER("mv dir/d dir/old; mkdir dir/d"));
    assert_installs("d/:700 d/key=2:600");
    assert_err(install("d/:700 d/key=2:600 d/more=1"), CONFLICT);
}

static void a_planted_file_keeps_its_owner_only_while_it_is_public(void **state)
{
    (void)state;
    begin("chgrp 7 dir; chmod 3777 dir; " AS_USER("cd dir; mkdir -m 2755 d; touch key later d/key"),
          "dir");
    assert_installs("d/ d/key=1:600 d/new=1:640 key=1:600 later=1");
    assert_owner("dir/key", 0, 0);
    assert_owner("dir/d/key", 0, 0);
    assert_owner("dir/d/new", 0, 0);
    assert_owner("dir/later", USER, USER);
    restart();
    shell("chown 7 dir/key");
    assert_installs("key=2:600 later=2:600");
    assert_owner("dir/key", USER, 0);
    assert_owner("dir/later", 0, 0);
    assert_err(install("d/:700 d/key=1"), CONFLICT);
    assert_installs("d/:700 d/key=1:600");
    assert_owner("dir/d/key", 0, 0);
    assert_err(install("d/:700 d/key=2"), CONFLICT);
}

static void a_rule_gives_nothing_to_the_owner_of_a_planted_file(void **state)
{
    (void)state;
    begin("chmod 777 dir", "dir");
    assert_installs("");
    shell(AS_USER("printf x >dir/key; setfacl -m u:7:r dir/key; ln -s ../outside dir/link"));
    fixture.rules_text = "* override\nkey owner=8";
    assert_installs("key=1 link=1:600");
    assert_owner("dir/link", 0, 0);
    shell("test ! -e outside");
    assert_installs("key=2:640");
    assert_owner("dir/key", 8, 0);
    shell("! getfacl -n dir/key | grep user:7");
    fixture.rules_text = NULL;
    assert_installs("key=2:640");
    assert_owner("dir/key", 0, 0);
}

static void a_rule_changes_no_file_that_a_user_has_linked(void **state)
{
    (void)state;
    begin("chmod 777 dir; printf 1 >outside; ln outside dir/hard; ln -s ../outside dir/soft",
          "dir");
    fixture.rules_text = "* override owner=7:7";
    assert_installs("hard=1 soft>../outside");
    assert_owner("dir/hard", USER, USER);
    assert_owner("dir/soft", USER, USER);
    assert_owner("outside", 0, 0);
}

static void swap_in_secret(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level;
    if (strstr(line, "dir/a\""))
        shell(AS_USER("mv dir/secret dir/b"));
}

/* The user would get the copy back, with the owner of the file that was examined. */
static void a_file_that_is_swapped_in_is_not_kept_as_an_original(void **state)
{
    (void)state;
    fixture.options.say = swap_in_secret;
    begin("chmod 777 dir; cd dir; touch a b; chown 7 b; echo secret >secret; chmod 600 b secret",
          "dir");
    fixture.rules_text = "* override";
    assert_err(install("a=1 b=1"), CONFLICT);
    shell("grep -q secret dir/b && ! grep -r secret data/originals");
}

static void the_user_of_a_rule_is_no_intruder_in_a_shared_folder(void **state)
{
    (void)state;
    begin("chmod 777 dir; install -d -o 8 -m 700 dir/ours; install -d -o 7 -m 700 dir/theirs",
          "dir");
    fixture.rules_text = "* owner=8";
    assert_installs("ours/:700 ours/key=1");
    assert_err(install("ours/:700 ours/key=1 theirs/:700 theirs/key=1"), CONFLICT);
    assert_owner("dir/theirs", USER, 0);
}

static void a_service_keeps_its_files_in_its_own_folder(void **state)
{
    (void)state;
    begin("chown 7:7 dir; chmod 775 dir; " AS_USER("mkdir dir/d; touch dir/key dir/d/key"), "dir");
    assert_installs("d/:700 d/key=1:600 key=1:600");
    assert_installs("d/:700 d/key=2:600 key=2:600");
    shell(AS_USER("rm -r dir/d"));
    assert_installs("d/:700 d/key=2:600 key=2:600");
    assert_owner("dir/d", USER, USER);
    assert_owner("dir/key", USER, USER);
    assert_owner("dir/d/key", USER, USER);
}

static void an_upgrade_keeps_a_chown_and_no_substitute(void **state)
{
    (void)state;
    struct sync_manifest *manifest;
    begin("chmod 777 dir", "dir");
    assert_installs("given=1:600 key=1:600 public=1");
    manifest = &fixture.installer->manifest;
    const char *const paths[] = {"given", "key", "public"};
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++)
        file_access_release(&sync_manifest_edit(manifest, paths[i])->access);
    assert_ok(sync_manifest_save(manifest, NULL));
    shell("chown 8 dir/given; " AS_USER(
        "rm -f dir/key dir/public; : >dir/key; printf 1 >dir/public"));
    restart();
    fixture.failing_flush = 6; /* after the manifest has the edits */
    assert_err(install("given=2:600 key=2:600 public=1"), NO_SPACE);
    restart();
    assert_installs("given=2:600 key=2:600 public=2:600");
    assert_owner("dir/given", 8, 0);
    assert_owner("dir/key", 0, 0);
    assert_owner("dir/public", 0, 0);
}

/* ---- a user who acts between the installer's calls ---- */

static struct rand generator;
static unsigned calls_per_act; /* the user acts before one in so many calls; 0: never */
static unsigned leaks;         /* result: how often the user could read a secret */

static const char *random_path(char ret[PATH_MAX])
{
    static const char *const names[] = {"",           "/key",      "/group",   "/later",
                                        "/open",      "/open/key", "/private", "/private/key",
                                        "/../closed", "/spare"};
    uint64_t index = rand_below(&generator, ARRAY_COUNT(names) + 2);
    if (index < ARRAY_COUNT(names))
        snprintf(ret, PATH_MAX, "home/up/dir%s", names[index]);
    else if (index == ARRAY_COUNT(names))
        snprintf(ret, PATH_MAX, "home/up/dir/%s", fixture.installer->target.hidden_name);
    else
        snprintf(ret, PATH_MAX, "home/up");
    return ret;
}

/* Moves a random path away, and puts a file, folder, link, another path or nothing in its place.
 * Returns false if the user may not do that. */
static bool replace_something(void)
{
    /* u::rwx, u:7:rwx, g::rwx, m::rwx, o::--- */
    static const char acl[] =
        "\2\0\0\0\1\0\7\0\377\377\377\377\2\0\7\0\7\0\0\0\4\0\7\0\377\377\377\377"
        "\20\0\7\0\377\377\377\377\40\0\0\0\377\377\377\377";
    char path[PATH_MAX], other[PATH_MAX + 16];
    snprintf(other, sizeof other, "%s-%" PRIu32, random_path(path), rand_u32(&generator));
    if (unlink(path) != 0)
        (void)rename(path, other);
    switch (rand_below(&generator, 5)) {
    case 0:
        return mknod(path, S_IFREG | 0600, 0) == 0 &&
               setxattr(path, "system.posix_acl_access", acl, sizeof acl - 1, 0) == 0;
    case 1:
        return mkdir(path, 0700) == 0 && chmod(path, 02755) == 0 &&
               setxattr(path, "system.posix_acl_default", acl, sizeof acl - 1, 0) == 0;
    case 2:
        snprintf(other, sizeof other, "%s/out%s", fixture.home,
                 rand_chance(&generator, 1, 2) ? "" : "/key");
        return symlink(other, path) == 0;
    case 3:
        return rename(random_path(other), path) == 0;
    default:
        return true;
    }
}

static int try_to_read(const char *path, const struct stat *about, int kind, struct FTW *place)
{
    char content[8] = "";
    (void)about, (void)place;
    int fd = kind == FTW_F ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0 && read(fd, content, 6) == 6 && strcmp(content, "secret") == 0 && !leaks++)
        print_error("the user has read \"%s\"\n", path);
    return fd < 0 ? 0 : close(fd);
}

/* Becomes USER, tries to read every file, and then replaces a path if that is wanted. */
static void act_as_user(bool replaces)
{
    CHECK(setegid(USER) == 0 && seteuid(USER) == 0);
    CHECK(nftw("home", try_to_read, 16, FTW_PHYS) == 0);
    if (replaces)
        (void)replace_something();
    CHECK(seteuid(0) == 0 && setegid(0) == 0);
}

#define INTERLEAVED(name, parameters, ...)                                                         \
    int interleaved_##name parameters __asm__("__wrap_" #name);                                    \
    int interleaved_##name parameters                                                              \
    {                                                                                              \
        if (calls_per_act && rand_chance(&generator, 1, calls_per_act))                            \
            act_as_user(true);                                                                     \
        return (int)syscall(SYS_##name, __VA_ARGS__);                                              \
    }

INTERLEAVED(openat, (int at, char *name, int flags, mode_t mode), at, name, flags, mode)
INTERLEAVED(linkat, (int at, char *from, int to_at, char *to, int flags), at, from, to_at, to,
            flags)
INTERLEAVED(renameat2, (int at, char *from, int to_at, char *to, int flags), at, from, to_at, to,
            flags)

/* Installs a tree that varies with version. Each content that begins with "secret" is private,
 * by its own mode or by that of its folder. */
static bool install_version(unsigned version)
{
    char *tree = mem_xformat(
        "group=secret%u:640 key=secret%u:600 later=%s open/:777 open/key=secret%u:640 %s", version,
        version / 2, version % 4 == 3 ? "secret:600" : "", version,
        version % 3 ? "private/:700 private/key=secret" : "");
    bool is_installed = install(tree) == ERR_OK;
    free(tree);
    return is_installed;
}

/* Returns how many installations have succeeded. */
static unsigned play_round(void)
{
    fixture.options.deletes_strays = rand_chance(&generator, 1, 3);
    fixture.options.is_reviewed = true;
    begin("rm -rf home data; install -d -o 7 home home/up; mkdir -m 777 home/up/dir; "
          "mkdir -m 700 home/up/closed; printf secret >home/up/closed/key",
          "home/up/dir");
    unsigned first = (unsigned)rand_below(&generator, 12), installed = 0;
    int closed = open("home/up/closed", O_PATH | O_CLOEXEC);
    char closed_path[32];
    assert_true(install_version(first));
    calls_per_act = 20 + (unsigned)rand_below(&generator, 100);
    for (unsigned version = first; version < first + 8; version++) {
        if (rand_chance(&generator, 1, 4))
            restart();
        bool is_usable = rand_chance(&generator, 1, 2) ||
                         installer_inspect(fixture.installer, &(size_t){0}, NULL) == ERR_OK;
        installed += is_usable && install_version(version);
        installer_review(fixture.installer);
        act_as_user(false);
    }
    calls_per_act = 0;
    assert_int_equal(leaks, 0);
    snprintf(closed_path, sizeof closed_path, "/proc/self/fd/%d/.", closed);
    assert_string_equal(tree_of(closed_path), "key=secret");
    assert_string_equal(tree_of("out"), "dir/ key=x");
    close(closed);
    return installed;
}

static void a_user_who_replaces_paths_gets_no_secret_and_changes_nothing_outside(void **state)
{
    (void)state;
    const char *text = getenv("SEED");
    uint64_t seed = text && *text ? strtoull(text, NULL, 0) : 1;
    unsigned rounds = test_repetitions(100, 5000), installed = 0;
    rand_init(&generator, seed);
    shell("mkdir -p out/dir; printf x >out/key");
    for (unsigned round = 0; round < rounds; round++)
        installed += play_round();
    assert_true(installed > rounds);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_links_that_no_stranger_controls_are_followed),
        TEST(a_user_may_renew_an_own_directory_but_not_move_in_another),
        cmocka_unit_test_setup_teardown(a_folder_of_an_image_stays_the_same_when_it_is_written,
                                        set_up, leave_container),
        cmocka_unit_test_setup_teardown(a_folder_that_is_replaced_in_a_container_is_noticed, set_up,
                                        leave_container),
        TEST(a_substitute_gets_what_root_gave_the_installed_file),
        TEST(a_copy_by_root_does_not_bring_back_a_former_owner),
        TEST(setfacl_opens_a_private_file_until_the_acl_goes),
        TEST(an_upgrade_keeps_the_chown_of_a_private_folder),
        TEST(an_upgrade_keeps_filling_the_folder_of_a_service),
        TEST(a_substitute_by_the_hook_stays_but_passes_nothing_on),
        TEST(a_substitute_for_a_private_folder_stays_untrusted),
        TEST(a_planted_file_keeps_its_owner_only_while_it_is_public),
        TEST(a_rule_gives_nothing_to_the_owner_of_a_planted_file),
        TEST(a_rule_changes_no_file_that_a_user_has_linked),
        TEST(a_file_that_is_swapped_in_is_not_kept_as_an_original),
        TEST(the_user_of_a_rule_is_no_intruder_in_a_shared_folder),
        TEST(a_service_keeps_its_files_in_its_own_folder),
        TEST(an_upgrade_keeps_a_chown_and_no_substitute),
        TEST(a_user_who_replaces_paths_gets_no_secret_and_changes_nothing_outside),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
