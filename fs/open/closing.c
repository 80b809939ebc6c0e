/* A FLUSH of a handle that can write takes one of two paths. flush_whole is for a rewrite or a new
 * file, whose save waits for the last user. flush_plain is for changes in place. Both update the
 * users and return close_facts, which the function decide turns into a verdict. */
#include "fs/open/closing.h"

#include <unistd.h>

#include "fs/open/mark.h"
#include "fs/open/states.h"
#include "fs/open/user_search.h"

/* ---- who has the file ---- */

static bool is_family(const struct handle *handle)
{
    return handle->state == HANDLE_CREATOR || handle->state == HANDLE_RELATIVE;
}

/* Finds out whether the save has to wait for a user of handle, or for a user of another handle that
 * contributes to the same rewrite or new file. Unrelated programs may write to a new file too, but
 * only the handles of its creator and of the creator's relatives (rewrite.h) count. */
static struct close_facts find_holders(const struct handle *handle)
{
    const struct image *image = handle->image;
    struct close_facts facts = {0};
    LIST_FOR_EACH(link, &image->shown_by) {
        const struct handle *other = container_of(link, struct handle, of_image);
        bool shares_rewrite = image_is_rewrite(image) ||
                              (handle->users.continues_rewrite && other->users.continues_rewrite);
        bool shares_creation = image_is_new(image) && is_family(handle) && is_family(other);
        bool counts = other == handle || shares_rewrite || shares_creation;
        for (uint32_t i = 0; counts && i < other->users.count; i++) {
            facts.is_held |= other->users.items[i].evidence == EVIDENCE_CERTAIN;
            facts.may_be_held |= other->users.items[i].evidence == EVIDENCE_DOUBTFUL;
        }
    }
    return facts;
}

static bool is_in_use(const struct handle *handle)
{
    struct close_facts facts = find_holders(handle);
    return facts.is_held || facts.may_be_held;
}

/* Returns true if nobody has written, and the opener has closed nothing. */
static bool is_unused(const struct users *users)
{
    return users->opener == OPENER_HAS_NOT_CLOSED && users->writers == WRITERS_NONE;
}

/* The opener has closed one descriptor, and has or may have another. Notes whether the opener
 * behaves like a shell. That decides which descriptors of its children are searched for the file
 * (user_search.h). */
static void note_opener_stays(struct users *users, const struct closer *closer)
{
    bool is_certain = closer->kind == CLOSER_STAYS;
    if (users->opener == OPENER_HAS_REDIRECTED ||
        (is_certain && closer->descriptor > SHELL_DESCRIPTOR_MAX))
        return;
    bool is_standard = closer->descriptor == STDOUT_FILENO || closer->descriptor == STDERR_FILENO;
    users->opener =
        is_certain && is_standard && is_unused(users) ? OPENER_HAS_REDIRECTED : OPENER_MAY_BE_SHELL;
}

static void keep_closer(struct handle *handle, const struct closer *closer)
{
    struct users *users = &handle->users;
    if (closer->kind == CLOSER_STAYS)
        users_add(handle, closer->process, EVIDENCE_CERTAIN)->descriptor = closer->descriptor;
    else
        (void)users_add(handle, closer->process, EVIDENCE_DOUBTFUL);
    users->may_duplicate |= closer->kind == CLOSER_MAY_STAY || users->writers == WRITERS_NONE;
    if (closer->process == handle->opener)
        note_opener_stays(users, closer);
}

static void add_descendants(struct handle *handle, const struct closer *closer)
{
    struct buf found = {0};
    user_search_descendants(handle, closer, &found);
    const struct user *users = (const void *)found.data;
    for (size_t i = 0; i < found.size / sizeof *users; i++) {
        struct user *user = users_add(handle, users[i].process, users[i].evidence);
        user->descriptor = users[i].descriptor;
        user->seems_older = users[i].seems_older;
    }
    buf_release(&found);
}

