#include "mvcc/backend/table_fault.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "proto/base/bytes.h"
#include "proto/base/crash.h"

#define LINE_SIZE (PATH_MAX + 128)
#define TABLE_SUFFIX ".ldb"

/* LevelDB maps tables only where addresses have 64 bits. */
#if UINTPTR_MAX > UINT32_MAX

/* ---- the copy of filter and index ---- */

typedef void *mmap_function(void *, size_t, int, int, int, off_t);

/* The mmap of the C library, or of a preloaded one. A static program has neither. */
static void *map(void *address, size_t size, int protection, int flags, int fd, off_t offset)
{
    static mmap_function *_Atomic next;
    if (!next) {
        mmap_function *found;
        void *symbol = dlsym(RTLD_NEXT, "mmap");
        memcpy((void *)&found, (const void *)&symbol, sizeof found);
        next = found;
    }
    if (next)
        return next(address, size, protection, flags, fd, offset);
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    return (void *)syscall(SYS_mmap, address, size, (long)protection, (long)flags, (long)fd,
                           offset);
}

static bool is_table(int fd)
{
    char link[32], path[PATH_MAX];
    size_t suffix = strlen(TABLE_SUFFIX);
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t size = readlink(link, path, sizeof path);
    return size > (ssize_t)suffix && memcmp(path + size - suffix, TABLE_SUFFIX, suffix) == 0;
}

/* Returns an offset before which the table has data blocks only, or 0 if it cannot tell. A table is
 * (LevelDB's table_format.md):
 *
 *     data blocks, filter, list of filters, index, footer
 *
 * The footer begins with the offset and size of the list, and the offset of the index. The filter
 * has its bits, 4 bytes for each 2 KiB of data, and a tail: the size of the bits (4), one parameter
 * (1), and the trailer of a block (5). If one of these numbers is damaged, LevelDB uses no filter.
 */
static size_t find_data_end(int fd, size_t size)
{
    enum { FOOTER_SIZE = 48, FILTER_TAIL_SIZE = 10 };
    uint8_t footer[FOOTER_SIZE], bits_size[4];
    if (size < FOOTER_SIZE ||
        pread(fd, footer, FOOTER_SIZE, (off_t)(size - FOOTER_SIZE)) != FOOTER_SIZE)
        return 0;
    struct cursor cursor = cursor_of(bytes_of(footer, FOOTER_SIZE));
    uint64_t list = cursor_varint(&cursor);
    (void)cursor_varint(&cursor);
    uint64_t index = cursor_varint(&cursor);
    if (index >= size || list > index ||
        pread(fd, bits_size, 4, (off_t)(list - FILTER_TAIL_SIZE)) != 4)
        return 0;
    /* An upper bound: the offset of the list stands in for the size of the data, which is smaller.
     */
    uint64_t filter_size = get_le32(bits_size) + 4 * (list / 2048 + 2) + FILTER_TAIL_SIZE;
    return filter_size < list ? list - filter_size : 0;
}

/* Replaces the mapping of everything after the data blocks by a copy in anonymous memory. After a
 * read error the rest stays zero. That includes the footer, so LevelDB reports the damage. */
static bool copy_tail(char *table, size_t size, int fd)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), at = find_data_end(fd, size) / page * page;
    if (map(table + at, size - at, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED,
            -1, 0) == MAP_FAILED)
        return false;
    for (ssize_t count; at < size && (count = pread(fd, table + at, size - at, (off_t)at)) > 0;)
        at += (size_t)count;
    return true;
}

/* Takes the place of the C library's function, because LevelDB's C interface has no other way to
 * learn that a table is opened. */
static void *own_mmap(void *address, size_t size, int protection, int flags, int fd, off_t offset)
{
    void *mapped = map(address, size, protection, flags, fd, offset);
    /* Only a mapping of the kind that LevelDB makes of a table gets the copy. If the copy cannot be
     * made, the whole call fails. */
    if (mapped == MAP_FAILED || protection != PROT_READ || flags != MAP_SHARED || offset ||
        !is_table(fd) || copy_tail(mapped, size, fd))
        return mapped;
    munmap(mapped, size);
    errno = ENOMEM;
    return MAP_FAILED;
}

/* By the two names, tests/portable/overrides sees which definition the linker has chosen. */
__typeof__(mmap) mmap __attribute__((alias("own_mmap")));

#if defined(__GLIBC__) && !defined(_FILE_OFFSET_BITS)
/* The name that a LevelDB calls which was built for large files. */
__typeof__(mmap64) mmap64 __attribute__((alias("own_mmap")));
#endif

#endif

/* ---- the signal handler: no stdio, no heap ---- */

static size_t page_size;

/* Takes a hexadecimal number, and the character behind it. */
static uintptr_t take_hex(const char **at)
{
    static const char digits[] = "0123456789abcdef";
    uintptr_t value = 0;
    for (const char *digit; **at && (digit = strchr(digits, *(*at)++)) != NULL;)
        value = value * 16 + (uintptr_t)(digit - digits);
    return value;
}

static bool covers(const char *line, uintptr_t address)
{
    uintptr_t start = take_hex(&line);
    return start <= address && address < take_hex(&line);
}

/* Reads the line of /proc/self/maps that has address. */
static bool find_mapping(uintptr_t address, char line[LINE_SIZE])
{
    char part[512];
    size_t size = 0;
    bool is_found = false;
    int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    for (ssize_t count; !is_found && (count = read(fd, part, sizeof(part))) > 0;) {
        for (ssize_t i = 0; i < count && !is_found; i++) {
            if (part[i] == '\n') {
                line[size] = '\0';
                size = 0;
                is_found = covers(line, address);
            } else if (size < LINE_SIZE - 1) {
                line[size++] = part[i];
            }
        }
    }
    close(fd);
    return is_found;
}

static struct iovec part_of(const char *text)
{
    return (struct iovec){(void *)text, strlen(text)};
}

/* Reports the unreadable page, and maps zeros in its place. */
static bool replace(char *page, const char *path)
{
    struct iovec parts[] = {part_of("concordfs: the disk cannot read a part of \""), part_of(path),
                            part_of("\"; the rest is still readable; check the disk\n")};
    (void)!writev(STDERR_FILENO, parts, 3);
    return mmap(page, page_size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) !=
           MAP_FAILED;
}

/* If the fault is in a mapped table, the page is replaced, and the read is repeated when this
 * returns. Any other fault is a crash. */
static void on_fault(int number, siginfo_t *info, void *context)
{
    char line[LINE_SIZE] = "", *page = (char *)info->si_addr - (uintptr_t)info->si_addr % page_size;
    int saved = errno;
    bool goes_on = info->si_code == BUS_ADRERR && find_mapping((uintptr_t)page, line);
    const char *name = strpbrk(line, "/[");
    if (goes_on && name) /* without one, another thread has just replaced the page */
        goes_on = *name == '/' && strstr(strrchr(name, '/'), TABLE_SUFFIX) && replace(page, name);
    if (!goes_on)
        crash_handle(number, info, context);
    errno = saved;
}

void table_fault_catch(void)
{
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};
    page_size = (size_t)sysconf(_SC_PAGESIZE);
    sigaction(SIGBUS, &action, NULL);
}
