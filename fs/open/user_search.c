#include "fs/open/user_search.h"

#include <unistd.h>

#include "fs/kernel/invisible.h"
#include "proto/base/check.h"

#define DESCENDANTS_MAX 64         /* that one FLUSH finds through their parents */
#define SHELL_DESCENDANTS_MAX 1024 /* the same, if they are likely to have the file */
#define ID_REUSE_MS 1000           /* process ids do not wrap around within this time */

/* ---- descriptors ---- */

static struct process_door *door_of(const struct handle *handle)
{
    return handle->image->handles->processes;
}

static struct descriptors_query query_for(const struct handle *handle)
{
    return (struct descriptors_query){.device = handle->image->handles->fs->device,
                                      .ino = handle->node->told.attr.st_ino,
                                      .access = handle->flags & O_ACCMODE,
                                      .enough = 1,
                                      .hint = STDOUT_FILENO,
                                      .is_thorough = true};
}

/* Counts the other handles of the file that process has opened with the same access mode. In /proc,
 * their descriptors look like those of handle. With only_unclosed, counts only the handles that
 * process has never closed, and of which it therefore certainly has a descriptor. */
static unsigned count_own(const struct handle *handle, pid_t process, bool only_unclosed)
{
    unsigned count = 0;
    LIST_FOR_EACH(link, &handle->node->open->nodes) {
        const struct node *node = container_of(link, struct node, of_open);
        for (const struct handle *own = NULL; (own = handle_next_own(node, process, own)) != NULL;)
            count += own != handle && ((own->flags ^ handle->flags) & O_ACCMODE) == 0 &&
                     (!only_unclosed || own->users.opener == OPENER_HAS_NOT_CLOSED);
    }
    return count;
}

static unsigned count_unclosed(const struct handle *handle, pid_t process)
{
    return count_own(handle, process, true);
}

/* Returns a lower bound for the descriptors that process has of other handles of the file. */
static unsigned count_others(const struct handle *handle, pid_t process)
{
    const struct users *users = &handle->users;
    /* Each FLUSH of another handle since the OPEN may have closed one of users->others. */
    uint64_t closed = handle->node->open->closes - users->closes;
    bool has_more = process == handle->opener && closed < users->others;
    return count_unclosed(handle, process) + (has_more ? users->others - (unsigned)closed : 0);
}

static bool has_other_writers(const struct handle *handle)
{
    LIST_FOR_EACH(link, &handle->node->open->images) {
        const struct image *image = container_of(link, struct image, of_file);
        if (image->writers > (image == handle->image))
            return true;
    }
    return false;
}

/* Records the descriptors of the file that the opener had before this open, so that a later close
 * does not take them for duplicates of the new descriptor. The new descriptor does not exist yet,
 * because open(2) has not returned. */
static void count_earlier_descriptors(struct handle *handle)
{
    struct descriptors_query query = query_for(handle);
    query.holder = HOLDER_WAITING;
    query.enough = DESCRIPTORS_SCAN_MAX;
    query.is_thorough = has_other_writers(handle);
    struct process_door *door = door_of(handle);
    struct descriptors found = door->descriptors_of(door, handle->caller.thread, &query);
    unsigned known = count_unclosed(handle, handle->opener);
    handle->users.others = found.count > known ? found.count - known : 0;
    handle->users.refused_at_open = found.refused;
    if (found.refused & descriptors_bit(STDOUT_FILENO) && found.refused != UINT64_MAX)
        handle->users.may_duplicate = door->is_fork(door, handle->caller.thread) != PROC_NO;
    handle->users.closes = handle->node->open->closes;
}

void user_search_begin(struct handle *handle)
{
    struct users *users = &handle->users;
    bool expects_refusal = handle->image->handles->fs->sight == FS_SIGHT_NO_DESCRIPTORS;
    users->last_process = door_of(handle)->last_process(door_of(handle));
    users->opened_ms = fs_now_ms();
    if (handle->opener > 0 && (expects_refusal || has_other_writers(handle)))
        count_earlier_descriptors(handle);
}

