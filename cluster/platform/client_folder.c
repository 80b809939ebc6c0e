#include "cluster/platform/client_folder.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cluster/platform/textfile.h"
#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/base/mem.h"

#define NAME_SIZE_KEPT 200 /* a longer name is cut, and gets a hash */
#define MARK_HEAD "concordfs client mount\nformat 1\n"

static const char *const marks[] = {[CLIENT_OF_CLUSTER] = MARK_HEAD "source cluster\n",
                                    [CLIENT_OF_ETCD] = MARK_HEAD "source etcd\n"};

/* ---- the default ---- */

/* Different paths get different names: "/etc/my-app" becomes "etc-my%2dapp". */
static void escape(const char *path, struct buf *ret)
{
    for (const char *at = path + (path[0] == '/' && path[1]); *at; at++) {
        unsigned char byte = (unsigned char)*at;
        if (byte == '/')
            buf_append_u8(ret, '-');
        else if (byte <= ' ' || byte > '~' || strchr("-%\\\"',", byte))
            buf_append_format(ret, "%%%02x", byte);
        else
            buf_append_u8(ret, byte);
    }
}

char *client_folder_beside(const char *member_default, const char *mountpoint)
{
    struct buf name = {0};
    escape(mountpoint, &name);
    if (name.size > NAME_SIZE_KEPT) {
        name.size = NAME_SIZE_KEPT;
        buf_append_format(&name, "%016" PRIx64, hash_bytes(0, bytes_of_text(mountpoint)));
    }
    char *path =
        mem_xformat("%s-clients/%.*s", member_default, (int)name.size, (const char *)name.data);
    buf_release(&name);
    return path;
}

char *client_folder_default(const char *mountpoint)
{
    char *member = datadir_default();
    char *path = member ? client_folder_beside(member, mountpoint) : NULL;
    free(member);
    return path;
}

/* ---- opening ---- */

/* A failed first start leaves such files, also one that could not read its invitation. */
static bool is_harmless(const char *name)
{
    static const char *const names[] = {".",           "..",         "lock",
                                        "join-failed", "lost+found", (DATADIR_CLIENT_MARK ".new")};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

static enum err_code check_empty(const char *path, struct err *err)
{
    DIR *folder = opendir(path);
    enum err_code code = ERR_OK;
    if (!folder)
        return ERR_OK; /* datadir_lock creates it, or has the error */
    for (const struct dirent *entry; !code && (entry = readdir(folder));)
        if (!is_harmless(entry->d_name))
            code = err_set(
                err, ERR_INVALID, "\"%s\" %s: a client mount needs an empty data folder of its own",
                path, datadir_may_have_identity(path) ? "belongs to a member" : "has other files");
    closedir(folder);
    return code;
}

static enum err_code write_mark(const struct datadir *dir, enum client_source source,
                                struct err *err)
{
    if (chmod(dir->anchor->route, S_IRWXU) != 0)
        return err_set_errno(err, errno, "make \"%s\" private", dir->path);
    return textfile_write(dir->disk, DATADIR_CLIENT_MARK, bytes_of_text(marks[source]), err);
}

/* A damaged mark is no reason to withhold the copy. */
static enum err_code check_mark(const struct datadir *dir, enum client_source source,
                                struct err *err)
{
    struct buf text = {0};
    enum err_code code = textfile_read(dir->disk, DATADIR_CLIENT_MARK, &text, err);
    if (code == ERR_NOT_FOUND)
        code = write_mark(dir, source, err);
    else if (code || bytes_equal(buf_bytes(&text), bytes_of_text(marks[source])))
        code = ERR_OK;
    else if (!bytes_starts_with(buf_bytes(&text), BYTES_LITERAL(MARK_HEAD)))
        code = err_set(err, ERR_OUTDATED, "\"%s\" was written by a newer version", dir->path);
    else
        code =
            err_set(err, ERR_INVALID, "\"%s\" has the copy of %s, or remove that folder", dir->path,
                    source == CLIENT_OF_ETCD ? "a concordfs cluster: leave out --endpoints"
                                             : "an etcd: repeat --endpoints and its options");
    buf_release(&text);
    return code;
}

enum err_code client_folder_open(struct datadir *dir, const char *path, enum client_source source,
                                 struct err *err)
{
    *dir = (struct datadir){.lock_fd = -1};
    enum err_code code = datadir_is_of_client(path) ? ERR_OK : check_empty(path, err);
    if (!code)
        code = datadir_lock(dir, path, err);
    if (!code)
        code = check_mark(dir, source, err);
    if (code)
        datadir_close(dir);
    return code;
}
