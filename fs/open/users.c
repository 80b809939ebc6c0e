#include "fs/open/users.h"

#include <stdlib.h>
#include <unistd.h>

#include "fs/open/mark.h"
#include "fs/open/states.h"
#include "fs/open/user_search.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* ---- the set ---- */

struct user *users_find(const struct users *users, pid_t process)
{
    for (uint32_t i = 0; i < users->count; i++)
        if (users->items[i].process == process)
            return &users->items[i];
    return NULL;
}

static struct user *append(struct users *users, pid_t process)
{
    if (users->count == users->capacity) {
        users->capacity = users->capacity ? 2 * users->capacity : 2;
        users->items = mem_xrealloc(users->items, users->capacity * sizeof(*users->items));
    }
    users->items[users->count] = (struct user){.process = process, .descriptor = STDOUT_FILENO};
    return &users->items[users->count++];
}

bool users_drop(struct users *users, pid_t process)
{
    struct user *user = users_find(users, process);
    if (!user)
        return false;
    *user = users->items[--users->count];
    users->changer = 0;
    return true;
}

void users_clear(struct users *users)
{
    free(users->items);
    users->items = NULL;
    users->count = users->capacity = 0;
    users->has_left_unnoticed = false;
    users->changer = 0;
}

void users_restore(struct users *users, pid_t process)
{
    CHECK(users->count == 0);
    (void)append(users, process);
}

bool users_include(const struct users *users, pid_t process)
{
    return users_find(users, process) != NULL;
}

bool users_has_writer(const struct image *image, pid_t process)
{
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct user *user =
            users_find(&container_of(link, struct handle, of_image)->users, process);
        if (user && user->role == USER_WRITER)
            return true;
    }
    return false;
}

const struct user *users_of_image(const struct image *image)
{
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct users *users = &container_of(link, struct handle, of_image)->users;
        if (users->count)
            return users->items;
    }
    return NULL;
}

struct users_census users_count(const struct image *image)
{
    struct users_census census = {0};
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct users *users = &container_of(link, struct handle, of_image)->users;
        for (uint32_t i = 0; i < users->count; i++) {
            const struct user *user = &users->items[i];
            census.orphans |= user->role == USER_ORPHAN;
            census.certain |= user->role != USER_ORPHAN && user->evidence == EVIDENCE_CERTAIN;
            census.doubtful |= user->role != USER_ORPHAN && user->evidence != EVIDENCE_CERTAIN;
        }
    }
    return census;
}

/* ---- orphans ---- */

/* Returns an orphan of image that process is or descends from, or NULL. */
static struct user *orphan_above(const struct image *image, pid_t process)
{
    if (image->state == IMAGE_SHARED)
        return NULL;
    LIST_FOR_EACH(link, &image->shown_by) {
        struct users *users = &container_of(link, struct handle, of_image)->users;
        for (uint32_t i = 0; i < users->count; i++)
            if (users->items[i].role == USER_ORPHAN &&
                callers_descend(image->handles, process, users->items[i].process))
                return &users->items[i];
    }
    return NULL;
}

/* Returns true if user, or its parent, is about to exit, as after `kill $!`. The next command may
 * be faster than that FLUSH. */
static bool is_being_ended(struct process_door *door, const struct user *user)
{
    return door->is_ending(door, user->process) == PROC_YES ||
           door->is_ending(door, door->parent_of(door, user->process)) == PROC_YES;
}

/* Returns true if no other process has written to the image, through whichever handle. */
static bool is_sole_writer(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    const struct users *users = &handle->users;
    if (users->writers == WRITERS_NONE)
        return handle->image->written_handles == 0;
    return handle->image->written_handles == 1 && users_is_only_writer(users, op, process);
}

/* Returns true if a signal ends the command itself, and not one of its jobs. */
static bool is_cut_short(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    struct process_door *door = handle->image->handles->processes;
    bool is_command = process == handle->opener ||
                      (image_is_written(handle->image) && is_sole_writer(handle, op, process));
    return is_command && door->is_terminated(door, op->request.pid) == PROC_YES;
}

