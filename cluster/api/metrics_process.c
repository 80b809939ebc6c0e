#include "cluster/api/metrics_process.h"

#include <dirent.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include "cluster/rpc/metrics_text.h"
#include "proto/base/proc_self.h"

static void write_memory(struct buf *ret)
{
    struct proc_self_memory memory;
    if (!proc_self_read_memory(&memory))
        return;
    metrics_text_gauge(ret, "process_virtual_memory_bytes", "Virtual memory.",
                       (double)memory.mapped);
    metrics_text_gauge(ret, "process_resident_memory_bytes", "Resident memory.",
                       (double)memory.resident);
}

static double seconds_of(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

/* Returns the number of open descriptors; 0: it is not known. Since Linux 6.2, it is the size of
 * the folder, which saves listing it. */
static size_t count_descriptors(void)
{
    struct stat attr;
    if (stat("/proc/self/fd", &attr) == 0 && attr.st_size > 0)
        return (size_t)attr.st_size;
    DIR *folder = opendir("/proc/self/fd");
    if (!folder)
        return 0;
    size_t count = 0;
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;)
        count += entry->d_name[0] != '.';
    (void)closedir(folder);
    return count ? count - 1 : 0; /* without that of the folder */
}

void metrics_process_write(struct buf *ret)
{
    struct rusage usage;
    struct rlimit limit;
    size_t descriptors = count_descriptors();
    write_memory(ret);
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        metrics_text_counter(ret, "process_cpu_seconds_total", "User and system CPU time.",
                             seconds_of(usage.ru_utime) + seconds_of(usage.ru_stime));
    if (descriptors)
        metrics_text_gauge(ret, "process_open_fds", "Open file descriptors.", (double)descriptors);
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        metrics_text_gauge(ret, "process_max_fds", "Limit of open file descriptors.",
                           (double)limit.rlim_cur);
}