/* ---- descendants ---- */

struct descent {
    const struct handle *handle;
    pid_t ancestor;
    pid_t last_process; /* now; 0: unknown */
    bool may_reuse_ids;
    enum descriptors_scope scope;
    struct buf *found;
};

/* Returns true if the id of child is not among those that were assigned since the OPEN. That range
 * may wrap around. */
static bool seems_older(const struct descent *descent, pid_t child)
{
    pid_t then = descent->handle->users.last_process, now = descent->last_process;
    bool is_younger = then <= now ? child > then && child <= now : child > then || child <= now;
    return then && now && !is_younger;
}

/* Returns true if child is no user, and was started after the OPEN, or may have been. */
static bool is_candidate(const struct descent *descent, pid_t child)
{
    return (descent->may_reuse_ids || !seems_older(descent, child)) &&
           !users_include(&descent->handle->users, child);
}

/* Chooses at which descriptors a child counts as having the file; see user_search_descendants. */
static enum descriptors_scope scope_for_children(const struct handle *handle,
                                                 const struct closer *closer)
{
    const struct users *users = &handle->users;
    bool is_written = users->writers != WRITERS_NONE || handle->image->written_handles;
    if (!is_written || users->opener == OPENER_HAS_REDIRECTED || closer->kind == CLOSER_MAY_STAY)
        return SCOPE_ALL;
    return users->opener == OPENER_MAY_BE_SHELL ? SCOPE_SHELL : SCOPE_STANDARD;
}

static void report(const struct descent *descent, pid_t process, enum user_evidence evidence,
                   int descriptor)
{
    struct user user = {.process = process,
                        .descriptor = descriptor,
                        .evidence = evidence,
                        .seems_older = seems_older(descent, process)};
    buf_append(descent->found, bytes_of(&user, sizeof user));
}

/* Reports child if it has the file, or may have it. Returns true if it certainly has the file.
 *
 * The search runs twice. A child that moves its descriptor to a number that has already been read
 * slips through the first search. It cannot close a second descriptor, because it waits for the
 * response to the FLUSH of its first close.
 */
static bool examine_child(const struct descent *descent, pid_t child)
{
    struct process_door *door = door_of(descent->handle);
    struct descriptors_query query = query_for(descent->handle);
    query.scope = descent->scope;
    query.enough += count_own(descent->handle, child, false);
    for (int attempt = 0; attempt < 2; attempt++) {
        struct descriptors found = door->descriptors_of(door, child, &query);
        bool has_file = found.count >= query.enough;
        if (!has_file && !found.refused)
            continue;
        /* A helper that the script has killed before its own exit does not become a user. */
        if (door->is_killed(door, child) == PROC_YES)
            return false;
        report(descent, child, has_file ? EVIDENCE_CERTAIN : EVIDENCE_DOUBTFUL, found.number);
        return has_file;
    }
    return false;
}

/* Examines up to max descendants, and returns false if it may have missed some. Unless a child is a
 * user or certainly has the file, its own children are examined too: it may have passed the file on
 * and closed it, and the FLUSH of that close may not have been handled yet. */
static bool examine_children(const struct descent *descent, size_t max)
{
    struct process_door *door = door_of(descent->handle);
    pid_t found[SHELL_DESCENDANTS_MAX];
    struct children all = door->children_of(door, descent->ancestor, found, max / 2);
    for (size_t i = 0; i < all.count; i++) {
        if (!is_candidate(descent, found[i]) || examine_child(descent, found[i]))
            continue;
        struct children more = {.is_partial = true};
        if (all.count < max)
            more = door->children_of(door, found[i], found + all.count, max - all.count);
        all.count += more.count;
        all.is_partial |= more.is_partial;
        CHECK(all.count <= max);
    }
    return !all.is_partial;
}

