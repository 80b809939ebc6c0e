/* A unary call that is served by a kv request. It keeps the message, the request and its result for
 * as long as they are needed, whether the call or the request ends first.
 *
 *     message -> unary_new -> (decode, fill in request) -> unary_submit -> answer
 *
 * Loop thread only.
 */
#ifndef CLUSTER_API_UNARY_H
#define CLUSTER_API_UNARY_H

#include "cluster/api/guard.h"
#include "cluster/api/reply.h"
#include "cluster/platform/worker.h"

struct unary {
    struct rpc_call *call; /* NULL: the client or its deadline has ended it */
    struct api *api;
    struct bytes message; /* a copy: what is decoded borrows from it */
    struct arena arena;   /* what the request lives in */
    struct kv_request request;
    /* Sends the response for the result of request. Runs only if the client is still there, and the
     * request has succeeded or has failed with the code in accepted. */
    void (*answer)(struct unary *unary);
    enum err_code accepted;    /* an error for which answer runs too; OK: none */
    enum err_code code;        /* how request ended */
    struct settle_wait settle; /* until programs on this host see what it has changed */
    /* Set by answer when it sent only the beginning: sends or requests the next part each time that
     * the client has taken the one before, and is NULL again after the last. */
    void (*more)(struct unary *unary);
    /* Set by the first unary_submit. Later requests of the call skip authentication and the checks
     * of try_reject. */
    bool was_submitted;
    struct guard guard;            /* the authenticated client */
    bool is_for_all;               /* the call is served even without valid credentials */
    const struct kv_range *unread; /* see defer_denied_range; in arena */
    /* the request was refused for outdated credentials; it is repeated at most once */
    bool was_old;
    char *audit_line;      /* while the kv has an administrative request */
    struct worker_job job; /* see unary_work */
    void (*work)(struct unary *unary), (*worked)(struct unary *unary);
    struct access *works_for; /* while job is in flight */
    void *user;               /* the service's; in arena */
};

/* To be followed by unary_submit or one of those that end it. */
struct unary *unary_new(struct rpc_call *call, struct bytes message, enum kv_kind kind,
                        void (*answer)(struct unary *unary));
/* Returns the generated request in message, which lives in the arena; unary_new then needs no copy
 * of it. NULL: it is malformed; the call was ended and unary is freed. */
void *unary_unpack(struct unary *unary, const struct ProtobufCMessageDescriptor *type,
                   struct bytes message);
void unary_submit(struct unary *unary);
/* Submits the request if code, the result of decoding it, is OK. Otherwise ends the call as
 * malformed, with the text of err. */
void unary_submit_decoded(struct unary *unary, enum err_code code, const struct err *err);
/* In answer: prepares another request, to be filled in and submitted; what the one before has
 * answered is gone. */
void unary_again(struct unary *unary, enum kv_kind kind, void (*answer)(struct unary *unary));
/* Returns true if a client has compacted the revision oldest, which the request reads. Snapshots of
 * the filesystem, and root of this host, still have it. unary_submit checks the first request. */
bool unary_is_compacted(const struct unary *unary, kv_rev oldest);
/* Runs work on a thread for passwords, then worked on the loop if the client is still there. False:
 * too many wait for that; the call was ended. */
bool unary_work(struct unary *unary, void (*work)(struct unary *unary),
                void (*worked)(struct unary *unary));
/* Frees unary after the caller has ended its call. Do not call it in answer, after which unary is
 * freed anyway. */
void unary_drop(struct unary *unary);
/* These end the call without a request, and free unary. what: why the message cannot be read. */
void unary_fail(struct unary *unary, const struct err *err);
void unary_end(struct unary *unary, enum grpc_status status, const char *text);
void unary_malformed(struct unary *unary, const char *what);

/* ---- for struct rpc_method ---- */

void unary_begin(struct rpc_call *call);
void unary_drained(struct rpc_call *call);
void unary_turn(struct rpc_call *call);
void unary_ended(struct rpc_call *call);

/* rule: enum guard_rule. */
#define UNARY_METHOD(method_path, on_message, rule)                                                \
    {                                                                                              \
        .path = (method_path), .access = (rule), .begin = unary_begin, .message = (on_message),    \
        .drained = unary_drained, .turn = unary_turn, .ended = unary_ended, .is_unary = true       \
    }

#endif
