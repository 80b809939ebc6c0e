/* The server side of one client connection: gRPC calls, and plain HTTP/1 or HTTP/2 requests. It
 * does no I/O and reads no clock. The caller (server.h, a test, a fuzzer) passes in received bytes
 * and the current time, and takes the bytes to send.
 *
 *     received bytes -> rpc_receive -> a method's begin, message, half_closed, ended
 *                    -> rpc_send, rpc_finish -> rpc_take -> bytes to send
 *
 * A connection that starts with the HTTP/2 preface is HTTP/2; any other is HTTP/1.1. nghttp2
 * handles framing, header compression and flow control.
 *
 * Invariants
 *   - ended runs exactly once for each call whose begin has run. The call is freed when ended
 *     returns.
 *   - No callback runs inside rpc_send or rpc_finish. Callbacks run in rpc_receive, rpc_take,
 *     rpc_tick, rpc_admit, rpc_resume, rpc_free and budget_run.
 *   - A method's message callback receives complete messages, in order, each of at most
 *     RPC_MESSAGE_SIZE_MAX.
 *   - Memory is bounded by the calls per connection (RPC_CALLS_MAX), by the bytes that a call may
 *     have received but not consumed (its window), and by rpc_unsent, which senders must respect.
 *   - A client that requests much data and reads none is served at most RPC_LARGE_FIRST_MAX large
 *     responses, and one that stops reading at most RPC_LARGE_MAX.
 *   - A client that floods the connection (settings, pings, resets, continuations, empty frames)
 *     is disconnected.
 *   - All requests and unsent responses are charged to the connection's budget (budget.h).
 *   - With rpc_host.requires_authentication, until rpc_authenticate: a message is uncompressed and
 *     has at most RPC_UNAUTHENTICATED_MESSAGE_MAX. A connection that holds more than
 *     RPC_UNAUTHENTICATED_MEMORY_MAX, or is 30 s old, is closed.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_RPC_H
#define CLUSTER_RPC_H

#include <sys/types.h>

#include "proto/base/bytes.h"
#include "proto/base/err.h"
#include "proto/base/limits.h"

#define RPC_CAUSE_HEADER "concordfs-cause" /* an enum err_cause, in decimal */
#define RPC_CALLS_MAX 4096                 /* open ones of one connection */
/* etcd's: the request and its envelope */
#define RPC_MESSAGE_SIZE_MAX (REQUEST_SIZE_MAX + 512 * KIB)
/* of a plain HTTP request: JSON encodes bytes in base64 */
#define RPC_BODY_SIZE_MAX ((size_t)RPC_MESSAGE_SIZE_MAX / 3 * 4)
#define RPC_HEADERS_SIZE_MAX (16 * KIB) /* of one call */
/* Calls with large responses that one connection may have in progress. Each has a "place"
 * (rpc_enter). */
#define RPC_LARGE_MAX 8
/* The same until the client has taken one such response. Their sizes are unknown when they get a
 * place, so back-pressure comes too late for the first ones. */
#define RPC_LARGE_FIRST_MAX 4
#define RPC_UNSENT_LOW (64 * KIB) /* drained runs when no more than this waits in a call */
/* How long a client may be unreachable. With default settings, an etcd client that only watches
 * sends nothing, so it would never learn that its connection has ended. This covers an outage of 15
 * minutes, and the kernel's pause of up to two minutes between retransmissions. */
#define RPC_OUTAGE_MAX_MS (20 * 60 * 1000)
#define RPC_UNAUTHENTICATED_MESSAGE_MAX (4 * KIB)
#define RPC_UNAUTHENTICATED_MEMORY_MAX (16 * KIB)

struct budget;
struct budget_share;
struct rpc;
struct rpc_call;

/* A method of a service. Static. */
struct rpc_method {
    const char *path; /* "/etcdserverpb.KV/Range" */
    /* A call has begun: its headers are there. The callee keeps its own state in *rpc_user. */
    void (*begin)(struct rpc_call *call);
    /* One message; borrowed for the call. */
    void (*message)(struct rpc_call *call, struct bytes message);
    /* The client of a stream has sent its last message. May be NULL. It never runs for a unary
     * method. */
    void (*half_closed)(struct rpc_call *call);
    /* No more than RPC_UNSENT_LOW waits to be sent, and it was more. May be NULL. */
    void (*drained)(struct rpc_call *call);
    /* The call has got the place that rpc_enter could not give it. May be NULL where that is never
     * called. */
    void (*turn)(struct rpc_call *call);
    /* The last callback: it was finished and sent, the client or the deadline ended it, or the
     * connection is gone. */
    void (*ended)(struct rpc_call *call);
    unsigned access; /* for rpc_host.admit: what its client has to be */
    /* exactly one message comes; message runs once it is certain that there is no second one. The
     * call is finished by itself if there is none */
    bool is_unary;
};

