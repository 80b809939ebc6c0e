#include "cluster/serve/member_call.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/membership/first_members.h"
#include "cluster/membership/ticket.h"
#include "cluster/net/key_tls.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/status_report.h"

struct work {
    struct node *node;
    struct node_ask ask;
    struct socket_member_call *call;
    struct ticket ticket;           /* of an invitation */
    const char *key_response;       /* of "member key"; NULL: the id, as for other actions */
};

/* ---- list ---- */

static const struct kv_member_status *status_of(const struct kv_status *status, raft_id id)
{
    for (size_t i = 0; i < status->member_count; i++)
        if (status->members[i].id == id)
            return &status->members[i];
    return NULL;
}

static void list_one(const struct node *node, const struct membership_member *member,
                     const struct kv_status *status, bool is_voter, const struct status_writer *to)
{
    const struct kv_member_status *more = status_of(status, member->id);
    struct status_member line = {.id = member->id, .name = bytes_of_text(member->name),
                                 .address = bytes_of_text(member->address), .is_voter = is_voter,
                                 .has_joined = member->generation != MEMBER_RESERVED,
                                 .is_encrypted = node_is_encrypted(node, member->id)};
    if (more) {
        line.is_leader = more->is_leader;
        line.is_self = more->is_self;
        line.is_low_on_disk = more->is_low;
        line.has_match = !more->is_self && status->leader_id == status->member_id;
        line.match_index = more->match_index;
        line.was_heard = !more->is_self && more->last_contact_ns;
        line.heard_ms = (uint64_t)(more->last_contact_ns / NS_PER_MS);
    }
    status_write_member(to, &line);
}

static void list(struct node *node, const struct status_writer *to)
{
    const struct membership *membership = node_membership(node);
    struct kv_status status;
    kv_status_get(node_kv(node), &status);
    for (size_t i = 0; i < membership->count; i++)
        list_one(node, &membership->members[i], &status,
                 membership_is_voter(membership, membership->members[i].id), to);
}

/* ---- keys and encryption ---- */

static const char *const encryptions[ENCRYPTION_COUNT] = {"accept", "accept", "prefer", "require"};

/* Answers what needs no leader. Returns false if it does. */
static bool answer_here(struct node *node, struct socket_member_call *call)
{
    char key[MEMBER_KEY_TEXT_SIZE];
    uint64_t token = call->request.action == SOCKET_MEMBER_VERIFY ? strtoull(call->request.target, NULL, 16) : 0;
    if (token) {
        node_verify(node, token, &call->text);
        return true;
    }
    if (call->request.target[0])
        return false;
    if (call->request.action == SOCKET_MEMBER_ENCRYPT) {
        buf_append_format(&call->text, "%s\n", encryptions[node_membership(node)->encryption]);
    } else if (call->request.action == SOCKET_MEMBER_KEY) {
        const struct member_key own = node_own_key(node);
        member_key_format(&own, key);
        buf_append_format(&call->text, "%s\n", key);
    } else {
        return false;
    }
    return true;
}

static enum err_code make_encrypt(struct socket_member_call *call, struct node_ask *ask)
{
    for (int i = ENCRYPTION_ACCEPT; i < ENCRYPTION_COUNT; i++)
        if (strcmp(call->request.target, encryptions[i]) == 0)
            ask->encryption = (enum encryption)i;
    ask->kind = NODE_ASK_ENCRYPT;
    return ask->encryption ? ERR_OK
                           : err_set(&call->err, ERR_INVALID, "encryption must be accept, prefer or require, not \"%.80s\"",
                                     call->request.target);
}

/* Checks what the leader would refuse only after the removal. */
static enum err_code check_invitation(const struct membership *membership, struct invitation_change invitation, struct err *err)
{
    invitation.time_ns = (uint64_t)clock_wall_ns(clock_system());
    return invitations_check(&membership->invitations, &invitation, err);
}

/* Asks for the removal of the member that an invitation replaces; on_done goes on with the invitation. */
static enum err_code remove_first(struct work *work, struct socket_member_call *call)
{
    const struct membership_member *old = membership_find_word(node_membership(work->node), call->request.target);
    work->ask.force = false;
    if (!old)
        return ERR_OK;
    if (node_hears(work->node, old->id))
        return err_set(&call->err, ERR_INVALID, "\"%s\" runs at %s: stop it first, or invite another name", old->name, old->address);
    work->ask.kind = NODE_ASK_REMOVE;
    work->ask.member.id = old->id;
    return check_invitation(node_membership(work->node), work->ask.invitation, &call->err);
}

