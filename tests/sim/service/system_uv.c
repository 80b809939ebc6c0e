/* Stand-ins for libuv's timers and work queue, and for the hook's runner and state file. They are
 * linked instead of the real ones, so that the hook and the engine run in simulated time. */
#include "tests/sim/service/system.h"

#include <stdlib.h>
#include <uv.h>

#include "fs/hook/state_file.h"
#include "proto/base/mem.h"

#define EXIT_TIMED_OUT 124

struct call {
    struct list link;
    int64_t due_ms;
    void (*function)(void *object);
    void *object; /* has at most one call */
};

struct runner {
    struct runner_options options;
    struct hook_status result;
    int64_t began_ms, ends_ms; /* of the last run */
    void (*closed)(void *context);
};

struct uv_loop_s *system_loop(struct system *system)
{
    return (uv_loop_t *)system;
}

static struct system *system_of(const uv_loop_t *loop)
{
    return (struct system *)loop;
}

static struct call *call_of(struct list *link)
{
    return container_of(link, struct call, link);
}

/* Replaces the call that object has. */
static void schedule(uv_loop_t *loop, int64_t delay_ms, void (*function)(void *), void *object)
{
    struct system *system = system_of(loop);
    struct call *call = NULL;
    LIST_FOR_EACH_SAFE(link, &system->calls)
        if (call_of(link)->object == object)
            call = call_of(link);
    if (call)
        list_remove(&call->link);
    else
        call = mem_xalloc(sizeof *call);
    *call =
        (struct call){.due_ms = *system->now_ms + delay_ms, .function = function, .object = object};
    struct list *later = system->calls.next;
    while (later != &system->calls && call_of(later)->due_ms <= call->due_ms)
        later = later->next;
    list_push_back(later, &call->link); /* inserts it before later */
}

void system_post(struct system *system, void (*function)(void *object), void *object)
{
    schedule(system_loop(system), 0, function, object);
}

bool system_step(struct system *system)
{
    if (list_is_empty(&system->calls) || call_of(system->calls.next)->due_ms > *system->now_ms)
        return false;
    struct call *call = call_of(list_pop_front(&system->calls));
    call->function(call->object);
    free(call);
    return true;
}

/* ---- libuv ---- */

uint64_t uv_now(const uv_loop_t *loop)
{
    return (uint64_t)*system_of(loop)->now_ms;
}

void uv_update_time(uv_loop_t *loop)
{
    (void)loop;
}

/* The call does not say which host reads its clock. The start of a second makes it wait longest. */
int uv_gettimeofday(uv_timeval64_t *tv)
{
    *tv = (uv_timeval64_t){0};
    return 0;
}

int uv_timer_init(uv_loop_t *loop, uv_timer_t *handle)
{
    handle->loop = loop;
    return 0;
}

static void fire_timer(void *timer)
{
    ((uv_timer_t *)timer)->timer_cb(timer);
}

int uv_timer_start(uv_timer_t *handle, uv_timer_cb cb, uint64_t timeout, uint64_t repeat)
{
    CHECK(!repeat);
    handle->timer_cb = cb;
    schedule(handle->loop, (int64_t)timeout, fire_timer, handle);
    return 0;
}

static void finish_close(void *handle)
{
    ((uv_handle_t *)handle)->close_cb(handle);
}

void uv_close(uv_handle_t *handle, uv_close_cb close_cb)
{
    handle->close_cb = close_cb;
    schedule(handle->loop, 0, finish_close, handle);
}

static void finish_work(void *work)
{
    ((uv_work_t *)work)->after_work_cb(work, 0);
}

int uv_queue_work(uv_loop_t *loop, uv_work_t *req, uv_work_cb work_cb,
                  uv_after_work_cb after_work_cb)
{
    req->after_work_cb = after_work_cb;
    work_cb(req);
    schedule(loop, 0, finish_work, req);
    return 0;
}

/* ---- runner.h ---- */

struct runner *runner_new(const struct runner_options *options)
{
    struct runner *runner = mem_xzalloc(sizeof *runner);
    runner->options = *options;
    return runner;
}

static void end_run(void *object)
{
    struct runner *runner = object;
    struct hook_status result = runner->result;
    runner->options.ended(runner->options.context, &result);
}

void runner_start(struct runner *runner, const struct run *run, struct buf *input)
{
    struct system *system = system_of(runner->options.loop);
    int64_t duration_ms;
    bool succeeds = system->run(system, run, &duration_ms);
    if (input)
        buf_release(input);
    runner->result = (struct hook_status){.outcome = succeeds ? HOOK_SUCCEEDED : HOOK_FAILED,
                                          .exit_status = !succeeds,
                                          .first = run->launch.revision,
                                          .command = run->kind};
    runner->began_ms = *system->now_ms;
    runner->ends_ms = runner->began_ms + duration_ms;
    schedule(runner->options.loop, duration_ms, end_run, runner);
    runner_shorten(runner, run->timeout_ms);
}

static void free_runner(void *object)
{
    struct runner runner = *(struct runner *)object;
    free(object);
    runner.closed(runner.options.context);
}

void runner_shorten(struct runner *runner, int64_t timeout_ms)
{
    int64_t now_ms = *system_of(runner->options.loop)->now_ms;
    int64_t limit_ms = runner->began_ms + timeout_ms;
    if (runner->ends_ms <= now_ms || runner->ends_ms <= limit_ms)
        return;
    runner->ends_ms = limit_ms;
    runner->result.outcome = HOOK_FAILED;
    runner->result.exit_status = EXIT_TIMED_OUT;
    schedule(runner->options.loop, limit_ms - now_ms, end_run, runner);
}

void runner_close(struct runner *runner, void (*closed)(void *context))
{
    runner->closed = closed;
    schedule(runner->options.loop, 0, free_runner, runner);
}

/* ---- state_file.h ---- */

int state_file_read(const char *folder, struct buf *ret)
{
    buf_append(ret, buf_bytes(&container_of(folder, struct system, data_path)->state_file));
    return 0;
}

int state_file_write(const char *folder, struct bytes content, bool replaces)
{
    struct buf *file = &container_of(folder, struct system, data_path)->state_file;
    if (replaces)
        buf_clear(file);
    buf_append(file, content);
    return 0;
}