/* A complete HTTP request that is not a gRPC call. */
struct rpc_http {
    struct bytes method;      /* "GET" */
    struct bytes path, query; /* path is percent-decoded; query is not, and lacks the '?' */
    struct bytes body;        /* after rpc_http_keep, valid until the response ends */
    struct bytes headers;     /* headers.h */
    bool is_local;            /* it came through the local socket */
};

/* Bytes of gRPC messages, without their framing. */
struct rpc_traffic {
    uint64_t received_bytes, sent_bytes;
};

/* A client of the local socket, as the kernel names it. */
struct rpc_process {
    pid_t pid; /* 0: it is outside of our namespace */
    uid_t uid;
    bool is_trusted; /* see rpc_is_trusted */
};

/* What the connection's owner provides. */
struct rpc_host {
    /* The method of that path; NULL: it is not known, and the client hears UNIMPLEMENTED. */
    const struct rpc_method *(*find)(void *context, struct bytes path);
    /* Answers with rpc_http_answer, before it returns or, after rpc_http_keep, later. request is
     * borrowed for the call; token names it. */
    void (*http)(void *context, struct rpc *rpc, uint64_t token, const struct rpc_http *request);
    void *context; /* of the whole server; rpc_context */
    /* Decides whether a call may begin, once its headers have arrived. To refuse it, finish it and
     * return true. To hold it, return false: no callback of the method runs until rpc_admit, and
     * left runs if the call ends first. *rpc_user is free for the callee until then. NULL: all
     * calls may begin. */
    bool (*admit)(void *context, struct rpc_call *call, const struct rpc_method *method);
    void (*left)(void *context, struct rpc_call *call);
    /* For who counts calls; may be NULL. begun returns the time, which ended gets back. The status
     * of a call that its client has ended is CANCELLED. */
    int64_t (*begun)(void *context, const struct rpc_method *method);
    void (*ended)(void *context, const struct rpc_method *method, enum grpc_status status,
                  int64_t begun);
    struct rpc_traffic *traffic;  /* the connection adds its messages; may be NULL */
    bool requires_authentication; /* small limits apply until rpc_authenticate */
};

/* ---- a connection ---- */

/* host is copied. peer: who it is, for the log; copied. now_ms: monotonic. */
struct rpc *rpc_new(const struct rpc_host *host, const char *peer, int64_t now_ms);
/* Ends all calls. Not inside a callback. */
void rpc_free(struct rpc *rpc);

/* Takes what came. Any other code than OK: the connection is to be closed once rpc_take has no
 * more; err says why. */
enum err_code rpc_receive(struct rpc *rpc, struct bytes from, int64_t now_ms,
                          struct err *err) MUST_USE;
/* Appends about size bytes of what is to be sent to to. Returns false when there is nothing
 * (more). */
bool rpc_take(struct rpc *rpc, struct buf *to, size_t size);
bool rpc_wants_to_send(const struct rpc *rpc);
/* Nothing will be received or sent any more: rpc_take has given all, and the client has gone or is
 * to go. */
bool rpc_is_over(const struct rpc *rpc);
/* Returns true for a working connection with HTTP/2 that has not had a call yet. */
bool rpc_is_unused(const struct rpc *rpc);
/* Ends calls whose deadline has passed, pings silent clients, closes idle ones. Returns when it is
 * due next (monotonic ms; INT64_MAX: never). */
int64_t rpc_tick(struct rpc *rpc, int64_t now_ms);
/* Returns when rpc_tick is due next. rpc_take can make that earlier. */
int64_t rpc_due_ms(const struct rpc *rpc);
/* Has output called whenever there is something new to send, also inside rpc_send and
 * rpc_finish. */
void rpc_on_output(struct rpc *rpc, void (*output)(void *owner), void *owner);
/* Marks the client as a process of this host; copied. Call it before anything is received. */
void rpc_set_process(struct rpc *rpc, const struct rpc_process *process);
/* The common name of its client's certificate, which was checked; copied. Before anything is
 * received. */
void rpc_set_certificate(struct rpc *rpc, struct bytes name);
/* Charges the connection to budget, before anything is received. The callbacks are those of
 * struct budget_share, and get the owner of rpc_on_output. evict must call rpc_free. */
void rpc_set_budget(struct rpc *rpc, struct budget *budget, void (*evict)(void *owner),
                    bool (*is_owner_absent)(void *owner));
/* Returns the connection's share, to which the owner charges its own buffers. */
struct budget_share *rpc_share(struct rpc *rpc);
/* Returns false while the owner must stop reading. Check it after rpc_receive and rpc_take. */
bool rpc_wants_input(const struct rpc *rpc);
/* Returns false while the limits of unauthenticated clients apply. output runs when that ends. */
bool rpc_is_authenticated(const struct rpc *rpc);
/* Lets the calls that are open end, takes no new ones (GOAWAY), and is over then. */
void rpc_shut_down(struct rpc *rpc);

