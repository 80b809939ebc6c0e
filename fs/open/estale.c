/* Remembers which threads were sent back with ESTALE. That error makes the kernel resolve ("walk")
 * the path again, but only once: a second ESTALE would reach the program. So a thread gets it once,
 * and is remembered until it has opened something. handles.h has the interface. */
#include "fs/open/handles.h"
#include "proto/base/check.h"

#define ESTALE_FORGET_MS 1000 /* a thread that has got ESTALE resolves its path again at once */

static struct estale *estale_find(struct handles *handles, pid_t thread)
{
    for (uint32_t i = 0; i < handles->estale_count; i++)
        if (handles->estale[i].thread == thread)
            return &handles->estale[i];
    return NULL;
}

bool estale_is_walking(struct handles *handles, pid_t thread)
{
    return estale_find(handles, thread) != NULL;
}

void estale_set_apart(struct handles *handles, pid_t thread, uint64_t ino)
{
    struct estale *found = estale_find(handles, thread);
    CHECK(found);
    found->avoids_ino = ino;
}

bool estale_is_apart(struct handles *handles, pid_t thread, uint64_t ino)
{
    const struct estale *found = estale_find(handles, thread);
    return found && found->avoids_ino == ino;
}

void estale_forget(struct handles *handles, pid_t thread)
{
    struct estale *found = estale_find(handles, thread);
    if (!found)
        return;
    *found = handles->estale[--handles->estale_count];
    record_touch(&handles->estale_record);
}

/* Frees entries: forgets the threads that got ESTALE long ago and never came back. */
static void estale_sweep(struct handles *handles, int64_t now)
{
    for (uint32_t i = 0; i < handles->estale_count;)
        if (now - handles->estale[i].at_ms > ESTALE_FORGET_MS)
            handles->estale[i] = handles->estale[--handles->estale_count];
        else
            i++;
}

bool estale_may_answer(struct handles *handles, pid_t thread)
{
    int64_t now = fs_now_ms();
    if (thread <= 0 || estale_find(handles, thread))
        return false;
    if (handles->estale_count == ESTALE_THREADS_MAX)
        estale_sweep(handles, now);
    if (handles->estale_count == ESTALE_THREADS_MAX)
        return false;
    handles->estale[handles->estale_count++] =
        (struct estale){.thread = thread, .at_ms = now, .request = handles->fs->requests};
    record_touch(&handles->estale_record);
    return true;
}

/* Invisible callers cannot be told apart, so the retry of one looks like the first attempt of
 * another. Therefore only one of them gets ESTALE for a file, and no invisible caller gets it again
 * for as long as that retry may take. */
bool estale_may_answer_invisible(struct handles *handles, uint64_t ino)
{
    int64_t now = fs_now_ms(), *until_ms = &handles->invisible_walks_ms[ino % INVISIBLE_WALKS];
    if (now < *until_ms)
        return false;
    *until_ms = now + handles->fs->options.timeo_ms;
    return true;
}

bool estale_walked_since(struct handles *handles, pid_t thread, const struct node *node)
{
    const struct estale *found = estale_find(handles, thread);
    return found && node->kind == NODE_LIVE && node->told.request > found->request;
}
