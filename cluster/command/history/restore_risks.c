#include "cluster/command/history/restore_risks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/command/keys/file_locks.h"
#include "cluster/command/history/finishing.h"
#include "proto/base/mem.h"
#include "proto/companion.h"

struct risks {
    struct invocation *invocation;
    const struct change_list *plan;
    const struct location *mount; /* where unpublished locks can be seen; NULL: there are none */
    struct err *err;
    bool may_rename; /* then "before" need not describe the file that has the key now */
    size_t count;
    struct change_list *locked; /* not NULL: locked files are collected instead of reported */
};

static void report(struct risks *risks, struct bytes key, const char *text)
{
    invocation_warn(risks->invocation, key, text);
    risks->count++;
}

/* ---- locks ---- */

/* Asks the mount, which also knows the locks that it has not published. */
static bool is_locked_in_mount(const struct risks *risks, struct bytes key)
{
    char *path = location_absolute_path(risks->mount, key);
    struct stat attributes;
    bool is_file = path && lstat(path, &attributes) == 0 && S_ISREG(attributes.st_mode);
    int fd = is_file ? open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1;
    free(path);
    if (fd < 0)
        return false;
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    bool is_locked = (fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK) ||
                     (flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK);
    close(fd);
    return is_locked;
}

/* A locked database also protects its companions, such as its journal (proto/companion.h); stem is
 * the file to which key belongs in this way. A member that is alone does not publish its locks in
 * the store, so its mount is asked too. */
static enum err_code check_locks(struct risks *risks, const struct history_difference *difference,
                                 bool may_be_published)
{
    struct bytes key = difference->key, stem = companion_stem(key);
    bool is_file = difference->before.exists && difference->before.meta.type == META_FILE;
    bool is_locked = false;
    uint64_t file_id = difference->before.exists ? difference->before.meta.file_id : 0;
    enum err_code code = ERR_OK;
    if (may_be_published)
        code = file_locks_protect(&risks->invocation->client, key,
                                  risks->may_rename ? NULL : &file_id, &is_locked, risks->err);
    if (risks->mount && !is_locked)
        is_locked = (is_file && is_locked_in_mount(risks, key)) ||
                    (stem.size && is_locked_in_mount(risks, stem));
    if (is_locked && risks->locked)
        change_list_add(risks->locked, difference, 0, 0);
    else if (is_locked)
        report(risks, key, "is protected by a lock; stop the program that uses it");
    return code;
}

/* ---- hard links ---- */

static int by_file_id(const void *left, const void *right)
{
    uint64_t a = (*(const struct history_difference *const *)left)->before.meta.file_id;
    uint64_t b = (*(const struct history_difference *const *)right)->before.meta.file_id;
    return a < b ? -1 : a > b;
}

/* A file is split if some of its names get another state, and the others stay. */
static void check_links(struct risks *risks)
{
    size_t size = sizeof(struct history_difference *), count = 0;
    const struct history_difference **linked = mem_xalloc((risks->plan->count + 1) * size);
    for (size_t i = 0; i < risks->plan->count; i++) {
        const struct history_difference *difference = &risks->plan->items[i].difference;
        if (!difference->is_directory && difference->before.meta.links > 1)
            linked[count++] = difference;
    }
    qsort(linked, count, size, by_file_id);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && by_file_id(&linked[first], &linked[end]) == 0)
            end++;
        for (size_t i = first; i < end && end - first < linked[i]->before.meta.links; i++)
            if (linked[i]->after.exists && linked[i]->aspects != HISTORY_LINKS)
                report(risks, linked[i]->key,
                       "would be split from its other hard links, and an undo would not join "
                       "them; restore a folder that has all of them, or copy from .snapshot");
    }
    free(linked);
}

/* This is no risk: nothing is lost, and a later restore of the folder joins the links again. */
static void warn_of_lone_link(const struct risks *risks)
{
    for (size_t i = 0; i < risks->plan->count; i++) {
        const struct history_difference *difference = &risks->plan->items[i].difference;
        if (!difference->is_directory && difference->after.meta.links > 1 &&
            difference->after.meta.file_id != difference->before.meta.file_id &&
            bytes_equal(difference->key, risks->invocation->location.scope.key))
            invocation_warn(risks->invocation, difference->key,
                            "had other hard links, and becomes a separate file; to join them, "
                            "restore a folder that has all of them");
    }
}

