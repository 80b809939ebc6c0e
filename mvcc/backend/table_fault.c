/* All but table_fault_catch runs in a signal handler: no stdio, no heap. */
#include "mvcc/backend/table_fault.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include "proto/base/bytes.h"

#define LINE_SIZE (PATH_MAX + 128)

static size_t page_size;
static const char *data_route;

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

/* Opens the table that the kernel calls path. Another folder may be mounted over that path, so the
 * part below the data folder is opened through the route. */
static int open_table(const char *path)
{
    char name[PATH_MAX];
    ssize_t size = readlink(data_route, name, sizeof(name));
    if (size <= 0 || strncmp(path, name, (size_t)size) != 0 || path[size] != '/')
        return open(path, O_RDONLY | O_CLOEXEC);
    int folder = open(data_route, O_PATH | O_CLOEXEC);
    if (folder < 0)
        return -1;
    int fd = openat(folder, path + size + 1, O_RDONLY | O_CLOEXEC);
    close(folder);
    return fd;
}

/* Returns an offset before which the table has data blocks only; 0: it cannot be read. A table ends
 * with filter, list of filters, index, and a footer that begins with the offset of that list. The
 * filter has its bits, 4 bytes for each 2 KiB of data, and the size of the bits (LevelDB's
 * table_format.md). */
static uint64_t find_data_end(const char *path)
{
    enum { FOOTER_SIZE = 48, FILTER_TAIL_SIZE = 10 };
    uint8_t footer[FOOTER_SIZE] = {0}, bits_size[4] = {0};
    int fd = open_table(path);
    if (fd < 0)
        return 0;
    bool is_read = pread(fd, footer, FOOTER_SIZE, lseek(fd, -FOOTER_SIZE, SEEK_END)) == FOOTER_SIZE;
    struct cursor cursor = cursor_of(bytes_of(footer, FOOTER_SIZE));
    uint64_t list = cursor_varint(&cursor);
    is_read = is_read && pread(fd, bits_size, 4, (off_t)(list - FILTER_TAIL_SIZE)) == 4;
    close(fd);
    uint64_t filter_size = get_le32(bits_size) + 4 * (list / 2048 + 2) + FILTER_TAIL_SIZE;
    return is_read && filter_size < list ? list - filter_size : 0;
}

static struct iovec part_of(const char *text)
{
    return (struct iovec){(void *)text, strlen(text)};
}

/* Replaces the page if it has data blocks only. line: "START-END r--s OFFSET ..". */
static bool replace(char *page, const char *line, const char *path)
{
    const char *place = strchr(line, ' ') + sizeof(" r--s");
    uint64_t offset = (uintptr_t)page - take_hex(&line) + take_hex(&place);
    bool is_replaced = offset + page_size <= find_data_end(path) &&
                       mmap(page, page_size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1,
                            0) != MAP_FAILED;
    struct iovec parts[] = {part_of("concordfs: the disk cannot read a part of \""), part_of(path),
                            part_of(is_replaced ? "\"; the rest is served"
                                                : "\", so this member ends. Check the disk and run "
                                                  "\"concordfs rebuild\", or restore a backup"),
                            part_of("\n")};
    (void)!writev(STDERR_FILENO, parts, 4);
    return is_replaced;
}

static void on_fault(int number, siginfo_t *info, void *context)
{
    char line[LINE_SIZE] = "", *page = (char *)info->si_addr - (uintptr_t)info->si_addr % page_size;
    int saved = errno;
    (void)context;
    bool goes_on = info->si_code == BUS_ADRERR && find_mapping((uintptr_t)page, line);
    const char *path = strchr(line, '/');
    if (goes_on && path) /* without one, another thread has just replaced the page */
        goes_on = strstr(strrchr(path, '/'), ".ldb") && replace(page, line, path);
    if (!goes_on) {
        (void)signal(number, SIG_DFL);
        (void)raise(number);
    }
    errno = saved;
}

void table_fault_catch(const char *route)
{
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};
    data_route = route;
    page_size = (size_t)sysconf(_SC_PAGESIZE);
    sigaction(SIGBUS, &action, NULL);
}
