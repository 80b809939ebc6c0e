/* What loop_uv.c and open_uv.c share. Nobody else includes it. */
#ifndef CLUSTER_LOOP_INTERNAL_UV_H
#define CLUSTER_LOOP_INTERNAL_UV_H

#include <uv.h>

#include "cluster/api/auth/access.h"
#include "cluster/platform/worker.h"
#include "cluster/serve/clients.h"
#include "cluster/serve/expiry_monitor.h"
#include "cluster/serve/loop_uv.h"
#include "cluster/serve/private_keys.h"
#include "cluster/serve/socket.h"
#include "cluster/start/opening.h"
#include "cluster/start/own_key.h"
#include "mvcc/home/home.h"

struct member {
    struct event_loop *events;
    struct datadir folder;
    struct home *home;
    struct access *access; /* passwords and tokens of clients */
    struct net *tcp;       /* NULL: it listens nowhere and has no peers */
    struct net *encrypted; /* over tcp; NULL: this member has no key */
    struct net *net;       /* that its peers use: one of these two */
    struct own_key key;
    struct opening opening;
    struct node *node;       /* NULL: not open yet */
    struct reports *reports; /* of hosts; from then on */
    struct rollouts *rollouts;
    struct event_alarm rollouts_alarm;
    struct mount_record *mount_record;
    struct event_alarm record_alarm; /* until it is stored */
    int64_t record_pause_ms;
    struct expiry_monitor expiry_monitor;
    struct private_keys private_keys;
    struct arrival arrival;
    struct socket *socket;
    char *socket_path;
    struct clients *clients; /* NULL: neither a port nor a socket is open for them */
    struct budgets budgets;  /* of the clients and the socket */
    struct trace *trace;
    void (*log)(void *context, enum log_level level, const char *line);
    void (*announce)(void *context, const char *line);
    void *log_context;
    void (*progress)(void *context, const char *line);
    struct member_mount_calls mount; /* zeros: nothing is mounted */
    void (*asked_to_stop)(void *context);
    void *asked_context;
    bool stopping, socket_closed;
    bool net_closed, has_resigned;
};

/* ---- loop_uv.c ---- */

/* The node, a worker's completion or the mailbox has something: the loop does not sleep before the
 * next turn. */
void loop_want_turn(void *context);
/* Something is to be sent to clients at the end of this turn, or of the next one. */
void loop_want_flush(void *context);
void loop_say(void *context, enum log_level level, const char *line);

/* ---- open_uv.c ---- */

/* From the folder to a node, a net, a socket: everything member_open does but the loop itself. What
 * is open when it fails is closed by whoever frees the member; the node is not. */
enum err_code open_member(struct member *member, const struct member_options *options,
                          struct err *err) MUST_USE;

#endif
