#include "cluster/member/links.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cluster/member/ask.h"
#include "cluster/member/forming.h"
#include "cluster/member/removal.h"
#include "cluster/member/ticks.h"
#include "cluster/member/trust.h"
#include "cluster/member/storage/transfer.h"
#include "cluster/member/rollback/former.h"
#include "cluster/member/rollback/witness.h"
#include "proto/base/mem.h"
#include "proto/kv_pb.h"

#define RESET_CAMPAIGN_NS (20 * NS_PER_MS)  /* at most, between a leader's reset and a pre-vote */

/* ---- from peers ---- */

/* Stamps all entries of a proposal. Returns false if it is malformed. */
static bool stamp_all(struct links *links, const struct raft_message *message)
{
    for (size_t i = 0; i < message->entry_count; i++) {
        const struct entry *entry = &message->entries[i];
        if (entry->type != ENTRY_NORMAL)
            continue;
        if (!entry->payload || entry->payload->size <= ENTRY_STAMP_SIZE)
            return false;
        proposer_stamp(links->proposer, entry->payload, clock_wall_ns(links->common->clock));
    }
    return true;
}

static bool is_held(const struct links *links, const struct entry *entry)
{
    return pending_holds(links->pending, entry, raft_applied(links->common->raft));
}

static enum err_code step_stamped(struct links *links, const struct raft_message *message)
{
    return stamp_all(links, message) ? raft_step(links->common->raft, message) : ERR_INVALID;
}

/* Steps a proposal without the entries that are in the log already: they are answered when they are applied. */
static enum err_code step_proposal(struct links *links, const struct raft_message *message)
{
    struct raft_message rest = *message;
    size_t held = 0;
    for (size_t i = 0; i < message->entry_count; i++)
        held += is_held(links, &message->entries[i]);
    if (held == 0)
        return step_stamped(links, message);
    if (held == message->entry_count)
        return ERR_OK;
    struct entry *entries = mem_xalloc((message->entry_count - held) * sizeof *entries);
    rest.entries = entries;
    rest.entry_count = 0;
    for (size_t i = 0; i < message->entry_count; i++)
        if (!is_held(links, &message->entries[i]))
            entries[rest.entry_count++] = message->entries[i];
    enum err_code code = step_stamped(links, &rest);
    free(entries);
    return code;
}

static bool is_from_leader(const struct links *links, const struct raft_message *message)
{
    return message->from == raft_leader(links->common->raft) &&
           (message->type == RAFT_MSG_APP || message->type == RAFT_MSG_HEARTBEAT ||
            message->type == RAFT_MSG_SNAP);
}

static void step(struct links *links, const struct raft_message *message)
{
    struct common *common = links->common;
    enum err_code code = ERR_OK;
    if (message->type == RAFT_MSG_SNAP)
        code = transfer_offered(links->transfer, message);
    else if (message->type == RAFT_MSG_PROP && raft_role(common->raft) == RAFT_LEADER)
        code = step_proposal(links, message);
    else
        code = raft_step(common->raft, message);
    if (code == ERR_CORRUPT && message->type == RAFT_MSG_HEARTBEAT)
        witness_fail_as_older(links->witness, message->from);
    common_failed(common, code);
    if (is_from_leader(links, message))
        links->led_ns = common_now(common);
}

static void on_message(void *context, const struct raft_message *message)
{
    struct links *links = context;
    struct common *common = links->common;
    if (common->fault_code != ERR_OK || forming_is_on(links->forming) || witness_has_retired(links->witness) ||
        membership_was_removed(&common->membership, message->from))
        return;
    step(links, message);
    common_wake(common);
}

void links_forget_leader(struct links *links, int64_t now)
{
    struct common *common = links->common;
    raft_id leader = raft_leader(common->raft), self = common->identity.member_id;
    if (leader == RAFT_NOBODY || leader == self || membership_is_voter(&common->membership, self) ||
        now - links->led_ns < 2 * common->election_ns)
        return;
    TRACE(common->trace, "leader=%" PRIu64 " is silent", leader);
    common_failed(common, raft_forget_leader(common->raft));
}

/* Passes a frame on. One of an unknown kind is ignored, and counts as contact. */
static void on_frame(void *context, raft_id from, uint32_t kind, struct bytes bytes)
{
    struct links *links = context;
    if (links->common->fault_code != ERR_OK || forming_is_on(links->forming))
        return;
    links->frame(links, from, kind, bytes);
}

static enum err_code on_hello(void *context, raft_id from, uint64_t generation, struct err *err)
{
    struct links *links = context;
    return forming_hello(links->forming, from, generation, err);
}

static void on_stranger(void *context, const char *address, const char *text)
{
    struct links *links = context;
    trust_say_refused(links->trust, address, text);
}

static void on_join(void *context, const struct join_request *request)
{
    struct links *links = context;
    if (forming_is_on(links->forming))
        peers_join_answer(links->common->peers, request->member.id, NULL, PEER_REFUSED_JOIN_LATER,
                          "the cluster forms: its first members have not all met yet");
    else
        asks_join(links->asks, request);
}

static void on_unreachable(void *context, raft_id id, bool snapshot)
{
    struct links *links = context;
    struct common *common = links->common;
    if (common->fault_code != ERR_OK)
        return;
    common_failed(common, raft_report_unreachable(common->raft, id));
    if (snapshot)
        transfer_lost(links->transfer, id);
    common_wake(common);
}

