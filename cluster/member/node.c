/* What others ask of a member: see node.h. */
#include "cluster/member/node_internal.h"
#include "proto/level.h"
#include "cluster/member/part/level_pin.h"
#include "cluster/membership/mark.h"

/* ---- looking in ---- */

struct kv *node_kv(struct node *node) { return &node->kv; }
struct store *node_store(struct node *node) { return node->common.store; }
const struct raft *node_raft(const struct node *node) { return node->common.raft; }
const struct histogram *node_flushes(const struct node *node)
{
    return &node->writer.flushes;
}
const struct histogram *node_batches(const struct node *node)
{
    return &node->applier.batches;
}
const struct membership *node_membership(const struct node *node) { return &node->common.membership; }
bool node_was_removed(const struct node *node) { return node->common.is_removed; }

const char *node_client_url(const struct node *node, raft_id id)
{
    struct peer_status peer;
    const struct common *common = &node->common;
    const struct membership_member *member = membership_find(&common->membership, id);
    if (id == common->identity.member_id)
        return common->client_url ? common->client_url : "";
    if (common->peers && peers_find(common->peers, id, &peer) && peer.client_url[0])
        return peer.client_url;
    return member ? member->client_url : "";
}

bool node_is_forming(const struct node *node) { return forming_is_on(&node->forming); }
bool node_was_met_before(const struct node *node) { return node->forming.was_met_before; }
bool node_is_starting(const struct node *node) { return !startup_is_done(&node->startup); }
bool node_lacks_store(const struct node *node) { return node->transfer.lacks_store; }

void node_verify(struct node *node, uint64_t token, struct buf *ret) { verifier_poll(&node->verifier, token, ret); }

bool node_arrival(const struct node *node, uint64_t *ret_done, uint64_t *ret_whole)
{
    return transfer_arrival(&node->transfer, ret_done, ret_whole);
}

enum err_code node_fault(const struct node *node, struct err *ret_err)
{
    const struct common *common = &node->common;
    if (common->fault_code != ERR_OK && ret_err)
        *ret_err = common->fault;
    return common->fault_code;
}

/* ---- the membership ---- */

void node_ask(struct node *node, struct node_ask *ask) { asks_submit(&node->asks, ask); }
void node_ask_cancel(struct node *node, struct node_ask *ask) { asks_cancel(&node->asks, ask); }

void node_transfer_leader(struct node *node, raft_id to)
{
    struct common *common = &node->common;
    common_failed(common, raft_transfer_leader(common->raft, to));
    common_wake(common);
}

/* A recovered store still has its old membership, and its level may be pinned. A restored one has none. */
static unsigned first_level(struct store *store)
{
    struct membership old = {0};
    struct buf encoded = {0};
    unsigned level = store_applied(store) ? LEVEL_KNOWN : LEVEL_FIRST;
    store_configuration(store, &encoded);
    if (membership_decode(buf_bytes(&encoded), &old, NULL) == ERR_OK && old.level >= LEVEL_MOUNTS)
        level_pin_limit(store, old.level, LEVEL_KNOWN, &level);
    membership_release(&old);
    buf_release(&encoded);
    return level;
}

static void first_membership(const struct membership_member *members, size_t count, raft_index index,
                             unsigned level, enum encryption encryption, struct membership *ret)
{
    struct raft_conf_state configuration = {0};
    struct membership_context context = {.count = count, .level = level, .encryption = encryption};
    for (size_t i = 0; i < count; i++) {
        context.members[i] = members[i];
        CHECK(raft_id_set_add(&configuration.voters, members[i].id));
    }
    membership_apply(ret, index, &context, &configuration);
}

enum err_code node_bootstrap(struct store *store, struct wal *wal,
                             const struct membership_member *members, size_t count,
                             enum encryption encryption, struct err *err)
{
    struct membership membership = {0};
    struct buf encoded = {0};
    struct entry entry = {
        .term = store_applied_term(store) + 1, .index = store_applied(store) + 1, .type = ENTRY_CONF_CHANGE_V2};
    first_membership(members, count, entry.index, first_level(store), encryption, &membership);
    membership_encode(&membership, &encoded);
    store_begin(store);
    enum err_code code = store_apply_configuration(store, &entry, buf_bytes(&encoded), err);
    if (code == ERR_OK)
        code = store_commit(store, err);
    if (code == ERR_OK)
        code = store_checkpoint(store, err);
    buf_clear(&encoded);
    membership_mark_encode(&membership, &encoded);
    struct snapshot_mark mark = {.index = entry.index, .term = entry.term, .configuration = blob_copy(buf_bytes(&encoded))};
    struct hard_state hard_state = {.term = entry.term, .commit = entry.index};
    if (code == ERR_OK)
        code = wal_mark(wal, &mark, err);
    if (code == ERR_OK)
        code = wal_append(wal, &hard_state, NULL, 0, err);
    if (code == ERR_OK)
        code = wal_flush(wal, err);
    blob_unref(mark.configuration);
    buf_release(&encoded);
    membership_release(&membership);
    return code;
}

bool node_hears(const struct node *node, raft_id id)
{
    struct peer_status peer;
    return id == node_id(node) || common_hears(&node->common, id, &peer);
}

bool node_is_encrypted(const struct node *node, raft_id id)
{
    struct peer_status peer;
    return node->common.peers && peers_find(node->common.peers, id, &peer) && peer.encrypted;
}

bool node_has_refused_key(const struct node *node, raft_id id, const struct member_key *key)
{
    return node->common.peers && peers_has_refused_key(node->common.peers, id, key);
}

struct member_key node_own_key(const struct node *node) { return trust_own_key(&node->trust); }
struct backups *node_backups(struct node *node) { return &node->backups; }
raft_id node_id(const struct node *node) { return node->common.identity.member_id; }

void node_say_refused(struct node *node, const char *address, const char *text)
{
    trust_say_refused(&node->trust, REFUSED_STRANGER, address, text);
}

/* ---- the end ---- */

enum err_code node_close(struct node *node, struct err *err)
{
    struct common *common = &node->common;
    node_fail_parts(node);
    node_deliver(node);
    enum err_code code = common->fault_code;
    bool is_stuck = logwriter_is_stuck(&node->writer);      /* then it ends as if it were killed */
    if (code == ERR_OK && !is_stuck) {
        witness_before_close(&node->witness);
        code = snapshotter_finish(&node->snapshotter, err);
    } else if (err) {
        *err = common->fault;
    }
    if (code == ERR_OK && !is_stuck)
        code = wal_close(common->wal, err);
    else
        wal_abandon(common->wal);
    node_free(node);
    return code;
}

/* Like a killed process it tells its peers nothing: they notice the end of their connections. */
void node_abandon(struct node *node)
{
    node->common.peers_closing = true;
    node_fail_parts(node);
    node_deliver(node);
    wal_abandon(node->common.wal);
    node_free(node);
}
