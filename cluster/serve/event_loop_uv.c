/* The event loop of a daemon and its worker threads, on libuv (event_loop.h). */
#include "cluster/serve/event_loop.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include <uv.h>

#include "cluster/platform/clock.h"
#include "proto/base/check.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"

/* After an event, the loop "spins": it keeps polling for SPIN_NS before it sleeps. A caller that
 * has got its response mostly sends the next request within that time, and waking an idle core
 * would cost it more.
 *   - After SPIN_MISSES_MAX spins in a row without an event, only every SPIN_RETRY-th event
 *     starts one.
 *   - The loop yields the core between polls. If a yield takes as long as a spin, another thread
 *     computes there, and spinning is given up as after those misses: a sleeping loop would be
 *     woken ahead of that thread.
 *   - If a yield takes a whole time slice, each further one may hold up every request. Spinning
 *     then pauses, and for longer if that recurs soon.
 *   - A mount ends the spin at once if its caller runs on the same core. */
#define SPIN_NS 50000
#define SPIN_SLICE_NS NS_PER_MS
#define SPIN_PAUSE_MIN_NS (20 * NS_PER_MS)
#define SPIN_PAUSE_MAX_NS (60 * NS_PER_S)
#define SPIN_SOON_NS (100 * NS_PER_MS)
#define SPIN_MISSES_MAX 12
#define SPIN_RETRY 64
#define SPIN_STAY_NS 200000 /* with one descriptor, before the loop polls all of them again */

struct post {
    struct list link;
    void (*call)(void *context);
    void *context;
};

struct stop_signals {
    uv_poll_t handle;
    int fd; /* -1: they are not caught */
    void (*caught)(void *context, int number);
    void *context;
};

struct spin {
    bool possible;           /* there is a second core */
    int64_t until_ns;        /* 0: not spinning */
    int64_t hit_ns;          /* when the loop last heard of something while it could spin */
    int64_t paused_until_ns; /* none begins before: somebody else computes on this core */
    int64_t pause_ns;        /* the last one */
    unsigned misses;         /* in a row: nothing came before the spin ended */
    unsigned skipped;        /* occasions passed over since it was given up */
};

struct event_loop {
    uv_loop_t uv;
    uv_async_t async; /* a worker is done */
    uv_poll_t posted; /* the mailbox has something */
    int post_fd;
    uv_check_t check; /* the end of an iteration */
    uv_idle_t idle;   /* active: the loop must not sleep */
    uv_timer_t timer; /* the next turn */
    uv_timer_t budget_timer;
    struct stop_signals signals;
    pthread_mutex_t mutex;
    struct list mailbox;
    struct event_loop_owner owner;
    struct worker_threads *workers; /* NULL: they have ended */
    struct budgets budgets;
    struct spin spin;
    bool turn_wanted, flush_wanted, in_turn;
    int64_t armed_ns;
};

/* ---- waking ---- */

static void on_idle(uv_idle_t *idle)
{
    (void)idle;
}

static void stay_awake(struct event_loop *loop)
{
    if (!uv_is_active((uv_handle_t *)&loop->idle) && !uv_is_closing((uv_handle_t *)&loop->idle))
        uv_idle_start(&loop->idle, on_idle);
}

void event_loop_want_turn(struct event_loop *loop)
{
    loop->turn_wanted = true;
    if (!loop->in_turn)
        stay_awake(loop);
}

void event_loop_want_flush(struct event_loop *loop)
{
    loop->flush_wanted = true;
    stay_awake(loop);
}

/* The loop has heard of something: spin on from here. */
static void spin_hit(struct event_loop *loop)
{
    struct spin *spin = &loop->spin;
    if (!spin->possible)
        return;
    if (spin->until_ns)
        spin->misses = 0;
    else if (spin->misses >= SPIN_MISSES_MAX && ++spin->skipped % SPIN_RETRY != 0)
        return;
    int64_t now = clock_monotonic_ns(clock_system());
    if (now < spin->paused_until_ns)
        return;
    spin->hit_ns = now;
    spin->until_ns = now + SPIN_NS;
}

