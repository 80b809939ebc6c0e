/* The expected properties of each Raft message type. Tests compare the results of the Raft core
 * with this table. */
#ifndef TESTS_UNIT_RAFT_MESSAGE_TYPES_H
#define TESTS_UNIT_RAFT_MESSAGE_TYPES_H

#include <assert.h>

#include "cluster/raft/raft.h"

static const struct message_type {
    bool is_local;    /* never comes from the network */
    bool is_response; /* refused from a sender that is not a member */
    bool may_be_own;  /* a member may receive it from itself */
} message_types[] = {
    [RAFT_MSG_HUP] = {true, false, false},
    [RAFT_MSG_BEAT] = {true, false, false},
    [RAFT_MSG_PROP] = {false, false, true},
    [RAFT_MSG_APP] = {false, false, false},
    [RAFT_MSG_APP_RESP] = {false, true, true},
    [RAFT_MSG_VOTE] = {false, false, false},
    [RAFT_MSG_VOTE_RESP] = {false, true, true},
    [RAFT_MSG_SNAP] = {false, false, false},
    [RAFT_MSG_HEARTBEAT] = {false, false, false},
    [RAFT_MSG_HEARTBEAT_RESP] = {false, true, false},
    [RAFT_MSG_UNREACHABLE] = {true, true, false},
    [RAFT_MSG_SNAP_STATUS] = {true, false, false},
    [RAFT_MSG_CHECK_QUORUM] = {true, false, false},
    [RAFT_MSG_TRANSFER_LEADER] = {false, false, true},
    [RAFT_MSG_TIMEOUT_NOW] = {false, false, false},
    [RAFT_MSG_READ_INDEX] = {false, false, true},
    [RAFT_MSG_READ_INDEX_RESP] = {false, true, false},
    [RAFT_MSG_PRE_VOTE] = {false, false, false},
    [RAFT_MSG_PRE_VOTE_RESP] = {false, true, true},
    [RAFT_MSG_STORAGE_APPEND] = {true, false, false},
    [RAFT_MSG_STORAGE_APPEND_RESP] = {true, true, false},
    [RAFT_MSG_STORAGE_APPLY] = {true, false, false},
    [RAFT_MSG_STORAGE_APPLY_RESP] = {true, true, false},
    [RAFT_MSG_FORGET_LEADER] = {false, false, true},
};
static_assert(sizeof(message_types) / sizeof(*message_types) == RAFT_MSG_TYPE_COUNT,
              "every type has a row");

#endif
