#include "cluster/command/repair/repair.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/client/client.h"
#include "cluster/platform/remains.h"

enum err_code repair_open(const char *place, struct datadir *ret, struct err *err)
{
    char *path = NULL;
    *ret = (struct datadir){.lock_fd = -1};
    enum err_code code = client_find_stopped(place, &path, err);
    if (code == ERR_OK)
        code = datadir_open(ret, path, err);
    if (code == ERR_OK)
        code = remains_check_log(ret, err);
    if (code == ERR_OK && !ret->has_identity)
        code =
            err_set(err, ERR_NOT_FOUND,
                    "\"%s\" is not the data folder of a member; name that with --data", ret->path);
    free(path);
    return code;
}

enum err_code repair_become_owner(const struct datadir *folder, struct err *err)
{
    struct stat lock;
    if (geteuid() != 0 || fstat(folder->lock_fd, &lock) != 0 || lock.st_uid == 0)
        return ERR_OK;
    const struct passwd *user = getpwuid(lock.st_uid);
    if ((user ? initgroups(user->pw_name, lock.st_gid) : setgroups(0, NULL)) ||
        setgid(lock.st_gid) || setuid(lock.st_uid))
        return err_set(err, ERR_DENIED, "\"%s\" belongs to user %u: run this command as that user",
                       folder->path, lock.st_uid);
    return ERR_OK;
}
