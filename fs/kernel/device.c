/* The structs are those of linux/fuse.h, protocol 7.40; the system's header may be older. */
#include "fs/kernel/device.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#include "proto/base/check.h"
#include "proto/base/libc.h"

enum {
    OPCODE_STATX = 52,
    NOTIFY_POLL = 1,
    NOTIFY_INVAL_INODE = 2,
    NOTIFY_INVAL_ENTRY = 3,
    NOTIFY_STORE = 4,
    NOTIFY_RESEND = 7,
    NOTIFY_PRUNE = 9,
    EXPIRE_ONLY = 1,
    INIT_EXT = 1 << 30,
    ALLOW_MMAP = 1 << 4,
    HAS_RESEND = 1 << 7,
    INTERRUPT_BIT = 1, /* in the number of a request */
    MINOR_PROBE = 31,
    MINOR_EXPIRE = 38
};

/* Offsets in requests. */
enum { UNIQUE_AT = 8, INIT_MINOR_AT = 44, POLL_ID_AT = 48, INIT_FLAGS_AT = 52 };

struct out_header {
    uint32_t size;
    int32_t error;   /* or the kind of a notification, */
    uint64_t unique; /* in which this is 0 */
};

/* Reads what libfuse has written to the pipe from, and sends the response to INIT to the kernel
 * with the added flags. Packets whose unique is 0 are notifications, and are dropped. */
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
            /* This fails if the mount is gone, which the next read reports. */
            (void)!write(fd, &init, (size_t)size);
    }
}

/* libfuse writes its response to fd itself. So fd is replaced by a pipe while answer runs, and
 * O_DIRECT keeps each write a packet of its own. If there is no pipe, the response goes to the
 * kernel unchanged. */
static void greet(int fd, void (*answer)(void *context), void *context, bool is_first)
{
    int ends[2], device = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    bool is_caught = device >= 0 && pipe2(ends, O_DIRECT | O_NONBLOCK | O_CLOEXEC) == 0;
    if (is_caught)
        CHECK(dup3(ends[1], fd, O_CLOEXEC) == fd);
    answer(context);
    if (is_caught) {
        CHECK(dup3(device, fd, O_CLOEXEC) == fd);
        if (is_first)
            pass_on(ends[0], fd);
        close(ends[0]);
        close(ends[1]);
    }
    if (device >= 0)
        close(device);
}

void device_greet(int fd, void (*answer)(void *context), void *context)
{
    greet(fd, answer, context, true);
}

void device_greet_again(int fd, void (*answer)(void *context), void *context)
{
    greet(fd, answer, context, false);
}

/* Replaces fd by a pipe without a reader, for which poll(2) reports an error. */
void device_disconnect(int fd)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return;
    close(ends[0]);
    dup3(ends[1], fd, O_CLOEXEC);
    close(ends[1]);
}

dev_t device_at(const char *path)
{
    struct statx found;
    if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_TYPE, &found) != 0)
        return 0;
    return makedev(found.stx_dev_major, found.stx_dev_minor);
}

/* Copies a field of a request to ret, which stays as it is if the request is too short. */
static void read_field(struct bytes request, size_t offset, void *ret, size_t size)
{
    if (request.size >= offset + size)
        memcpy(ret, request.data + offset, size);
}

static bool offers(struct bytes init, uint32_t flag2)
{
    uint32_t flags[2] = {0};
    read_field(init, INIT_FLAGS_AT, flags, sizeof(flags));
    return flags[0] & INIT_EXT && flags[1] & flag2;
}

bool device_can_resend(struct bytes init)
{
    return offers(init, HAS_RESEND);
}

bool device_can_map_shared(struct bytes init)
{
    return offers(init, ALLOW_MMAP);
}

static uint32_t minor_version(struct bytes init)
{
    uint32_t minor = 0;
    read_field(init, INIT_MINOR_AT, &minor, sizeof(minor));
    return minor;
}

