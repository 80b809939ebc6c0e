/* seen PORT DIR ROUNDS: puts /seen through etcd's API at 127.0.0.1:PORT, each time with another
 * size, and looks at DIR/seen as soon as the put is answered: size and content have to be those of
 * the put. Every fifth round deletes the key instead. The status is 1 if something old was seen. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/wire.h"
#include "tests/mount/asking.h"

static void ask_server(const char *path, struct bytes request)
{
    asking_ask(path, request);
    if (asking.status == GRPC_OK)
        return;
    fprintf(stderr, "seen: status %d: %.*s\n", asking.status, (int)asking.text.size,
            (const char *)asking.text.data);
    exit(2);
}

static void put(struct bytes value)
{
    struct buf request = {0};
    wire_put_bytes(&request, 1, BYTES_LITERAL("/seen"));
    wire_put_bytes(&request, 2, value);
    ask_server("/etcdserverpb.KV/Put", buf_bytes(&request));
    buf_release(&request);
}

static void delete_it(void)
{
    struct buf request = {0};
    wire_put_bytes(&request, 1, BYTES_LITERAL("/seen"));
    ask_server("/etcdserverpb.KV/DeleteRange", buf_bytes(&request));
    buf_release(&request);
}

/* Returns true if the file has value, or for an empty value, if it does not exist. */
static bool is_seen(const char *path, struct bytes value)
{
    char room[256];
    struct stat stat_now;
    if (stat(path, &stat_now) != 0)
        return !value.size;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = file >= 0 ? read(file, room, sizeof(room)) : -1;
    if (file >= 0)
        close(file);
    return value.size && stat_now.st_size == (off_t)value.size && size == (ssize_t)value.size &&
           memcmp(room, value.data, value.size) == 0;
}

int main(int argc, char **argv)
{
    if (argc != 4)
        return 2;
    char path[4200], text[100];
    long rounds = strtol(argv[3], NULL, 10), old = 0;
    (void)snprintf(path, sizeof(path), "%s/seen", argv[2]);
    asking_open(argv[1]);
    for (long round = 0; round < rounds; round++) {
        struct bytes value = BYTES_EMPTY;
        if (round % 5 == 4) {
            delete_it();
        } else {
            int size = snprintf(text, sizeof(text), "%ld%.*s", round, (int)(round % 7), "-------");
            value = bytes_of(text, (size_t)size);
            put(value);
        }
        old += !is_seen(path, value);
    }
    asking_close();
    if (old)
        fprintf(stderr, "seen: %ld of %ld changes were not seen at once\n", old, rounds);
    return old > 0;
}