static void examine_process(void *context, pid_t process)
{
    const struct descent *descent = context;
    if (process != descent->ancestor && is_candidate(descent, process) &&
        callers_descend(descent->handle->image->handles, process, descent->ancestor))
        (void)examine_child(descent, process);
}

void user_search_descendants(const struct handle *handle, const struct closer *closer,
                             struct buf *ret)
{
    const struct users *users = &handle->users;
    struct process_door *door = door_of(handle);
    pid_t now = door->last_process(door);
    bool may_reuse_ids = fs_now_ms() - users->opened_ms >= ID_REUSE_MS;
    /* If no process has been started since the OPEN, none can have inherited the file. */
    if (closer->process <= 0 || (now && now == users->last_process && !may_reuse_ids))
        return;
    struct descent descent = {
        handle, closer->process, now, may_reuse_ids, scope_for_children(handle, closer), ret};
    bool is_likely = descent.scope != SCOPE_STANDARD;
    if (examine_children(&descent, is_likely ? SHELL_DESCENDANTS_MAX : DESCENDANTS_MAX) ||
        !is_likely)
        return;
    /* There are too many descendants, or the kernel does not list children. Reporting a doubtful
     * user instead would publish half a file (verdict.h), so all processes are searched first. */
    if (door->each_process(examine_process, &descent) != PROC_YES)
        report(&descent, USER_UNKNOWN, EVIDENCE_DOUBTFUL, STDOUT_FILENO);
}

/* ---- closers ---- */

struct closer user_search_closer(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    const struct users *users = &handle->users;
    const struct user *user = users_find(users, process);
    bool is_opaque = process <= 0 || users->refused_at_open == UINT64_MAX;
    bool may_be_shell = is_opaque && !(handle->flags & O_EXCL);
    bool is_plain =
        users_is_only_writer(users, op, process) && !users->may_duplicate && !may_be_shell;
    struct descriptors_query query = query_for(handle);
    struct descriptors found = {.scan = SCAN_PARTIAL};
    CHECK(op->request.kind == KERNEL_FLUSH);
    if (process > 0) {
        query.holder = user ? HOLDER_CLOSING : HOLDER_ANY;
        query.hint = user ? user->descriptor : query.hint;
        query.enough += count_others(handle, process);
        bool is_alone =
            process == handle->opener && users->count == 1 && handle->image->writers == 1;
        query.is_thorough = user && !(is_plain && is_alone);
        found = door_of(handle)->descriptors_of(door_of(handle), op->request.pid, &query);
    }
    if (found.count >= query.enough)
        return (struct closer){
            .process = process, .kind = CLOSER_STAYS, .descriptor = found.number};
    if (found.scan == SCAN_EXITING)
        return (struct closer){.process = process, .kind = CLOSER_EXITS};
    if (found.refused)
        invisible_note_refusal(op->task.fs, FS_SIGHT_NO_DESCRIPTORS);
    uint64_t added = found.refused & ~users->refused_at_open;
    uint64_t low = descriptors_bit(DESCRIPTOR_LOW_MAX + 1) - 1;
    /* After an incomplete search, a user may stay unless it is plain and has no new descriptor. Any
     * other process may stay only if /proc has hidden a descriptor with the right mode. */
    bool may_stay = found.scan == SCAN_PARTIAL && (user ? !is_plain || added : found.refused != 0);
    return (struct closer){.process = process,
                           .kind = may_stay ? CLOSER_MAY_STAY : CLOSER_LEAVES,
                           .has_new_descriptor = added & low};
}

bool user_search_has_left(const struct handle *handle, const struct fs_op *op)
{
    struct descriptors_query query = query_for(handle);
    query.holder = HOLDER_CLOSING;
    struct descriptors found =
        door_of(handle)->descriptors_of(door_of(handle), op->request.pid, &query);
    return !found.count && found.scan != SCAN_PARTIAL;
}
