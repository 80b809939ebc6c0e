/* The structs are those of linux/fuse.h, protocol 7.39; the system's header may be older. */
#include "fs/kernel/device.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include "proto/base/check.h"

enum {
    OPCODE_STATX = 52,
    NOTIFY_INVAL_ENTRY = 3,
    EXPIRE_ONLY = 1,
    INIT_EXT = 1 << 30,
    ALLOW_MMAP = 1 << 4
};

struct out_header {
    uint32_t size;
    int32_t error;   /* or the kind of a notification, */
    uint64_t unique; /* in which this is 0 */
};

/* Passes the answer among the packets in from on to the kernel. */
static void pass_on(int from, int fd)
{
    struct {
        struct out_header header;
        uint32_t before[3], flags, between[4], flags2, after[64];
    } init = {0};
    for (ssize_t size; (size = read(from, &init, sizeof(init))) > 0;) {
        init.flags |= INIT_EXT;
        init.flags2 |= ALLOW_MMAP;
        if (init.header.unique)
            /* it fails when the mount is gone, which the next read tells */
            (void)!write(fd, &init, (size_t)size);
    }
}

void device_greet(int fd, void (*answer)(void *context), void *context)
{
    int ends[2], device = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    bool is_caught = device >= 0 && pipe2(ends, O_DIRECT | O_NONBLOCK | O_CLOEXEC) == 0;
    if (is_caught)
        CHECK(dup3(ends[1], fd, O_CLOEXEC) == fd);
    answer(context);
    if (is_caught) {
        CHECK(dup3(device, fd, O_CLOEXEC) == fd);
        pass_on(ends[0], fd);
        close(ends[0]);
        close(ends[1]);
    }
    if (device >= 0)
        close(device);
}

int device_expire(int fd, uint64_t parent, struct bytes name)
{
    struct {
        struct out_header header;
        uint64_t parent;
        uint32_t name_size, flags;
    } note = {{(uint32_t)(sizeof(note) + name.size + 1), NOTIFY_INVAL_ENTRY, 0},
              parent,
              (uint32_t)name.size,
              EXPIRE_ONLY};
    char end = 0;
    struct iovec parts[] = {{&note, sizeof(note)}, {(void *)name.data, name.size}, {&end, 1}};
    return writev(fd, parts, ARRAY_COUNT(parts)) < 0 ? errno : 0;
}

bool device_refuse_statx(int fd, const void *request)
{
    struct {
        uint32_t size, opcode;
        uint64_t unique;
    } in;
    memcpy(&in, request, sizeof(in));
    if (in.opcode != OPCODE_STATX)
        return false;
    struct out_header answer = {sizeof(answer), -ENOSYS, in.unique};
    (void)!write(fd, &answer, sizeof(answer));
    return true;
}