/* An exiting process is still the parent of its children. */
static void orphan_descendants(struct handle *handle, const struct fs_op *op, pid_t process,
                               enum closer closer)
{
    struct handles *handles = handle->image->handles;
    struct process_door *door = handles->processes;
    bool has_others = handle->users.count > users_include(&handle->users, process);
    if (!has_others || handle->image->state == IMAGE_SHARED)
        return;
    if (closer == CLOSER_EXITS && is_cut_short(handle, op, process)) {
        handle->image->orphans.have_outlived = true; /* orphans.h, O2 */
        return;
    }
    bool has_finished =
        closer == CLOSER_EXITS ||
        (closer != CLOSER_MAY_REDIRECT && door->has_output(door, op->request.pid) == PROC_NO);
    for (uint32_t i = 0; i < handle->users.count; i++) {
        struct user *user = &handle->users.items[i];
        bool is_silent_descendant = user->role == USER_SILENT && user->process != process &&
                                    user->process != handle->opener &&
                                    callers_descend(handles, user->process, process);
        if (is_silent_descendant && (has_finished || is_being_ended(door, user)))
            user->role = USER_ORPHAN;
    }
}

/* ---- adding ---- */

struct user *users_add(struct handle *handle, pid_t process, enum user_evidence evidence)
{
    struct user *user = users_find(&handle->users, process);
    CHECK(handle->writable && !handle->refused); /* U1 */
    if (!user) {
        enum user_role role = orphan_above(handle->image, process) ? USER_ORPHAN : USER_SILENT;
        user = append(&handle->users, process);
        user->role = role;
    }
    user->evidence = evidence;
    if (evidence != EVIDENCE_CERTAIN)
        handle->users.changer = 0;
    return user;
}

void users_begin(struct handle *handle)
{
    if (!handle->writable)
        return;
    (void)users_add(handle, handle->opener, EVIDENCE_CERTAIN);
    user_search_begin(handle);
}

/* ---- changes ---- */

static uint64_t writer_of(const struct fs_op *op, pid_t process)
{
    return process > 0 ? (uint64_t)process : op->request.lock_owner;
}

bool users_is_only_writer(const struct users *users, const struct fs_op *op, pid_t process)
{
    return users->writers == WRITERS_ONE && users->writer == writer_of(op, process);
}

void users_on_change(struct handle *handle, const struct fs_op *op)
{
    struct users *users = &handle->users;
    const struct kernel_request *request = &op->request;
    CHECK(handle->writable);
    handle_note_use(handle);
    handle->changed = true;
    handle->image->is_interrupted = false;
    if (handle->image->replacement == REPLACEMENT_INTERRUPTED)
        handle->image->replacement = REPLACEMENT_RUNNING;
    handle->image->written_handles +=
        request->kind == KERNEL_WRITE && users->writers == WRITERS_NONE;
    if (request->is_page) {
        users->writers = WRITERS_SEVERAL;
        return;
    }
    if (handle->refused || (request->pid > 0 && request->pid == users->changer))
        return;
    pid_t process = callers_process(op);
    users_add(handle, process, EVIDENCE_CERTAIN)->role = USER_WRITER;
    for (struct user *orphan; (orphan = orphan_above(handle->image, process)) != NULL;)
        orphan->role = USER_WRITER;
    orphans_update(handle->image);
    if (request->kind != KERNEL_WRITE)
        return;
    users->changer = request->pid;
    if (users->writers == WRITERS_NONE) {
        users->writers = WRITERS_ONE;
        users->writer = writer_of(op, process);
    } else if (!users_is_only_writer(users, op, process)) {
        users->writers = WRITERS_SEVERAL;
    }
}

/* ---- closes ---- */

void users_continue_in_place(const struct image *image)
{
    CHECK(image_is_rewrite(image));
    LIST_FOR_EACH(link, &image->shown_by) {
        struct users *users = &container_of(link, struct handle, of_image)->users;
        users->continues_rewrite = users->count > 0;
    }
}

