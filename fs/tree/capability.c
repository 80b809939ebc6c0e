#include "fs/tree/capability.h"

#include <linux/capability.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define RANGES_MAX 340 /* the kernel's limit */

/* The lines of uid_map or gid_map. */
struct id_map {
    size_t count;
    struct id_range {
        uint32_t inside, outside, size;
    } ranges[RANGES_MAX];
};

static bool parse_range(char *line, struct id_range *ret)
{
    ret->inside = (uint32_t)strtoul(line, &line, 10);
    ret->outside = (uint32_t)strtoul(line, &line, 10);
    ret->size = (uint32_t)strtoul(line, &line, 10);
    return *line == '\n';
}

/* Uses a stream, because the kernel returns a long map in several short reads. */
static bool read_map(pid_t thread, const char *name, struct id_map *ret)
{
    FILE *file;
    char line[64];
    if (proc_open_stream(thread, name, &file) != PROC_YES)
        return false;
    bool is_valid = true;
    for (ret->count = 0; is_valid && fgets(line, sizeof(line), file); ret->count++)
        is_valid = ret->count < RANGES_MAX && parse_range(line, &ret->ranges[ret->count]);
    is_valid = is_valid && !ferror(file);
    (void)fclose(file);
    return is_valid;
}

static bool maps_are_equal(const struct id_map *left, const struct id_map *right)
{
    return left->count == right->count &&
           memcmp(left->ranges, right->ranges, left->count * sizeof(left->ranges[0])) == 0;
}

/* Returns true if the namespace of thread maps id, which is an id of our namespace.
 *
 * Which column of the map has our ids depends on the thread. For another namespace, the kernel
 * shows them as the outside ids. For our own, they are the inside ids, and the outside ones are
 * those of our parent. The link ns/user would distinguish the two cases, but needs the right to
 * trace. Comparing the maps is sufficient: a namespace below ours can only have an equal map if it
 * maps all our ids.
 */
static bool is_mapped(pid_t thread, const char *name, uint32_t id)
{
    struct id_map theirs, ours;
    if (!read_map(thread, name, &theirs) || !read_map(getpid(), name, &ours))
        return false;
    bool is_ours = maps_are_equal(&theirs, &ours);
    for (size_t i = 0; i < theirs.count; i++) {
        const struct id_range *range = &theirs.ranges[i];
        uint32_t first = is_ours ? range->inside : range->outside;
        if (id >= first && id - first < range->size)
            return true;
    }
    return false;
}

enum proc_answer capability_is_effective(pid_t thread, int capability)
{
    struct proc_status status;
    enum proc_answer answer = proc_read_status(thread, &status);
    return answer == PROC_YES ? proc_answer_of(status.capabilities >> capability & 1) : answer;
}

enum proc_answer capability_is_own(int capability)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {{0}};
    if (syscall(SYS_capget, &header, sets) != 0)
        return PROC_UNKNOWN;
    return proc_answer_of(sets[CAP_TO_INDEX(capability)].effective & CAP_TO_MASK(capability));
}

/* The maps are read last. A thread that is not waiting for us can enter a namespace at any time,
 * and its new capabilities must not be combined with its former maps. */
bool capability_covers_owner(pid_t thread, int capability, const struct stat *file)
{
    return capability_is_effective(thread, capability) == PROC_YES &&
           is_mapped(thread, "uid_map", file->st_uid);
}

bool capability_covers_file(pid_t thread, int capability, const struct stat *file)
{
    return capability_covers_owner(thread, capability, file) &&
           is_mapped(thread, "gid_map", file->st_gid);
}