/* ---- a call ---- */

/* The place where the method keeps its state; NULL at first. */
void **rpc_user(struct rpc_call *call);
void *rpc_context(struct rpc_call *call); /* rpc_host.context */
const char *rpc_peer(const struct rpc_call *call);
/* Returns true if the client came through the local socket, and is root or the member's own user.
 * It needs no name and no password, and the system range is open to it. */
bool rpc_is_trusted(const struct rpc_call *call);
/* Returns NULL for a client on the network. */
const struct rpc_process *rpc_process(const struct rpc_call *call);
/* Empty: the client has none. */
struct bytes rpc_certificate(const struct rpc_call *call);
/* Lifts the limits of unauthenticated clients for the call's connection. The client must wait for a
 * response before it sends more than they allow. */
void rpc_authenticate(struct rpc_call *call);
/* A call that was held begins, unless it was finished; with all that has come meanwhile. */
void rpc_admit(struct rpc_call *call);
/* Delivers no further message of a stream, nor its end, and so makes the client wait. Only within
 * the message callback. */
void rpc_pause(struct rpc_call *call);
/* Delivers what has arrived since rpc_pause, until the next one. Does nothing if the call is not
 * paused. Not within the message callback. */
void rpc_resume(struct rpc_call *call);
/* A request header in lower case ("token"); empty: it was not sent. Borrowed until ended. */
struct bytes rpc_header(const struct rpc_call *call, const char *name);

/* Sends one message: head, then body, which may be shared by many calls (a reference is taken;
 * NULL: nothing). After rpc_finish, or once the client is gone, it is dropped. Fails the call like
 * rpc_reserve. */
void rpc_send(struct rpc_call *call, struct bytes head, struct blob *body);
/* Returns true if the budget has room for a response of size bytes. Otherwise finishes the call
 * with UNAVAILABLE. Call it before rpc_send_long. */
bool rpc_reserve(struct rpc_call *call, size_t size);
/* Sends a message in parts, if it is too large to be encoded at once: announces size bytes,
 * which rpc_send_part adds, the next ones each time drained has run. Nothing else is sent before it
 * is whole; rpc_finish may come with the last part. */
void rpc_send_long(struct rpc_call *call, size_t size);
void rpc_send_part(struct rpc_call *call, struct blob *part);
/* Asks for a place among the calls with large answers, until the call ends. Returns true: it has
 * one, and is served now. False: turn will run, unless the call ends before. Once for each call. */
bool rpc_enter(struct rpc_call *call);
/* Returns the bytes of this call that are not taken yet. Under back-pressure it returns more than
 * any sender allows, until drained runs. */
size_t rpc_unsent(const struct rpc_call *call);
/* Ends the call behind what was sent. text: for the client; NULL with OK. Twice is fine, the first
 * one counts. */
void rpc_finish(struct rpc_call *call, enum grpc_status status, const char *text);
/* As rpc_finish. A gRPC client also gets a cause, in the trailer RPC_CAUSE_HEADER. */
void rpc_fail(struct rpc_call *call, enum grpc_status status, enum err_cause cause,
              const char *text);
/* Ends the call without what is unsent, and lets its connection begin no other. */
void rpc_hang_up(struct rpc_call *call, enum grpc_status status, const char *text);

/* ---- plain HTTP ---- */

/* Answers one request; one whose connection is gone is passed over. type: "application/json". */
void rpc_http_answer(struct rpc *rpc, uint64_t token, int status, const char *type,
                     struct bytes body);

/* Who answers a request later, or in parts. */
struct rpc_http_answerer {
    /* No more than RPC_UNSENT_LOW of a part waits to be sent. */
    void (*drained)(void *context);
    /* The connection is gone before the answer was whole. Nothing runs after it. */
    void (*gone)(void *context);
    /* The whole response comes within seconds, and drained is not called. Until then an HTTP/1
     * connection is not read, so a client that has shut down its side, as nc does, still gets it.
     */
    bool is_brief;
};

/* Only within rpc_host.http. */
void rpc_http_keep(struct rpc *rpc, uint64_t token, const struct rpc_http_answerer *answerer,
                   void *context);
/* An answer whose size is not known before: its beginning, parts (none is empty), and its end. */
void rpc_http_begin(struct rpc *rpc, uint64_t token, const char *type);
void rpc_http_part(struct rpc *rpc, uint64_t token, struct bytes part);
void rpc_http_end(struct rpc *rpc, uint64_t token);
size_t rpc_http_unsent(const struct rpc *rpc, uint64_t token);

#endif