/* Removes the doubtful users whose processes have ended. If such a user did not have the file after
 * all, its exit has sent no FLUSH that could remove it. */
static void drop_ended_users(const struct image *image)
{
    struct process_door *door = image->handles->processes;
    LIST_FOR_EACH(link, &image->shown_by) {
        struct users *users = &container_of(link, struct handle, of_image)->users;
        for (uint32_t i = users->count; i-- > 0;) {
            const struct user *user = &users->items[i];
            if (user->evidence == EVIDENCE_DOUBTFUL && user->process > 0 &&
                door->parent_of(door, user->process) < 0)
                (void)users_drop(users, user->process);
        }
    }
}

/* The FLUSH op of process closes a descriptor of a different handle than other. /proc shows the
 * file of a descriptor, but not its handle, so this very descriptor may have been the reason to
 * count process as a user of other. If process has no matching descriptor left, removes it from the
 * users of other, and adds its descendants that have the file. */
static void correct_users(struct handle *other, const struct fs_op *op, pid_t process)
{
    struct users *users = &other->users;
    bool is_opener = process == other->opener;
    users->closes += !is_opener;
    if (!users_include(users, process) || (is_opener && users->opener == OPENER_HAS_NOT_CLOSED) ||
        !user_search_has_left(other, op))
        return;
    add_descendants(other, &(struct closer){.process = process, .kind = CLOSER_LEAVES});
    (void)users_drop(users, process);
    orphans_update(other->image);
}

static void correct_other_handles(const struct handle *handle, const struct fs_op *op,
                                  pid_t process)
{
    LIST_FOR_EACH(of_file, &handle->node->open->images) {
        struct image *image = container_of(of_file, struct image, of_file);
        bool is_shared = image->state == IMAGE_SHARED;
        if (is_shared && !handle->node->open->was_paged) /* only mapped rewrites continue there */
            continue;
        LIST_FOR_EACH(link, &image->shown_by) {
            struct handle *other = container_of(link, struct handle, of_image);
            if (other != handle && (!is_shared || other->users.continues_rewrite))
                correct_users(other, op, process);
        }
    }
}

/* ---- orphans ---- */

/* Returns true if user, or its parent, is about to exit, as after `kill $!`. The script's next
 * command may arrive before the FLUSH of that exit. */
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
                      (image_has_output(handle->image) && is_sole_writer(handle, op, process));
    return is_command && door->is_terminated(door, op->request.pid) == PROC_YES;
}

/* Returns true if the closer exits, or has closed its standard output, as some programs do before
 * they exit. A redirection in dash must not count, although dash closes its standard output for it
 * too. The difference is that dash keeps the old output in a new descriptor, and leaves its
 * standard input open. */
static bool is_finishing(struct process_door *door, pid_t thread, const struct closer *closer)
{
    if (closer->kind == CLOSER_EXITS)
        return true;
    bool may_redirect =
        closer->has_new_descriptor && door->has_stream(door, thread, STDIN_FILENO) != PROC_NO;
    return !may_redirect && door->has_stream(door, thread, STDOUT_FILENO) == PROC_NO;
}

/* Turns the closer's descendants that have not written into orphans, if the closer is finishing or
 * if they are about to exit. Their ancestry can still be read from /proc, because an exiting
 * process remains the parent of its children while its FLUSH waits. */
static void orphan_descendants(struct handle *handle, const struct fs_op *op,
                               const struct closer *closer)
{
    pid_t process = closer->process;
    struct handles *handles = handle->image->handles;
    struct process_door *door = handles->processes;
    bool has_others = handle->users.count > users_include(&handle->users, process);
    if (!has_others || handle->image->state == IMAGE_SHARED)
        return;
    if (closer->kind == CLOSER_EXITS && is_cut_short(handle, op, process)) {
        /* The command's children may write on. That late output must not replace a later rewrite
         * (orphans.h). */
        handle->image->orphans.have_outlived = true;
        return;
    }
    bool has_finished = is_finishing(door, op->request.pid, closer);
    for (uint32_t i = 0; i < handle->users.count; i++) {
        struct user *user = &handle->users.items[i];
        bool is_silent_descendant = user->role == USER_SILENT && user->process != process &&
                                    user->process != handle->opener &&
                                    callers_descend(handles, user->process, process);
        if (is_silent_descendant && (has_finished || is_being_ended(door, user)))
            user->role = USER_ORPHAN;
    }
}

