/* One memory budget for the requests and unsent responses of many connections.
 *
 * Each connection has a share, to which it charges what it holds. The budget's state depends on the
 * sum of all shares:
 *
 *     below limit / 2    A connection is restricted only above its own share, limit / 4.
 *     from limit / 2     Back-pressure: each connection gets one large request or response at a
 *                        time, and its streams are paused early.
 *     from limit         Full: large requests wait and large responses are refused. After
 *                        BUDGET_PATIENCE_MS, slow connections are closed, the largest first.
 *     from 3 * limit / 2 The largest connections are closed at once.
 *
 * Connections whose peers are absent are closed before any other, as soon as the budget is full.
 * A single response is charged at most limit / 2, so that a client can read a range of any size.
 *
 * The budget does no I/O and reads no clock. A share's callbacks run only in budget_run and
 * budget_enforce. A share without a budget has no limits.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_RPC_BUDGET_H
#define CLUSTER_RPC_BUDGET_H

#include "proto/base/bytes.h"
#include "proto/base/limits.h"
#include "proto/base/list.h"

#define BUDGET_CLIENTS ((size_t)128 * MIB) /* the limit for all clients */
#define BUDGET_RESERVE ((size_t)64 * MIB)  /* the limit for root on the local socket */
#define BUDGET_SMALL ((size_t)64 * KIB)    /* a message of this size passes a full budget */
#define BUDGET_PATIENCE_MS 1000

struct budget;

struct budget_share {
    /* Reports that the budget is no longer full, after budget_admit has failed. */
    void (*resume)(struct budget_share *share);
    /* Closes the connection. The share must leave the budget. */
    void (*evict)(struct budget_share *share);
    /* Returns true if its peer has been unreachable for a while. May be NULL. */
    bool (*is_absent)(struct budget_share *share);
    size_t used; /* the sum of its charges */
    /* The connection adds the payload bytes that it transfers. If they are few in comparison with
     * used, it counts as slow. */
    size_t moved;

    /* private */
    struct budget *budget;
    size_t counted; /* the part of used that is not in shared blobs */
    struct list link, waits;
};

/* The two budgets of a member. Either may be NULL. */
struct budgets {
    struct budget *clients, *reserve;
};

/* wake requests a call of budget_run at the end of the loop iteration. */
struct budget *budget_new(size_t limit, void (*wake)(void *context), void *context);
/* All shares must have left. Accepts NULL. */
void budget_free(struct budget *budget);
/* Resumes and evicts connections. Returns the time of the next run, or INT64_MAX. */
int64_t budget_run(struct budget *budget, int64_t now_ms);
/* Evicts connections if the budget is far exceeded. Call it after each read. Accepts NULL. */
void budget_enforce(struct budget *budget);

/* Adds share, which must be zeroed except for its callbacks. budget may be NULL. */
void budget_join(struct budget *budget, struct budget_share *share);
/* Removes share and its charges. Its blobs must be dropped before. May be repeated. */
void budget_leave(struct budget_share *share);

/* Changes one charge of share from *charged to size, and stores size in *charged. */
void budget_set(struct budget_share *share, size_t *charged, size_t size);
/* Returns the charge for a single response of size bytes. */
size_t budget_capped(const struct budget_share *share, size_t size);
/* Charges blob, which may be NULL. The budget counts a blob once, however many shares hold it. */
void budget_hold(struct budget_share *share, const struct blob *blob);
void budget_drop(struct budget_share *share, const struct blob *blob);
bool budget_is_held(const struct budget_share *share, const struct blob *blob);

/* Returns true if the connection must apply back-pressure. */
bool budget_is_tight(const struct budget_share *share);
bool budget_is_full(const struct budget_share *share);
/* Returns false if a response of size bytes must be refused. */
bool budget_has_room(const struct budget_share *share, size_t size);
/* Returns true if the connection may start a large request or response. is_busy: it has one
 * already, and tries again when that ends. If the budget is full, resume is called later. */
bool budget_admit(struct budget_share *share, bool is_busy);

#endif
