/* Load generator for an etcd API server. Many clients share a number of connections, and each
 * client has one request in flight at a time.
 *
 * Runs in the calling thread without libuv, to keep its own cost small compared to the server's.
 */
#ifndef CLUSTER_LOAD_H
#define CLUSTER_LOAD_H

#include "cluster/client/channel.h"
#include "proto/base/bytes.h"
#include "proto/base/err.h"

enum load_kind {
    LOAD_PUT,
    LOAD_GET,
    LOAD_RANGE,
    LOAD_TXN,
    LOAD_WATCH,
    LOAD_LEASE,
    LOAD_FILL, /* puts each key once before it puts any again */
    LOAD_LIST, /* a range in pages, all at the revision of the first one */
    LOAD_COUNT,
};

#define LOAD_PREFIX_SIZE_MAX 128

struct load_options {
    enum load_kind kind;
    struct channel_options server; /* certificates, and how long to wait for a connection */
    const char *endpoints;         /* "HOST:PORT,..."; connections take them in turn */
    /* total: requests of all clients; of WATCH: events of all watchers */
    long long clients, connections, total;
    long long keys, value_size; /* keys are drawn from so many */
    long long rate;       /* requests a second of all clients; 0: as fast as they are answered */
    const char *prefix;   /* of the keys */
    long long namespaces; /* keys are PREFIX NAMESPACE/NAME; 0: PREFIX NUMBER */
    long long limit;      /* of a range or page; 0: none */
    bool is_random;       /* values are random bytes, and no two ranges are the same */
};

struct load_result {
    uint32_t *latencies_us; /* of each request, in ascending order; freed by the caller */
    long count, failed;
    double seconds;
    char first_failure[256];
};

/* Runs the load to its end. INVALID, IO: an endpoint cannot be used; the text names it. */
enum err_code load_run(const struct load_options *options, struct load_result *ret,
                       struct err *err) MUST_USE;

#endif
