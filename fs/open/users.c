#include "fs/open/users.h"

#include <stdlib.h>
#include <unistd.h>

#include "fs/open/handles.h"
#include "fs/open/states.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

#define DESCENDANTS_MAX 64 /* that one FLUSH examines */
#define ID_REUSE_MS 1000   /* process ids do not wrap around within this time */

/* ---- the set ---- */

static struct user *find(const struct users *users, pid_t process)
{
    for (uint32_t i = 0; i < users->count; i++)
        if (users->items[i].process == process)
            return &users->items[i];
    return NULL;
}

static struct user *add(struct users *users, pid_t process)
{
    struct user *user = find(users, process);
    if (user)
        return user;
    if (users->count == users->capacity) {
        users->capacity = users->capacity ? 2 * users->capacity : 2;
        users->items = mem_xrealloc(users->items, users->capacity * sizeof(*users->items));
    }
    users->items[users->count] = (struct user){process, STDOUT_FILENO};
    return &users->items[users->count++];
}

/* Returns true if process was a user. */
static bool drop(struct users *users, pid_t process)
{
    struct user *user = find(users, process);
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
    users->changer = 0;
}

void users_restore(struct users *users, pid_t process)
{
    (void)add(users, process);
}

bool users_include(const struct users *users, pid_t process)
{
    return find(users, process) != NULL;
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
    unsigned found = door->descriptors_of(door, handle->caller.thread, &query).count;
    unsigned known = count_unclosed(handle, handle->opener);
    handle->users.others = found > known ? found - known : 0;
    handle->users.closes = handle->node->open->closes;
}

void users_begin(struct handle *handle)
{
    struct users *users = &handle->users;
    if (!handle->writable)
        return;
    CHECK(!handle->refused);
    (void)add(users, handle->opener);
    users->last_process = door_of(handle)->last_process(door_of(handle));
    users->opened_ms = fs_now_ms();
    if (handle->opener > 0 && has_other_writers(handle))
        count_earlier_descriptors(handle);
}

/* ---- changes ---- */

static uint64_t writer_of(const struct fs_op *op, pid_t process)
{
    return process > 0 ? (uint64_t)process : op->request.lock_owner;
}

static bool is_only_writer(const struct users *users, const struct fs_op *op, pid_t process)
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
    handle->image->written_handles +=
        request->kind == KERNEL_WRITE && users->writers == WRITERS_NONE;
    if (request->is_page) {
        users->writers = WRITERS_SEVERAL;
        return;
    }
    if (handle->refused || (request->pid > 0 && request->pid == users->changer))
        return;
    pid_t process = callers_process(op);
    (void)add(users, process);
    if (request->kind != KERNEL_WRITE)
        return;
    users->changer = request->pid;
    if (users->writers == WRITERS_NONE) {
        users->writers = WRITERS_ONE;
        users->writer = writer_of(op, process);
    } else if (!is_only_writer(users, op, process)) {
        users->writers = WRITERS_SEVERAL;
    }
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

/* A child that is moving the descriptor can slip through one search. It cannot close a second one,
 * because its FLUSH waits. */
static bool has_inherited(struct handle *handle, pid_t child)
{
    struct users *users = &handle->users;
    struct process_door *door = door_of(handle);
    struct descriptors_query query = query_for(handle);
    bool is_written = users->writers != WRITERS_NONE || handle->image->written_handles;
    if (is_written && users->opener != OPENER_HAS_REDIRECTED)
        query.scope = users->opener == OPENER_MAY_BE_SHELL ? SCOPE_SHELL : SCOPE_STANDARD;
    query.enough += count_own(handle, child, false);
    for (int attempt = 0; attempt < 2; attempt++) {
        struct descriptors found = door->descriptors_of(door, child, &query);
        if (found.count < query.enough)
            continue;
        if (door->is_killed(door, child)) /* a helper that the script has ended on its way out */
            return false;
        add(users, child)->descriptor = found.number;
        return true;
    }
    return false;
}