/* ---- killed writers ---- */

/* Returns true if the caller of op is certainly being killed. An uncertain answer counts as no,
 * because every normal exit of a program with threads can give that answer (fs/tree/killed.h). */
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

static bool is_main_writer(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    return process == handle->opener || is_sole_writer(handle, op, process);
}

/* Returns true if the death of process, which has left, makes the rewrite incomplete. */
static bool was_essential(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    struct users_census census = users_count(handle->image);
    bool leaves_only_orphans = !census.certain && (census.orphans || !census.doubtful);
    return !is_in_use(handle) || leaves_only_orphans || is_main_writer(handle, op, process);
}

/* Returns true if process has written nothing, and has only been left behind by the command that
 * wrote the file. Normally it is then an orphan, or descends from one. But a child that was killed,
 * or closed the file, before a search could find it has never become a user. So once the command
 * has ended, every process that is no user counts as left behind. */
static bool is_leftover(const struct handle *handle, pid_t process)
{
    const struct image *image = handle->image;
    bool has_command_ended = image->orphans.state != ORPHANS_NONE || image->orphans.have_outlived;
    return image_has_output(image) && (users_orphan_above(image, process) ||
                                       (!users_find(&handle->users, process) && has_command_ended));
}

/* Notes whether the exit of process, which was a user, leaves the file incomplete. */
static void note_exit(struct handle *handle, const struct fs_op *op, pid_t process)
{
    struct image *image = handle->image;
    handle->users.is_closer_killed = is_killed_in_rewrite(handle, op);
    if (handle->users.is_closer_killed && was_essential(handle, op, process)) {
        struct process_door *door = image->handles->processes;
        /* If process is only assumed to be the last user, a later close by its parent takes the
         * interruption back (flush_whole). */
        bool is_guess = !image->is_interrupted && !is_main_writer(handle, op, process) &&
                        (handle->users.is_incomplete || users_count(image).doubtful);
        handle->users.survivor = is_guess ? door->parent_of(door, process) : 0;
        image->is_interrupted = true;
    }
    if (is_killed_in_replacement(image, op) && was_essential(handle, op, process))
        image->replacement = REPLACEMENT_INTERRUPTED;
}

/* Removes the users that are about to exit, so that the opener's close does not wait for them. When
 * a script runs `kill $!` and ends, the killed job and the shell close the file in either order,
 * and the result must be the same. A user that is the only writer stays, because its death
 * interrupts the rewrite in either order. */
static void drop_ending_users(struct handle *handle)
{
    struct process_door *door = handle->image->handles->processes;
    struct users *users = &handle->users;
    for (uint32_t i = users->count; i-- > 0;) {
        pid_t process = users->items[i].process;
        bool is_only_writer = users->writers == WRITERS_ONE && users->items[i].role == USER_WRITER;
        if (process <= 0 || process == handle->opener || is_only_writer ||
            door->is_ending(door, process) != PROC_YES)
            continue;
        add_descendants(handle, &(struct closer){.process = process, .kind = CLOSER_LEAVES});
        (void)users_drop(users, process);
    }
}

/* ---- FLUSH ---- */