bool device_can_probe(struct bytes init)
{
    return minor_version(init) >= MINOR_PROBE;
}

bool device_can_expire(struct bytes init)
{
    return minor_version(init) >= MINOR_EXPIRE;
}

/* Responds to the request's INTERRUPT with "send it again". The kernel says ENOENT if it does not
 * know the request, and EINVAL if that was not interrupted. */
bool device_is_waiting(int fd, struct bytes request)
{
    struct out_header probe = {sizeof(probe), -EAGAIN, 0};
    read_field(request, UNIQUE_AT, &probe.unique, sizeof(probe.unique));
    if (!probe.unique || probe.unique & INTERRUPT_BIT)
        return false;
    probe.unique |= INTERRUPT_BIT;
    return write(fd, &probe, sizeof(probe)) >= 0 || errno == EINVAL;
}

struct bytes device_request_in(struct bytes buffer)
{
    uint32_t size = 0;
    read_field(buffer, 0, &size, sizeof(size));
    return bytes_of(buffer.data, size <= buffer.size ? size : 0);
}

uint64_t device_number_of(struct bytes request, bool *ret_is_resent)
{
    uint64_t unique = 0;
    read_field(request, UNIQUE_AT, &unique, sizeof(unique));
    /* The kernel sets the highest bit of the number when it resends a request. */
    *ret_is_resent = unique >> 63U;
    return unique & INT64_MAX;
}

uint64_t device_poll_id_of(struct bytes request)
{
    uint64_t id = 0;
    read_field(request, POLL_ID_AT, &id, sizeof(id));
    return id;
}

static int notify(int fd, int kind, const int64_t *words, size_t count)
{
    struct out_header header = {(uint32_t)(sizeof(header) + count * sizeof(*words)), kind, 0};
    struct iovec parts[] = {{&header, sizeof(header)}, {(void *)words, count * sizeof(*words)}};
    return writev(fd, parts, count ? 2 : 1) < 0 ? errno : 0;
}

int device_resend(int fd)
{
    return notify(fd, NOTIFY_RESEND, NULL, 0);
}

int device_wake_poll(int fd, uint64_t poll_id)
{
    return notify(fd, NOTIFY_POLL, &(int64_t){(int64_t)poll_id}, 1);
}

int device_invalidate(int fd, uint64_t node, bool with_pages)
{
    /* The node, an offset and a length. Offset -1 selects no pages, and length 0 all. */
    const int64_t range[] = {(int64_t)node, with_pages ? 0 : -1, 0};
    return notify(fd, NOTIFY_INVAL_INODE, range, ARRAY_COUNT(range));
}

int device_invalidate_page(int fd, uint64_t node, uint64_t offset)
{
    const int64_t range[] = {(int64_t)node, (int64_t)offset, 1};
    return notify(fd, NOTIFY_INVAL_INODE, range, ARRAY_COUNT(range));
}

int device_store(int fd, uint64_t node, struct bytes content)
{
    struct {
        struct out_header header;
        uint64_t node, offset;
        uint32_t size, unused;
    } note = {.header = {(uint32_t)(sizeof(note) + content.size), NOTIFY_STORE, 0},
              .node = node,
              .size = (uint32_t)content.size};
    struct iovec parts[] = {{&note, sizeof(note)}, {(void *)content.data, content.size}};
    return writev(fd, parts, ARRAY_COUNT(parts)) < 0 ? errno : 0;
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

int device_prune(int fd, struct bytes ids)
{
    struct {
        struct out_header header;
        uint32_t count, unused[3];
    } note = {.header = {(uint32_t)(sizeof(note) + ids.size), NOTIFY_PRUNE, 0},
              .count = (uint32_t)(ids.size / sizeof(uint64_t))};
    struct iovec parts[] = {{&note, sizeof(note)}, {(void *)ids.data, ids.size}};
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
