/* An installer for "dir" in a temporary working directory, with its manifest and copies in
 * "data". A test acts as the cluster with install(), and as a local user with shell(). The terms
 * are in fs/sync/README.md.
 *
 * Trees are written as words: "f=content", "link>target" and "folder/". A mode other than 644 or
 * 755 follows as ":600".
 *
 * The linker wraps the flush calls, so nothing is flushed. They serve to count, to fail, and to
 * run a command in the middle of an installation. */
#ifndef TESTS_UNIT_FS_SYNC_INSTALLER_FIXTURE_H
#define TESTS_UNIT_FS_SYNC_INSTALLER_FIXTURE_H

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/sync/installer.h"
#include "fs/sync/tree_rules.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "tests/test.h"

static struct fixture {
    char *home, directory[4096]; /* the working directory; "dir" in it */
    struct scope scope;
    struct installer_options options; /* a test changes them, and then calls restart */
    struct installer *installer;
    const char *rules_text; /* a test sets it: the rules of the next installs, or NULL */
    struct tree_rules rules;
    struct err err;  /* result: the error of a failed install */
    struct buf text; /* holds the results of tree_of and take_pending */
    /* flushes counts those since the last install began. A test sets failing_flush to the number
     * of one, from 1, that fails in the next install. */
    unsigned flushes, failing_flush;
    const char *race; /* a test sets it: a command that runs at the next flush */
} fixture;

/* Runs command with the usual umask. Its failure fails the test, so it serves for checks too. */
static inline void shell(const char *command)
{
    mode_t mask = umask(022);
    if (system(command) != 0)
        fail_msg("%s", command);
    umask(mask);
}

int count_flush(int fd) __asm__("__wrap_fsync");
int count_data_flush(int fd) __asm__("__wrap_fdatasync");
int count_filesystem_flush(int fd) __asm__("__wrap_syncfs");

/* Replaces every flush. It runs fixture.race once, and fails with ENOSPC at the flush whose number
 * is fixture.failing_flush. */
int count_flush(int fd)
{
    errno = EBADF;
    if (fd < 0)
        return -1;
    if (fixture.race)
        shell(fixture.race);
    fixture.race = NULL;
    errno = ENOSPC;
    return ++fixture.flushes == fixture.failing_flush ? -1 : 0;
}

int count_data_flush(int fd)
{
    return count_flush(fd);
}
int count_filesystem_flush(int fd)
{
    return count_flush(fd);
}

/* Replaces the installer, as a restart of the client does: only what is on disk remains. */
static inline void restart(void)
{
    installer_close(fixture.installer);
    assert_ok(installer_open(&fixture.installer, &fixture.options, NULL));
}

static inline int set_up(void **state)
{
    (void)state;
    fixture = (struct fixture){.home = test_folder_new()};
    umask(077); /* the installed modes must not depend on it */
    CHECK(chdir(fixture.home) == 0 && mkdir("dir", 0700) == 0);
    snprintf(fixture.directory, sizeof fixture.directory, "%s/dir", fixture.home);
    fixture.options = (struct installer_options){.directory = fixture.directory,
                                                 .data_path = "data",
                                                 .scope = &fixture.scope,
                                                 .rules = &fixture.rules.rules,
                                                 .objects = objects_open("objects")};
    restart();
    return 0;
}

static inline int tear_down(void **state)
{
    (void)state;
    CHECK(seteuid(getuid()) == 0 && chdir("/") == 0);
    installer_close(fixture.installer);
    objects_close(fixture.options.objects);
    tree_rules_release(&fixture.rules);
    scope_release(&fixture.scope);
    buf_release(&fixture.text);
    test_folder_remove(fixture.home);
    return 0;
}

static inline void parse_word(char *word, struct file_edits *edits)
{
    char *mode = word, *path = strsep(&mode, ":"), *mark = strpbrk(path, "=>");
    struct file_entry entry = {.path = path, .kind = FILE_FOLDER, .mode = 0755};
    if (mark) {
        entry.kind = *mark == '=' ? FILE_REGULAR : FILE_LINK;
        entry.mode = *mark == '=' ? 0644 : 0777;
        assert_ok(objects_add(fixture.options.objects, bytes_of_text(mark + 1), &entry, NULL));
    }
    *(mark ? mark : path + strlen(path) - 1) = '\0';
    if (mode)
        entry.mode = (uint32_t)strtoul(mode, NULL, 8);
    file_edits_put(edits, &entry);
}

