#include "cluster/member/forming.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/member/ticks.h"
#include "cluster/membership/first_members.h"
#include "cluster/membership/mark.h"
#include "proto/base/mem.h"

#define FIRST_SAY_NS (1 * NS_PER_S)     /* the others are being started, too: no alarm yet */
#define SAY_NS (10 * NS_PER_S)

bool forming_is_on(const struct forming *forming)
{
    return forming->generations && !forming->generations->formed && !MUTANT(FORMING_NOT_AWAITED);
}

static bool all_met(struct forming *forming)
{
    struct common *common = forming->common;
    const struct membership *membership = &common->membership;
    bool all = true;
    for (size_t i = 0; i < membership->count; i++) {
        raft_id id = membership->members[i].id;
        struct peer_status peer;
        if (id == common->identity.member_id)
            continue;
        if (common->peers && peers_find(common->peers, id, &peer) && peer.connected)
            all &= raft_id_set_add(&forming->met, id);
        all &= raft_id_set_contains(&forming->met, id);
    }
    return all;
}

static void say_missing(struct forming *forming)
{
    struct common *common = forming->common;
    const struct membership *membership = &common->membership;
    for (size_t i = 0; i < membership->count; i++) {
        const struct membership_member *member = &membership->members[i];
        struct peer_status peer;
        if (member->id == common->identity.member_id ||
            raft_id_set_contains(&forming->met, member->id))
            continue;
        bool is_known = common->peers && peers_find(common->peers, member->id, &peer);
        common_say(common, LOG_LEVEL_NOTICE, "waiting for %s (%s): %s", member->name,
                   member->address,
                   is_known && peer.last_error[0] ? peer.last_error : "no response yet");
    }
}

static void form(struct forming *forming)
{
    struct common *common = forming->common;
    struct err err = {0};
    enum err_code code = generations_form(forming->generations, &err);
    if (code != ERR_OK) {
        common_fail(common, code, &err);
        return;
    }
    TRACE(common->trace, "formed members=%zu", common->membership.count);
    common_say(common, LOG_LEVEL_NOTICE, "all %zu members are connected: starting the cluster",
               common->membership.count);
    ticks_start(forming->ticks);
}

static void begin(void *part)
{
    struct forming *forming = part;
    int64_t now = forming->common->phase_ns;
    if (!forming_is_on(forming))
        return;
    if (all_met(forming)) {
        form(forming);
        return;
    }
    if (!forming->say_ns)
        forming->say_ns = now + FIRST_SAY_NS;
    if (now < forming->say_ns)
        return;
    say_missing(forming);
    forming->say_ns = now + SAY_NS;
}

static int64_t next_wake_ns(const void *part)
{
    const struct forming *forming = part;
    return forming_is_on(forming) ? forming->say_ns : INT64_MAX;
}

/* ---- the list at a later start ---- */

static bool describes(const struct first_members *listed, const struct membership *membership,
                      raft_id self)
{
    for (size_t i = 0; i < membership->count; i++) {
        const struct membership_member *member = &membership->members[i];
        const struct membership_member *named = first_members_find(listed, member->name);
        if (member->id != self && named && strcmp(named->address, member->address) == 0)
            return true;
    }
    bool is_joining = !membership_find(membership, self);
    return is_joining || (listed->count == 1 && membership->count == 1);
}

enum err_code forming_check_list(const struct forming *forming, const struct first_members *listed,
                                 const struct wal_recovery *log, struct err *err)
{
    const struct common *common = forming->common;
    if (forming_is_on(forming))
        return err_set(
            err, ERR_INVALID,
            "\"%s\" began to create a cluster, and --cluster names another one: give the first "
            "list, or empty the data folders of all members if it has never served",
            common_data_path(common));
    struct membership *logged = mem_xzalloc(sizeof *logged);
    membership_mark_replay(log, logged);
    const struct membership *latest =
        logged->index > common->membership.index ? logged : &common->membership;
    bool is_ours = describes(listed, latest, common->identity.member_id);
    membership_release(logged);
    free(logged);
    if (is_ours)
        return ERR_OK;
    return err_set(err, ERR_INVALID,
                   "\"%s\" is a member of cluster %016" PRIx64
                   ", and --cluster names another one, with none of its other members: start it "
                   "without --cluster; use --peer to give new addresses",
                   common_data_path(common), common->identity.cluster_id);
}

/* ---- hellos ---- */

static const char *name_of(const struct forming *forming, raft_id id)
{
    const struct membership_member *member = membership_find(&forming->common->membership, id);
    return member && member->name[0] ? member->name : NULL;
}

static enum err_code refuse_another(const struct forming *forming, raft_id id, struct err *err)
{
    char word[24];
    const char *name = name_of(forming, id);
    snprintf(word, sizeof word, "%016" PRIx64, id);
    return err_set(err, ERR_EXISTS,
                   "this cluster exists and knows another data folder of member %s: run "
                   "\"concordfs member invite --replace %s\", then use --join%s",
                   name ? name : word, name ? name : word,
                   forming_is_on(forming) ? " (if the cluster has never been used, empty the data "
                                            "folders of all its members instead)"
                                          : "");
}

/* Another member serves a cluster already, and tells those that it does not know nothing else. */
static enum err_code refuse_unknown(const struct forming *forming, struct err *err)
{
    const char *name = name_of(forming, forming->common->identity.member_id);
    return err_set(
        err, ERR_EXISTS,
        "this cluster exists and does not know this data folder: use --join instead of --cluster. "
        "If %s was a member before and has lost its data, invite it with \"concordfs member invite "
        "--replace %s\"",
        name ? name : "?", name ? name : "?");
}

enum err_code forming_hello(struct forming *forming, raft_id from, uint64_t generation,
                            struct err *err)
{
    struct common *common = forming->common;
    const struct membership_member *member = membership_find(&common->membership, from);
    if (!forming->generations)
        return ERR_OK;
    common_wake(common);
    /* The log has this one. Writing it again would block the loops of all voters at once. */
    if (member && member->generation > MEMBER_RESERVED)
        return member->generation == generation ? ERR_OK : refuse_another(forming, from, err);
    enum err_code code = generations_meet(forming->generations, from, generation, err);
    if (code == ERR_EXISTS && MUTANT(EMPTIED_IS_MET))
        code = ERR_OK;
    return code == ERR_EXISTS ? refuse_another(forming, from, err) : code;
}

void forming_refused(struct forming *forming, enum peer_refusal why, const char *text)
{
    struct common *common = forming->common;
    struct err err = {0};
    bool is_met = why == PEER_REFUSED_MEMBER || why == PEER_REFUSED_KEY;
    if (!forming_is_on(forming) || !is_met || common->fault_code != ERR_OK)
        return;
    forming->was_met_before = true;
    enum err_code code = why == PEER_REFUSED_KEY ? refuse_unknown(forming, &err) : err_set(&err, ERR_EXISTS, "%s", text);
    common_fail(common, code, &err);
    common_wake(common);
}

void forming_forget(struct forming *forming, raft_id id)
{
    if (forming->generations)
        generations_forget(forming->generations, id);
}

const struct part_ops forming_part = {.begin = begin, .next_wake_ns = next_wake_ns};
