/* Field numbers of etcd's KV and Watch messages (proto/schema/kv.proto), for commands that read and
 * write them with wire.h. */
#ifndef CLUSTER_CLIENT_KV_FIELDS_H
#define CLUSTER_CLIENT_KV_FIELDS_H

enum { RESPONSE_HEADER = 1 }; /* of every response */
enum { HEADER_CLUSTER_ID = 1, HEADER_MEMBER_ID = 2, HEADER_REVISION = 3, HEADER_RAFT_TERM = 4 };
enum { KEY_VALUE_KEY = 1, KEY_VALUE_MOD_REVISION = 3, KEY_VALUE_VALUE = 5 };

/* A DeleteRangeRequest has its key and range end in the same fields. */
enum {
    RANGE_KEY = 1,
    RANGE_END = 2,
    RANGE_LIMIT = 3,
    RANGE_REVISION = 4,
    RANGE_SORT_ORDER = 5,
    RANGE_SORT_TARGET = 6,
    RANGE_KEYS_ONLY = 8,
    RANGE_COUNT_ONLY = 9
};
enum { RANGE_RESPONSE_KVS = 2 };

enum {
    PUT_KEY = 1,
    PUT_VALUE = 2,
    PUT_LEASE = 3,
    PUT_PREV_KV = 4,
    PUT_IGNORE_VALUE = 5,
    PUT_IGNORE_LEASE = 6
};
enum { PUT_RESPONSE_PREV_KV = 2 };

enum { DELETE_PREV_KV = 3 };
enum { DELETE_RESPONSE_DELETED = 2, DELETE_RESPONSE_PREV_KVS = 3 };

enum {
    COMPARE_RESULT = 1,
    COMPARE_TARGET = 2,
    COMPARE_KEY = 3,
    COMPARE_VERSION = 4,
    COMPARE_CREATE_REVISION = 5,
    COMPARE_MOD_REVISION = 6,
    COMPARE_VALUE = 7,
    COMPARE_LEASE = 8
};
enum { OPERATION_RANGE = 1, OPERATION_PUT = 2, OPERATION_DELETE = 3 }; /* RequestOp, ResponseOp */
enum { TXN_COMPARE = 1, TXN_SUCCESS = 2, TXN_FAILURE = 3 };
enum { TXN_RESPONSE_SUCCEEDED = 2, TXN_RESPONSE_RESPONSES = 3 };

enum { WATCH_REQUEST_CREATE = 1 };
enum {
    WATCH_CREATE_KEY = 1,
    WATCH_CREATE_RANGE_END = 2,
    WATCH_CREATE_START_REVISION = 3,
    WATCH_CREATE_PROGRESS_NOTIFY = 4,
    WATCH_CREATE_PREV_KV = 6
};
enum {
    WATCH_RESPONSE_CREATED = 3,
    WATCH_RESPONSE_CANCELED = 4,
    WATCH_RESPONSE_COMPACT_REVISION = 5,
    WATCH_RESPONSE_CANCEL_REASON = 6,
    WATCH_RESPONSE_EVENTS = 11
};
enum { EVENT_TYPE = 1, EVENT_KV = 2, EVENT_PREV_KV = 3 };

#endif