static void spin_pause(struct spin *spin, int64_t now)
{
    bool is_soon = now < spin->paused_until_ns + spin->pause_ns + SPIN_SOON_NS;
    spin->pause_ns = is_soon && spin->pause_ns ? 4 * spin->pause_ns : SPIN_PAUSE_MIN_NS;
    if (spin->pause_ns > SPIN_PAUSE_MAX_NS)
        spin->pause_ns = SPIN_PAUSE_MAX_NS;
    spin->paused_until_ns = now + spin->pause_ns;
}

static bool spin_miss(struct spin *spin)
{
    spin->misses++;
    spin->until_ns = 0;
    return false;
}

/* Offers the core to whoever else is ready: the caller that was just answered, most likely, which
 * comes back at once. Returns false, and ends the spin, if that took long. */
static bool spin_yield(struct spin *spin, int64_t now)
{
    sched_yield();
    int64_t end = clock_monotonic_ns(clock_system());
    if (end - now < SPIN_NS)
        return true;
    spin->misses += SPIN_MISSES_MAX;
    if (end - now > SPIN_SLICE_NS)
        spin_pause(spin, end);
    return spin_miss(spin);
}

/* Whether to look again instead of sleeping. */
static bool spin_on(struct event_loop *loop)
{
    struct spin *spin = &loop->spin;
    if (!spin->until_ns)
        return false;
    int64_t now = clock_monotonic_ns(clock_system());
    return now < spin->until_ns ? spin_yield(spin, now) : spin_miss(spin);
}

bool event_loop_linger(struct event_loop *loop)
{
    struct spin *spin = &loop->spin;
    if (!spin->until_ns || loop->turn_wanted || loop->flush_wanted)
        return false;
    int64_t now = clock_monotonic_ns(clock_system());
    spin->until_ns = now + SPIN_NS;
    return now - spin->hit_ns < SPIN_STAY_NS && spin_yield(spin, now);
}

void event_loop_end_spin(struct event_loop *loop)
{
    loop->spin.until_ns = 0;
}

static void worker_wake(void *context)
{
    struct event_loop *loop = context;
    uv_async_send(&loop->async);
}

static void mailbox_drain(struct event_loop *loop)
{
    LIST_HEAD(posts);
    pthread_mutex_lock(&loop->mutex);
    list_splice_back(&posts, &loop->mailbox);
    pthread_mutex_unlock(&loop->mutex);
    struct list *link;
    while ((link = list_pop_front(&posts))) {
        struct post *post = container_of(link, struct post, link);
        post->call(post->context);
        free(post);
    }
}

static void on_async(uv_async_t *async)
{
    struct event_loop *loop = container_of(async, struct event_loop, async);
    spin_hit(loop);
    if (loop->workers) /* after a refused start, a wake-up may arrive when they have ended */
        worker_threads_complete(loop->workers);
}

static void on_posted(uv_poll_t *handle, int status, int events)
{
    struct event_loop *loop = container_of(handle, struct event_loop, posted);
    eventfd_t count;
    (void)status;
    (void)events;
    (void)eventfd_read(loop->post_fd, &count);
    spin_hit(loop);
    mailbox_drain(loop);
}

int event_loop_post_fd(const struct event_loop *loop)
{
    return loop->post_fd;
}

void event_loop_post(struct event_loop *loop, void (*call)(void *context), void *context)
{
    struct post *post = mem_xalloc(sizeof *post);
    post->call = call;
    post->context = context;
    pthread_mutex_lock(&loop->mutex);
    list_push_back(&loop->mailbox, &post->link);
    pthread_mutex_unlock(&loop->mutex);
    (void)eventfd_write(loop->post_fd, 1);
}

/* ---- an iteration ---- */

static void on_timer(uv_timer_t *timer)
{
    struct event_loop *loop = container_of(timer, struct event_loop, timer);
    loop->armed_ns = INT64_MAX;
    event_loop_want_turn(loop);
}

static void arm_timer(struct event_loop *loop, int64_t next)
{
    if (next == loop->armed_ns)
        return;
    loop->armed_ns = next;
    if (next == INT64_MAX) {
        uv_timer_stop(&loop->timer);
        return;
    }
    int64_t now = clock_monotonic_ns(clock_system());
    uint64_t delay_ms = next > now ? (uint64_t)(next - now + NS_PER_MS - 1) / NS_PER_MS : 0;
    uv_timer_start(&loop->timer, on_timer, delay_ms, 0);
}

