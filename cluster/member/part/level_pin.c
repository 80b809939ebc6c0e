#include "cluster/member/part/level_pin.h"

#include <assert.h>

#include "proto/base/check.h"
#include "proto/base/units.h"
#include "proto/level.h"

static_assert(LEVEL_SERVED == 8, "level_problem names it");

bool level_pin_limit(struct store *store, unsigned current, unsigned wanted, unsigned *ret)
{
    struct kv_range range = {.key = BYTES_LITERAL(LEVEL_PIN_KEY)};
    struct kv_range_result found;
    struct arena arena = {0};
    struct err ignored;
    kv_rev revision;
    uint64_t limit = wanted;
    CHECK(current <= wanted);
    bool is_read = store_range(store, &range, &arena, &found, &revision, &ignored) == ERR_OK;
    bool is_known = is_read && (!found.count || units_count(found.items[0].value, &limit));
    arena_release(&arena);
    if (!is_known || limit < current)
        limit = current;
    *ret = limit < wanted ? (unsigned)limit : wanted;
    return is_read;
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

enum level_state level_state_of(const struct common *common)
{
    unsigned level = common->membership.level, served = level_served_by(common), limit = served;
    if (level >= served)
        return LEVEL_STATE_SERVING;
    if (!common_store_is_held(common) && !level_pin_limit(common->store, level, served, &limit))
        return LEVEL_STATE_UNREADABLE;
    return limit < served ? LEVEL_STATE_HELD : LEVEL_STATE_RISING;
}

const char *level_problem(enum level_state state)
{
    if (state == LEVEL_STATE_HELD)
        return "the feature level is held below 8, so nothing can be saved: run "
               "\"concordfs del " LEVEL_PIN_KEY "\", or go back to the earlier release";
    if (state == LEVEL_STATE_UNREADABLE)
        return "the feature level is still below 8, and this member cannot read its store, so "
               "nothing can be saved here: see \"concordfs status\"";
    return NULL;
}

static bool deletes_setting(const struct kv_txn *txn)
{
    return txn->success_count == 1 && !txn->failure_count && txn->success->kind == KV_OP_DELETE &&
           !txn->success->del.range_end.size &&
           bytes_equal(txn->success->del.key, BYTES_LITERAL(LEVEL_PIN_KEY));
}

bool level_pin_admits(const struct kv_request *request)
{
    const struct kv_txn *txn = &request->txn;
    if (request->kind != KV_TXN)
        return request->kind == KV_AUTH && request->auth.action == AUTH_TOKEN;
    bool is_empty = !txn->compare_count && !txn->success_count && !txn->failure_count;
    return !is_empty && (!kv_txn_writes(txn) || deletes_setting(txn));
}
