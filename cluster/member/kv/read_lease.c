#include "cluster/member/kv/read_lease.h"

/* ---- contexts: the id alone, or the id, FLAG_TAG and the flag ---- */

#define FLAG_TAG 'L'
#define FLAGGED_SIZE (READ_CONTEXT_ID_SIZE + 2)

struct blob *read_context_new(const uint8_t *id, enum read_lease_flag flag)
{
    struct blob *context = blob_new(flag == READ_LEASE_NONE ? READ_CONTEXT_ID_SIZE : FLAGGED_SIZE);
    memcpy(context->data, id, READ_CONTEXT_ID_SIZE);
    if (flag != READ_LEASE_NONE) {
        context->data[READ_CONTEXT_ID_SIZE] = FLAG_TAG;
        context->data[READ_CONTEXT_ID_SIZE + 1] = (uint8_t)flag;
    }
    return context;
}

enum read_lease_flag read_context_flag(const struct blob *context)
{
    if (!context || context->size != FLAGGED_SIZE ||
        context->data[READ_CONTEXT_ID_SIZE] != FLAG_TAG)
        return READ_LEASE_NONE;
    uint8_t flag = context->data[READ_CONTEXT_ID_SIZE + 1];
    return flag <= READ_LEASE_GRANTED ? (enum read_lease_flag)flag : READ_LEASE_NONE;
}

bool read_context_matches(const struct blob *request, const struct blob *response)
{
    return response && response->size == request->size &&
           memcmp(request->data, response->data, READ_CONTEXT_ID_SIZE) == 0;
}

/* ---- the holder ---- */

/* Uses the clock that also runs during a suspend, because the leader's clock does not stop. */
static int64_t now_ns(const struct common *common)
{
    return MUTANT(READ_LEASE_IGNORES_SUSPEND) ? common_now(common) : clock_boot_ns(common->clock);
}

/* Returns true if the membership lists this member as a possible holder of a lease. */
static bool is_marked(const struct common *common)
{
    return membership_is_lease_reader(&common->membership, common->identity.member_id) ||
           MUTANT(READ_LEASE_WITHOUT_MARK);
}

/* Returns the time that is left of the lease; 0 or less if there is none. */
static int64_t remaining_ns(const struct read_lease *lease, const struct common *common)
{
    bool is_void =
        lease->held.membership != common->membership.index && !MUTANT(READ_LEASE_OUTLIVES_MARK);
    return lease->held.until_ns && !is_void ? lease->held.until_ns - now_ns(common) : 0;
}

bool read_lease_is_held(const struct read_lease *lease, const struct common *common)
{
    return remaining_ns(lease, common) > 0;
}

bool read_lease_admit(struct read_lease *lease, const struct common *common)
{
    int64_t left_ns = remaining_ns(lease, common);
    lease->is_wanted |= left_ns < READ_LEASE_NS / 2 && is_marked(common);
    if (left_ns <= 0)
        return false;
    raft_index applied = store_applied(common->store);
    if (applied < lease->held.index && !MUTANT(READ_LEASE_BEFORE_GRANT))
        return false;
    /* This member may have acknowledged any entry of its log, so each may be committed already. */
    if (applied < raft_last_index(common->raft) && !MUTANT(READ_LEASE_IGNORES_LOG))
        return false;
    lease->reads++;
    return true;
}

enum read_lease_flag read_lease_request(struct read_lease *lease, const struct common *common)
{
    bool requests = lease->is_wanted && is_marked(common);
    lease->is_wanted = false;
    lease->requested = (struct read_lease_term){0};
    if (!requests)
        return READ_LEASE_NONE;
    /* The lease counts from before the request, so that it ends before the leader stops waiting for
     * this member. */
    lease->requested.until_ns = now_ns(common) + READ_LEASE_NS;
    lease->requested.membership = common->membership.index;
    return READ_LEASE_REQUESTED;
}

void read_lease_on_response(struct read_lease *lease, const struct common *common,
                            const struct raft_read_state *state)
{
    if (!lease->requested.until_ns)
        return;
    if (read_context_flag(state->context) != READ_LEASE_GRANTED &&
        !MUTANT(READ_LEASE_DESPITE_REFUSAL)) {
        lease->refusals++;
        return;
    }
    lease->held = lease->requested;
    lease->held.index = state->index;
    if (MUTANT(READ_LEASE_FROM_RESPONSE))
        lease->held.until_ns = now_ns(common) + READ_LEASE_NS;
    lease->is_wanted = false; /* this grant also serves the reads that set it during the round */
    lease->grants++;
}
