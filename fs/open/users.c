/* Maintains the set of processes that have a handle open for writing, so that the last close can be
 * told from earlier ones. users.h explains why, and orphans.h what an orphan is. */
#include "fs/open/users.h"

#include <stdlib.h>
#include <unistd.h>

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
    users->changer = 0;
}

void users_restore(struct users *users, pid_t process, enum user_evidence evidence)
{
    CHECK(users->count == 0);
    append(users, process)->evidence = evidence;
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
        const struct handle *handle = container_of(link, struct handle, of_image);
        for (uint32_t i = 0; i < handle->users.count; i++) {
            const struct user *user = &handle->users.items[i];
            census.jobs |=
                user->role == USER_SILENT && user->process != handle->opener && !user->seems_older;
            census.orphans |= user->role == USER_ORPHAN;
            census.certain |= user->role != USER_ORPHAN && user->evidence == EVIDENCE_CERTAIN;
            census.doubtful |= user->role != USER_ORPHAN && user->evidence != EVIDENCE_CERTAIN;
        }
    }
    return census;
}

void users_drop_doubtful(const struct image *image)
{
    LIST_FOR_EACH(link, &image->shown_by) {
        struct users *users = &container_of(link, struct handle, of_image)->users;
        for (uint32_t i = users->count; i-- > 0;)
            if (users->items[i].evidence == EVIDENCE_DOUBTFUL &&
                users->items[i].role != USER_ORPHAN)
                users->is_incomplete = users_drop(users, users->items[i].process);
    }
}

struct user *users_orphan_above(const struct image *image, pid_t process)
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

/* ---- adding ---- */

pid_t users_identify(struct handle *handle, const struct fs_op *op)
{
    struct users *users = &handle->users;
    pid_t process = callers_process(op);
    if (process > 0)
        return process;
    if (!users->first_owner)
        users->first_owner = op->request.lock_owner;
    return handle->opener == 0 && users->first_owner == op->request.lock_owner ? 0 : USER_UNKNOWN;
}

struct user *users_add(struct handle *handle, pid_t process, enum user_evidence evidence)
{
    struct user *user = users_find(&handle->users, process);
    CHECK(handle->writable && !handle->refused); /* no save waits for any other handle */
    if (!user) {
        enum user_role role =
            users_orphan_above(handle->image, process) ? USER_ORPHAN : USER_SILENT;
        user = append(&handle->users, process);
        user->role = role;
    }
    user->evidence = process == USER_UNKNOWN ? EVIDENCE_DOUBTFUL : evidence;
    if (user->evidence != EVIDENCE_CERTAIN)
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
    if (request->is_page) { /* the kernel writes back a map, and does not say whose */
        users->writers = WRITERS_SEVERAL;
        return;
    }
    /* A thread that writes again is a user already. */
    bool adds_nobody = request->pid > 0 ? request->pid == users->changer
                                        : !request->has_lock_owner && users->count > 0;
    if (handle->refused || adds_nobody)
        return;
    pid_t process = users_identify(handle, op);
    users_add(handle, process, EVIDENCE_CERTAIN)->role = USER_WRITER;
    /* If the writer descends from an orphan, that orphan was no leftover, but a part of the job,
     * and counts as a writer too. */
    for (struct user *orphan; (orphan = users_orphan_above(handle->image, process)) != NULL;) {
        orphan->role = USER_WRITER;
        /* The write proves only that the orphan has passed on this handle. It proves nothing about
         * any other handle of which the orphan is a user. */
        if (orphan == users_find(users, orphan->process))
            orphan->evidence = EVIDENCE_CERTAIN;
    }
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

void users_continue_in_place(const struct image *image)
{
    CHECK(image_is_rewrite(image));
    LIST_FOR_EACH(link, &image->shown_by) {
        struct users *users = &container_of(link, struct handle, of_image)->users;
        users->continues_rewrite = users->count > 0;
    }
}