/* Installs tree as the whole new set, so the paths that it omits leave the set. */
static inline enum err_code install(const char *tree)
{
    struct file_edits edits = {0};
    struct file_set *source = NULL, *files = NULL;
    struct file_entry rules = {.path = SYNC_RULES_NAME, .kind = FILE_REGULAR};
    char *words = mem_xstrdup(tree), *rest;
    for (char *word = strtok_r(words, " ", &rest); word; word = strtok_r(NULL, " ", &rest))
        parse_word(word, &edits);
    free(words);
    if (fixture.rules_text) {
        assert_ok(
            objects_add(fixture.options.objects, bytes_of_text(fixture.rules_text), &rules, NULL));
        file_edits_put(&edits, &rules);
    }
    assert_ok(file_set_edit(NULL, &edits, &source, NULL));
    assert_ok(tree_rules_load(&fixture.rules, source, fixture.options.objects, NULL));
    assert_ok(tree_rules_apply(&fixture.rules, source, false, &files, NULL));
    file_set_unref(source);
    fixture.flushes = 0;
    enum err_code code = installer_install(fixture.installer, files, &fixture.err);
    fixture.failing_flush = 0;
    file_set_unref(files);
    return code;
}

/* Returns the number of locally edited or stray files, which the next install repairs. */
static inline size_t inspect(void)
{
    size_t count = 0;
    assert_ok(installer_inspect(fixture.installer, &count, NULL));
    return count;
}

static inline void append_word(struct buf *to, const char *path, mode_t mode, const char *content)
{
    const char *mark = S_ISDIR(mode) ? "/" : S_ISLNK(mode) ? ">" : "=";
    buf_append_format(to, "%s%s%s%s", to->size ? " " : "", path, mark, content);
    if (!S_ISLNK(mode) && (mode & 07777) != (S_ISDIR(mode) ? 0755 : 0644))
        buf_append_format(to, ":%o", mode & 07777);
}

/* Returns text as a string, and empties the buffer. The bytes stay until the next append. */
static inline const char *end_text(struct buf *text)
{
    buf_append_u8(text, '\0');
    buf_clear(text);
    return (const char *)text->data;
}

static inline void describe(const char *path, size_t root_size)
{
    char content[64] = "";
    struct stat about;
    struct dirent **names = NULL;
    CHECK(lstat(path, &about) == 0);
    if (S_ISLNK(about.st_mode))
        CHECK(readlink(path, content, sizeof content - 1) > 0);
    if (S_ISREG(about.st_mode)) {
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        CHECK(fd >= 0 && read(fd, content, sizeof content - 1) >= 0 && close(fd) == 0);
    }
    if (path[root_size])
        append_word(&fixture.text, path + root_size + 1, about.st_mode, content);
    int count = S_ISDIR(about.st_mode) ? scandir(path, &names, NULL, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        char *below = mem_xformat("%s/%s", path, names[i]->d_name);
        if (strcmp(names[i]->d_name, ".") != 0 && strcmp(names[i]->d_name, "..") != 0)
            describe(below, root_size);
        free(below);
        free(names[i]);
    }
    free(names);
}

/* Returns the words for all that is on disk below root, sorted by name. The text lives until the
 * next call of this function or of take_pending. */
static inline const char *tree_of(const char *root)
{
    describe(root, strlen(root));
    return end_text(&fixture.text);
}

/* Returns the pending paths between spaces, and clears them. */
static inline const char *take_pending(void)
{
    buf_append_u8(&fixture.text, ' ');
    installer_list_pending(fixture.installer, &fixture.text);
    installer_clear_pending(fixture.installer);
    for (size_t i = 0; i < fixture.text.size; i++)
        if (!fixture.text.data[i])
            fixture.text.data[i] = ' ';
    return end_text(&fixture.text);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
