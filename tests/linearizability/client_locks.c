/* The client of kind "lock", and conflicts.
 *
 * All clients of a host have the same two files open from the beginning. A client that has
 * the lock of one reads the newest content, and adds a line at its end. Without the lock, or with
 * an old content, lines would overwrite each other. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "tests/helpers/chance.h"
#include "tests/linearizability/client.h"

#define LOCKED_FILES 2

static struct locked {
    int file;      /* 0: it is not open yet */
    char path[32]; /* in the history */
    uint64_t ino;
} locked[LOCKED_FILES];

/* Uses flock for files with an even inode number, and fcntl for the others. The two kinds do not
 * exclude each other, so all clients must choose the same for a file, under any of its names. */
static bool change_lock(int file, uint64_t ino, short type)
{
    struct flock lock = {.l_type = type, .l_whence = SEEK_SET};
    int operation = type == F_WRLCK ? LOCK_EX : type == F_RDLCK ? LOCK_SH : LOCK_UN;
    return (ino % 2 ? fcntl(file, F_SETLK, &lock) : flock(file, operation | LOCK_NB)) == 0;
}

/* Tries to lock the open file of that inode number, and writes it down. True: it has the lock. */
static bool try_lock(struct client *client, int file, uint64_t ino, bool exclusive)
{
    char *what =
        mem_xformat("lock #%llu %s", (unsigned long long)ino, exclusive ? "exclusive" : "shared");
    write_question(client, client->name, now_ns(), what);
    free(what);
    bool is_locked = change_lock(file, ino, exclusive ? F_WRLCK : F_RDLCK);
    const char *error = strerrorname_np(errno);
    /* The checker must explain these refusals. Any other error is recorded as having no effect. */
    bool says_something = errno == EAGAIN || errno == EACCES || errno == ENOLCK;
    what = is_locked ? mem_xstrdup("ok")
                     : mem_xformat("%s%s", says_something ? "" : "none:", error ? error : "?");
    answer(client, what);
    free(what);
    return is_locked;
}

static void unlock_soon(struct client *client, int file, uint64_t ino)
{
    char path[32];
    snprintf(path, sizeof path, "#%llu", (unsigned long long)ino);
    if (rand_chance(&client->rand, 1, 4))
        sleep_us(rand_below(&client->rand, 4000));
    ask_about(client, "unlock", path, NULL);
    if (change_lock(file, ino, F_UNLCK))
        answer(client, "ok");
    else
        answer_errno(client, "unknown", errno);
}

void lock_briefly(struct client *client, int file, uint64_t ino)
{
    if (try_lock(client, file, ino, rand_chance(&client->rand, 1, 2)))
        unlock_soon(client, file, ino);
}

static bool open_locked(struct client *client, struct locked *one, int number)
{
    char path[PATH_SIZE];
    struct stat stat;
    if (one->file)
        return true;
    snprintf(path, sizeof path, "%s/%d", client->folder, number);
    int file = openat(client->root, path, O_RDWR | O_CLOEXEC);
    if (file < 0 || fstat(file, &stat) != 0)
        return false;
    one->file = file;
    one->ino = stat.st_ino;
    snprintf(one->path, sizeof one->path, "#%llu", (unsigned long long)stat.st_ino);
    return true;
}

static void read_locked(struct client *client, const struct locked *one)
{
    ask_about(client, "read", one->path, NULL);
    if (lseek(one->file, 0, SEEK_SET) == 0 && read_whole(one->file, &client->content))
        answer_content(client);
    else
        answer_errno(client, "none", errno);
}

static void add_locked(struct client *client, const struct locked *one)
{
    struct stat stat;
    const char *id = next_id(client);
    ask_about(client, "append", one->path, id);
    if (fstat(one->file, &stat) == 0 && lseek(one->file, stat.st_size, SEEK_SET) == stat.st_size &&
        write_line(one->file, id))
        answer(client, "ok");
    else
        answer_errno(client, "unknown", errno);
}

void lock_step(struct client *client)
{
    int number = (int)rand_below(&client->rand, LOCKED_FILES);
    struct locked *one = &locked[number];
    bool exclusive = rand_chance(&client->rand, 2, 3);
    if (!open_locked(client, one, number) || !try_lock(client, one->file, one->ino, exclusive))
        return;
    read_locked(client, one);
    if (exclusive)
        add_locked(client, one);
    unlock_soon(client, one->file, one->ino);
}

void lock_end(struct client *client)
{
    client->lists_all = true;
    for (int i = 0; i < LOCKED_FILES; i++) {
        if (!locked[i].file)
            continue;
        while (!try_lock(client, locked[i].file, locked[i].ino, false))
            sleep_us(1000);
        read_locked(client, &locked[i]);
        close(locked[i].file);
    }
}

/* ---- conflicts ---- */

static void read_conflict(struct client *client, int folder, const char *name)
{
    int file = openat(folder, name, O_RDONLY | O_CLOEXEC);
    if (file >= 0 && read_whole(file, &client->content)) {
        ask_about(client, "kept", name, NULL);
        answer_content(client);
    }
    if (file >= 0)
        close(file);
}

void read_conflicts(struct client *client)
{
    int folder = openat(client->root, ".fs/conflicts", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *all = folder < 0 ? NULL : fdopendir(folder);
    /* Records that the conflicts were read, even if there are none; check_conflicts needs that. */
    ask_about(client, "kept", ".fs/conflicts", NULL);
    answer(client, "ok -");
    for (struct dirent *entry; all && (entry = readdir(all));)
        if (*entry->d_name != '.')
            read_conflict(client, folder, entry->d_name);
    if (all)
        closedir(all);
}
