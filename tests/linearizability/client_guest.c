/* The operations of the guest: a user without privileges, who may do only what the newest modes and
 * owners permit, whichever host has changed them. A child process performs them, because the
 * client's own process sees the attributes of the files that it has open. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/mem.h"
#include "tests/linearizability/client.h"

struct wish {
    int flags; /* of open */
    char path[PATH_SIZE];
};

struct found {
    int error;
    uint64_t ino;
};

static int guest; /* this process's end of the socket between the client and the child */

/* ---- the guest's process ---- */

static int open_as_guest(int root, const struct wish *wish)
{
    CHECK(setegid(GUEST) == 0 && seteuid(GUEST) == 0);
    int file = openat(root, wish->path, wish->flags | O_CLOEXEC, 0644), error = errno;
    CHECK(seteuid(0) == 0 && setegid(0) == 0);
    errno = error;
    return file;
}

static struct found try(const char *mount, const struct wish *wish)
{
    struct stat stat = {0};
    int root = open_mount(mount);
    if (root < 0)
        return (struct found){.error = ENOTCONN};
    int file = open_as_guest(root, wish);
    struct found found = {.error = file >= 0 && fstat(file, &stat) == 0 ? 0 : errno};
    if (!found.error)
        found.ino = stat.st_ino;
    if (file >= 0)
        close(file);
    close(root);
    return found;
}

void guest_begin(const struct client *client)
{
    int ends[2];
    struct wish wish;
    CHECK(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) == 0);
    pid_t child = fork();
    CHECK(child >= 0);
    guest = ends[child == 0];
    close(ends[child != 0]);
    if (child)
        return;
    CHECK(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0);
    while (recv(guest, &wish, sizeof wish, 0) == sizeof wish) {
        struct found found = try(client->mount, &wish);
        CHECK(send(guest, &found, sizeof found, MSG_NOSIGNAL) == sizeof found);
    }
    _exit(0);
}

/* ---- the client's side ---- */

static struct found ask_guest(const char *path, int flags)
{
    struct found found;
    struct wish wish = {.flags = flags};
    snprintf(wish.path, sizeof wish.path, "%s", path);
    CHECK(send(guest, &wish, sizeof wish, MSG_NOSIGNAL) == sizeof wish);
    CHECK(recv(guest, &found, sizeof found, 0) == sizeof found);
    return found;
}

static void answer_file(struct client *client, uint64_t ino)
{
    char text[64];
    snprintf(text, sizeof text, "ok #%llu", (unsigned long long)ino);
    answer(client, text);
}

void guest_look(struct client *client, const char *path)
{
    ask_about(client, "guest-look", path, NULL);
    struct found found = ask_guest(path, O_RDONLY);
    if (!found.error)
        answer_file(client, found.ino);
    else if (found.error == ENOENT || found.error == EACCES)
        answer(client, found.error == ENOENT ? "ok -" : "EACCES");
    else
        answer_errno(client, "none", found.error);
}

void guest_make(struct client *client, const char *path)
{
    ask_about(client, "guest-make", path, NULL);
    struct found found = ask_guest(path, O_RDWR | O_CREAT | O_EXCL);
    int error = found.error;
    if (!error)
        answer_file(client, found.ino);
    else if (error == ENOENT || error == EACCES || error == EEXIST)
        answer(client, error == ENOENT ? "ENOENT" : error == EACCES ? "EACCES" : "EEXIST");
    else
        /* EROFS means that nothing happened. After any other error, the file may have been
         * created. */
        answer_errno(client, error == EROFS ? "none" : "unknown", error);
}