static void update_users(struct handle *handle, const struct fs_op *op, const struct closer *closer)
{
    handle->users.is_closer_killed = false;
    if (closer->kind != CLOSER_STAYS) {
        drop_ended_users(handle->image);
        add_descendants(handle, closer);
        if (closer->process == handle->opener && image_has_output(handle->image))
            drop_ending_users(handle);
        orphan_descendants(handle, op, closer);
    }
    if (closer->kind == CLOSER_STAYS || closer->kind == CLOSER_MAY_STAY)
        keep_closer(handle, closer);
    else
        (void)users_drop(&handle->users, closer->process);
}

/* Returns true if the search is sure to find every descendant of process that has the file.
 *
 * The descendants of an invisible process cannot be searched. But at its first close, before any
 * write, it is taken for a shell that moves the new descriptor and has started no child yet. If the
 * handle can read, a descriptor of it may be missed, because the search must skip every descriptor
 * that could belong to epoll (fs/tree/descriptors.h).
 */
static bool finds_all_descendants(const struct handle *handle, pid_t process)
{
    return !handle->readable && (process > 0 || is_unused(&handle->users));
}

/* Returns true if process uses the file as in `exec 9>FILE; flock 9; echo $$ >&9`. The lock has
 * ended the rewrite, and the script keeps the file open, so a save cannot wait for the last
 * close. */
static bool is_pid_file(const struct handle *handle, pid_t process)
{
    const struct users *users = &handle->users;
    return handle->holders.locker && !image_is_rewrite(handle->image) &&
           process == handle->opener && users->writers != WRITERS_NONE &&
           users->opener != OPENER_HAS_REDIRECTED;
}

/* The close of a handle that waits for its last user. */
static struct close_facts flush_whole(struct handle *handle, struct fs_op *op, pid_t process)
{
    struct closer closer = user_search_closer(handle, op, process);
    bool knows_all_users = finds_all_descendants(handle, process) && !handle->users.is_incomplete;
    bool is_orphan = handle->users.is_closer_orphan = is_leftover(handle, process);
    if (process > 0 && process == handle->users.survivor && !is_orphan) {
        handle->image->is_interrupted = false;
        handle->users.survivor = 0;
    }
    /* A process that has only inherited the descriptor interrupts nothing by its death. */
    bool is_bystander = image_has_output(handle->image) &&
                        !users_include(&handle->users, process) &&
                        !is_main_writer(handle, op, process);
    update_users(handle, op, &closer);
    if (closer.kind == CLOSER_EXITS && !is_orphan && !is_bystander)
        note_exit(handle, op, process);
    struct close_facts facts = find_holders(handle);
    /* With only doubtful users left, a close normally saves the file as unfinished. An orphan has
     * written nothing, so its close leaves the save to those users. */
    facts.is_held |= is_orphan && facts.may_be_held;
    if (closer.kind == CLOSER_MAY_STAY && handle->users.count == 1 && knows_all_users)
        /* If process does not have the file after all, RELEASE follows and removes it. */
        (void)users_add(handle, process, EVIDENCE_CERTAIN);
    /* The signal that has ended the process may still be pending. It must not interrupt this FLUSH
     * while the FLUSH waits for the save. */
    if (closer.kind == CLOSER_EXITS && fs_status(op->task.fs)->has_quorum)
        op->ignores_signals = true;
    if (users_include(&handle->users, process) && is_pid_file(handle, process))
        return (struct close_facts){0};
    /* If a killed closer leaves doubtful users, nothing is saved now. RELEASE will show whether the
     * killed process was the last user. */
    facts.is_interrupted = handle->users.is_closer_killed && facts.may_be_held;
    return facts;
}

/* The close of a handle that changes the file in place. It saves in two cases: the closer has
 * changed the file; or the closer is the opener, and the handle has been used for a change or is
 * the only one of its image. So a close does not publish what other programs are still writing. */
