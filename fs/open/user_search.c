#include "fs/open/user_search.h"

#include <unistd.h>

#include "fs/kernel/invisible.h"
#include "proto/base/check.h"

#define DESCENDANTS_MAX 64         /* that one FLUSH examines */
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
                                      .hint = STDOUT_FILENO};
}

/* Counts the other handles that process has opened in the same way, so that /proc does not tell
 * them from handle. With only_unclosed, only those of which it certainly has a descriptor. */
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

/* Returns a lower bound (U3) for the descriptors that process has of other handles of the file. */
static unsigned count_others(const struct handle *handle, pid_t process)
{
    const struct users *users = &handle->users;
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

/* The new descriptor does not exist yet, because open(2) has not returned. */
static void count_earlier_descriptors(struct handle *handle)
{
    struct descriptors_query query = query_for(handle);
    query.holder = HOLDER_WAITING;
    query.enough = DESCRIPTORS_SCAN_MAX;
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

static uint64_t new_descriptors(const struct users *users, const struct descriptors *found)
{
    return found->refused & ~users->refused_at_open;
}

/* ---- descendants ---- */

/* Returns true if child was started after the OPEN, or may have been. now is the last process. */
static bool may_have_inherited(const struct users *users, pid_t child, pid_t now)
{
    pid_t then = users->last_process;
    if (!then || !now)
        return true;
    return then <= now ? child > then && child <= now : child > then || child <= now;
}

static enum descriptors_scope scope_for_children(const struct handle *handle)
{
    const struct users *users = &handle->users;
    bool is_written = users->writers != WRITERS_NONE || handle->image->written_handles;
    if (!is_written || users->opener == OPENER_HAS_REDIRECTED)
        return SCOPE_ALL;
    return users->opener == OPENER_MAY_BE_SHELL ? SCOPE_SHELL : SCOPE_STANDARD;
}

/* Adds child if it has the file, or may have it. Returns true if that is certain.
 *
 * A child that is moving the descriptor can slip through one search. It cannot close a second one,
 * because its FLUSH waits. */
static bool add_child(struct handle *handle, pid_t child)
{
    struct process_door *door = door_of(handle);
    struct descriptors_query query = query_for(handle);
    query.scope = scope_for_children(handle);
    query.enough += count_own(handle, child, false);
    for (int attempt = 0; attempt < 2; attempt++) {
        struct descriptors found = door->descriptors_of(door, child, &query);
        if (found.count < query.enough && !found.refused)
            continue;
        /* a helper that the script has ended on its way out */
        if (door->is_killed(door, child) == PROC_YES)
            return false;
        if (found.count < query.enough) {
            (void)users_add(handle, child, EVIDENCE_DOUBTFUL);
            return false;
        }
        users_add(handle, child, EVIDENCE_CERTAIN)->descriptor = found.number;
        return true;
    }
    return false;
}

/* A child that has closed the file may have passed it on, and its own FLUSH may still wait. */
void user_search_descendants(struct handle *handle, pid_t process)
{
    struct users *users = &handle->users;
    struct process_door *door = door_of(handle);
    pid_t now = fs_now_ms() - users->opened_ms < ID_REUSE_MS ? door->last_process(door) : 0;
    if (process <= 0 || (now && now == users->last_process))
        return;
    pid_t found[SHELL_DESCENDANTS_MAX];
    bool is_likely = scope_for_children(handle) != SCOPE_STANDARD;
    size_t max = is_likely ? SHELL_DESCENDANTS_MAX : DESCENDANTS_MAX;
    struct children all = door->children_of(door, process, found, max / 2);
    for (size_t i = 0; i < all.count; i++) {
        if (!may_have_inherited(users, found[i], now) || users_find(users, found[i]) ||
            add_child(handle, found[i]))
            continue;
        struct children more = {.is_partial = true};
        if (all.count < max)
            more = door->children_of(door, found[i], found + all.count, max - all.count);
        all.count += more.count;
        all.is_partial |= more.is_partial;
        CHECK(all.count <= max);
    }
    if (all.is_partial && is_likely) /* the others are as good as invisible */
        (void)users_add(handle, 0, EVIDENCE_DOUBTFUL);
}

/* ---- closers ---- */

/* Notes what it means that the opener keeps the file in the descriptor with that number. */
static void note_opener_keeps(struct users *users, int number)
{
    if (users->opener == OPENER_HAS_REDIRECTED || number > SHELL_DESCRIPTOR_MAX)
        return;
    bool is_first = users->opener == OPENER_HAS_NOT_CLOSED && users->writers == WRITERS_NONE;
    users->opener = is_first && (number == STDOUT_FILENO || number == STDERR_FILENO)
                        ? OPENER_HAS_REDIRECTED
                        : OPENER_MAY_BE_SHELL;
}

/* During a redirection, a shell keeps its standard output in a new descriptor with a high number.
 * That one does not show where the file is. After the first close, a low number does not either:
 * it may be the target of another redirection. */
static void guess_opener_keeps(struct users *users, uint64_t added)
{
    uint64_t named = added & (descriptors_bit(SHELL_DESCRIPTOR_MAX + 1) - 1);
    bool is_first = users->opener == OPENER_HAS_NOT_CLOSED;
    if (users->place == PLACE_UNDECIDED && (named ? is_first : !added))
        users->place = named ? PLACE_NEW_DESCRIPTOR : PLACE_OLD_DESCRIPTOR;
    note_opener_keeps(users, named ? __builtin_ctzll(named) : STDOUT_FILENO);
}

static bool has_other_orphan(const struct users *users, pid_t process)
{
    for (uint32_t i = 0; i < users->count; i++)
        if (users->items[i].role == USER_ORPHAN && users->items[i].process != process)
            return true;
    return false;
}

static enum closer decide_in_doubt(struct handle *handle, const struct fs_op *op, pid_t process,
                                   const struct descriptors *found)
{
    struct users *users = &handle->users;
    uint64_t added = new_descriptors(users, found);
    bool is_plain = users_is_only_writer(users, op, process) && !users->may_duplicate;
    CHECK(found->scan == SCAN_PARTIAL);
    if (found->refused)
        invisible_note_refusal(op->task.fs, FS_SIGHT_NO_DESCRIPTORS);
    if (users_find(users, process) ? is_plain && !added : !found->refused)
        return CLOSER_LEAVES;
    enum user_evidence evidence = EVIDENCE_DOUBTFUL;
    if (process == handle->opener && found->refused) {
        guess_opener_keeps(users, added);
        if (users->place != PLACE_OLD_DESCRIPTOR && has_other_orphan(users, process))
            evidence = EVIDENCE_RESTORING;
    }
    users->may_duplicate = true;
    (void)users_add(handle, process, evidence);
    return added >> (SHELL_DESCRIPTOR_MAX + 1) ? CLOSER_MAY_REDIRECT : CLOSER_MAY_STAY;
}

enum closer user_search_closer(struct handle *handle, const struct fs_op *op, pid_t process)
{
    struct users *users = &handle->users;
    const struct user *user = users_find(users, process);
    struct descriptors_query query = query_for(handle);
    struct descriptors found = {.scan = SCAN_PARTIAL};
    CHECK(op->request.kind == KERNEL_FLUSH);
    if (process > 0) {
        query.holder = user ? HOLDER_CLOSING : HOLDER_ANY;
        query.hint = user ? user->descriptor : query.hint;
        query.enough += count_others(handle, process);
        query.is_thorough = has_other_orphan(users, process); /* RELEASE may be far off */
        found = door_of(handle)->descriptors_of(door_of(handle), op->request.pid, &query);
    }
    if (found.count < query.enough && found.scan == SCAN_PARTIAL)
        return decide_in_doubt(handle, op, process, &found);
    if (found.count < query.enough)
        return found.scan == SCAN_EXITING ? CLOSER_EXITS : CLOSER_LEAVES;
    users->may_duplicate |= users->writers == WRITERS_NONE;
    users_add(handle, process, EVIDENCE_CERTAIN)->descriptor = found.number;
    if (process == handle->opener)
        note_opener_keeps(users, found.number);
    return CLOSER_STAYS;
}

void user_search_correct_others(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    LIST_FOR_EACH(of_file, &handle->node->open->images) {
        struct image *image = container_of(of_file, struct image, of_file);
        if (image->state == IMAGE_SHARED)
            continue;
        LIST_FOR_EACH(link, &image->shown_by) {
            struct handle *other = container_of(link, struct handle, of_image);
            if (other == handle || !users_find(&other->users, process) ||
                (other->opener == process && other->users.opener == OPENER_HAS_NOT_CLOSED))
                continue;
            struct descriptors_query query = query_for(other);
            query.holder = HOLDER_CLOSING;
            struct descriptors found =
                door_of(other)->descriptors_of(door_of(other), op->request.pid, &query);
            if (found.count || found.scan == SCAN_PARTIAL)
                continue;
            user_search_descendants(other, process);
            (void)users_drop(&other->users, process);
            orphans_update(image);
        }
    }
}

/* ---- doubtful users ---- */

static bool has_left(const struct handle *handle, const struct user *user)
{
    struct process_door *door = door_of(handle);
    if (user->evidence == EVIDENCE_CERTAIN || user->process <= 0)
        return false;
    if (door->parent_of(door, user->process) < 0)
        return true;
    if (user->evidence != EVIDENCE_RESTORING || handle->readable) /* descriptors.h, D2 */
        return false;
    struct descriptors_query query = query_for(handle);
    struct descriptors found = door->descriptors_of(door, user->process, &query);
    return !found.count && !new_descriptors(&handle->users, &found);
}

void user_search_review(struct image *image)
{
    LIST_FOR_EACH(link, &image->shown_by) {
        struct handle *handle = container_of(link, struct handle, of_image);
        struct users *users = &handle->users;
        for (uint32_t i = users->count; i-- > 0;)
            if (has_left(handle, &users->items[i]))
                users->has_left_unnoticed = users_drop(users, users->items[i].process);
    }
}
