/* Preloaded into a daemon: what it writes to the FUSE device is held back.
 *
 *     STALL.notes      while there is such a file, a note that forgets a name waits before the kernel has it;
 *                      STALL.note is made then
 *     STALL.answers    from then on an answer that brings a node (of MKDIR, say) is never given; STALL.answer
 *                      is made then
 *     STALL.writes     from then on the answer to a WRITE is lost
 *     STALL.shares     while there is such a file, a thread cannot get descriptors of its own, as in some containers
 *     STALL.searches   while there is such a file, the search for watchers waits; STALL.search is made then
 */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define PATH_SIZE 4200

static bool is_there(const char *word)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s.%s", getenv("STALL"), word);
    return access(path, F_OK) == 0;
}

static void make(const char *word)
{
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s.%s", getenv("STALL"), word);
    close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
}

static void hold_back(const struct fuse_out_header *head)
{
    bool is_note = head->unique == 0 && head->error == FUSE_NOTIFY_INVAL_ENTRY;
    bool is_answer = head->unique != 0 && head->len == sizeof *head + sizeof(struct fuse_entry_out);
    if (is_note && is_there("notes")) {
        make("note");
        while (is_there("notes"))
            usleep(1000);
    } else if (is_answer && is_there("answers")) {
        make("answer");
        for (;;)
            pause();
    }
}

int unshare(int flags)
{
    if (flags == CLONE_FILES && is_there("shares")) {
        errno = EPERM;
        return -1;
    }
    return (int)syscall(SYS_unshare, flags);
}

DIR *opendir(const char *name)
{
    DIR *(*real)(const char *);
    void *found = dlsym(RTLD_NEXT, "opendir");
    memcpy(&real, &found, sizeof real);
    if (strcmp(name, "/proc") == 0 && is_there("searches")) {
        make("search");
        while (is_there("searches") && is_there("search"))
            usleep(1000);
    }
    return real(name);
}

ssize_t writev(int fd, const struct iovec *vectors, int count)
{
    ssize_t (*real)(int, const struct iovec *, int);
    void *found = dlsym(RTLD_NEXT, "writev");
    memcpy(&real, &found, sizeof real);
    size_t size = 0;
    for (int i = 0; i < count; i++)
        size += vectors[i].iov_len;
    const struct fuse_out_header *head = count > 0 ? vectors[0].iov_base : NULL;
    if (head && vectors[0].iov_len >= sizeof *head && head->len == size)
        hold_back(head);
    if (head && size == sizeof *head + sizeof(struct fuse_write_out) && head->len == size && is_there("writes"))
        return (ssize_t)size;
    return real(fd, vectors, count);
}
