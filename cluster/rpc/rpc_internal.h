/* Internals of an rpc.h connection. rpc.c detects the protocol, rpc_call.c implements a method's
 * operations on a call, rpc_frame.c splits received bytes into messages, *_nghttp2.c use nghttp2,
 * rpc_http1.c implements HTTP/1, and rpc_http.c plain requests over both versions.
 *
 * Flow control: on each call, the client may send RPC_WINDOW_SIZE bytes that the method has not yet
 * received. A message that needs more is admitted as a whole, as long as the extra window of all
 * such messages totals at most RPC_LET_IN_MAX; the others wait in order. Every admitted message can
 * therefore complete, and memory is bounded.
 */
#ifndef CLUSTER_RPC_INTERNAL_H
#define CLUSTER_RPC_INTERNAL_H

#include "cluster/rpc/budget.h"
#include "cluster/rpc/rpc.h"
#include "proto/base/list.h"

#define RPC_PREFIX_SIZE 5     /* of a message: is it compressed, its size */
#define RPC_WINDOW_SIZE 65535 /* HTTP/2's first window of a stream */
#define RPC_CONNECTION_WINDOW (16 * MIB)
#define RPC_LET_IN_MAX (16 * MIB)
#define RPC_ANSWERS_MAX (64 * MIB) /* unsent of one connection; then it is refused unary calls */
#define RPC_HELLO_MAX_MS 30000     /* until a client has said what it is */
/* When a silent client is pinged: etcd's default. Its reply may take RPC_OUTAGE_MAX_MS. */
#define RPC_PING_AFTER_MS (2 * 3600 * 1000)
/* A client is disconnected above this count of idle frames, which carry no request: settings,
 * pings, resets. It exceeds RPC_CALLS_MAX, so that a client can reset all its calls. */
#define RPC_IDLE_FRAMES_MAX 5000
#define RPC_IDLE_FRAMES_PER_S 330 /* the count falls at this rate */
/* The count also falls by this for each frame of a response, because gRPC clients ping when
 * they receive data. */
#define RPC_IDLE_FRAMES_PER_SENT 4
#define RPC_SIZE_UNKNOWN SIZE_MAX

static_assert(RPC_MESSAGE_SIZE_MAX <= RPC_LET_IN_MAX, "each message can be let in");
static_assert(RPC_IDLE_FRAMES_MAX > RPC_CALLS_MAX, "a client may end all its calls at once");

enum rpc_protocol { RPC_UNKNOWN, RPC_HTTP2, RPC_HTTP1 };
enum rpc_call_kind { RPC_CALL_GRPC, RPC_CALL_HTTP, RPC_CALL_LOCAL };

/* A message on its way to the client, or a part of one: its prefix and head, then body. */
struct rpc_out {
    struct list link; /* in rpc_call.out */
    bool begins;      /* a message; it has a prefix */
    struct blob *body;
    size_t head_size;
    uint8_t head[];
};

struct rpc_call {
    struct rpc *rpc;
    const struct rpc_method *method; /* NULL: unknown */
    enum rpc_call_kind kind;
    void *user;
    int32_t stream_id;
    struct list link;    /* in rpc.calls */
    struct buf headers;  /* headers.h */
    size_t headers_size; /* as HTTP/2 counts them */
    int64_t deadline_ms;
    bool is_grpc, is_post, is_gzip;
    bool has_begun;     /* begin has run, so ended must run */
    bool is_held;       /* until rpc_admit */
    bool is_paused;     /* until rpc_resume */
    struct buf held;    /* what has come in either state: a window and a frame at most */
    size_t held_offset; /* of its first byte that is not delivered */
    int64_t begun;      /* by rpc_host.begun */

