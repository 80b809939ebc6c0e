#include "cluster/member/mismatch.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/status.h"

#define PERIOD_NS (250 * NS_PER_MS)
#define LASTING_NS (1500 * NS_PER_MS)
#define ONE_WAY_PERIODS 20 /* not a time, to which a pause of this process would add */
/* The message can alternate when the addresses of a peer are tried in turn. */
#define LOG_AGAIN_NS (600 * NS_PER_S)

/* ---- messages ---- */

/* Returns true if the process at the peer's address is not that peer, as opposed to the right
 * peer with which the connection is refused. */
static bool is_stranger(const struct peer_mismatch *mismatch)
{
    switch (mismatch->why) {
    case PEER_REFUSED_CLUSTER:
    case PEER_REFUSED_TO:
    case PEER_REFUSED_FROM:
        return true;
    case PEER_REFUSED_VERSION:
    case PEER_REFUSED_NOT_NOW:
        return false;
    default:
        return !mismatch->is_refusal;
    }
}

/* Returns the advice, which the caller frees. A member that has seen no election yet may be
 * forming a new cluster from a wrong list. */
static char *advise_on_stranger(const struct common *common, const char *name)
{
    if (raft_current_term(common->raft) <= 1)
        return mem_xformat(
            "Start all first members with the same \"concordfs mount --cluster\" "
            "list and empty data folders, but only if the cluster is new. If it has "
            "data, replace only this member: \"concordfs member invite --replace %s\"",
            common->identity.name);
    return mem_xformat("If \"%s\" has moved, run \"concordfs member update %s HOST:PORT\". If its "
                       "data folder was replaced, run there: " REJOIN_COMMAND
                       ". If this member is the outdated one, run \"concordfs rejoin\" here",
                       name, name, common->identity.name, name);
}

/* A member cannot tell a stranger from a peer whose new key it has missed. */
static char *advise_on_unknown_key(const struct common *common, const char *name)
{
    char *otherwise = advise_on_stranger(common, name);
    char *advice = mem_xformat(
        "If \"%s\" has a new key, as after certificates were added, run \"concordfs member key %s "
        "KEY\" here, with the output of \"concordfs member key\" there. %s",
        name, name, otherwise);
    free(otherwise);
    return advice;
}

static char *advise(const struct common *common, const char *name,
                    const struct peer_mismatch *mismatch)
{
    const char *self = common->identity.name;
    if (is_stranger(mismatch))
        return mismatch->why == PEER_REFUSED_KEY ? advise_on_unknown_key(common, name)
                                                 : advise_on_stranger(common, name);
    switch (mismatch->why) {
    case PEER_REFUSED_VERSION:
        return mem_xstrdup("Compare \"concordfs --version\" on both hosts, and upgrade the older");
    case PEER_REFUSED_KEY:
        return mem_xformat("If only the key of this member was lost, run \"concordfs member key %s "
                           "KEY\" there, with the output of \"concordfs member key\" here. "
                           "Otherwise stop this member and run: " REJOIN_COMMAND " --data %s",
                           self, name, self, common_data_path(common));
    case PEER_REFUSED_MEMBER:
    case PEER_REFUSED_REMOVED:
        return mem_xformat("Stop this member and run: " REJOIN_COMMAND " --data %s", name, self,
                           common_data_path(common));
    default:
        return mem_xstrdup("See \"concordfs status\" and the log on both hosts");
    }
}

static char *describe(const struct common *common, raft_id id, const struct peer_mismatch *mismatch)
{
    const char *name = common_name_of(common, id);
    char *advice = advise(common, name, mismatch);
    const char *what = is_stranger(mismatch)  ? "another process answers at the address of"
                       : mismatch->is_refusal ? "this member is refused by"
                                              : "this member refuses";
    char *text = mem_xformat("%s \"%s\" (%s): %s. %s", what, name, mismatch->address,
                             mismatch->text, advice);
    free(advice);
    return text;
}

