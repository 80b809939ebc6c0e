#include "cluster/membership/change_check.h"

#include <inttypes.h>

#include "proto/base/limits.h"

#define PROMOTE_LAG_MIN 16

struct majority {
    size_t voters, reachable, needed;
};

static struct majority majority_of(const struct change_view *view, const struct raft_id_set *voters)
{
    struct majority majority = {.voters = voters->count, .needed = voters->count / 2 + 1};
    for (size_t i = 0; i < voters->count; i++)
        majority.reachable += raft_id_set_contains(&view->reachable, voters->ids[i]);
    return majority;
}

static enum err_code find(const struct change_view *view, raft_id id,
                          const struct membership_member **ret, struct err *err)
{
    *ret = membership_find(view->membership, id);
    return *ret ? ERR_OK : err_set(err, ERR_NOT_FOUND, "there is no member %016" PRIx64, id);
}

static const char *plural(size_t count) { return count == 1 ? "" : "s"; }
static const char *is_or_are(size_t count) { return count == 1 ? "is" : "are"; }

static enum err_code check_majority(struct majority majority, const char *what,
                                    const struct membership_member *member, const char *leaves,
                                    struct err *err)
{
    if (majority.reachable >= majority.needed)
        return ERR_OK;
    return err_set(err, ERR_READ_ONLY,
                   "%s %s %s %zu voter%s, of which %zu %s reachable; %zu %s needed", what,
                   member->name, leaves, majority.voters, plural(majority.voters),
                   majority.reachable, is_or_are(majority.reachable), majority.needed,
                   is_or_are(majority.needed));
}

/* Checks the voters that remain without that member. what names the change in the message. */
static enum err_code check_without(const struct change_view *view, raft_id id, const char *what, struct err *err)
{
    struct raft_id_set voters = view->membership->configuration.voters;
    const struct membership_member *member;
    enum err_code code = find(view, id, &member, err);
    if (code != ERR_OK || !raft_id_set_contains(&voters, id))
        return code;
    raft_id_set_remove(&voters, id);
    if (voters.count == 0)
        return err_set(err, ERR_READ_ONLY,
                       "%s is the only voter: the cluster cannot elect a leader without it",
                       member->name);
    return check_majority(majority_of(view, &voters), what, member, "leaves", err);
}

enum err_code change_check_remove(const struct change_view *view, raft_id id, struct err *err)
{
    return check_without(view, id, "removing", err);
}

enum err_code change_check_demote(const struct change_view *view, raft_id id, struct err *err)
{
    return check_without(view, id, "demoting", err);
}

raft_id change_find_successor(const struct change_view *view, raft_id leader)
{
    raft_id best = RAFT_NOBODY;
    raft_index best_match = 0;
    for (size_t i = 0; i < view->matched.count; i++) {
        raft_id id = view->matched.ids[i];
        if (id != leader && view->match[i] >= best_match && membership_is_voter(view->membership, id) &&
            raft_id_set_contains(&view->reachable, id)) {
            best = id;
            best_match = view->match[i];
        }
    }
    return best;
}

static enum err_code check_lag(const struct change_view *view,
                               const struct membership_member *member, struct err *err)
{
    raft_index match = 0;
    for (size_t i = 0; i < view->matched.count; i++)
        if (view->matched.ids[i] == member->id)
            match = view->match[i];
    if (!raft_id_set_contains(&view->reachable, member->id))
        return err_set(err, ERR_BUSY,
                       "%s is not reachable: it can become a voter only while it is connected",
                       member->name);
    /* All the data of a young cluster may be in a few hundred entries. */
    raft_index of_log = PROMOTE_LAG_MIN + view->last / 10;
    raft_index lag_max = of_log < MEMBER_PROMOTE_LAG_MAX ? of_log : MEMBER_PROMOTE_LAG_MAX;
    if (view->last > match && view->last - match > lag_max)
        return err_set(err, ERR_BUSY,
                       "%s is %" PRIu64
                       " entries behind, and can become a voter once it is at most %" PRIu64
                       " behind",
                       member->name, view->last - match, lag_max);
    return ERR_OK;
}

enum err_code change_check_promote(const struct change_view *view, raft_id id, struct err *err)
{
    struct raft_id_set voters = view->membership->configuration.voters;
    const struct membership_member *member;
    enum err_code code = find(view, id, &member, err);
    if (code != ERR_OK || raft_id_set_contains(&voters, id))
        return code;
    code = check_lag(view, member, err);
    if (code == ERR_OK && !raft_id_set_add(&voters, id))
        code = err_set(err, ERR_READ_ONLY, "the cluster has reached its limit of %zu voters",
                       voters.count);
    return code == ERR_OK ? check_majority(majority_of(view, &voters), "promoting", member, "makes",
                                           err)
                          : code;
}

enum err_code change_check_transfer(const struct change_view *view, raft_id id, struct err *err)
{
    const struct membership_member *member;
    enum err_code code = find(view, id, &member, err);
    if (code != ERR_OK)
        return code;
    if (!membership_is_voter(view->membership, id))
        return err_set(err, ERR_READ_ONLY, "%s is a learner and cannot lead: promote it first",
                       member->name);
    if (!raft_id_set_contains(&view->reachable, id))
        return err_set(err, ERR_BUSY, "%s is not reachable", member->name);
    return ERR_OK;
}
