#include "cluster/mirror/etcd_rollback.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "proto/base/mem.h"

#define FILE_NAME "etcd-rollback"

struct etcd_rollback etcd_rollback_read(const char *data_path)
{
    char *path = mem_xformat("%s/" FILE_NAME, data_path), line[64] = "", *rest;
    FILE *file = fopen(path, "re");
    free(path);
    if (file && !fgets(line, sizeof line, file))
        line[0] = '\0';
    if (file)
        fclose(file);
    uint64_t cluster_id = strtoull(line, &rest, 16);
    return (struct etcd_rollback){cluster_id, strtoll(rest, NULL, 10)};
}

enum err_code etcd_rollback_write(const char *data_path, struct etcd_rollback rollback,
                                  struct err *err)
{
    int folder = open(data_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int flags = O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW;
    int fd = folder < 0 ? -1 : openat(folder, FILE_NAME, flags, 0600);
    enum err_code code = ERR_OK;
    if (fd < 0 ||
        dprintf(fd, "%" PRIx64 " %" PRId64 "\n", rollback.cluster_id, rollback.adopted) < 0 ||
        fsync(fd) != 0 || fsync(folder) != 0)
        code = err_set_errno(err, errno, "cannot write \"%s/" FILE_NAME "\"", data_path);
    if (fd >= 0)
        close(fd);
    if (folder >= 0)
        close(folder);
    return code;
}
