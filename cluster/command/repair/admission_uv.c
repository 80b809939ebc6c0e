/* Requests admission to a cluster, without creating a log or a store. */
#include <stdlib.h>
#include <uv.h>

#include "cluster/command/repair/repair.h"
#include "cluster/net/net_tls.h"
#include "cluster/net/net_uv.h"
#include "cluster/start/own_key.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/level.h"

static void ignore(void *context)
{
    (void)context;
}

static void on_tick(uv_timer_t *timer)
{
    opening_turn(timer->data);
}

/* Checks that the new member could listen on address. The loop does not run while the listener is
 * open, so no connection is accepted. */
static enum err_code check_address(struct net *tcp, const char *address, struct err *err)
{
    struct net_listener *listener = NULL;
    enum err_code code = net_listen(tcp, address, &(struct net_acceptor){0}, &listener, err);
    net_listener_close(tcp, listener);
    return code;
}

static enum err_code await_response(struct opening *opening, struct net *net, uv_loop_t *loop,
                                    struct err *err)
{
    opening_ask(opening, net);
    CHECK(opening_is_asking(opening));
    while (opening_is_asking(opening))
        uv_run(loop, UV_RUN_ONCE);
    if (opening->asked_code)
        *err = opening->asked_err;
    return opening->asked_code;
}

static enum err_code request(struct opening *opening, struct own_key *key, struct err *err)
{
    const struct tls_member own = own_key_shown(key, &opening->start);
    uv_loop_t loop;
    uv_timer_t timer = {.data = opening};
    CHECK(uv_loop_init(&loop) == 0 && uv_timer_init(&loop, &timer) == 0);
    uv_timer_start(&timer, on_tick, 0, PEER_BACKOFF_MIN_MS);
    struct net *tcp = net_uv_new(&loop, NULL), *net = NULL;
    enum err_code code = check_address(tcp, opening->start.listen, err);
    if (!code)
        code = net_tls_new(&net, &(struct net_tls_options){.below = tcp, .member = &own}, err);
    if (!code)
        code = await_response(opening, net, &loop, err);
    uv_close((uv_handle_t *)&timer, NULL);
    net_uv_close(tcp, ignore, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    net_tls_free(net);
    CHECK(uv_loop_close(&loop) == 0);
    return code;
}

enum err_code repair_request_admission(struct datadir *folder,
                                       void (*say)(void *, enum log_level, const char *),
                                       struct err *err)
{
    struct opening *opening = mem_xzalloc(sizeof *opening);
    struct opening_options options = {.folder = folder,
                                      .clock = clock_system(),
                                      .seed = rand_system_seed(),
                                      .level = LEVEL_KNOWN,
                                      .say = say,
                                      .asked = ignore};
    struct own_key key;
    enum err_code code = opening_begin(opening, &options, err);
    if (!code)
        code = own_key_open(&key, &opening->start, folder, err);
    if (!code)
        code = request(opening, &key, err);
    free(opening);
    return code;
}
