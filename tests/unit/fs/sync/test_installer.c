/* The rules of fs/sync/installer.h, one situation at a time. installer_fixture.h explains the
 * notation of trees. The installer copies a local content into "data" before it goes: to
 * originals/ at a takeover, to adopted/ if it equals the published one, to edits/ after a local
 * edit, and to deleted/ if it is a stray. */
#include <sched.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "fs/sync/install_state.h"
#include "tests/unit/fs/sync/installer_fixture.h"

/* Installs tree, and checks that the directory then has exactly result. */
#define assert_installs(tree, result)                                                              \
    do {                                                                                           \
        if (install(tree))                                                                         \
            fail_msg("%s", fixture.err.text);                                                      \
        assert_string_equal(tree_of("dir"), result);                                               \
    } while (0)

/* Which system calls fail as unsupported, as on an old kernel or a simple filesystem. Each level
 * lacks more than the one before. */
static enum { LACKS_NOTHING, LACKS_NEW_CALLS, LACKS_LINKS } lacking;

/* A command that runs before the next renameat2, which adds a file. */
static const char *race_at_add;

static void before_call(long number)
{
    if (number != SYS_renameat2 || !race_at_add)
        return;
    shell(race_at_add);
    race_at_add = NULL;
}

/* Defines the linker's wrapper of a system call that is missing from level on. */
#define OPTIONAL_CALL(level, type, name, parameters, ...)                                          \
    type optional_##name parameters __asm__("__wrap_" #name);                                      \
    type optional_##name parameters                                                                \
    {                                                                                              \
        before_call(SYS_##name);                                                                   \
        errno = EOPNOTSUPP;                                                                        \
        return lacking >= (level) ? -1 : (type)syscall(SYS_##name, __VA_ARGS__);                   \
    }

OPTIONAL_CALL(LACKS_LINKS, int, linkat, (int at, char *from, int to_at, char *to, int flags), at,
              from, to_at, to, flags)
OPTIONAL_CALL(LACKS_NEW_CALLS, int, renameat2, (int at, char *from, int to_at, char *to, int flags),
              at, from, to_at, to, flags)
OPTIONAL_CALL(LACKS_NEW_CALLS, int, statx, (int at, char *name, int flags, int mask, void *ret), at,
              name, flags, mask, ret)
OPTIONAL_CALL(LACKS_NEW_CALLS, ssize_t, fgetxattr, (int fd, char *name, void *ret, size_t size), fd,
              name, ret, size)

/* Checks that installing tree fails with code and a message with text, and changes nothing. */
static void assert_refuses(const char *tree, enum err_code code, const char *text)
{
    char *before = mem_xstrdup(tree_of("dir"));
    assert_int_equal(install(tree), code);
    if (!strstr(fixture.err.text, text))
        fail_msg("%s", fixture.err.text);
    assert_string_equal(tree_of("dir"), before);
    free(before);
}

/* Adds a PATH operand to the scope, and restarts the installer. */
static void restart_with_path(const char *operand)
{
    assert_ok(scope_add(&fixture.scope, fixture.directory, operand, NULL));
    restart();
}

static void test_takeover(void **state)
{
    (void)state;
    shell("cd dir; printf old >a; chmod 640 a; ln a b; printf 1 >same; ln same ../same; mkdir -m "
          "700 d");
    /* The local mode 640 limits the published modes of a and b. The equal file is not rewritten,
     * so it stays a hard link. */
    assert_installs("a=1:755 b=1 d/ same=1", "a=1:640 b=1:640 d/:700 same=1");
    shell("[ $(cat data/originals/*) = oldold ] && [ same -ef dir/same ]");
    assert_string_equal(take_pending(), " a b ");
    restart();
    assert_installs("a=2:600", "a=2:600 d/:700");
    assert_ok(install("a>d"));
    assert_installs("a=1:666", "a=1:640 d/:700");
    shell("rm dir/a");
    assert_installs("a=2:666", "a=2:640 d/:700");
    shell("printf 1 >dir/late");
    /* After the first installation, a different local file is taken over only if it is a PATH. */
    assert_refuses("a=3 late=3", ERR_CONFLICT, "dir/late\" exists");
    restart_with_path("late");
    assert_installs("late=2", "a=2:640 d/:700 late=2");
}

static void test_obstacles(void **state)
{
    (void)state;
    shell("mkdir out dir/folder; printf 1 >out/f; ln -s ../out dir/link; mkfifo dir/pipe");
    assert_refuses("a=1 link/ link/f=2", ERR_CONFLICT, "is a link");
    assert_refuses("a=1 pipe=1", ERR_CONFLICT, "socket or pipe");
    assert_refuses("a=1 folder=1", ERR_CONFLICT, "is a folder");
    shell("rm -r dir/*");
    assert_ok(install("d>../out"));
    assert_installs("d/ d/f=1", "d/ d/f=1");
    shell("printf x >dir/d/x");
    assert_refuses("d=1", ERR_CONFLICT, "move \"d/x\" away");
    assert_installs("", "d/ d/x=x");
    assert_ok(install("d/ d/f=1"));
    shell("rm -r dir/d");
    assert_installs("d/ d/f=1 d/g=1", "d/ d/f=1 d/g=1");
    shell("rm -r dir/d; ln -s ../out dir/d");
    assert_refuses("d/ d/f=2", ERR_CONFLICT, "is a link");
    assert_installs("", "d>../out");
    assert_string_equal(tree_of("out"), "f=1");
}

static void test_changes_after_the_vet(void **state)
{
    (void)state;
    for (lacking = LACKS_NOTHING; lacking <= LACKS_LINKS; lacking++) {
        assert_installs("c=1 d/ l>c", "c=1 d/ l>c");
        fixture.race = "printf x >dir/b";
        assert_err(install("a=2 b=2 c=2 d/"), CONFLICT);
        assert_string_equal(tree_of("dir"), "b=x c=1 d/ l>c");
        fixture.race = "printf edit >dir/c";
        assert_err(install("c=2 d/"), CONFLICT);
        assert_installs("c=2 d/", "b=x c=2 d/");
        fixture.race = "mv dir/d out; ln -s ../out dir/d";
        assert_err(install("c=3 d/ d/f=1"), CONFLICT);
        assert_installs("", "b=x d>../out");
        shell("grep -q edit data/edits/* && rmdir out && rm dir/* data/edits/*");
    }
    lacking = LACKS_NOTHING;
}

/* Files are added after the old ones are verified and linked, and before those are replaced. */
static void test_edit_just_before_the_rename(void **state)
{
    (void)state;
    const char *const edits[] = {"printf edit >dir/c", "printf edit >new && mv new dir/c"};
    for (size_t i = 0; i < ARRAY_COUNT(edits); i++) {
        assert_installs("b=1 c=1", "b=1 c=1");
        race_at_add = edits[i];
        assert_err(install("a=2 b=2 c=2"), CONFLICT);
        assert_string_equal(tree_of("dir"), "b=1 c=edit");
        assert_installs("a=2 b=2 c=2", "a=2 b=2 c=2");
        shell("[ $(cat data/edits/*) = edit ] && rm data/edits/*");
    }
}

static void test_local_edits(void **state)
{
    (void)state;
    shell("printf old >dir/a");
    assert_ok(install("a=1 b=1 c=1"));
    take_pending();
    sleep(test_repetitions(0, 4)); /* until the stamps are trusted */
    assert_int_equal(inspect(), 0);
    /* Three edits: a new content with the old size and mtime, a mode, and a removal. */
    shell("cd dir; touch -r a ../time; printf 2 >a; touch -r ../time a; chmod u+s b; rm c");
    assert_int_equal(inspect(), 3);
    assert_installs("a=1 b=1 c=1", "a=1 b=1 c=1");
    restart();
    assert_string_equal(take_pending(), " a b c ");
    assert_int_equal(installer_status_get(fixture.installer).local_edits, 3);
    shell("[ $(cat data/edits/*) = 2 ] && printf last >dir/a && cd data/edits && "
          "touch -d yesterday a.* only.0 && touch $(seq -f a.%g 150)");
    assert_installs("", "");
    shell("cd data/edits && [ $(ls a.* | wc -l) = 100 ] && grep -q last a.* && [ -e only.0 ]");
    assert_ok(installer_scrub(fixture.installer, NULL));
    shell("grep -q last data/edits/a.* && grep -q old data/originals/a.*");
}

static void test_unusable_manifest(void **state)
{
    (void)state;
    assert_ok(install("a=1 b=1"));
    shell("rm data/manifest");
    restart();
    assert_installs("b=2 c=2", "a=1 b=2 c=2");
    shell("printf damage | dd of=data/manifest bs=1 seek=20 conv=notrunc status=none");
    restart();
    assert_installs("c=3", "a=1 b=2 c=3");
    shell("cp -a dir other");
    fixture.options.directory = "other";
    restart();
    assert_installs("", "a=1 b=2 c=3");
    assert_string_equal(tree_of("other"), "a=1 b=2 c=3");
}

static void test_other_paths(void **state)
{
    (void)state;
    assert_ok(install("a/ a/f=1 b/ b/f=1 b/g=1"));
    restart_with_path("a/");
    assert_installs("", "b/ b/f=1 b/g=1");
    restart_with_path("b/");
    assert_installs("b/ b/f=2", "b/ b/f=2 b/g=1");
    shell("printf x >dir/b/g");
    assert_refuses("b/ b/g=2", ERR_CONFLICT, "exists");
}

static void test_takeover_of_equal_file(void **state)
{
    (void)state;
    shell("printf 1 >dir/a");
    assert_installs("a=1", "a=1");
    assert_ok(installer_scrub(fixture.installer, NULL)); /* that content is still published */
    assert_installs("", "");
    shell("[ $(cat data/adopted/a.*) = 1 ]");
    assert_ok(installer_scrub(fixture.installer, NULL));
    shell("rmdir data/adopted");
}

/* An equal local file that is adopted after the first installation is only borrowed
 * (fs/sync/install_loans.h). If it leaves the set before installer_confirm, it stays on the
 * host, with its earlier mode. */
static void test_late_equal_file_stays_until_confirmed(void **state)
{
    (void)state;
    assert_ok(install("a=1"));
    shell("cd dir; printf 1 | tee b >c; ln -s a l");
    assert_installs("a=2 b=1 c=1:600 l>a", "a=2 b=1 c=1:600 l>a");
    restart();
    assert_installs("a=1", "a=1 b=1 c=1 l>a");
    assert_ok(install("a=3 c=1:600"));
    assert_installs("a=1", "a=1 b=1 c=1 l>a");
    assert_ok(install("b=1 c=1:600 l>a"));
    restart();
    assert_true(installer_status_get(fixture.installer).awaits_confirmation);
    installer_confirm(fixture.installer);
    restart();
    assert_installs("", "");
}

static void test_undo_leaves_late_equal_file(void **state)
{
    (void)state;
    assert_ok(install("a=1"));
    shell("cd dir; printf 1 | tee b c >d");
    assert_ok(install("a=1 b=1:600 c=1 d=1 e=1"));
    installer_confirm(fixture.installer);
    assert_installs("a=1 b=1:600 c=2:600 e=1", "a=1 b=1:600 c=2:600 e=1");
    assert_false(installer_status_get(fixture.installer).awaits_confirmation);
    restart();
    /* unknown_through says that an undo may have deleted any key. Then a borrowed file stays if
     * it still has its first content, as b does and c does not. */
    installer_set_undos(fixture.installer, &(struct installer_undos){.keys.unknown_through = 1});
    assert_installs("a=1", "a=1 b=1");
}

/* A rollback gives borrowed files their first content back. The copies of "damaged" and "lost"
 * are unusable, so these files are removed. */
static void test_failure_restores_first_content(void **state)
{
    (void)state;
    assert_ok(install("a=1 p/"));
    shell("cd dir; printf 1 | tee b damaged edited lost >p/f; chmod 750 b; ln -s a l");
    assert_ok(install("a=1 b=1 damaged=1 edited=1 l>a lost=1 p/ p/f=1"));
    assert_ok(install("a=1 b=2:600 damaged=2 edited=2 l=a:600 lost=2 p/ p/f=2"));
    shell("printf 3 | tee dir/edited data/adopted/damaged.* >/dev/null; rm data/adopted/lost.*");
    restart();
    assert_installs("a=1", "a=1 b=1:750 edited=1 p/ p/f=1");
    shell("[ $(cat data/edits/*) = 3 ]");
    assert_int_equal(installer_status_get(fixture.installer).files, 1);
}

static void test_returned_file_is_borrowed_again(void **state)
{
    (void)state;
    assert_ok(install("a=1"));
    shell("printf 1 >dir/b");
    assert_ok(install("a=1 b=1"));
    assert_installs("a=1", "a=1 b=1");
    assert_ok(installer_scrub(fixture.installer, NULL));
    restart();
    assert_installs("a=1 b=22", "a=1 b=22");
    assert_installs("a=1", "a=1 b=1");
    shell("printf 3 >dir/b");
    assert_int_equal(install("a=1 b=22"), ERR_CONFLICT);
}

static void test_deletion_ends_loan(void **state)
{
    (void)state;
    assert_ok(install("a=1"));
    shell("printf 1 >dir/b");
    assert_ok(install("a=1 b=1"));
    installer_confirm(fixture.installer);
    assert_ok(install("a=1 b=2"));
    assert_installs("a=1", "a=1");
    assert_ok(install("a=1 b=1"));
    installer_set_undos(fixture.installer, &(struct installer_undos){.keys.unknown_through = 1});
    assert_installs("a=1", "a=1");
}

static void test_strays(void **state)
{
    (void)state;
    shell("mkdir out; printf x >out/f; cd dir; printf x >other; mkdir p; cd p; mkdir -p a/a b/c "
          "lost+found; printf 1 >a/a/f; printf 2 >b/c/f; ln -s ../../out d; ln -s ../../out l");
    fixture.options.deletes_strays = true;
    restart_with_path("p/");
    assert_ok(install(""));
    shell("[ -e dir/p/l ]");
    assert_installs("p/ p/a=1 p/d/", "other=x p/ p/a=1 p/d/ p/lost+found/");
    shell("[ $(cat data/deleted/*) = 12../../out ] && [ -e out/f ]");
    take_pending();
    assert_null(sync_manifest_find(&fixture.installer->manifest, "p/b/c/f"));
    assert_int_equal(inspect(), 0);
    shell("cd dir/p; rmdir lost+found; mkdir s; mkfifo s/pipe; touch s/f d/f new unfinished");
    installer_spare(fixture.installer, "p/unfinished");
    assert_int_equal(inspect(), 3);
    assert_installs("p/ p/new=1", "other=x p/ p/new=1 p/s/ p/s/pipe= p/unfinished=");
    assert_int_equal(inspect(), 0);
    shell("touch dir/p/s/f; truncate -s 8T dir/p/huge");
    assert_int_equal(inspect(), 0);
    assert_installs("p/ p/new=2", "other=x p/ p/huge= p/new=2 p/s/ p/s/pipe= p/unfinished=");
    assert_ok(installer_scrub(fixture.installer, NULL));
    shell("grep -q 1 data/deleted/*");
}

static void test_strays_stay_without_a_copy(void **state)
{
    (void)state;
    fixture.options.deletes_strays = true;
    restart();
    shell("printf x >dir/stray");
    fixture.failing_flush = 1;
    assert_refuses("a=1", ERR_NO_SPACE, "cannot copy");
}

static void test_strays_spare_the_data_folder(void **state)
{
    (void)state;
    shell("mkdir dir/state; touch dir/state/credential dir/stray; ln -s dir/state route");
    fixture.options.deletes_strays = true;
    fixture.options.data_path = "route/sync";
    restart();
    assert_ok(install("a=1"));
    shell("[ -e dir/state/credential ] && [ ! -e dir/stray ]");
}

static void test_changes_by_the_hook(void **state)
{
    (void)state;
    const char *hook = "cd dir; chmod 750 d; chmod 640 d/key; printf x >cache";
    fixture.options.deletes_strays = fixture.options.is_reviewed = true;
    restart();
    shell("touch dir/cache");
    assert_ok(install("d/:700 d/key=1:600"));
    take_pending();
    shell(hook);
    installer_review(fixture.installer);
    restart();
    assert_int_equal(inspect(), 0);
    assert_installs("d/:700 d/key=1:600 d/new=1", "cache=x d/:750 d/key=1:640 d/new=1");
    assert_string_equal(take_pending(), " d/new ");
    shell("chmod 644 dir/d/key");
    assert_int_equal(inspect(), 1);
    assert_installs("d/:711 d/key=1:600", "cache=x d/:711 d/key=1:600");
}

/* Installs tree, and checks that the warning about lost read access has text. NULL: there is
 * none. */
static void assert_warns(const char *tree, const char *text)
{
    assert_ok(install(tree));
    restart();
    assert_int_equal(inspect(), 0);
    const struct installer_status status = installer_status_get(fixture.installer);
    if (text ? !strstr(status.unreadable, text) : status.unreadable[0])
        fail_msg("the warning after %s is '%s'", tree, status.unreadable);
}

static void test_render_takes_read_access(void **state)
{
    (void)state;
    fixture.options.is_rendered = true;
    restart();
    shell("touch dir/hosts");
    assert_warns("hosts=1:600 key=1:600", "dir/hosts\" loses read access");
    assert_warns("hosts=2:600 key=2:600", "chmod 644");
    assert_warns("hosts=2", NULL);
    assert_warns("hosts=3:600", "chmod 400");
    assert_warns("hosts=3:400", NULL);
}

static void test_chmod_raises_mode_limit(void **state)
{
    (void)state;
    shell("printf 0 >dir/a");
    assert_installs("a=1:755", "a=1");
    shell("chmod 777 dir/a");
    restart();
    assert_installs("a=1:755", "a=1");
    shell("chmod 755 dir/a");
    restart();
    assert_installs("a=1:755", "a=1:755");
    restart();
    assert_installs("a=2:777", "a=2:755");
}

static void test_deleted_file_returns_as_it_was(void **state)
{
    (void)state;
    bool is_root = geteuid() == 0;
    shell("printf 0 >dir/a && chmod 600 dir/a");
    assert_installs("a=1 b=1 c=1", "a=1:600 b=1 c=1");
    if (is_root)
        shell("chown 7:8 dir/a && chgrp 9 dir/b");
    assert_installs("b/", "b/");
    take_pending();
    restart();
    assert_null(sync_manifest_find(&fixture.installer->manifest, "c"));
    assert_installs("a=1 b=1 c=1", "a=1:600 b=1 c=1");
    if (is_root)
        shell("[ \"$(stat -c %u:%g dir/* | xargs)\" = '7:8 0:9 0:0' ]");
}

static void test_replaced_directory(void **state)
{
    (void)state;
    assert_ok(install("a=1 b=1 c=1"));
    shell("mv dir first");
    assert_installs("a=1 b=1 c=1", "a=1 b=1 c=1");
    shell("mv dir second; mkdir dir; printf x >dir/a; printf y >dir/b");
    assert_installs("a=1 c=1", "a=1 b=y c=1");
    shell("[ $(cat data/originals/*) = x ] && [ $(stat -c %a second) = 755 ]");
}

static void test_two_installers(void **state)
{
    (void)state;
    assert_ok(install("d/ d/a=1"));
    fixture.options.data_path = "second";
    fixture.options.prefix = BYTES_LITERAL("/other/");
    restart();
    assert_installs("d/:700 d/b=2", "d/ d/a=1 d/b=2");
    fixture.options.data_path = "data";
    fixture.options.prefix = BYTES_EMPTY;
    restart();
    assert_refuses("d/ d/b=1", ERR_CONFLICT, "exists");
    assert_installs("", "d/ d/b=2");
}

/* Two clients of one source share the directory, each with its own data folder. Each recognizes
 * the files of the other by an extended attribute (fs/sync/install_peers.h). */
static void test_two_pods(void **state)
{
    (void)state;
    if (setxattr("dir", "user.test", "", 0, 0) != 0)
        test_lacks("extended attributes");
    assert_ok(install("a=1"));
    fixture.options.data_path = "second";
    restart();
    fixture.race = "! flock -n dir true"; /* checks that the installer holds the lock */
    assert_ok(install("a=1 equal=1 missed=1"));
    fixture.options.data_path = "data";
    restart();
    assert_installs("a=1 equal=1 missed=2", "a=1 equal=1 missed=2");
    assert_installs("a=1", "a=1");
}

static void test_costs(void **state)
{
    (void)state;
    struct buf tree = {0};
    struct rlimit limit;
    buf_append_format(&tree, "f=1");
    for (unsigned i = 0; i < test_repetitions(150, 10000); i++)
        buf_append_format(&tree, " %u/ %u/f=1", i, i);
    CHECK(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    /* Neither the descriptors nor the flushes may grow with the number of folders. */
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){24, limit.rlim_max}) == 0);
    assert_ok(install(end_text(&tree)));
    CHECK(setrlimit(RLIMIT_NOFILE, &limit) == 0);
    assert_in_range(fixture.flushes, 3, 70);
    for (int content = '2'; content <= '4'; content++) {
        take_pending();
        tree.data[2] = (uint8_t)content; /* changes only the content of "f=1" */
        assert_ok(install((const char *)tree.data));
    }
    assert_int_equal(fixture.flushes, 3);
    take_pending();
    restart();
    assert_ok(install((const char *)tree.data));
    assert_int_equal(fixture.flushes, 0);
    buf_release(&tree);
}