static bool is_family(const struct handle *handle)
{
    return handle->state == HANDLE_CREATOR || handle->state == HANDLE_RELATIVE;
}

/* Returns true if the save waits for a user. In a new file, strangers write beside its family. */
static bool is_in_use(const struct handle *handle)
{
    const struct image *image = handle->image;
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct handle *other = container_of(link, struct handle, of_image);
        bool shares_rewrite = image_is_rewrite(image) ||
                              (handle->users.continues_rewrite && other->users.continues_rewrite);
        bool shares_creation = image_is_new(image) && is_family(handle) && is_family(other);
        if (other->users.count && (other == handle || shares_rewrite || shares_creation))
            return true;
    }
    return false;
}

/* Each exit of a program with threads can be in doubt (killed.h), so that does not count. */
static bool is_killed(const struct fs_op *op)
{
    struct process_door *door = op->task.fs->handles->processes;
    return op->request.pid > 0 && door->is_killed(door, op->request.pid) == PROC_YES;
}

static bool is_killed_in_rewrite(const struct handle *handle, const struct fs_op *op)
{
    return image_is_unfinished(handle->image) && is_killed(op);
}

static bool is_killed_in_replacement(const struct image *image, const struct fs_op *op)
{
    return image->replacement == REPLACEMENT_RUNNING && mark_awaits_close(image) && is_killed(op);
}

/* `exec 9>FILE; flock 9; echo $$ >&9`: the lock has ended the rewrite, and the file stays open. */
static bool is_pid_file(const struct handle *handle, pid_t process)
{
    const struct users *users = &handle->users;
    return handle->holders.locker && !image_is_rewrite(handle->image) &&
           process == handle->opener && users->writers != WRITERS_NONE &&
           users->opener != OPENER_HAS_REDIRECTED;
}

/* Returns true if the death of process, which has left, makes the rewrite incomplete. */
static bool was_essential(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    struct users_census census = users_count(handle->image);
    bool leaves_only_orphans = !census.certain && !census.doubtful;
    return !is_in_use(handle) || leaves_only_orphans || process == handle->opener ||
           is_sole_writer(handle, op, process);
}

/* Returns true if process has only been left behind by the writers. One that was killed before a
 * search could find it is no user. */
static bool is_leftover(const struct handle *handle, pid_t process)
{
    const struct image *image = handle->image;
    return image_is_written(image) &&
           (orphan_above(image, process) ||
            (!users_find(&handle->users, process) && image->orphans.state != ORPHANS_NONE));
}

/* The close of a handle that waits for its last user. */
static enum users_verdict flush_whole(struct handle *handle, struct fs_op *op, pid_t process)
{
    struct users *users = &handle->users;
    enum closer closer = user_search_closer(handle, op, process);
    bool is_exit_of_user = closer == CLOSER_EXITS && !is_leftover(handle, process);
    users->is_closer_killed = is_exit_of_user && is_killed_in_rewrite(handle, op);
    if (closer != CLOSER_STAYS) {
        user_search_review(handle->image);
        user_search_descendants(handle, process);
        orphan_descendants(handle, op, process, closer);
    }
    if (closer != CLOSER_LEAVES && closer != CLOSER_EXITS)
        return is_pid_file(handle, process) ? USERS_SAVE : USERS_WAIT;
    (void)users_drop(users, process);
    bool is_last = !is_in_use(handle);
    if (users->is_closer_killed && was_essential(handle, op, process))
        handle->image->is_interrupted = true;
    if (is_exit_of_user && is_killed_in_replacement(handle->image, op) &&
        was_essential(handle, op, process))
        handle->image->replacement = REPLACEMENT_INTERRUPTED;
    /* The signal that has ended the process may still be pending, and must not end the wait. */
    if (closer == CLOSER_EXITS && fs_status(op->task.fs)->has_quorum)
        op->ignores_signals = true;
    return is_last ? USERS_SAVE : USERS_WAIT;
}

