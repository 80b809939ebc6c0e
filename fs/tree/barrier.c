#include "fs/tree/barrier.h"

void barriers_note(struct barriers *barriers, pid_t thread, int64_t began_ns, int64_t ended_ns)
{
    if (thread > 0 && ended_ns - began_ns >= BARRIER_MOMENT_NS)
        barriers->last[thread % BARRIER_THREADS] = (struct barrier){thread, ended_ns};
}

bool barriers_has_recent(const struct barriers *barriers, pid_t thread, int64_t now_ns)
{
    if (thread <= 0)
        return false;
    const struct barrier *last = &barriers->last[thread % BARRIER_THREADS];
    return last->thread == thread && now_ns - last->ended_ns <= BARRIER_MOMENT_NS;
}
