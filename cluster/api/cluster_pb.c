/* etcdserverpb.Cluster.
 *
 * A new member is a reserved place: the folder that joins with its name and address takes it, as
 * after "concordfs member add". etcd's clients send no name, so the host of the address becomes it.
 * It learns first, whatever they ask for, and votes when it has caught up. */
#include <stdio.h>

#include "cluster/api/membership_call.h"
#include "cluster/api/services.h"
#include "cluster/api/unary.h"
#include "cluster/membership/first_members.h"
#include "proto/base/rand.h"
#include "proto/base/wire.h"

/* ---- answers ---- */

static void url_put(const char *address, struct buf *ret)
{
    char url[MEMBER_ADDRESS_SIZE + 8];
    if (!address[0])
        return;
    snprintf(url, sizeof url, "http://%s", address);
    wire_put_bytes(ret, 3, bytes_of_text(url));
}

/* A place that nobody has taken has no name for etcd. */
static void member_put(const struct api *api, uint32_t number,
                       const struct membership_member *member, struct buf *ret)
{
    const struct membership *membership = node_membership(api->node);
    struct buf inner = {0};
    bool is_reserved = member->generation == MEMBER_RESERVED;
    wire_put_u64(&inner, 1, member->id);
    if (!is_reserved)
        wire_put_some_bytes(&inner, 2, bytes_of_text(member->name));
    url_put(member->address, &inner);
    wire_put_some_bytes(&inner, 4,
                        bytes_of_text(member->id == api->member_id
                                          ? api->client_address
                                          : node_client_url(api->node, member->id)));
    wire_put_some_u64(&inner, 5, !membership_is_voter(membership, member->id));
    wire_put_bytes(ret, number, buf_bytes(&inner));
    buf_release(&inner);
}

static void members_put(const struct api *api, uint32_t number, struct buf *ret)
{
    const struct membership *membership = node_membership(api->node);
    for (size_t i = 0; i < membership->count; i++)
        member_put(api, number, &membership->members[i], ret);
}

static void members_send(struct rpc_call *call)
{
    struct api *api = rpc_context(call);
    struct buf answer = {0};
    reply_begin(api, REPLY_NO_REVISION, &answer);
    members_put(api, 2, &answer);
    reply_send(call, &answer);
    buf_release(&answer);
}

static void changed_answer(struct membership_call *change)
{
    members_send(change->call);
}

static void added_answer(struct membership_call *change)
{
    struct buf answer = {0};
    change->ask.member.id = change->ask.id;
    reply_begin(change->api, REPLY_NO_REVISION, &answer);
    member_put(change->api, 2, &change->ask.member, &answer);
    members_put(change->api, 3, &answer);
    reply_send(change->call, &answer);
    buf_release(&answer);
}

/* ---- requests ---- */

struct question {
    uint64_t id; /* or the flag of a list */
    struct bytes url;
    size_t url_count;
};

/* All of them have an integer and URLs at most; url_number: the field of the latter. */
static bool question_decode(struct bytes from, uint32_t url_number, struct question *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == url_number) {
            ret->url = wire_bytes(&cursor, &field);
            ret->url_count++;
        } else if (field.number == 1) {
            ret->id = wire_u64(&cursor, &field);
        }
    return !cursor.failed;
}

/* Takes the address out of "http://HOST:PORT". */
static bool address_take(const struct question *question, char to[MEMBER_ADDRESS_SIZE])
{
    struct bytes rest = question->url, plain = BYTES_LITERAL("http://"),
                 tls = BYTES_LITERAL("https://");
    if (bytes_starts_with(rest, plain))
        rest = bytes_skip(rest, plain.size);
    else if (bytes_starts_with(rest, tls))
        rest = bytes_skip(rest, tls.size);
    else
        return false;
    if (question->url_count != 1 || rest.size == 0 || rest.size >= MEMBER_ADDRESS_SIZE ||
        memchr(rest.data, 0, rest.size))
        return false;
    memcpy(to, rest.data, rest.size);
    to[rest.size] = '\0';
    return member_address_check(to, NULL) == ERR_OK;
}