/* Such a close publishes changes of its own handle, not those that other programs are making. */
static enum users_verdict flush_plain(struct handle *handle, const struct fs_op *op, pid_t process)
{
    const struct image *image = handle->image;
    bool has_changed = users_drop(&handle->users, process);
    bool is_openers = process_has(image->handles->processes, handle->opener, op->request.pid) &&
                      (handle->changed || handle_is_alone(handle));
    if (image_is_rewrite(image) && users_of_image(image))
        return USERS_WAIT;
    return has_changed || is_openers ? USERS_SAVE : USERS_WAIT;
}

/* The thread of op has returned from its open(2) calls, so no O_TRUNC follows them. */
static void confirm_relatives(const struct image *image, const struct fs_op *op)
{
    LIST_FOR_EACH(link, &image->shown_by) {
        struct handle *other = container_of(link, struct handle, of_image);
        if (other->state != HANDLE_OPENING || !other->may_be_relative || other->refused ||
            other->caller.thread != op->request.pid)
            continue;
        handle_note_use(other);
        (void)users_add(other, other->opener, EVIDENCE_CERTAIN);
    }
}

static enum users_verdict flush_writer(struct handle *handle, struct fs_op *op)
{
    struct users *users = &handle->users;
    pid_t process = callers_process(op);
    bool is_whole = handle_is_output(handle) || handle->state == HANDLE_RELATIVE ||
                    (image_is_rewrite(handle->image) && users->count);
    if (is_whole)
        confirm_relatives(handle->image, op);
    handle->node->open->closes++;
    users->closes++;
    if (process > 0)
        user_search_correct_others(handle, op, process);
    enum users_verdict verdict = handle->refused ? USERS_WAIT
                                 : is_whole      ? flush_whole(handle, op, process)
                                                 : flush_plain(handle, op, process);
    if (process == handle->opener && users->opener == OPENER_HAS_NOT_CLOSED)
        users->opener = OPENER_HAS_CLOSED;
    return verdict;
}

static enum users_verdict conclude(const struct image *image, enum users_verdict verdict,
                                   bool ends_lock)
{
    if ((verdict == USERS_SAVE || ends_lock) && image->is_interrupted && image_is_unfinished(image))
        return USERS_DISCARD;
    return image_is_dirty(image) || mark_awaits_close(image) ? verdict : USERS_WAIT;
}

enum users_verdict users_on_flush(struct handle *handle, struct fs_op *op, bool ends_lock)
{
    struct image *image = handle->image;
    enum users_verdict verdict = USERS_WAIT;
    handle_note_use(handle);
    if (handle->writable)
        verdict = flush_writer(handle, op);
    else if (handle->state == HANDLE_CREATOR && handle->node->pending && image_is_bare(image))
        verdict = USERS_SAVE;
    if (ends_lock && !image->is_interrupted)
        image->is_interrupted = is_killed_in_rewrite(handle, op);
    orphans_update(image);
    return conclude(image, verdict, ends_lock);
}

enum users_verdict users_on_release(struct handle *handle)
{
    struct image *image = handle->image;
    bool was_in_use = handle->users.count > 0 || handle->users.has_left_unnoticed;
    users_clear(&handle->users);
    if (handle->refused)
        mark_on_lost_writes(image);
    /* The remaining users did not have the file, so the killed one was the last. */
    if (was_in_use && handle->users.is_closer_killed && !is_in_use(handle))
        image->is_interrupted = true;
    orphans_update(image);
    /* The two opens of an invisible `COMMAND >out 2>out` are two rewrites, and one stays empty. */
    if (handle->opener == 0 && was_in_use && image->truncation == TRUNCATION_REPLACED)
        return USERS_DISCARD;
    bool is_last = (handle->writable && image->writers == 1) ||
                   (was_in_use && (handle->state != HANDLE_PLAIN || image_is_rewrite(image)) &&
                    !is_in_use(handle));
    return conclude(image, is_last ? USERS_SAVE : USERS_WAIT, handle->holders.locker != 0);
}