static void test_owners_and_labels(void **state)
{
    (void)state;
    /* u::rw-, u:9:r--, g::---, m::r--, o::--- */
    static const char acl[] =
        "\2\0\0\0\1\0\6\0\377\377\377\377\2\0\4\0\11\0\0\0\4\0\0\0\377\377\377\377"
        "\20\0\4\0\377\377\377\377\40\0\0\0\377\377\377\377";
    static const char label[] = "system_u:object_r:etc_t:s0", access[] = "system.posix_acl_access";
    char value[64];
    shell("touch dir/a dir/plain");
    if (chown("dir/a", 7, 8) || setxattr("dir/a", access, acl, sizeof acl - 1, 0) ||
        setxattr("dir", "system.posix_acl_default", acl, sizeof acl - 1, 0) ||
        setxattr("dir/a", "security.selinux", label, sizeof label, 0))
        test_lacks("root, ACLs and extended attributes");
    assert_installs("a=1 l>a new=1:0 plain=1", "a=1:640 l>a new=1:0 plain=1");
    assert_int_equal(getxattr("dir/a", access, value, sizeof value), sizeof acl - 1);
    assert_memory_equal(value, acl, sizeof acl - 1);
    assert_int_equal(getxattr("dir/a", "security.selinux", value, sizeof value), sizeof label);
    assert_int_equal(getxattr("dir/new", access, NULL, 0), sizeof acl - 1);
    assert_int_equal(getxattr("dir/plain", access, NULL, 0), -1);
    shell("[ $(stat --printf %u:%g, dir/*) = 7:8,0:0,0:0,0:0, ]");
    assert_ok(install("a>l"));
    fixture.options.owner = (struct layout_owner){.has_uid = true, .uid = 5};
    restart();
    assert_ok(install("a=1 d/ l>a"));
    shell("[ $(stat --printf %u:%g, dir/*) = 5:8,5:0,5:0, ]");
    assert_int_equal(installer_status_get(fixture.installer).local_edits, 0);
}

