/* The client of kind "hold": files are known by their inode numbers, so that they may be renamed,
 * also by renaming the folder above them, and removed, while other hosts have them open for
 * writing.
 *
 * An epoch has GROUPS groups of names. In group 0 files are only appended to.
 *
 *     FOLDER/h41-0-p/x, y      or h41-0-q/x, y: the folder is renamed
 *     FOLDER/h41-0-z
 *
 * Some are held open for seconds (client_slots.c). A file is opened to find out which one has the
 * name: the handle stays with its file. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "tests/helpers/chance.h"
#include "tests/linearizability/client.h"

#define RENAME_EXCHANGE_FLAG 2

/* ---- names ---- */

static long long epoch_now(void)
{
    return (long long)(now_ns() / EPOCH_NS);
}

static void folder_name(const struct client *client, long long epoch, unsigned group, char which,
                        char *ret)
{
    snprintf(ret, PATH_SIZE, "%s/h%lld-%u-%c", client->folder, epoch, group, which);
}

void draw_path(struct client *client, unsigned group, char *ret)
{
    static const char *const leaves[] = {"p/x", "p/y", "q/x", "q/y", "z"};
    snprintf(ret, PATH_SIZE, "%s/h%lld-%u-%s", client->folder, epoch_now(), group,
             leaves[rand_below(&client->rand, 5)]);
}

/* ---- what is told ---- */

static unsigned mode_of(const struct stat *stat)
{
    return ((unsigned)stat->st_mode & 07777) | (stat->st_uid == GUEST ? MODE_OF_GUEST : 0);
}

/* Records a look at path that began at the time asked, with its result. stat is NULL if there is no
 * file. */
static void tell_look(struct client *client, int64_t asked, const char *path,
                      const struct stat *stat, bool has_mode)
{
    char *what = mem_xformat("look %s", path), *seen;
    if (!stat)
        seen = mem_xstrdup("ok -");
    else if (S_ISDIR(stat->st_mode))
        seen = mem_xformat("ok /:%o", mode_of(stat));
    else if (has_mode && !is_held(stat->st_ino))
        seen = mem_xformat("ok #%llu:%o", (unsigned long long)stat->st_ino, mode_of(stat));
    else
        seen = mem_xformat("ok #%llu", (unsigned long long)stat->st_ino);
    write_question(client, client->name, asked, what);
    answer(client, seen);
    free(what);
    free(seen);
}

static void look(struct client *client, const char *path)
{
    struct stat stat;
    int64_t asked = now_ns();
    if (fstatat(client->root, path, &stat, AT_SYMLINK_NOFOLLOW) == 0)
        tell_look(client, asked, path, &stat, true);
    else if (errno == ENOENT)
        tell_look(client, asked, path, NULL, true);
}

void make_folders(struct client *client, unsigned epochs)
{
    long long first = epoch_now();
    for (unsigned i = 0; i < epochs * GROUPS; i++) {
        char path[PATH_SIZE];
        folder_name(client, first + i / GROUPS, i % GROUPS, 'p', path);
        char *what = mem_xformat("mkdir %s", path);
        ask(client, what);
        free(what);
        if (mkdirat(client->root, path, 0755) == 0)
            answer(client, "ok");
        else
            answer_errno(client, "unknown", errno);
        folder_name(client, first + i / GROUPS, i % GROUPS, 'q', path);
        look(client, path);
    }
}

int open_name(struct client *client, const char *path, int flags, struct stat *ret)
{
    int64_t asked = now_ns();
    int file = openat(client->root, path, flags | O_CLOEXEC);
    if (file < 0 && errno == ENOENT)
        tell_look(client, asked, path, NULL, false);
    if (file < 0)
        return file;
    if (fstat(file, ret) == 0) {
        tell_look(client, asked, path, ret, false);
        return file;
    }
    close(file);
    return -1;
}

/* ---- what is done with names ---- */

void read_name(struct client *client, const char *path)
{
    struct stat stat;
    int64_t asked = now_ns();
    int file = open_name(client, path, O_RDONLY, &stat);
    if (file >= 0 && S_ISREG(stat.st_mode) && !is_held(stat.st_ino) &&
        read_whole(file, &client->content)) {
        char *what = mem_xformat("read #%llu", (unsigned long long)stat.st_ino);
        write_question(client, client->name, asked, what);
        free(what);
        answer_content(client);
    }
    if (file >= 0)
        close(file);
}