/* A child that has closed the file may have passed it on, and its own FLUSH may still wait. */
static void add_descendants(struct handle *handle, pid_t process)
{
    struct users *users = &handle->users;
    struct process_door *door = door_of(handle);
    pid_t now = fs_now_ms() - users->opened_ms < ID_REUSE_MS ? door->last_process(door) : 0;
    if (process <= 0 || (now && now == users->last_process))
        return;
    pid_t found[DESCENDANTS_MAX];
    size_t count = door->children_of(door, process, found, DESCENDANTS_MAX / 2);
    for (size_t i = 0; i < count; i++) {
        if (!may_have_inherited(users, found[i], now) || find(users, found[i]) ||
            has_inherited(handle, found[i]) || count == DESCENDANTS_MAX)
            continue;
        count += door->children_of(door, found[i], found + count, DESCENDANTS_MAX - count);
    }
}

/* ---- closes ---- */

enum closer { CLOSER_STAYS, CLOSER_LEAVES, CLOSER_EXITS };

/* Notes that process keeps a descriptor with that number; negative: unknown. */
static enum closer note_staying(struct handle *handle, pid_t process, int number)
{
    struct users *users = &handle->users;
    users->closed_unwritten |= users->writers == WRITERS_NONE;
    if (number < 0)
        return CLOSER_STAYS;
    add(users, process)->descriptor = number;
    if (process != handle->opener || users->opener == OPENER_HAS_REDIRECTED ||
        number > SHELL_DESCRIPTOR_MAX)
        return CLOSER_STAYS;
    bool is_first = users->opener == OPENER_HAS_NOT_CLOSED && users->writers == WRITERS_NONE;
    users->opener = is_first && (number == STDOUT_FILENO || number == STDERR_FILENO)
                        ? OPENER_HAS_REDIRECTED
                        : OPENER_MAY_BE_SHELL;
    return CLOSER_STAYS;
}

static enum closer examine_closer(struct handle *handle, const struct fs_op *op, pid_t process)
{
    struct users *users = &handle->users;
    const struct user *user = find(users, process);
    struct descriptors_query query = query_for(handle);
    struct descriptors found = {.scan = SCAN_PARTIAL};
    if (process > 0) {
        query.holder = user ? HOLDER_CLOSING : HOLDER_ANY;
        query.hint = user ? user->descriptor : query.hint;
        query.enough += count_others(handle, process);
        found = door_of(handle)->descriptors_of(door_of(handle), op->request.pid, &query);
    }
    if (found.count == query.enough)
        return note_staying(handle, process, found.number);
    if (found.scan == SCAN_EXITING)
        return CLOSER_EXITS;
    if (found.scan == SCAN_COMPLETE || !user ||
        (is_only_writer(users, op, process) && !users->closed_unwritten))
        return CLOSER_LEAVES;
    return note_staying(handle, process, -1);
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
        if (other->users.count && (other == handle || image_is_rewrite(image) ||
                                   (image_is_new(image) && is_family(handle) && is_family(other))))
            return true;
    }
    return false;
}

/* A process may be a user of a handle because of a descriptor of another one (U3). The close of
 * that descriptor corrects this. */
static void correct_others(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    LIST_FOR_EACH(of_file, &handle->node->open->images) {
        const struct image *image = container_of(of_file, struct image, of_file);
        if (image->state == IMAGE_SHARED)
            continue;
        LIST_FOR_EACH(link, &image->shown_by) {
            struct handle *other = container_of(link, struct handle, of_image);
            if (other == handle || !find(&other->users, process) ||
                (other->opener == process && other->users.opener == OPENER_HAS_NOT_CLOSED))
                continue;
            struct descriptors_query query = query_for(other);
            query.holder = HOLDER_CLOSING;
            struct descriptors found =
                door_of(other)->descriptors_of(door_of(other), op->request.pid, &query);
            if (found.count || found.scan == SCAN_PARTIAL)
                continue;
            add_descendants(other, process);
            (void)drop(&other->users, process);
        }
    }
}