/* ---- unfinished files ---- */

/* This only warns, and does not count as a risk: a log file that a program keeps open is unfinished
 * in every revision, and could otherwise never be restored without --force. */
static void warn_of_fragments(const struct risks *risks)
{
    for (size_t i = 0; i < risks->plan->count; i++) {
        const struct history_difference *difference = &risks->plan->items[i].difference;
        if (difference->after.meta.is_unfinished &&
            difference->aspects & (HISTORY_EXISTENCE | HISTORY_CONTENT) &&
            !finishing_follows(&risks->invocation->client, difference->key,
                               risks->plan->items[i].after_revision))
            invocation_warn(risks->invocation, difference->key,
                            "was still being written in that state, and may be incomplete; "
                            "\"concordfs log\" lists its other versions");
    }
}

/* ---- all risks ---- */

/* Finds whether the member is alone, and its mount may hold locks. A publishing credential has no
 * mount to ask. */
static enum err_code may_have_unpublished_locks(struct client *client, bool *ret, struct err *err)
{
    const struct status_report *status;
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_LIST};
    *ret = false;
    if (client->publisher)
        return ERR_OK;
    enum err_code code = client_call(client, &request, &response, err);
    if (code || response.report->members != response.report->last_member)
        return code;
    code = client_read_status(client, &status, err);
    *ret = !code && (!status_report_find(status, STATUS_LOCKS) ||
                     status_report_number(status, STATUS_LOCKS) > 0);
    return code;
}

static enum err_code check_all_locks(struct risks *risks)
{
    const struct change_list *plan = risks->plan;
    struct client *client = &risks->invocation->client;
    struct location of_member = {0};
    struct arena arena = {0};
    struct bytes *keys = ARENA_NEW_ARRAY(&arena, struct bytes, plan->count);
    bool *may_be_published = ARENA_NEW_ARRAY(&arena, bool, plan->count);
    bool asks_mount, has_published = false;
    size_t count = 0;
    enum err_code code = may_have_unpublished_locks(client, &asks_mount, risks->err);
    risks->mount = asks_mount ? &risks->invocation->location : NULL;
    if (asks_mount && !risks->mount->mountpoint && location_of_socket(client->path, &of_member))
        risks->mount = &of_member;
    if (!code)
        code = file_locks_exist(client, &has_published, risks->err);
    for (size_t i = 0; i < plan->count; i++) {
        keys[count] = plan->items[i].difference.key;
        may_be_published[count] = has_published;
        count += !plan->items[i].difference.is_directory;
    }
    if (has_published)
        code = file_locks_rule_out(client, keys, count, may_be_published, risks->err);
    for (size_t i = 0; i < plan->count && code == ERR_OK; i++)
        if (!plan->items[i].difference.is_directory)
            code = check_locks(risks, &plan->items[i].difference, *may_be_published++);
    risks->mount = NULL;
    location_release(&of_member);
    arena_release(&arena);
    return code;
}

enum err_code restore_risks_print(struct invocation *invocation, const struct change_list *plan,
                                  enum history_action action, size_t *ret_count, struct err *err)
{
    struct risks risks = {
        .invocation = invocation, .plan = plan, .err = err, .may_rename = action == HISTORY_UNDO};
    warn_of_fragments(&risks);
    if (action == HISTORY_RESTORE) {
        check_links(&risks);
        warn_of_lone_link(&risks);
    }
    enum err_code code = check_all_locks(&risks);
    *ret_count = risks.count;
    return code;
}

enum err_code restore_risks_find_locked(struct invocation *invocation,
                                        const struct change_list *plan, struct change_list *ret,
                                        struct err *err)
{
    struct risks risks = {.invocation = invocation, .plan = plan, .err = err, .locked = ret};
    return check_all_locks(&risks);
}
