#include "mvcc/home/preflight.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "mvcc/backend/backend.h"
#include "proto/base/mem.h"

static bool lacks_links(const char *folder)
{
    char *from = mem_xformat("%s/lock", folder), *to = mem_xformat("%s/lock.link", folder);
    bool lacks = link(from, to) != 0 && (errno == EPERM || errno == EOPNOTSUPP || errno == ENOSYS);
    (void)unlink(to);
    free(from);
    free(to);
    return lacks;
}

/* Saves the flushes of a trial where snappy is loaded: only LevelDB loads it. */
static bool lacks_snappy(const char *folder)
{
    char *trial = mem_xformat("%s/trial", folder);
    bool lacks = !dlsym(RTLD_DEFAULT, "snappy_compress") && backend_leveldb_lacks_snappy(trial);
    free(trial);
    return lacks;
}

void preflight_check(const char *data_folder, void (*say)(void *context, const char *line),
                     void *context)
{
    if (lacks_links(data_folder))
        say(context, "the filesystem of the data folder has no hard links, so this member cannot "
                     "send its store to another one: move the folder to ext4, XFS or btrfs");
    if (lacks_snappy(data_folder))
        say(context, "LevelDB was built without snappy, so stores of other hosts look damaged "
                     "here: install a LevelDB with snappy");
}