/* Returns true if no other process has written to the image, through whichever handle. */
static bool is_sole_writer(const struct handle *handle, const struct fs_op *op, pid_t process)
{
    const struct users *users = &handle->users;
    if (users->writers == WRITERS_NONE)
        return handle->image->written_handles == 0;
    return handle->image->written_handles == 1 && is_only_writer(users, op, process);
}

static bool is_killed_in_rewrite(const struct handle *handle, const struct fs_op *op)
{
    return op->request.pid > 0 && image_is_unfinished(handle->image) &&
           door_of(handle)->is_killed(door_of(handle), op->request.pid);
}

/* `exec 9>FILE; flock 9; echo $$ >&9`: the lock has ended the rewrite, and the file stays open. */
static bool is_pid_file(const struct handle *handle, pid_t process)
{
    const struct users *users = &handle->users;
    return handle->holders.locker && !image_is_rewrite(handle->image) &&
           process == handle->opener && users->writers != WRITERS_NONE &&
           users->opener != OPENER_HAS_REDIRECTED;
}

/* The close of a handle that waits for its last user. */
static enum users_verdict flush_whole(struct handle *handle, struct fs_op *op, pid_t process)
{
    struct users *users = &handle->users;
    enum closer closer = examine_closer(handle, op, process);
    if (closer == CLOSER_STAYS)
        return is_pid_file(handle, process) ? USERS_SAVE : USERS_WAIT;
    add_descendants(handle, process);
    (void)drop(users, process);
    bool is_last = !is_in_use(handle);
    if (closer == CLOSER_EXITS && is_killed_in_rewrite(handle, op) &&
        (is_last || process == handle->opener || is_sole_writer(handle, op, process)))
        handle->image->is_interrupted = true;
    /* The signal that has ended the process may still be pending, and must not end the wait. */
    if (closer == CLOSER_EXITS && fs_status(op->task.fs)->has_quorum)
        op->ignores_signals = true;
    return is_last ? USERS_SAVE : USERS_WAIT;
}

/* Such a close publishes changes of its own handle, not those that other programs are making. */
static enum users_verdict flush_plain(struct handle *handle, const struct fs_op *op, pid_t process)
{
    const struct image *image = handle->image;
    bool has_changed = drop(&handle->users, process);
    bool is_openers = process_has(door_of(handle), handle->opener, op->request.pid) &&
                      (handle->changed || handle_is_alone(handle));
    if (image_is_rewrite(image) && users_of_image(image))
        return USERS_WAIT;
    return has_changed || is_openers ? USERS_SAVE : USERS_WAIT;
}

static enum users_verdict flush_writer(struct handle *handle, struct fs_op *op)
{
    struct users *users = &handle->users;
    pid_t process = callers_process(op);
    bool is_whole = handle_is_output(handle) || handle->state == HANDLE_RELATIVE ||
                    (image_is_rewrite(handle->image) && users->count);
    handle->node->open->closes++;
    users->closes++;
    if (process > 0)
        correct_others(handle, op, process);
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
    return image_is_dirty(image) ? verdict : USERS_WAIT;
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
    return conclude(image, verdict, ends_lock);
}

enum users_verdict users_on_release(struct handle *handle)
{
    const struct image *image = handle->image;
    bool was_in_use = handle->users.count > 0;
    users_clear(&handle->users);
    /* The two opens of an invisible `COMMAND >out 2>out` are two rewrites, and one stays empty. */
    if (handle->opener == 0 && was_in_use && image->truncation == TRUNCATION_REPLACED)
        return USERS_DISCARD;
    bool is_last = (handle->writable && image->writers == 1) ||
                   (was_in_use && (handle->state != HANDLE_PLAIN || image_is_rewrite(image)) &&
                    !is_in_use(handle));
    return conclude(image, is_last ? USERS_SAVE : USERS_WAIT, handle->holders.locker != 0);
}
