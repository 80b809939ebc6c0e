#include "cluster/command/backup/backup_series.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/backup/backup_file.h"
#include "cluster/member/backup/salvage.h"
#include "mvcc/home/ancestry.h"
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

/* ---- pruning ---- */

static char *path_of(const char *folder, const struct backup_name *name)
{
    char *text = backup_name_format(name), *path = mem_xformat("%s/%s", folder, text);
    free(text);
    return path;
}

/* Returns NULL for a link, and for a file that another run has removed. Reports other failures. */
static FILE *open_backup(const char *path, const struct backup_series_report *report)
{
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        if (errno != ELOOP && errno != ENOENT)
            report->damaged(path, strerror(errno));
        return NULL;
    }
    FILE *file = fdopen(fd, "r");
    CHECK(file);
    return file;
}

static bool looks_like_backup(const char *path, const struct backup_series_report *report)
{
    struct restore_summary summary;
    FILE *file = open_backup(path, report);
    if (!file)
        return false;
    bool is_backup = archive_peek(file, &summary);
    fclose(file);
    if (!is_backup)
        report->damaged(path, "it is cut off, or its header is damaged");
    return is_backup;
}

/* What an existing backup is, compared with the new one:
 *   INTACT, DAMAGED  an earlier state of it, which may be removed
 *   FORKED           intact, but its history has diverged; it is set aside
 *   FOREIGN          anything else, such as a newer or unreadable one; it is left alone */
enum old_backup { OLD_INTACT, OLD_DAMAGED, OLD_FOREIGN, OLD_FORKED };

/* Reads the whole backup from the disk, and compares it with made. */
static enum old_backup examine(const char *path, struct store *made,
                               const struct backup_series_report *report)
{
    struct archive_summary summary;
    struct store *store = NULL;
    struct err err = {0};
    FILE *file = open_backup(path, report);
    if (!file)
        return OLD_FOREIGN;
    (void)posix_fadvise(fileno(file), 0, 0, POSIX_FADV_DONTNEED);
    bool is_damaged = archive_open_store(file, &store, &summary, &err) != ERR_OK;
    if (is_damaged) {
        report->damaged(path, err.text);
        file = open_backup(path, report);
        if (!file || salvage_open_store(file, &store, &err) != ERR_OK)
            return OLD_FOREIGN;
    }
    enum ancestry ancestry = ancestry_compare(store, made);
    bool is_ahead = store_revision(store) > store_revision(made);
    store_close(store);
    if (ancestry == ANCESTRY_FORKED && !is_damaged)
        return OLD_FORKED;
    if (ancestry == ANCESTRY_PRECEDES)
        return is_damaged ? OLD_DAMAGED : OLD_INTACT;
    if (!is_ahead)
        report->damaged(path, "its history differs from this cluster's, so it is kept");
    return OLD_FOREIGN;
}

/* Leaves in listing the backups that made may displace, and made itself. */
static void select_series(struct listing *listing, const char *folder,
                          const struct backup_name *made, const struct backup_series_report *report)
{
    size_t count = 0;
    for (size_t i = 0; i < listing->count; i++) {
        const struct backup_name name = listing->names[i];
        if (name.has_history != made->has_history || (made->is_stale && !name.is_stale))
            continue;
        char *path = path_of(folder, &name);
        if (looks_like_backup(path, report))
            listing->names[count++] = name;
        free(path);
    }
    listing->count = count;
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

/* Takes a backup out of the series, because a compaction may erase the evidence of its fork. */
static enum err_code set_aside(const char *folder, const char *path,
                               const struct backup_series_report *report, struct err *err)
{
    struct backup_file file;
    char *kept = NULL;
    backup_file_init_in(&file, folder);
    file.target = mem_xstrdup(path);
    enum err_code code = backup_file_keep_old(&file, &kept, err);
    if (!code) {
        (void)unlink(path); /* the new name protects it in any case */
        report->damaged(kept,
                        "its history differs from this cluster's, so it is kept under this name");
    } else if (access(path, F_OK) != 0 && errno == ENOENT) {
        code = ERR_OK; /* another run has done it */
    }
    free(kept);
    backup_file_close(&file);
    return code;
}

enum err_code backup_series_prune(const char *folder, const struct backup_name *made,
                                  struct store *store, uint64_t keep,
                                  const struct backup_series_report *report, struct err *err)
{
    struct listing listing;
    uint64_t kept = 0;
    CHECK(keep > 0);
    enum err_code code = list(folder, made->cluster_id, &listing, err);
    select_series(&listing, folder, made, report);
    for (size_t i = 0; i < listing.count; i++) {
        const struct backup_name *name = &listing.names[i];
        char *path = path_of(folder, name);
        /* Above 0: it is older than made. */
        int order = newest_first(name, made);
        enum old_backup old = order == 0 ? OLD_INTACT : examine(path, store, report);
        enum err_code failure = ERR_OK;
        if (old == OLD_FORKED)
            failure = set_aside(folder, path, report, err);
        else if (kept < keep)
            kept += name->is_stale == made->is_stale && old == OLD_INTACT;
        else if (order > 0 && old != OLD_FOREIGN)
            failure = remove_backup(path, report->removed, err);
        if (failure)
            code = ERR_IO;
        free(path);
    }
    free(listing.names);
    return code;
}