/* Campaigns early: the kernel of a leader that died resets its connections. A leader that still reaches a quorum is
 * protected, because the others refuse the pre-vote. */
static void on_connection_lost(void *context, raft_id id, enum peer_channel channel)
{
    struct links *links = context;
    struct common *common = links->common;
    if (common->fault_code != ERR_OK || channel != PEER_RAFT || id != raft_leader(common->raft) ||
        id == common->identity.member_id)
        return;
    TRACE(common->trace, "leader=%" PRIu64 " reset its connection", id);
    common_failed(common, raft_forget_leader(common->raft));
    ticks_campaign(links->ticks, common_now(common) + 1 +
                                     (int64_t)rand_below(&common->rand, RESET_CAMPAIGN_NS));
    common_wake(common);
}

static void on_refused(void *context, raft_id id, enum peer_refusal why, const char *text)
{
    struct links *links = context;
    TRACE(links->common->trace, "refused by=%" PRIu64 " why=%d: %s", id, (int)why, text);
    if (why == PEER_REFUSED_REMOVED)
        removal_told(links->removal, id);
    witness_refused(links->witness, id, why);
    forming_refused(links->forming, why, text);
}

/* ---- the list of peers ---- */

static void set(struct links *links, const struct membership_member *member)
{
    struct common *common = links->common;
    if (member->id == common->identity.member_id || !member->address[0])
        return;
    if (peers_set(common->peers, member->id, member->address) != ERR_OK)
        TRACE(common->trace, "no room for peer=%" PRIu64, member->id);
}

static void on_membership(void *part, raft_index since)
{
    struct links *links = part;
    struct common *common = links->common;
    const struct membership *membership = &common->membership;
    for (size_t i = 0; common->peers && i < membership->count; i++)
        set(links, &membership->members[i]);
    if (common->peers)
        peers_require_level(common->peers, membership->level);
    links->removals_wait = membership->removed_count > 0;
    links->removals_since = since;
    links_tell_removed(links);
}

void links_tell_removed(struct links *links)
{
    struct common *common = links->common;
    const struct membership *membership = &common->membership;
    if (!common->peers || !links->removals_wait ||
        !logwriter_commit_is_durable(links->writer, links->removals_since))
        return;
    for (size_t i = 0; i < membership->removed_count; i++) {
        peers_remove(common->peers, membership->removed[i]);
        forming_forget(links->forming, membership->removed[i]);
    }
    links->removals_wait = false;
}

enum err_code links_open(struct links *links, const struct node_options *options, struct err *err)
{
    struct common *common = links->common;
    if (!options->net)
        return ERR_OK;
    struct peers_options peers_options = {
        .net = options->net,
        .clock = common->clock,
        .seed = rand_u64(&common->rand),
        .cluster_id = common->identity.cluster_id,
        .member_id = common->identity.member_id,
        .generation = common->identity.generation,
        .level = common->level,
        .address = options->address ? options->address : options->listen_address,
        .client_url = options->client_url,
        .trace = common->trace,
        .witness = witness_door(links->witness),
        .former_ids = options->former ? options->former->cluster_ids : NULL,
        .former_count = options->former && !MUTANT(FORMER_NOT_TOLD) ? options->former->cluster_count : 0,
        .handler = {.message = on_message, .frame = on_frame, .unreachable = on_unreachable,
                    .connection_lost = on_connection_lost, .refused = on_refused,
                    .hello = on_hello, .join = on_join, .stranger = on_stranger, .context = links},
    };
    common->peers = peers_new(&peers_options);
    if (!common->membership.count)
        for (size_t i = 0; i < options->known_count; i++)
            set(links, &options->known[i]);
    return options->listen_address ? peers_listen(common->peers, options->listen_address, err)
                                   : ERR_OK;
}

/* ---- to peers ---- */

void links_send(struct links *links, const struct raft_message *message)
{
    struct common *common = links->common;
    if (!common_has_peers(common) || witness_has_retired(links->witness)) {
        TRACE(common->trace, "drop message type=%d to=%" PRIu64, (int)message->type, message->to);
        return;
    }
    if (message->type == RAFT_MSG_SNAP)
        transfer_send(links->transfer, message);
    else
        peers_send(common->peers, message);
}

static void on_closed(void *context)
{
    struct links *links = context;
    struct common *common = links->common;
    common->peers = NULL;
    common_wake(common);
}

static void close_all(struct links *links)
{
    struct common *common = links->common;
    if (!common_has_peers(common))
        return;
    common->peers_closing = true;
    peers_close(common->peers, on_closed, links);
}

/* ---- turns ---- */

static void begin(void *part)
{
    struct common *common = ((struct links *)part)->common;
    if (common->peers)
        peers_turn(common->peers, common_now(common));
}

static int64_t next_wake_ns(const void *part)
{
    const struct links *links = part;
    return links->common->peers ? peers_next_wake_ns(links->common->peers) : INT64_MAX;
}

void links_end(struct links *links)
{
    struct common *common = links->common;
    links_flush(links);
    close_all(links);
    if (common->peers)
        peers_turn(common->peers, common_now(common));
}

static void release(void *part)
{
    struct links *links = part;
    peers_abandon(links->common->peers);
}

const struct part_ops links_part = {
    .begin = begin,
    .next_wake_ns = next_wake_ns,
    .on_membership = on_membership,
    .release = release,
};