static void refuse_url(struct rpc_call *call)
{
    rpc_finish(call, GRPC_INVALID_ARGUMENT, "etcdserver: given member URLs are invalid");
}

/* The host, and its port behind it where another member is called so. */
static void name_make(const struct membership *membership, struct membership_member *member)
{
    size_t size = strlen(member->address);
    snprintf(member->name, sizeof member->name, "%s",
             member->address + (member->address[0] == '['));
    char *port = strrchr(member->name, ':');
    if (port)
        *port = '\0';
    if (membership_find_word(membership, member->name) && size < sizeof member->name)
        snprintf(member->name, sizeof member->name, "%s",
                 member->address + (member->address[0] == '['));
    for (char *place = member->name; *place; place++)
        if (strchr(":[]%", *place))
            *place = '-';
}

static void add(struct rpc_call *call, struct bytes message)
{
    struct api *api = rpc_context(call);
    struct question question = {0};
    struct err err;
    struct membership_member member = {.id = rand_system_seed() >> 1 | 1,
                                       .generation = MEMBER_RESERVED};
    if (!question_decode(message, 1, &question)) {
        reply_malformed(call, "member");
        return;
    }
    if (!address_take(&question, member.address)) {
        refuse_url(call);
        return;
    }
    name_make(node_membership(api->node), &member);
    if (member_name_check(member.name, &err) != ERR_OK)
        reply_fail(call, ERR_INVALID, &err);
    else
        membership_call_begin(call, NODE_ASK_ADD, &member, added_answer);
}

static void change(struct rpc_call *call, struct bytes message, enum node_ask_kind kind)
{
    struct api *api = rpc_context(call);
    struct question question = {0};
    if (!question_decode(message, 2, &question)) {
        reply_malformed(call, "member");
        return;
    }
    struct membership_member member = {.id = question.id};
    if (kind == NODE_ASK_UPDATE && !address_take(&question, member.address))
        refuse_url(call);
    else if (membership_was_removed(node_membership(api->node), member.id))
        rpc_finish(call, GRPC_NOT_FOUND, "etcdserver: member not found");
    else
        membership_call_begin(call, kind, &member, changed_answer);
}

static void remove_one(struct rpc_call *call, struct bytes message)
{
    change(call, message, NODE_ASK_REMOVE);
}

static void update(struct rpc_call *call, struct bytes message)
{
    change(call, message, NODE_ASK_UPDATE);
}

static void promote(struct rpc_call *call, struct bytes message)
{
    const struct membership *membership = node_membership(((struct api *)rpc_context(call))->node);
    struct question question = {0};
    if (question_decode(message, 2, &question) && membership_is_voter(membership, question.id))
        rpc_finish(call, GRPC_FAILED_PRECONDITION, "etcdserver: can only promote a learner member");
    else
        change(call, message, NODE_ASK_PROMOTE);
}

static void list_answer(struct unary *unary)
{
    members_send(unary->call);
}

static void list(struct rpc_call *call, struct bytes message)
{
    struct question question = {0};
    if (!question_decode(message, 2, &question))
        reply_malformed(call, "list");
    else if (question.id)
        unary_submit(unary_new(call, BYTES_EMPTY, KV_CURRENT, list_answer));
    else
        members_send(call);
}

static const struct rpc_method methods[] = {
    UNARY_METHOD("/etcdserverpb.Cluster/MemberList", list, GUARD_USER),
    MEMBERSHIP_METHOD("/etcdserverpb.Cluster/MemberAdd", add),
    MEMBERSHIP_METHOD("/etcdserverpb.Cluster/MemberRemove", remove_one),
    MEMBERSHIP_METHOD("/etcdserverpb.Cluster/MemberUpdate", update),
    MEMBERSHIP_METHOD("/etcdserverpb.Cluster/MemberPromote", promote),
};

const struct service cluster_service = SERVICE(methods);