static void make(struct client *client, const char *path)
{
    struct stat stat;
    char *text = mem_xformat("make %s", path);
    ask(client, text);
    free(text);
    int file = openat(client->root, path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (file < 0 && (errno == EEXIST || errno == ENOENT)) {
        answer(client, errno == EEXIST ? "EEXIST" : "ENOENT");
        return;
    }
    if (file < 0 || fstat(file, &stat) != 0) {
        answer_errno(client, file < 0 && errno == EROFS ? "none" : "unknown", errno);
        if (file >= 0)
            close(file);
        return;
    }
    text = mem_xformat("ok #%llu", (unsigned long long)stat.st_ino);
    answer(client, text);
    free(text);
    if (!hold_made(client, file, stat.st_ino))
        close(file);
}

static void answer_names(struct client *client, bool is_done)
{
    if (is_done)
        answer(client, "ok");
    else if (errno == ENOENT)
        answer(client, "ENOENT");
    else
        answer_errno(client, errno == EROFS ? "none" : "unknown", errno);
}

static mode_t draw_mode(struct client *client, mode_t least)
{
    return least | (mode_t)rand_below(&client->rand, 0100);
}

/* Opens path, and changes the owner of that file if owner is true, or else its mode. */
static void change_access(struct client *client, const char *path, bool owner)
{
    struct stat stat;
    int64_t asked = now_ns();
    int file = open_name(client, path, O_RDONLY, &stat);
    if (file >= 0 && S_ISREG(stat.st_mode) && !is_held(stat.st_ino)) {
        mode_t mode = draw_mode(client, 0600);
        uid_t user = rand_chance(&client->rand, 1, 2) ? GUEST : 0;
        char *what = mem_xformat("%s %s #%llu:%o", owner ? "chown" : "chmod", path,
                                 (unsigned long long)stat.st_ino,
                                 !owner ? (unsigned)mode
                                 : user ? MODE_OF_GUEST
                                        : 0);
        write_question(client, client->name, asked, what);
        free(what);
        answer_names(client, (owner ? fchown(file, user, user) : fchmod(file, mode)) == 0);
    }
    if (file >= 0)
        close(file);
}

static void change_folder(struct client *client, const char *path)
{
    mode_t mode = draw_mode(client, 0700);
    char *what = mem_xformat("chmod %s /:%o", path, (unsigned)mode);
    ask(client, what);
    free(what);
    answer_names(client, fchmodat(client->root, path, mode, 0) == 0);
}

/* Makes a file that is not saved before it has a line, or adds a line to the one that is there. */
static void put(struct client *client, const char *path)
{
    struct stat stat = {0};
    ask_about(client, "put", path, NULL);
    int file = openat(client->root, path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (file < 0) {
        answer_names(client, false);
        return;
    }
    if (fstat(file, &stat) == 0 && is_held(stat.st_ino)) {
        answer(client, "none:EBUSY");
        close(file);
        return;
    }
    sleep_us(rand_below(&client->rand, rand_chance(&client->rand, 1, 6) ? 2500000 : 100000));
    const char *id = next_id(client);
    int64_t asked = now_ns();
    bool is_done = write_line(file, id) && fsync(file) == 0 && fstat(file, &stat) == 0;
    int error = errno;
    close(file);
    const char *name = strerrorname_np(error);
    /* A new file is saved in the folder that was opened, even after a rename. So these errors are
     * faults, and get a name that the checker cannot explain. */
    bool is_wrong = error == ENOENT || error == ESTALE;
    char *text = is_done    ? mem_xformat("ok #%llu", (unsigned long long)stat.st_ino)
                 : is_wrong ? mem_xformat("%s-after-open", name)
                            : mem_xformat("unknown:%s", name ? name : "?");
    answer(client, text);
    free(text);
    text = is_done ? mem_xformat("append #%llu %s", (unsigned long long)stat.st_ino, id)
                   : mem_xformat("append #? %s", id);
    write_question(client, client->name, asked, text);
    free(text);
    if (is_done)
        answer(client, "ok");
    else
        answer_errno(client, "unknown", error);
}

static void rename_name(struct client *client, const char *from, const char *to, bool swaps)
{
    char *what = mem_xformat("%s %s %s", swaps ? "swap" : "move", from, to);
    ask(client, what);
    free(what);
    answer_names(client, renameat2(client->root, from, client->root, to,
                                   swaps ? RENAME_EXCHANGE_FLAG : 0) == 0);
}

static void remove_name(struct client *client, const char *path)
{
    char *what = mem_xformat("unlink %s", path);
    ask(client, what);
    free(what);
    answer_names(client, unlinkat(client->root, path, 0) == 0);
}

static void rename_folder(struct client *client, unsigned group)
{
    char from[PATH_SIZE], to[PATH_SIZE];
    char which = rand_chance(&client->rand, 1, 2) ? 'p' : 'q';
    folder_name(client, epoch_now(), group, which, from);
    folder_name(client, epoch_now(), group, which == 'p' ? 'q' : 'p', to);
    rename_name(client, from, to, false);
}

/* Does one operation on path or folder. what is a random number below 100, which selects it. The
 * guest makes only names inside the folder p or q, so the last letter of folder is not compared. */
static void names_step(struct client *client, const char *path, const char *folder, uint64_t what)
{
    if (what < 20)
        look(client, what < 2 ? folder : path);
    else if (what < 42)
        read_name(client, path);
    else if (what < 54)
        guest_look(client, path);
    else if (what < 69)
        make(client, path);
    else if (what < 75)
        put(client, path);
    else if (what < 79 && strncmp(path, folder, strlen(folder) - 1) == 0 &&
             strchr(path + strlen(folder) - 1, '/'))
        guest_make(client, path);
    else if (what < 92)
        change_access(client, path, what < 83);
    else if (what < 95)
        change_folder(client, folder);
    else
        remove_name(client, path);
}

void hold_step(struct client *client)
{
    char path[PATH_SIZE], other[PATH_SIZE];
    unsigned group = (unsigned)rand_below(&client->rand, GROUPS);
    uint64_t what = rand_below(&client->rand, 100);
    long long epoch = epoch_now();
    draw_path(client, group, path);
    draw_path(client, group, other);
    if (what < 35) {
        slots_step(client);
    } else if (what < 39) {
        rename_folder(client, group);
    } else if (what < 46 && strcmp(path, other) != 0) {
        rename_name(client, path, other, what >= 44);
    } else {
        folder_name(client, epoch, group, what % 2 ? 'p' : 'q', other);
        names_step(client, path, other, rand_below(&client->rand, 100));
    }
}
