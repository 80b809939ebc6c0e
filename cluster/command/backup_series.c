#include "cluster/command/backup_series.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/member/backup/archive.h"
#include "proto/base/mem.h"

#define PREFIX "concordfs-"
#define TIME_FORMAT "%Y%m%dT%H%M%SZ"
#define NO_HISTORY "-no-history"
#define STALE "-stale"
#define NUMBER_MAX (UINT64_C(1) << 62)

/* ---- names ---- */

char *backup_name_format(const struct backup_name *name)
{
    char time[32] = "";
    struct tm parts;
    if (gmtime_r(&name->time, &parts))
        strftime(time, sizeof time, TIME_FORMAT, &parts);
    return mem_xformat(PREFIX "%016" PRIx64 "-%06" PRIu64 "-%s%s%s.backup", name->cluster_id,
                       name->number, time, name->has_history ? "" : NO_HISTORY,
                       name->is_stale ? STALE : "");
}

bool backup_name_parse(const char *text, struct backup_name *ret)
{
    struct backup_name name = {.has_history = !strstr(text, NO_HISTORY),
                               .is_stale = strstr(text, STALE) != NULL};
    struct tm parts = {0};
    char *rest;
    if (strncmp(text, PREFIX, strlen(PREFIX)) != 0)
        return false;
    name.cluster_id = strtoull(text + strlen(PREFIX), &rest, 16);
    if (*rest == '-')
        name.number = strtoull(rest + 1, &rest, 10);
    if (name.number > NUMBER_MAX || !strptime(rest, "-" TIME_FORMAT, &parts))
        return false;
    name.time = timegm(&parts);
    char *formatted = backup_name_format(&name);
    bool is_exact = strcmp(formatted, text) == 0;
    free(formatted);
    if (is_exact)
        *ret = name;
    return is_exact;
}

static int newest_first(const void *left, const void *right)
{
    const struct backup_name *a = left, *b = right;
    if (a->number != b->number)
        return a->number > b->number ? -1 : 1;
    if (a->time != b->time)
        return a->time > b->time ? -1 : 1;
    return a->is_stale - b->is_stale;
}

/* ---- the folder ---- */

struct listing {
    struct backup_name *names; /* newest first */
    size_t count;
};

static enum err_code list(const char *path, uint64_t cluster_id, struct listing *ret,
                          struct err *err)
{
    struct buf names = {0};
    struct backup_name name;
    DIR *folder = opendir(path);
    for (const struct dirent *entry; folder && (errno = 0, entry = readdir(folder));)
        if (backup_name_parse(entry->d_name, &name) && name.cluster_id == cluster_id)
            buf_append(&names, bytes_of(&name, sizeof name));
    int error = errno;
    if (folder)
        closedir(folder);
    *ret = (struct listing){(void *)names.data, error ? 0 : names.size / sizeof name};
    if (ret->count)
        qsort(ret->names, ret->count, sizeof name, newest_first);
    return error ? err_set(err, ERR_IO, "%s: \"%s\"", strerror(error), path) : ERR_OK;
}

enum err_code backup_series_number(const char *folder, struct backup_name *name, struct err *err)
{
    struct listing listing;
    enum err_code code = list(folder, name->cluster_id, &listing, err);
    name->number = listing.count ? listing.names[0].number + 1 : 1;
    free(listing.names);
    return code;
}

static bool is_backup_up_to(const char *path, kv_rev revision)
{
    struct restore_summary summary;
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return false;
    FILE *file = fdopen(fd, "r");
    CHECK(file);
    bool is_backup = archive_peek(file, &summary);
    fclose(file);
    return is_backup && summary.revision <= revision;
}

static enum err_code remove_backup(const char *path, void (*removed)(const char *path),
                                   struct err *err)
{
    if (unlink(path) == 0)
        removed(path);
    else if (errno != ENOENT) /* another run has removed it */
        return err_set(err, ERR_IO, "%s: cannot remove the old backup \"%s\"", strerror(errno),
                       path);
    return ERR_OK;
}

enum err_code backup_series_prune(const char *folder, const struct backup_name *made,
                                  kv_rev revision, uint64_t keep, void (*removed)(const char *path),
                                  struct err *err)
{
    struct listing listing;
    uint64_t kept = 0;
    CHECK(keep > 0);
    enum err_code code = list(folder, made->cluster_id, &listing, err);
    for (size_t i = 0; i < listing.count; i++) {
        const struct backup_name *name = &listing.names[i];
        if (name->has_history != made->has_history || (made->is_stale && !name->is_stale))
            continue;
        char *text = backup_name_format(name), *path = mem_xformat("%s/%s", folder, text);
        bool is_ours = is_backup_up_to(path, revision);
        if (is_ours && kept < keep)
            kept += name->is_stale == made->is_stale;
        else if (is_ours && newest_first(name, made) > 0 && remove_backup(path, removed, err))
            code = ERR_IO;
        free(path);
        free(text);
    }
    free(listing.names);
    return code;
}
