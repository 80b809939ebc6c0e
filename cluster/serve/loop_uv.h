/* A member on an event loop (event_loop.h). Opens the data folder, log, store and node, and drives the
 * node's turns. The filesystem uses the same loop.
 *
 * All calls from the thread that opened the member, member_stop excepted. The thread
 * must not fork any more once a member is open (LevelDB's thread would stay behind).
 */
#ifndef CLUSTER_LOOP_UV_H
#define CLUSTER_LOOP_UV_H

#include "cluster/platform/settler.h"
#include "cluster/serve/event_loop.h"
#include "cluster/start/start.h"
#include "proto/base/log.h"
#include "proto/base/trace.h"
#include "proto/kv_pb.h"
#include "proto/status_report.h"

struct member;
struct reports;
struct uv_loop_s;

struct member_options {
    const char *data_path;      /* created when it is missing; may be the route of an anchor */
    struct start_options start; /* who it is among others, and where it listens */
    int64_t timeo_ms;           /* 0: TIMEO_DEFAULT_MS */
    bool read_leases;           /* see node_options */
    bool serves_clients;        /* on DATA/sock, and on the ports for hosts, etcd clients and metrics */
    const char *reported_prefix; /* of its mount, if that has --on-change; otherwise NULL */
    uint64_t segment_size;      /* of a new log; 0: SEGMENT_SIZE_DEFAULT */
    struct trace *trace;        /* may be NULL; must take lines of the loop thread */
    /* A line for the operator: what was dropped from the log's tail, a full disk, why it stops.
     * Called on the loop thread; NULL: stderr. */
    void (*log)(void *context, enum log_level level, const char *line);
    /* How far a joiner is, about once a second, for a terminal. NULL: nobody looks. */
    void (*progress)(void *context, const char *line);
    /* The line that reports a new cluster, from member_open. NULL: it is not reported. */
    void (*announce)(void *context, const char *line);
    void *log_context;
};

/* Opens everything; a folder without an identity becomes a member that is alone, or what options.start says
 * (start.h). One that joins is a member when it returns, which may take JOIN_PATIENCE_MS. When it returns the
 * kv takes requests, which are answered once member_run is running. Errors as datadir_open, start_decide,
 * join.h, wal_open, store_open, node_open; text says what and where. */
enum err_code member_open(struct member **ret, const struct member_options *options,
                          struct err *err) MUST_USE;
struct kv *member_kv(struct member *member);
struct reports *member_reports(struct member *member); /* of hosts: cluster/fleet/reports.h */
struct uv_loop_s *member_loop(struct member *member);
struct event_loop *member_events(struct member *member);
/* It has joined and has not caught up yet: what it is asked waits for a state that is on its way. */
bool member_is_behind(const struct member *member);
/* Logs whom the port for etcd's clients admits. Call it once the member has caught up: until then,
 * it may not know that authentication is enabled. */
void member_report_client_port(struct member *member);
/* See arrival_warning. */
const char *member_warning(struct member *member);
/* Adds the lines that the node does not know to a status: "no address", and those of expiry_monitor.h. */
void member_write_status(struct member *member, const struct status_writer *to);

/* Runs until member_stop, or until a fault ends the member: then its code, and err says why (REMOVED: it is
 * no member any more). On return every request has been answered. */
enum err_code member_run(struct member *member, struct err *err) MUST_USE;
/* Hands the leadership to the voter that has most of the log. Returns true while this member leads
 * and has such a successor; it may be repeated. */
bool member_resign(struct member *member);
/* Makes member_run return soon: open requests are finished first. Any thread; not a signal handler. */
void member_stop(struct member *member);
/* Ends what was opened, in order, and returns when the node is stopped: in place of member_run. */
void member_stop_now(struct member *member);
/* Stops cleanly: checkpoint, seal. Then everything is freed, also on error (IO: as after a kill). */
enum err_code member_close(struct member *member, struct err *err) MUST_USE;

/* The calls of a member to its mount, on the loop. With the first three, a change that is not the mount's waits until
 * programs see it. */
struct member_mount_calls {
    settle_call all;                            /* kernel and watchers have been told of every change so far */
    settle_call kernel;                         /* the kernel has */
    bool (*is_told)(void *context);             /* it has already */
    enum err_code (*act)(void *context, const struct socket_mount *request, struct buf *ret,
                         struct err *err);
    void (*status)(void *context, const struct status_writer *to);
    void *context;
};
/* Copied. */
void member_set_mount(struct member *member, const struct member_mount_calls *mount);

/* Who is told, on the loop, when the socket asks the member to stop; calls member_stop in the end. Without
 * one the member stops at once. */
void member_set_asked_to_stop(struct member *member, void (*asked)(void *context), void *context);

#endif