static void test_without_root(void **state)
{
    (void)state;
    if (geteuid() != 0)
        test_lacks("root");
    shell("chown -R 7 .; mkdir dir/r; printf x >dir/x");
    CHECK(seteuid(7) == 0);
    fixture.options.directory = "dir";
    restart();
    assert_refuses("a=1 x=1", ERR_DENIED, "cannot keep its owner");
    assert_refuses("a=1 r/ r/f=1", ERR_DENIED, "user 7 needs access");
    assert_ok(install("d/:555 d/f=1:0"));
    assert_int_equal(inspect(), 0);
    assert_installs("d/:555 d/f=2:0", "d/ d/f=2:400 r/ x=x");
    assert_installs("", "r/ x=x");
}

static void test_late_adoption_without_root(void **state)
{
    (void)state;
    if (geteuid() != 0)
        test_lacks("root");
    shell("printf 1 | tee dir/public >dir/private; chown -R 7:8 .; chmod 640 dir/private");
    CHECK(seteuid(7) == 0);
    fixture.options.directory = "dir";
    restart();
    assert_ok(install("a=1"));
    assert_refuses("a=1 private=1", ERR_DENIED, "cannot keep its owner");
    assert_ok(install("a=1 public=1"));
    assert_installs("a=1 public=2", "a=1 private=1:640 public=2");
}