static char *describe_one_way(const struct common *common, const struct membership_member *member)
{
    struct peer_status peer;
    const struct membership_member *self =
        membership_find(&common->membership, common->identity.member_id);
    bool is_self = self && peers_find(common->peers, member->id, &peer) && peer.connected;
    const struct membership_member *blocked = is_self ? self : member;
    return mem_xformat("\"%s\" runs, but \"%s\" cannot connect to it at %s. Open that port in the "
                       "firewalls between them, or correct --listen or --advertise on \"%s\"",
                       blocked->name, is_self ? member->name : common->identity.name,
                       blocked->address, blocked->name);
}

/* ---- the table ---- */

/* Returns true if the peer does not count as missing, but only one side can connect. */
static bool is_one_way(const struct common *common, raft_id id)
{
    struct peer_status peer;
    return peers_find(common->peers, id, &peer) && peer.connected != peer.heard && !peer.mismatch &&
           common->phase_ns - peer.last_contact_ns <= STATUS_MISSING_NS;
}

/* Returns the mismatch to report for a peer; NULL: none. Rollback detection reports its own. */
static const struct peer_mismatch *find_lasting(const struct common *common, raft_id id)
{
    struct peer_status peer;
    if (!peers_find(common->peers, id, &peer) || !peer.mismatch ||
        peer.mismatch->why == PEER_REFUSED_DOUBT)
        return NULL;
    return peer.mismatch->last_ns - peer.mismatch->first_ns >= LASTING_NS ? peer.mismatch : NULL;
}

static size_t index_of(const struct mismatches *mismatches, raft_id id)
{
    size_t i = 0;
    while (i < RAFT_MEMBERS_MAX && mismatches->shown[i].id != id)
        i++;
    return i;
}

const char *mismatches_get(const struct mismatches *mismatches, raft_id id)
{
    size_t i = index_of(mismatches, id);
    return i < RAFT_MEMBERS_MAX ? mismatches->shown[i].text : NULL;
}

static void show(struct mismatches *mismatches, const struct membership_member *member, int64_t now)
{
    const struct common *common = mismatches->common;
    const struct peer_mismatch *found = find_lasting(common, member->id);
    if (member->generation == MEMBER_RESERVED || (!found && !is_one_way(common, member->id)))
        return;
    size_t i = index_of(mismatches, member->id);
    if (i == RAFT_MEMBERS_MAX)
        i = index_of(mismatches, RAFT_NOBODY);
    CHECK(i < RAFT_MEMBERS_MAX); /* every entry belongs to a peer */
    struct mismatch *shown = &mismatches->shown[i];
    shown->id = member->id;
    if (!found && ++shown->one_way_periods < ONE_WAY_PERIODS)
        return;
    char *text = found ? describe(common, member->id, found) : describe_one_way(common, member);
    if (!shown->text || (strcmp(shown->text, text) != 0 && now - shown->logged_ns > LOG_AGAIN_NS)) {
        common_say(common, LOG_LEVEL_WARNING, "%s", text);
        shown->logged_ns = now;
    }
    free(shown->text);
    shown->text = text;
}

/* Needs no wake-up of its own: each try to connect causes a turn. */
static bool end(void *part)
{
    struct mismatches *mismatches = part;
    const struct common *common = mismatches->common;
    if (!common_has_peers(common))
        return false;
    int64_t now = common->phase_ns;
    if (now < mismatches->next_ns)
        return false;
    mismatches->next_ns = now + PERIOD_NS;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        struct mismatch *shown = &mismatches->shown[i];
        if (shown->id == RAFT_NOBODY || find_lasting(common, shown->id) ||
            is_one_way(common, shown->id))
            continue;
        free(shown->text);
        *shown = (struct mismatch){0};
    }
    for (size_t i = 0; i < common->membership.count; i++)
        show(mismatches, &common->membership.members[i], now);
    return false;
}

static void release(void *part)
{
    struct mismatches *mismatches = part;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++)
        free(mismatches->shown[i].text);
}

const struct part_ops mismatches_part = {.end = end, .release = release};
