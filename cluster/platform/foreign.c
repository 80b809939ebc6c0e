#include "cluster/platform/foreign.h"

#include <dirent.h>
#include <fcntl.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/platform/datadir.h"
#include "mvcc/home/home.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* Extended regular expressions for paths relative to the data folder. CLAIMED matches all that a
 * first start may remove or overwrite. */
#define STORES "store|store-[0-9]+|discarded|trial"
#define TEXTS "(identity|key|options|joining|generations|current|arrival|verdict)(\\.new)?"
#define LOCKS "lock|lock\\.link"
#define MARKS "restoring|join-failed"
#define RESERVES "reserve(\\.new)?"
#define CLAIMED "^(wal|copies|sock|" MARKS "|" STORES "|" TEXTS "|" LOCKS "|" RESERVES ")(/|$)"
#define LOG_FILE "wal/(seal|seal\\.tmp|[0-9a-f]{16}\\.(seg|zero|used|tmp))"
#define STORE_FILE                                                                                 \
    "(" STORES "|copies/[0-9]+)/(OWNER|LOCK|LOG|LOG\\.old|CURRENT|MANIFEST-[0-9]+|"                \
    "(aside/[0-9]+-)?[0-9]{6,}\\.(log|ldb|sst|val|dbtmp))(\\.new)?"

#define TEXT_TITLE "concordfs "

struct search {
    const char *root;
    const char *scope; /* expression for the names that are examined */
    bool (*is_wanted)(const struct search *search, const char *name, const struct stat *file);
};

static bool matches(const char *name, const char *expression)
{
    regex_t compiled;
    int code = regcomp(&compiled, expression, REG_EXTENDED | REG_NOSUB);
    CHECK(code == 0);
    code = regexec(&compiled, name, 0, NULL, 0);
    regfree(&compiled);
    return code == 0;
}

/* Returns the first wanted name below prefix, which is empty or ends with a slash, or NULL. The
 * caller frees it. Only the log may be behind a symbolic link. */
static char *find(const struct search *search, const char *prefix)
{
    char *path = mem_xformat("%s/%s", search->root, prefix), *found = NULL;
    DIR *folder = opendir(path);
    free(path);
    if (!folder)
        return NULL;
    for (const struct dirent *entry; !found && (entry = readdir(folder));) {
        char *name = mem_xformat("%s%s", prefix, entry->d_name);
        int flags = strcmp(name, DATADIR_WAL) == 0 ? 0 : AT_SYMLINK_NOFOLLOW;
        struct stat file;
        bool is_examined = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
                           matches(name, search->scope) &&
                           fstatat(dirfd(folder), entry->d_name, &file, flags) == 0;
        if (is_examined && search->is_wanted(search, name, &file)) {
            found = mem_xstrdup(name);
        } else if (is_examined && S_ISDIR(file.st_mode)) {
            char *inner = mem_xformat("%s/", name);
            found = find(search, inner);
            free(inner);
        }
        free(name);
    }
    closedir(folder);
    return found;
}

static bool is_accessible(const struct search *search, const char *name, int mode)
{
    char *path = mem_xformat("%s/%s", search->root, name);
    bool is_granted = access(path, mode) == 0;
    free(path);
    return is_granted;
}

/* A crash can leave a file of ours empty or filled with zeros, so such a file matches too. */
static bool begins_like(const struct search *search, const char *name, const char *expression)
{
    static const char zeros[32];
    char head[sizeof(zeros)] = "", *path = mem_xformat("%s/%s", search->root, name);
    FILE *file = fopen(path, "re");
    free(path);
    if (!file)
        return false;
    size_t size = fread(head, 1, sizeof(head) - 1, file);
    fclose(file);
    return memcmp(head, zeros, size) == 0 || matches(head, expression);
}

/* Returns true if the type, name or content of the file shows that concordfs did not write it.
 * In "store", the file OWNER is created first, and tells our store from another program's
 * LevelDB. */
static bool is_foreign(const struct search *search, const char *name, const struct stat *file)
{
    if (!S_ISREG(file->st_mode))
        return !S_ISDIR(file->st_mode) && !(S_ISSOCK(file->st_mode) && strcmp(name, "sock") == 0);
    if (matches(name, "^" STORE_FILE "$"))
        return matches(name, "^store/") && !is_accessible(search, "store/OWNER", F_OK);
    if (matches(name, "^" TEXTS "$"))
        return !begins_like(search, name, "^" TEXT_TITLE);
    if (matches(name, "^(" LOCKS ")$"))
        return !begins_like(search, name, "^[0-9]+[[:space:]]*$");
    if (matches(name, "^reserve$"))
        return file->st_size != 0 && (uint64_t)file->st_size != HOME_RESERVE_SIZE;
    if (matches(name, "^(" MARKS ")$"))
        return file->st_size != 0;
    return !matches(name, "^(" LOG_FILE "|" RESERVES ")$");
}

enum err_code foreign_check_files(const char *path, struct err *err)
{
    const char *scope = datadir_may_have_identity(path) ? "^copies(/|$)" : CLAIMED;
    char *found = find(&(struct search){path, scope, is_foreign}, "");
    if (!found)
        return ERR_OK;
    err_set(err, ERR_INVALID,
            "\"%s\" holds \"%s\", which concordfs did not write and would destroy: move it away, "
            "or name a new folder with --data",
            path, found);
    free(found);
    return ERR_INVALID;
}

/* Returns true if the file is another user's, cannot be read, and a start needs to read it.
 * LevelDB replaces its LOG without reading it. */
static bool is_locked_away(const struct search *search, const char *name, const struct stat *file)
{
    return file->st_uid != geteuid() && (S_ISREG(file->st_mode) || S_ISDIR(file->st_mode)) &&
           !matches(name, "/(LOG|lost\\+found)|^reserve") && !is_accessible(search, name, R_OK);
}

enum err_code foreign_check_owner(const char *path, struct err *err)
{
    struct stat folder;
    if (stat(path, &folder) != 0)
        return ERR_OK;
    unsigned owner = folder.st_uid;
    if (geteuid() == 0 && owner != 0 && datadir_may_have_identity(path))
        fprintf(stderr,
                "concordfs: warning: \"%s\" belongs to user %u, who cannot start it after root "
                "until you run: chown -R %u \"%s\"\n",
                path, owner, owner, path);
    char *found =
        owner == geteuid() ? find(&(struct search){path, CLAIMED, is_locked_away}, "") : NULL;
    if (!found)
        return ERR_OK;
    err_set(err, ERR_IO,
            "\"%s\" in the data folder belongs to another user, as after a start by root: as root, "
            "run chown -R %u \"%s\"",
            found, owner, path);
    free(found);
    return ERR_IO;
}