static enum err_code make_invitation(struct work *work, struct socket_member_call *call)
{
    const char *name = call->request.target;
    struct ticket *ticket = &work->ticket;
    struct invitation_change *invitation = &work->ask.invitation;
    const struct member_key own = node_own_key(work->node);
    if (!member_key_is_set(&own))
        return err_set(&call->err, ERR_NOT_CAPABLE, "no other member can connect to this one: start it again with --listen "
                       "HOST:PORT");
    if (name[0] && member_name_check(name, &call->err) != ERR_OK)
        return ERR_INVALID;
    memcpy(ticket->name, name, strlen(name));                       /* it was checked to fit */
    key_draw(ticket->secret, sizeof ticket->secret);
    work->ask.kind = NODE_ASK_INVITE;
    invitation->act = INVITATION_MAKE;
    memcpy(invitation->name, ticket->name, sizeof invitation->name);
    key_hash(bytes_of(ticket->secret, sizeof ticket->secret), invitation->hash);
    return call->request.force ? remove_first(work, call) : ERR_OK;
}

/* ---- asks ---- */

static enum err_code print_ticket(struct work *work, struct socket_member_call *call)
{
    ticket_add_doors(&work->ticket, node_membership(work->node), node_id(work->node));
    if (!work->ticket.count)
        return err_set(&call->err, ERR_NOT_CAPABLE, "no member has recorded its key and address yet: check "
                       "\"concordfs status\", and try again");
    ticket_format(&work->ticket, &call->text);
    buf_append_u8(&call->text, '\n');
    return ERR_OK;
}

static void on_done(struct node_ask *ask, enum err_code code)
{
    struct work *work = container_of(ask, struct work, ask);
    struct socket_member_call *call = work->call;
    if (code == ERR_OK && ask->kind == NODE_ASK_REMOVE && call->request.action == SOCKET_MEMBER_INVITE) {
        *ask = (struct node_ask){
            .kind = NODE_ASK_INVITE, .member.id = node_id(work->node), .invitation = ask->invitation, .done = on_done};
        node_ask(work->node, ask);
        return;
    }
    if (code == ERR_OK && ask->kind == NODE_ASK_INVITE)
        code = print_ticket(work, call);
    else if (code == ERR_OK && work->key_response)
        buf_append(&call->text, bytes_of_text(work->key_response));
    else if (code == ERR_OK)
        buf_append_format(&call->text, "%016" PRIx64 "\n", ask->id);
    else if (code == ERR_NO_LEADER && ask->kind == NODE_ASK_DEMOTE)
        err_set(&call->err, code, "no leader: a demotion needs a quorum. Start enough of the voters that \"concordfs status\" "
                "names as missing; if they are lost, see \"concordfs recover --help\"");
    else
        call->err = ask->err;
    call->work = NULL;
    free(work);
    call->done(call, code);
}

static enum err_code find(struct node *node, struct socket_member_call *call, struct node_ask *ask)
{
    const struct membership *membership = node_membership(node);
    const struct membership_member *member =
        membership_find_word(membership, call->request.target);
    if (!member)
        return err_set(&call->err, ERR_NOT_FOUND, "there is no member \"%.80s\": see \"concordfs member list\"",
                       call->request.target);
    ask->member = (struct membership_member){.id = member->id};
    return ERR_OK;
}

static enum err_code make_new(struct socket_member_call *call, struct node_ask *ask)
{
    enum err_code code = member_name_check(call->request.target, &call->err);
    if (code == ERR_OK)
        code = member_address_check(call->request.address, &call->err);
    if (code != ERR_OK)
        return code;
    ask->member = (struct membership_member){.id = rand_system_seed() >> 1 | 1,
                                             .generation = MEMBER_RESERVED};
    /* Both were checked to fit. */
    memcpy(ask->member.name, call->request.target, strlen(call->request.target));
    memcpy(ask->member.address, call->request.address, strlen(call->request.address));
    return ERR_OK;
}