    /* what comes */
    uint8_t prefix[RPC_PREFIX_SIZE];
    uint8_t prefix_size;
    bool has_message;     /* a unary call's one: message */
    struct bytes message; /* lies in body, or in what rpc_receive was given (rpc.lent) */
    struct buf body;
    size_t window;     /* bytes that the client may still send */
    size_t let_in;     /* extra window that was granted for a large message */
    size_t to_let_in;  /* extra window that a large message waits for */
    struct list waits; /* in rpc.waiting while to_let_in */
    bool is_half_closed;
    bool has_place;    /* one of rpc.large_count */
    struct list entry; /* in rpc.entering while it waits for one */

    /* what goes */
    struct list out;
    size_t offset; /* bytes of the first item of out that were sent */
    size_t unsent;
    size_t missing;     /* of a long message: announced, and not yet given */
    bool has_headers;   /* the answer's; submitted */
    bool is_deferred;   /* nghttp2 waits for more to send */
    bool was_full;      /* drained must run when the queue is short again */
    struct list drains; /* in rpc.drained */
    bool is_finished;
    enum grpc_status status;
    enum err_cause cause;
    char *text; /* percent-encoded; NULL: none */

    /* the budget */
    size_t charged;
    size_t request_size; /* of a unary request, which the method holds until it responds */
    size_t long_size;    /* of a long message, which the method holds until the last part */
    size_t queue_size;   /* of out, without the bodies */
    bool is_throttled;   /* the sender is to pause until all is sent */

    /* RPC_CALL_HTTP */
    const struct rpc_http_answerer *answerer; /* its context is user */
    bool is_head, is_chunked;

    /* RPC_CALL_LOCAL */
    void (*wake)(void *context);
    void *wake_context;
    struct buf response; /* with its prefix */
};

struct rpc_http1;

struct rpc {
    struct rpc_host host;
    char *peer;
    struct rpc_process process; /* zeros unless is_local */
    struct buf certificate;
    void (*output)(void *owner);
    void (*evict)(void *owner);
    bool (*is_absent)(void *owner);
    void *owner;
    struct budget_share share;
    size_t frames_charged; /* for control frames in nghttp2's queue */
    size_t inflated;       /* since inflated_ms, beyond the usual ratio */
    int64_t inflated_ms;
    int64_t opened_ms;
    bool has_sent;    /* HTTP/1: since the last tick, at which the idle time then restarts */
    bool has_greeted; /* HTTP/2: the preface and a frame have arrived */
    bool has_called;
    enum rpc_protocol protocol;
    int64_t now_ms, heard_ms, pinged_ms; /* pinged_ms: 0: no answer is awaited */
    int64_t due_ms;                      /* no deadline is earlier */
    bool is_broken;                      /* nothing is received any more */
    bool is_shut_down;
    bool is_authenticated; /* or it need not be */
    bool is_local;

    size_t preface_size; /* matched so far, while the protocol is unknown */
    struct nghttp2_session *session;
    struct rpc_http1 *http1;

    struct list calls;
    /* The call whose message still points into the bytes that rpc_receive was given, or NULL. */
    struct rpc_call *lent;
    size_t let_in, unsent; /* of all calls */
    /* calls whose large message waits to be admitted; calls whose drained is due */
    struct list waiting, drained;
    struct list entering; /* calls that wait for a place (rpc_enter) */
    size_t large_count;
    bool has_taken_large; /* see RPC_LARGE_FIRST_MAX */
    int64_t idle_frames, idle_frames_ms;
    struct buf *to; /* of the rpc_take that runs, and where it is to stop */
    size_t to_size;
};

/* ---- rpc.c ---- */
void rpc_has_output(struct rpc *rpc);
void rpc_run_drained(struct rpc *rpc);