static void on_budget_wake(void *context)
{
    event_loop_want_flush(context);
}

static void on_budget_timer(uv_timer_t *timer)
{
    event_loop_want_flush(container_of(timer, struct event_loop, budget_timer));
}

static void run_budgets(struct event_loop *loop)
{
    int64_t now_ms = (int64_t)uv_now(&loop->uv);
    int64_t clients_ms = budget_run(loop->budgets.clients, now_ms);
    int64_t reserve_ms = budget_run(loop->budgets.reserve, now_ms);
    int64_t due_ms = clients_ms < reserve_ms ? clients_ms : reserve_ms;
    if (due_ms != INT64_MAX)
        uv_timer_start(&loop->budget_timer, on_budget_timer, (uint64_t)(due_ms - now_ms), 0);
}

/* The flush follows the turn, so that all its responses leave at once. */
static void on_check(uv_check_t *check)
{
    struct event_loop *loop = container_of(check, struct event_loop, check);
    const struct event_loop_owner *owner = &loop->owner;
    if (loop->turn_wanted) {
        loop->turn_wanted = false;
        loop->in_turn = true;
        int64_t due_ns = owner->turn(owner->context);
        loop->in_turn = false;
        arm_timer(loop, due_ns);
    }
    if (loop->flush_wanted) {
        loop->flush_wanted = false;
        if (owner->flush)
            owner->flush(owner->context);
        run_budgets(loop);
    }
    if (loop->turn_wanted || loop->flush_wanted || spin_on(loop))
        uv_idle_start(&loop->idle, on_idle);
    else
        uv_idle_stop(&loop->idle);
    owner->check(owner->context);
}

/* ---- life ---- */

struct event_loop *event_loop_new(const struct event_loop_owner *owner)
{
    struct event_loop *loop = mem_xzalloc(sizeof *loop);
    loop->owner = *owner;
    loop->armed_ns = INT64_MAX;
    loop->signals.fd = -1;
    pthread_mutex_init(&loop->mutex, NULL);
    list_init(&loop->mailbox);
    CHECK(uv_loop_init(&loop->uv) == 0);
    CHECK(uv_async_init(&loop->uv, &loop->async, on_async) == 0);
    loop->post_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(loop->post_fd >= 0 && uv_poll_init(&loop->uv, &loop->posted, loop->post_fd) == 0);
    CHECK(uv_poll_start(&loop->posted, UV_READABLE, on_posted) == 0);
    uv_check_init(&loop->uv, &loop->check);
    uv_idle_init(&loop->uv, &loop->idle);
    uv_timer_init(&loop->uv, &loop->timer);
    uv_timer_init(&loop->uv, &loop->budget_timer);
    loop->budgets.clients = budget_new(BUDGET_CLIENTS, on_budget_wake, loop);
    loop->budgets.reserve = budget_new(BUDGET_RESERVE, on_budget_wake, loop);
    uv_check_start(&loop->check, on_check);
    loop->spin.possible = sysconf(_SC_NPROCESSORS_ONLN) > 1;
    loop->workers = worker_threads_new(worker_wake, loop);
    return loop;
}

void event_loop_end_workers(struct event_loop *loop)
{
    if (loop->workers)
        worker_threads_free(loop->workers);
    loop->workers = NULL;
}

