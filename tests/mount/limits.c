/* Goes up to a limit and one beyond it.
 *
 *   limits open FILE COUNT       opens FILE so often (a multiple of 512), then once more
 *   limits lock FILE COUNT       locks so many single bytes of FILE, then one more
 *   limits locks FILE COUNT      the same, with 512 of them in each of FILE.0, FILE.1 and so on
 *   limits xattr FILE COUNT      gives FILE so many empty attributes, then one more, and lists them
 *                                all
 *   limits rename FROM TO        one rename(2), where mv would copy
 *   limits connect DATA COUNT    so many connections to DATA's member, each with a request, then
 *                                one more
 *   limits txn DATA COUNT        one transaction with so many puts of keys below /txn/
 *   limits request DATA SIZE     one transaction with two values of half the size
 *   limits fill DATA COUNT       keys /many/0000000, /many/0000001 and so on, in many transactions
 *   limits delete DATA TO        one request that deletes them from the first up to TO
 *
 * Prints "ok" where all went well, or what the last step failed with; status 1 if an earlier one
 * failed.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "tests/fill.h"

/* Returns true if the caller should make another step. Steps 0 to count - 1 are within the limit,
 * and a failure of one ends the program. Step count is beyond it, and its result is printed. text
 * is the reason of a failure, or NULL for errno. */
static bool went_on(long step, long count, bool is_done, const char *text)
{
    if (is_done && step < count)
        return true;
    puts(is_done ? "ok" : text ? text : strerror(errno));
    if (!is_done && step < count)
        exit(1);
    return false;
}

/* Opens path count times in a process of its own, which keeps them open until keep has no
 * writer. */
static void open_elsewhere(const char *path, long count, const int keep[2])
{
    int done[2];
    char byte = 0;
    if (pipe(done) != 0 || fork() == 0) {
        close(keep[1]);
        while (count > 0 && open(path, O_RDONLY | O_CLOEXEC) >= 0)
            count--;
        byte = count == 0 ? 1 : 0;
        if (write(done[1], &byte, 1) == 1)
            (void)!read(keep[0], &byte, 1);
        _exit(0);
    }
    if (read(done[0], &byte, 1) != 1 || !byte) {
        puts("cannot open so many");
        exit(1);
    }
    close(done[0]);
    close(done[1]);
}

/* One process may have fewer files open than the limit. */
static void open_often(const char *path, long count)
{
    const long each = 512;
    int keep[2];
    if (pipe(keep) != 0)
        exit(1);
    for (long opened = 0; opened < count; opened += each)
        open_elsewhere(path, each, keep);
    puts(open(path, O_RDONLY | O_CLOEXEC) >= 0 ? "ok" : strerror(errno));
    close(keep[1]);
    while (wait(NULL) > 0)
        continue;
}

static bool lock_byte(int fd, long at)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = at, .l_len = 1};
    return fcntl(fd, F_SETLK, &lock) == 0;
}

/* Locks every second byte, because adjacent locks would merge into one. */
static void lock_bytes(const char *path, long count)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    for (long i = 0; went_on(i, count, fd >= 0 && lock_byte(fd, 2 * i), NULL); i++)
        continue;
}

static void lock_files(const char *path, long count)
{
    const long each = 512;
    char name[4200];
    int fd = -1;
    for (long i = 0;; i++) {
        snprintf(name, sizeof(name), "%s.%ld", path, i / each);
        if (i % each == 0)
            fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
        if (!went_on(i, count, fd >= 0 && lock_byte(fd, 2 * i), NULL))
            return;
    }
}

static void set_attributes(const char *path, long count)
{
    char name[32];
    static char list[65536];
    for (long i = 0;; i++) {
        snprintf(name, sizeof(name), "user.%05ld", i);
        if (!went_on(i, count, setxattr(path, name, "", 0, XATTR_CREATE) == 0, NULL))
            break;
    }
    ssize_t size = listxattr(path, list, sizeof(list));
    if (size < 0)
        puts(strerror(errno));
    else
        printf("%zd listed\n", size / 11); /* each name has 11 bytes with its NUL */
}

/* Asks for one key. */
static bool ask(struct client *client, struct err *err)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_RANGE, .range = {.key = BYTES_LITERAL("/")}};
    return client_call(client, &request, &response, err) == ERR_OK;
}

static void connect_often(const char *data, long count)
{
    struct client *clients = mem_xzalloc(((size_t)count + 1) * sizeof(*clients));
    struct err err = {0};
    for (long i = 0;; i++) {
        bool is_served = client_open(&clients[i], data, &err) == ERR_OK && ask(&clients[i], &err);
        if (!went_on(i, count, is_served, err.text))
            return;
    }
}

/* Puts so many keys below /txn/ in one transaction, or below /many/ in many. */
static void put_keys(const char *data, bool at_once, long count)
{
    struct client client = {0};
    struct err err = {0};
    enum err_code code = client_open(&client, data, &err);
    if (code == ERR_OK)
        code = at_once ? fill_at_once(&client, "/txn/", 0, count, &err)
                       : fill(&client, "/many/", count, &err);
    puts(code == ERR_OK ? "ok" : err.text);
}

static void put_two(const char *data, size_t size)
{
    struct client client = {0};
    struct err err = {0};
    struct socket_response response;
    const struct bytes half = bytes_of(mem_xzalloc(size / 2), size / 2);
    const struct kv_op ops[] = {
        {.kind = KV_OP_PUT, .put = {.key = BYTES_LITERAL("/half"), .value = half}},
        {.kind = KV_OP_PUT, .put = {.key = BYTES_LITERAL("/other"), .value = half}}};
    struct socket_request request = {.kind = SOCKET_TXN,
                                     .txn = {.success = ops, .success_count = 2}};
    bool is_done = client_open(&client, data, &err) == ERR_OK &&
                   client_call(&client, &request, &response, &err) == ERR_OK;
    puts(is_done ? "ok" : err.text);
}

static void delete_range(const char *data, const char *to)
{
    struct client client = {0};
    struct err err = {0};
    struct socket_response response;
    struct kv_op op = {.kind = KV_OP_DELETE,
                       .del = {.key = BYTES_LITERAL("/many/0"), .range_end = bytes_of_text(to)}};
    struct socket_request request = {.kind = SOCKET_TXN,
                                     .txn = {.success = &op, .success_count = 1}};
    bool is_done = client_open(&client, data, &err) == ERR_OK &&
                   client_call(&client, &request, &response, &err) == ERR_OK;
    puts(is_done ? "ok" : err.text);
}

int main(int argc, char **argv)
{
    if (argc != 4)
        return 2;
    const char *what = argv[1], *path = argv[2];
    long count = atol(argv[3]);
    if (strcmp(what, "open") == 0)
        open_often(path, count);
    else if (strcmp(what, "lock") == 0)
        lock_bytes(path, count);
    else if (strcmp(what, "locks") == 0)
        lock_files(path, count);
    else if (strcmp(what, "xattr") == 0)
        set_attributes(path, count);
    else if (strcmp(what, "rename") == 0)
        puts(rename(path, argv[3]) == 0 ? "ok" : strerror(errno));
    else if (strcmp(what, "connect") == 0)
        connect_often(path, count);
    else if (strcmp(what, "txn") == 0)
        put_keys(path, true, count);
    else if (strcmp(what, "fill") == 0)
        put_keys(path, false, count);
    else if (strcmp(what, "request") == 0)
        put_two(path, (size_t)count);
    else if (strcmp(what, "delete") == 0)
        delete_range(path, argv[3]);
    else
        return 2;
    return 0;
}