static void test_foreign_hidden_folder(void **state)
{
    (void)state;
    if (geteuid() != 0)
        test_lacks("root");
    assert_ok(install("a=1"));
    char *command = mem_xformat("chmod 1777 dir; install -d -o 7 dir/%s",
                                fixture.installer->target.hidden_name);
    shell(command);
    free(command);
    assert_err(install("a=2"), CONFLICT);
    assert_installs("a=2", "a=2");
}

static void test_mounts(void **state)
{
    (void)state;
    if (unshare(CLONE_NEWNS) != 0 || mount("", "/", "", MS_REC | MS_PRIVATE, NULL) != 0)
        test_lacks("mount namespaces");
    shell("printf longer >bound; touch dir/f; mkdir dir/m");
    CHECK(mount("bound", "dir/f", "", MS_BIND, NULL) == 0);
    CHECK(mount("tmpfs", "dir/m", "tmpfs", 0, "nr_blocks=2,mode=755") == 0);
    assert_installs("a=1 f=1 m/ m/a=1", "a=1 f=1 m/ m/a=1");
    take_pending();
    assert_refuses("a=2 f=2 m/ m/a=2 m/b=2", ERR_NO_SPACE, "m/b");
    restart();
    assert_string_equal(take_pending(), " ");
    assert_refuses("f>a", ERR_CONFLICT, "mount point");
    lacking = LACKS_NEW_CALLS;
    assert_installs("a=1 f=2", "a=1 f=2 m/");
    assert_refuses("a=2 b=2 f>a", ERR_IO, "dir/f"); /* the renames are undone */
    lacking = LACKS_NOTHING;
    assert_installs("", "f=2 m/");
    fixture.options.deletes_strays = true;
    restart();
    shell("touch dir/m/inner dir/stray");
    assert_installs("a=1", "a=1 f=2 m/ m/inner=");
    CHECK(umount("dir/f") == 0 && umount("dir/m") == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_takeover),
        TEST(test_obstacles),
        TEST(test_changes_after_the_vet),
        TEST(test_edit_just_before_the_rename),
        TEST(test_local_edits),
        TEST(test_unusable_manifest),
        TEST(test_other_paths),
        TEST(test_replaced_directory),
        TEST(test_takeover_of_equal_file),
        TEST(test_late_equal_file_stays_until_confirmed),
        TEST(test_undo_leaves_late_equal_file),
        TEST(test_failure_restores_first_content),
        TEST(test_returned_file_is_borrowed_again),
        TEST(test_deletion_ends_loan),
        TEST(test_strays),
        TEST(test_strays_stay_without_a_copy),
        TEST(test_strays_spare_the_data_folder),
        TEST(test_changes_by_the_hook),
        TEST(test_render_takes_read_access),
        TEST(test_chmod_raises_mode_limit),
        TEST(test_deleted_file_returns_as_it_was),
        TEST(test_two_installers),
        TEST(test_two_pods),
        TEST(test_costs),
        TEST(test_owners_and_labels),
        TEST(test_without_root),
        TEST(test_late_adoption_without_root),
        TEST(test_foreign_hidden_folder),
        TEST(test_mounts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