static void close_handle(uv_handle_t *handle, void *context)
{
    (void)context;
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

void event_loop_free(struct event_loop *loop)
{
    event_loop_end_workers(loop);
    mailbox_drain(loop);
    uv_walk(&loop->uv, close_handle, NULL);
    while (uv_run(&loop->uv, UV_RUN_DEFAULT))
        continue; /* a stop was pending */
    CHECK(uv_loop_close(&loop->uv) == 0);
    close(loop->post_fd);
    if (loop->signals.fd >= 0)
        close(loop->signals.fd);
    budget_free(loop->budgets.clients);
    budget_free(loop->budgets.reserve);
    pthread_mutex_destroy(&loop->mutex);
    free(loop);
}

void event_loop_run(struct event_loop *loop)
{
    uv_run(&loop->uv, UV_RUN_DEFAULT);
}
void event_loop_stop(struct event_loop *loop)
{
    uv_stop(&loop->uv);
}
struct uv_loop_s *event_loop_uv(struct event_loop *loop)
{
    return &loop->uv;
}
struct worker *event_loop_worker(struct event_loop *loop)
{
    return worker_threads_door(loop->workers);
}
struct budgets event_loop_budgets(const struct event_loop *loop)
{
    return loop->budgets;
}

/* ---- polls, alarms, signals ---- */

static void on_readable(uv_poll_t *handle, int status, int events)
{
    (void)status;
    (void)events;
    struct event_poll *poll = handle->data;
    if (!poll)
        return;
    spin_hit(container_of(handle->loop, struct event_loop, uv));
    poll->readable(poll);
}

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

void event_poll_start(struct event_loop *loop, struct event_poll *poll)
{
    uv_poll_t *handle = mem_xzalloc(sizeof *handle);
    CHECK(uv_poll_init(&loop->uv, handle, poll->fd) == 0);
    handle->data = poll;
    poll->handle = handle;
    CHECK(uv_poll_start(handle, UV_READABLE | UV_DISCONNECT, on_readable) == 0);
}

void event_poll_stop(struct event_poll *poll)
{
    uv_poll_t *handle = poll->handle;
    if (!handle)
        return;
    handle->data = NULL;
    poll->handle = NULL;
    uv_poll_stop(handle);
    uv_close((uv_handle_t *)handle, free_handle);
}

static void on_alarm(uv_timer_t *handle)
{
    struct event_alarm *alarm = handle->data;
    if (alarm)
        alarm->fire(alarm);
}

void event_alarm_set(struct event_loop *loop, struct event_alarm *alarm, int64_t delay_ms)
{
    uv_timer_t *handle = alarm->handle;
    if (!handle) {
        handle = mem_xzalloc(sizeof *handle);
        uv_timer_init(&loop->uv, handle);
        handle->data = alarm;
        alarm->handle = handle;
    }
    if (delay_ms < 0)
        uv_timer_stop(handle);
    else
        uv_timer_start(handle, on_alarm, (uint64_t)delay_ms, 0);
}

void event_alarm_stop(struct event_alarm *alarm)
{
    uv_timer_t *handle = alarm->handle;
    if (!handle)
        return;
    handle->data = NULL;
    alarm->handle = NULL;
    uv_close((uv_handle_t *)handle, free_handle);
}

/* libuv's signal handles do not fit. Their handler needs descriptors, which not every thread has
 * (fs/kernel/separate.h), and closing them restores the default action, which ends the process. */
static pthread_t signal_thread;

/* Runs in threads that were started before the signals were blocked. */
static void forward_signal(int number)
{
    (void)pthread_kill(signal_thread, number);
}

static void on_signal(uv_poll_t *handle, int status, int events)
{
    struct stop_signals *signals = container_of(handle, struct stop_signals, handle);
    struct signalfd_siginfo info;
    (void)status;
    (void)events;
    if (read(signals->fd, &info, sizeof(info)) == sizeof(info))
        signals->caught(signals->context, (int)info.ssi_signo);
}

void event_loop_on_stop_signal(struct event_loop *loop, void (*caught)(void *context, int number),
                               void *context)
{
    struct stop_signals *signals = &loop->signals;
    struct sigaction action = {.sa_handler = forward_signal, .sa_flags = SA_RESTART};
    sigset_t set;
    CHECK(signals->fd < 0);
    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    signal_thread = pthread_self();
    pthread_sigmask(SIG_BLOCK, &set, NULL);
    CHECK(sigaction(SIGTERM, &action, NULL) == 0 && sigaction(SIGINT, &action, NULL) == 0);
    signals->caught = caught;
    signals->context = context;
    signals->fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    CHECK(signals->fd >= 0 && uv_poll_init(&loop->uv, &signals->handle, signals->fd) == 0);
    CHECK(uv_poll_start(&signals->handle, UV_READABLE, on_signal) == 0);
}
