#include "cluster/member/lease_mark.h"

/* The response may arrive before this member has applied the change. */
#define RETRY_NS (500 * NS_PER_MS)

static bool is_wanted(const struct lease_mark *mark)
{
    return mark->is_enabled && !mark->common->is_alone;
}

static bool needs_request(const struct lease_mark *mark)
{
    const struct common *common = mark->common;
    const struct membership *membership = &common->membership;
    raft_id self = common->identity.member_id;
    return is_wanted(mark) != membership_is_lease_reader(membership, self) && !mark->in_flight &&
           membership_find(membership, self) && raft_leader(common->raft) != RAFT_NOBODY &&
           !common_is_ending(common);
}

static void on_response(struct node_ask *request, enum err_code code)
{
    struct lease_mark *mark = container_of(request, struct lease_mark, request);
    TRACE(mark->common->trace, "lease mark code=%s", err_name(code));
    mark->in_flight = false;
    mark->retry_ns = common_now(mark->common) + RETRY_NS;
}

static void begin(void *part)
{
    struct lease_mark *mark = part;
    if (!needs_request(mark) || mark->common->phase_ns < mark->retry_ns)
        return;
    mark->request = (struct node_ask){.kind = is_wanted(mark) ? NODE_ASK_ADD_LEASE_READER
                                                              : NODE_ASK_REMOVE_LEASE_READER,
                                      .member.id = mark->common->identity.member_id,
                                      .done = on_response};
    mark->in_flight = true;
    asks_submit(mark->asks, &mark->request);
}

static int64_t next_wake_ns(const void *part)
{
    const struct lease_mark *mark = part;
    return needs_request(mark) ? mark->retry_ns : INT64_MAX;
}

const struct part_ops lease_mark_part = {.begin = begin, .next_wake_ns = next_wake_ns};
