#include "cluster/member/kv/read_grants.h"

#include <inttypes.h>
#include <stdlib.h>

#include "proto/base/backoff.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"

/* an id that never acknowledges: requiring it blocks all commits */
#define NO_MEMBER RAFT_APPEND_THREAD

static int64_t now_ns(const struct read_grants *grants)
{
    return clock_boot_ns(grants->common->clock);
}

/* Returns the grant of a member, which is added if it is new; NULL if the table is full. */
static struct read_grant *grant_of(struct read_grants *grants, raft_id id)
{
    for (size_t i = 0; i < grants->count; i++)
        if (grants->grants[i].id == id)
            return &grants->grants[i];
    if (grants->count == ARRAY_COUNT(grants->grants))
        return NULL;
    grants->grants[grants->count] = (struct read_grant){.id = id};
    return &grants->grants[grants->count++];
}

/* Tells Raft which members must acknowledge an entry before it is committed: all that may hold a
 * lease. The leader need not wait for its own disk: its log has every entry that it commits. */
static void update_required(struct read_grants *grants)
{
    struct common *common = grants->common;
    struct raft_id_set required = {0};
    if (grants->blocked_until_ns)
        CHECK(raft_id_set_add(&required, NO_MEMBER));
    for (size_t i = 0; i < grants->count && !grants->blocked_until_ns; i++) {
        const struct read_grant *grant = &grants->grants[i];
        if (grant->required_until_ns && grant->id != common->identity.member_id)
            CHECK(raft_id_set_add(&required, grant->id));
    }
    TRACE(common->trace, "read leases required=%zu", required.count);
    common_failed(common, raft_set_required(common->raft, &required));
}

/* ---- a new leader waits for the leases that its predecessors may have granted ---- */

/* Returns the member that entry marks; RAFT_NOBODY if there is none. */
static raft_id marked_by(const struct entry *entry)
{
    struct raft_conf_change change;
    if (entry->type == ENTRY_NORMAL || raft_conf_change_decode(entry, &change) != ERR_OK)
        return RAFT_NOBODY;
    struct membership_context *context = mem_xalloc(sizeof *context);
    bool is_valid = membership_context_decode(change.context, context) == ERR_OK;
    raft_id id = is_valid ? context->lease_reader_added : RAFT_NOBODY;
    free(context);
    return id;
}

/* Finds the members that may hold a lease of an earlier leader. Returns false if they are unknown.
 * All entries of earlier terms are in the raftlog, because they were flushed before the vote. */
static bool find_possible_holders(const struct common *common, struct raft_id_set *ret)
{
    const struct raftlog *log = &common->raftlog;
    raft_index first = store_applied(common->store) + 1;
    *ret = common->membership.lease_readers;
    if (common_store_is_held(common) || first < raftlog_first(log))
        return false;
    for (raft_index index = first; index <= raftlog_last(log); index++) {
        raft_id id = marked_by(raftlog_get(log, index));
        if (id != RAFT_NOBODY && !raft_id_set_add(ret, id))
            return false;
    }
    return true;
}

static void require_possible_holders(struct read_grants *grants)
{
    struct raft_id_set holders;
    int64_t until_ns = now_ns(grants) + READ_GRANT_NS;
    if (!find_possible_holders(grants->common, &holders))
        grants->blocked_until_ns = until_ns;
    for (size_t i = 0; i < holders.count; i++)
        grant_of(grants, holders.ids[i])->required_until_ns = until_ns;
}

void read_grants_follow_role(struct read_grants *grants)
{
    const struct raft *raft = grants->common->raft;
    raft_term term = raft_role(raft) == RAFT_LEADER ? raft_current_term(raft) : 0;
    if (term == grants->term)
        return;
    grants->term = term;
    grants->count = 0;
    grants->blocked_until_ns = 0;
    if (term && !MUTANT(READ_LEASE_FORGOTTEN))
        require_possible_holders(grants);
    update_required(grants);
}

/* ---- members that lag get no lease, because each write would wait for them ---- */

static bool is_lagging(const struct read_grant *grant, int64_t now)
{
    return grant->awaited && now - grant->awaited_since_ns >= READ_LAG_MAX_NS;
}

