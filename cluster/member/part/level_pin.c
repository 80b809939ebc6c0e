#include "cluster/member/part/level_pin.h"

#include <assert.h>

#include "proto/base/check.h"
#include "proto/base/units.h"
#include "proto/level.h"

static_assert(LEVEL_SERVED == 8, "level_held_text names it");

unsigned level_pin_limit(struct store *store, unsigned current, unsigned wanted)
{
    struct kv_range range = {.key = BYTES_LITERAL(LEVEL_PIN_KEY)};
    struct kv_range_result found;
    struct arena arena = {0};
    struct err ignored;
    kv_rev revision;
    uint64_t limit = wanted;
    CHECK(current <= wanted);
    bool is_known = store_range(store, &range, &arena, &found, &revision, &ignored) == ERR_OK &&
                    (!found.count || units_count(found.items[0].value, &limit));
    arena_release(&arena);
    if (!is_known || limit < current)
        return current;
    return limit < wanted ? (unsigned)limit : wanted;
}

unsigned level_served_by(const struct common *common)
{
    return common->level < LEVEL_SERVED ? common->level : LEVEL_SERVED;
}

bool level_store_is_current(const struct common *common)
{
    return !common_store_is_held(common) &&
           store_applied_term(common->store) == raft_current_term(common->raft);
}

static bool is_pinned(const struct common *common)
{
    unsigned level = common->membership.level, served = level_served_by(common);
    return !common_store_is_held(common) && level_pin_limit(common->store, level, served) < served;
}

/* Then every leader raises the level at once. */
static bool is_being_founded(const struct common *common)
{
    for (size_t i = 0; i < common->membership.count; i++) {
        const struct membership_member *member = &common->membership.members[i];
        if (member->id != common->identity.member_id && member->generation != MEMBER_RESERVED &&
            !common_hears(common, member->id, &(struct peer_status){0}))
            return false;
    }
    return store_revision(common->store) == 1;
}

static bool has_older_leader(const struct common *common)
{
    struct peer_status leader;
    return raft_role(common->raft) == RAFT_FOLLOWER && raft_leader(common->raft) != RAFT_NOBODY &&
           common_hears(common, raft_leader(common->raft), &leader) &&
           leader.level <= LEVEL_SERVED && level_store_is_current(common);
}

enum level_state level_state_of(const struct common *common)
{
    if (common->membership.level >= level_served_by(common))
        return LEVEL_STATE_SERVING;
    return is_pinned(common) || (has_older_leader(common) && !is_being_founded(common))
               ? LEVEL_STATE_HELD
               : LEVEL_STATE_RISING;
}

const char *level_held_text(const struct common *common)
{
    return is_pinned(common) ? "the feature level is held below 8, so nothing can be saved: run "
                               "\"concordfs del " LEVEL_PIN_KEY
                               "\", or go back to the earlier release"
                             : "the feature level is still below 8, so nothing can be saved here: "
                               "let an upgraded voter lead with \"concordfs member transfer "
                               "NAME\", or remove the members that are gone";
}

static bool deletes_setting(const struct kv_txn *txn)
{
    return txn->success_count == 1 && !txn->failure_count && txn->success->kind == KV_OP_DELETE &&
           !txn->success->del.range_end.size &&
           bytes_equal(txn->success->del.key, BYTES_LITERAL(LEVEL_PIN_KEY));
}

bool level_pin_admits(const struct kv_request *request)
{
    return request->kind == KV_TXN ? !kv_txn_writes(&request->txn) || deletes_setting(&request->txn)
                                   : request->kind == KV_AUTH && request->auth.action == AUTH_TOKEN;
}
