/* A preloaded library that puts the clocks ahead by the seconds in the file $SOAK_CLOCK, a native
 * 64-bit number. All processes map that file, so they see each step at the same moment.
 *
 * The monotonic clocks move too, because they pace the sweeps and the deletion of history.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const _Atomic int64_t *shared_shift_s;
/* The shift when this thread last read a clock. Its deadlines contain this shift, even if the
 * shared one has changed since. */
static _Thread_local int64_t seen_shift_s __attribute__((tls_model("initial-exec")));

__attribute__((constructor)) static void map_shift(void)
{
    const char *path = getenv("SOAK_CLOCK");
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *mapped = mmap(NULL, sizeof *shared_shift_s, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) {
        perror("cannot map $SOAK_CLOCK");
        abort();
    }
    close(fd);
    shared_shift_s = mapped;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */

int clock_gettime(clockid_t clock, struct timespec *ret)
{
    static __typeof__(clock_gettime) *_Atomic next;
    if (!next)
        next = (__typeof__(clock_gettime) *)dlsym(RTLD_NEXT, "clock_gettime");
    int result = next(clock, ret);
    if (result != 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID)
        return result;
    seen_shift_s = shared_shift_s ? *shared_shift_s : 0;
    ret->tv_sec += seen_shift_s;
    return 0;
}

time_t time(time_t *ret)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (ret)
        *ret = now.tv_sec;
    return now.tv_sec;
}

int gettimeofday(struct timeval *ret, void *zone)
{
    struct timespec now;
    (void)zone;
    clock_gettime(CLOCK_REALTIME, &now);
    *ret = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

/* The kernel compares the deadline with the real clock, so the shift is taken out again. */
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                           const struct timespec *deadline)
{
    static __typeof__(pthread_cond_timedwait) *_Atomic next;
    if (!next)
        next = (__typeof__(pthread_cond_timedwait) *)dlsym(RTLD_NEXT, "pthread_cond_timedwait");
    return next(condition, mutex,
                &(struct timespec){deadline->tv_sec - seen_shift_s, deadline->tv_nsec});
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