static struct close_facts flush_plain(struct handle *handle, const struct fs_op *op, pid_t process)
{
    const struct image *image = handle->image;
    bool has_changed = users_drop(&handle->users, process);
    bool is_openers = process_has(image->handles->processes, handle->opener, op->request.pid) &&
                      (handle->changed || handle_is_alone(handle));
    bool is_foreign_rewrite = image_is_rewrite(image) && users_of_image(image);
    return (struct close_facts){.is_held = is_foreign_rewrite || !(has_changed || is_openers)};
}

/* Makes relatives of the handles that the thread of op has opened with unknown flags
 * (rewrite_on_opened). The thread is closing a file, so its open(2) calls have returned, and no
 * O_TRUNC can follow them any more. */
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

static struct close_facts flush_writer(struct handle *handle, struct fs_op *op)
{
    struct users *users = &handle->users;
    pid_t process = users_identify(handle, op);
    bool is_whole = handle_is_output(handle) || handle->state == HANDLE_RELATIVE ||
                    (image_is_rewrite(handle->image) && users->count);
    if (is_whole)
        confirm_relatives(handle->image, op);
    handle->node->open->closes++;
    users->closes++;
    users->is_closer_orphan = false;
    if (process > 0)
        correct_other_handles(handle, op, process);
    struct close_facts facts = {.is_held = true};
    if (!handle->refused)
        facts = is_whole ? flush_whole(handle, op, process) : flush_plain(handle, op, process);
    if (process == handle->opener && users->opener == OPENER_HAS_NOT_CLOSED)
        users->opener = OPENER_HAS_CLOSED;
    return facts;
}

/* ---- the verdict ---- */

/* Adds the facts about the content to those about its holders. */
static enum verdict decide(struct image *image, struct close_facts facts, bool ends_lock)
{
    orphans_update(image);
    facts.is_written = image_is_written(image);
    facts.is_interrupted |= image->is_interrupted && image_is_unfinished(image);
    /* The end of a lock would save the file, whoever still has it open. So an interrupted rewrite
     * must be discarded now. */
    if (facts.is_interrupted && ends_lock)
        facts.is_held = facts.may_be_held = false;
    return image_is_dirty(image) || mark_awaits_close(image) ? verdict_of(facts) : VERDICT_DEFER;
}

enum verdict closing_on_flush(struct handle *handle, struct fs_op *op, bool ends_lock)
{
    struct image *image = handle->image;
    handle_note_use(handle);
    bool only_creates =
        handle->state == HANDLE_CREATOR && handle->node->pending && image_is_bare(image);
    struct close_facts facts = handle->writable ? flush_writer(handle, op)
                                                : (struct close_facts){.is_held = !only_creates};
    if (ends_lock && !image->is_interrupted)
        image->is_interrupted = is_killed_in_rewrite(handle, op);
    return decide(image, facts, ends_lock);
}

enum verdict closing_on_release(struct handle *handle)
{
    struct image *image = handle->image;
    bool was_in_use = handle->users.count > 0;
    users_clear(&handle->users);
    if (handle->refused)
        mark_on_lost_writes(image);
    /* The last FLUSH came from a killed process, and RELEASE has followed. So the remaining users
     * did not have the file, and the killed process was the last user. */
    if (was_in_use && handle->users.is_closer_killed && !is_in_use(handle))
        image->is_interrupted = true;
    /* For an invisible caller, the two opens of `COMMAND >out 2>out` are two rewrites. The one that
     * stays empty is discarded, because the other one has replaced it. */
    if (handle->opener == 0 && was_in_use && image->truncation == TRUNCATION_REPLACED)
        return VERDICT_DISCARD;
    bool is_last_writer = handle->writable && image->writers == 1;
    /* A rewrite or a new file may still wait for the users of other handles. Anything else is saved
     * when its last writing handle is released. */
    bool was_awaited = was_in_use && (handle->state != HANDLE_PLAIN || image_is_rewrite(image));
    struct close_facts facts =
        was_awaited ? find_holders(handle) : (struct close_facts){.is_held = !is_last_writer};
    return decide(image, facts, handle->holders.locker != 0);
}