static void exclude(struct read_grants *grants, struct read_grant *grant, int64_t now)
{
    bool is_repeat = grant->exclusion_ns && now - grant->excluded_until_ns < READ_EXCLUSION_MAX_NS;
    grant->exclusion_ns = backoff_next(READ_EXCLUSION_MIN_NS, READ_EXCLUSION_MAX_NS,
                                       is_repeat ? grant->exclusion_ns : 0);
    grant->excluded_until_ns = now + grant->exclusion_ns;
    grants->exclusions++;
    TRACE(grants->common->trace, "read leases excluded=%" PRIu64, grant->id);
}

/* Times the acknowledgement of one entry at a time. */
static void track_lag(struct read_grants *grants, struct read_grant *grant, int64_t now)
{
    const struct common *common = grants->common;
    if (grant->id == common->identity.member_id)
        return;
    raft_index match = raft_match(common->raft, grant->id), last = raft_last_index(common->raft);
    if (match >= grant->awaited) {
        grant->awaited = match < last ? last : 0;
        grant->awaited_since_ns = now;
    }
    if (is_lagging(grant, now) && grant->required_until_ns && now >= grant->excluded_until_ns)
        exclude(grants, grant, now);
}

/* ---- grants ---- */

static bool try_grant(struct read_grants *grants, raft_id id)
{
    read_grants_follow_role(grants);
    bool is_marked = membership_is_lease_reader(&grants->common->membership, id) ||
                     MUTANT(READ_LEASE_WITHOUT_MARK);
    struct read_grant *grant = grants->term && is_marked ? grant_of(grants, id) : NULL;
    if (!grant)
        return false;
    int64_t now = now_ns(grants);
    track_lag(grants, grant, now);
    if ((is_lagging(grant, now) || now < grant->excluded_until_ns) &&
        !MUTANT(READ_LEASE_NEVER_REFUSED))
        return false;
    bool was_required = grant->required_until_ns != 0;
    if (!MUTANT(READ_LEASE_NOT_REQUIRED))
        grant->required_until_ns =
            now + (MUTANT(READ_LEASE_WITHOUT_MARGIN) ? READ_LEASE_NS : READ_GRANT_NS);
    if (!was_required)
        update_required(grants);
    return true;
}

struct blob *read_grants_decide(struct read_grants *grants, raft_id from, struct blob *context)
{
    if (read_context_flag(context) == READ_LEASE_REQUESTED && try_grant(grants, from))
        return read_context_new(context->data, READ_LEASE_GRANTED);
    return blob_ref(context);
}

/* ---- turns ---- */

/* Clears a time that has passed. Returns true if it did. */
static bool expire(int64_t *until_ns, int64_t now)
{
    bool has_passed = *until_ns && now >= *until_ns;
    if (has_passed)
        *until_ns = 0;
    return has_passed;
}

static bool end(void *part)
{
    struct read_grants *grants = part;
    const struct membership *membership = &grants->common->membership;
    read_grants_follow_role(grants);
    if (!grants->term ||
        (!grants->count && !grants->blocked_until_ns && !membership->lease_readers.count))
        return false;
    for (size_t i = 0; i < membership->lease_readers.count; i++)
        (void)grant_of(grants, membership->lease_readers.ids[i]);
    int64_t now = now_ns(grants);
    bool has_expired = expire(&grants->blocked_until_ns, now);
    for (size_t i = grants->count; i-- > 0;) {
        struct read_grant *grant = &grants->grants[i];
        track_lag(grants, grant, now);
        has_expired |= expire(&grant->required_until_ns, now);
        if (!grant->required_until_ns && !membership_is_lease_reader(membership, grant->id))
            *grant = grants->grants[--grants->count];
    }
    if (has_expired)
        update_required(grants);
    return has_expired;
}

static int64_t next_wake_ns(const void *part)
{
    const struct read_grants *grants = part;
    int64_t next = grants->blocked_until_ns ? grants->blocked_until_ns : INT64_MAX;
    for (size_t i = 0; i < grants->count; i++) {
        int64_t until_ns = grants->grants[i].required_until_ns;
        if (until_ns && until_ns < next)
            next = until_ns;
    }
    /* The grants use the boot clock, and the loop the monotonic one. */
    return next == INT64_MAX ? next : common_now(grants->common) + (next - now_ns(grants));
}

const struct part_ops read_grants_part = {.end = end, .next_wake_ns = next_wake_ns};