/* ---- rpc_call.c ---- */
struct rpc_call *rpc_call_new(struct rpc *rpc, int32_t stream_id);
/* Begins the call, or holds it until rpc_admit. */
void rpc_call_start(struct rpc_call *call);
/* Updates the call's charge after its buffers have changed. */
void rpc_call_account(struct rpc_call *call);
/* Queues bytes without a gRPC prefix. Takes a reference to body. */
void rpc_call_push(struct rpc_call *call, struct bytes head, struct blob *body);
/* Notifies the transport that the call has output, or is finished. */
void rpc_call_wake(struct rpc_call *call);
/* Finishes the call in the middle of a message, where no status can follow. */
void rpc_call_reset(struct rpc_call *call);
/* Gives free places to the calls that wait in rpc_enter. */
void rpc_call_fill_places(struct rpc *rpc);
/* Runs ended, if it is owed, and frees the call. */
void rpc_call_end(struct rpc_call *call);
void rpc_call_set_timeout(struct rpc_call *call, struct bytes timeout);
/* Drops what is not sent. False: a message is sent in part, so that no status can follow. */
bool rpc_call_drop_unsent(struct rpc_call *call);
/* Moves size unsent bytes to the end of to. */
void rpc_call_take(struct rpc_call *call, struct buf *to, size_t size);

/* ---- rpc_frame.c ---- */
void rpc_frame_prefix(size_t size, uint8_t ret[RPC_PREFIX_SIZE]);
uint32_t rpc_frame_size(const uint8_t prefix[RPC_PREFIX_SIZE]);
/* Admits the large messages that wait, as far as the limits allow. */
void rpc_frame_admit_waiting(struct rpc *rpc);
void rpc_frame_received(struct rpc_call *call, struct bytes chunk);
void rpc_frame_half_closed(struct rpc_call *call);
/* Takes what came while the call was held or paused. */
void rpc_frame_go_on(struct rpc_call *call);
/* Copies what a call has borrowed from rpc_receive's bytes. */
void rpc_frame_keep_lent(struct rpc *rpc);
/* The call gives up its part of the windows; others may go on. */
void rpc_frame_release(struct rpc_call *call);
/* Lets the client of a stream send more, unless messages or responses are waiting. */
void rpc_frame_return_window(struct rpc_call *call);

/* ---- rpc_nghttp2.c: the session, and what is sent ---- */
void http2_open(struct rpc *rpc);
void http2_close(struct rpc *rpc);
enum err_code http2_receive(struct rpc *rpc, struct bytes from, struct err *err) MUST_USE;
/* Appends to rpc->to until it has rpc->to_size. */
void http2_take(struct rpc *rpc);
bool http2_wants_to_send(const struct rpc *rpc);
bool http2_is_over(const struct rpc *rpc);
void http2_shut_down(struct rpc *rpc);
void http2_ping(struct rpc *rpc);
/* The call has something new to send, or was finished. */
void http2_send(struct rpc_call *call);
void http2_reset(struct rpc_call *call);
void http2_refuse(struct rpc_call *call, const char *http_status);
void http2_send_head(struct rpc_call *call, int status, const char *type, size_t size);
struct rpc_call *http2_find(const struct rpc *rpc, int32_t stream_id);
void http2_grant(struct rpc_call *call, size_t size);

/* ---- rpc_received_nghttp2.c: what nghttp2 tells of what came ---- */
struct nghttp2_session_callbacks;
void http2_set_received_callbacks(struct nghttp2_session_callbacks *callbacks);

/* ---- rpc_http.c ---- */
/* Makes call a plain HTTP request. */
void rpc_http_open(struct rpc_call *call);
/* Passes the complete request to the host. */
void rpc_http_dispatch(struct rpc_call *call);

/* ---- rpc_http1.c ---- */
struct rpc_call *http1_current(const struct rpc *rpc);
void http1_forget(struct rpc_call *call);
void http1_send_head(struct rpc_call *call, int status, const char *type, size_t size);
void http1_resume(struct rpc *rpc);
bool http1_wants_input(const struct rpc *rpc);
void http1_open(struct rpc *rpc);
void http1_close(struct rpc *rpc);
enum err_code http1_receive(struct rpc *rpc, struct bytes from, struct err *err) MUST_USE;
void http1_take(struct rpc *rpc);
bool http1_wants_to_send(const struct rpc *rpc);
bool http1_is_over(const struct rpc *rpc);
void http1_shut_down(struct rpc *rpc);
/* When it is to be closed if nothing comes. */
int64_t http1_due_ms(const struct rpc *rpc);

#endif