/* Refuses a member that runs: it would announce its own address again at once. */
static enum err_code make_update(struct node *node, struct socket_member_call *call, struct node_ask *ask)
{
    enum err_code code = member_address_check(call->request.address, &call->err);
    if (code == ERR_OK)
        code = find(node, call, ask);
    if (code != ERR_OK)
        return code;
    memcpy(ask->member.address, call->request.address, strlen(call->request.address));     /* it was checked to fit */
    const struct membership_member *member = membership_find(node_membership(node), ask->member.id);
    if (strcmp(member->address, ask->member.address) != 0 && node_hears(node, member->id))
        return err_set(&call->err, ERR_INVALID, "\"%s\" runs at %s: stop it, and start it with --listen %s", member->name,
                       member->address, ask->member.address);
    return ERR_OK;
}

/* After a renewal, a key file has both the recorded key and a newer one, and so may a copy of it. A member proves all its keys,
 * so only a refusal shows that the new key is from another file. */
static const char *key_response(const struct node *node, const struct membership_member *wanted)
{
    if (member_key_equal(&membership_find(node_membership(node), wanted->id)->key, &wanted->key))
        return MEMBER_KEY_UNCHANGED;
    return node_has_refused_key(node, wanted->id, &wanted->key) ? MEMBER_KEY_REVOKED : NULL;
}

static enum err_code make_ask(struct node *node, struct socket_member_call *call,
                              struct work *work)
{
    struct node_ask *ask = &work->ask;
    struct member_key key = {{0}};
    ask->done = on_done;
    ask->force = call->request.force;
    switch (call->request.action) {
    case SOCKET_MEMBER_ADD: ask->kind = NODE_ASK_ADD; return make_new(call, ask);
    case SOCKET_MEMBER_UPDATE: ask->kind = NODE_ASK_UPDATE; return make_update(node, call, ask);
    case SOCKET_MEMBER_REMOVE: ask->kind = NODE_ASK_REMOVE; break;
    case SOCKET_MEMBER_PROMOTE: ask->kind = NODE_ASK_PROMOTE; break;
    case SOCKET_MEMBER_DEMOTE: ask->kind = NODE_ASK_DEMOTE; break;
    case SOCKET_MEMBER_TRANSFER: ask->kind = NODE_ASK_TRANSFER; break;
    case SOCKET_MEMBER_INVITE: return make_invitation(work, call);
    case SOCKET_MEMBER_ENCRYPT: return make_encrypt(call, ask);
    case SOCKET_MEMBER_KEY:
        ask->kind = NODE_ASK_KEY;
        if (!member_key_parse(call->request.address, &key))
            return err_set(&call->err, ERR_INVALID, "\"%.80s\" is not a key: \"concordfs member key\" on that member prints it",
                           call->request.address);
        break;
    case SOCKET_MEMBER_REPORTS: return err_set(&call->err, ERR_NOT_CAPABLE, "this member keeps no reports");
    case SOCKET_MEMBER_VERIFY: return err_set(&call->err, ERR_INVALID, "a verification needs a token");
    case SOCKET_MEMBER_LIST: CHECK(false);
    }
    enum err_code code = find(node, call, ask);
    ask->member.key = key;
    if (code == ERR_OK && ask->kind == NODE_ASK_KEY)
        work->key_response = key_response(node, &ask->member);
    return code;
}

void member_call_begin(struct node *node, struct socket_member_call *call)
{
    if (call->request.action == SOCKET_MEMBER_LIST) {
        list(node, &(struct status_writer){.text = &call->text, .report = call->report});
        call->done(call, ERR_OK);
        return;
    }
    if (answer_here(node, call)) {
        call->done(call, ERR_OK);
        return;
    }
    struct work *work = mem_xzalloc(sizeof *work);
    work->node = node;
    work->call = call;
    work->ask.member.id = node_id(node);            /* where it is about no other member */
    enum err_code code = make_ask(node, call, work);
    if (code != ERR_OK) {
        free(work);
        call->done(call, code);
        return;
    }
    call->work = work;
    node_ask(node, &work->ask);
}

void member_call_cancel(struct node *node, struct socket_member_call *call)
{
    struct work *work = call->work;
    if (work)
        node_ask_cancel(node, &work->ask);
}
