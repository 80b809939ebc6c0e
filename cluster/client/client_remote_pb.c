/* Serves the requests of the local socket (client.h) from a server of etcd's API, for
 * --endpoints. The socket's messages contain etcd's, so ranges, transactions and compactions are
 * only unwrapped, and their responses wrapped. Status and membership requests are composed from
 * etcd's calls. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/client.h"
#include "cluster/client/kv_fields.h"
#include "cluster/client/remote_pb.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

#define CLUSTER "/etcdserverpb.Cluster/"
#define MAINTENANCE "/etcdserverpb.Maintenance/"

/* ---- keys ---- */

/* Fields of the socket's messages (proto/schema/kv.proto). */
enum { ENVELOPE_REQUEST_SCAN = 7, ENVELOPE_SCAN_RANGE = 1 };
enum { ENVELOPE_KIND = 1, ENVELOPE_HEADER = 4, ENVELOPE_RANGE = 5, ENVELOPE_TXN = 6 };

/* Returns etcd's message in a request of the socket: the only field, or for a scan the first one
 * of that. The 4 bytes before the request are its size. */
static struct bytes unwrap(const struct buf *framed)
{
    struct cursor cursor = cursor_of(bytes_skip(buf_bytes(framed), 4));
    struct wire_field field;
    bool is_found = wire_next(&cursor, &field);
    CHECK(is_found && field.type == WIRE_BYTES);
    return field.number == ENVELOPE_REQUEST_SCAN ? wire_find_bytes(field.bytes, ENVELOPE_SCAN_RANGE)
                                                 : field.bytes;
}

/* Leaves response in client->in, as the socket would have sent it. */
static void wrap(struct client *client, enum socket_kind kind, struct bytes response)
{
    buf_clear(&client->in);
    wire_put_u64(&client->in, ENVELOPE_KIND, kind);
    wire_put_some_bytes(&client->in, ENVELOPE_HEADER, wire_find_bytes(response, RESPONSE_HEADER));
    if (kind != SOCKET_COMPACT)
        wire_put_bytes(&client->in, kind == SOCKET_RANGE ? ENVELOPE_RANGE : ENVELOPE_TXN, response);
}

static enum err_code ask_keys(struct client *client, const struct socket_request *request,
                              const char *path, enum remote_repeat repeat,
                              struct socket_response *ret, struct err *err)
{
    struct buf answer = {0};
    struct socket_request known = *request;
    if (known.kind == SOCKET_RANGE)
        /* etcd's answers have no sizes: client.c takes those of the values */
        known.range.sizes_only = false;
    buf_clear(&client->out);
    socket_request_encode(&known, &client->out);
    enum err_code code =
        remote_ask(client->remote, path, unwrap(&client->out), repeat, &answer, err);
    if (code == ERR_OK) {
        wrap(client, request->kind, buf_bytes(&answer));
        code = socket_response_decode(buf_bytes(&client->in), &client->arena, ret, err);
    }
    buf_release(&answer);
    return code;
}

/* ---- members ---- */

/* A server's status and its list of members, in the client's arena. */
struct cluster_view {
    const Api__StatusResponse *status;
    const Api__MemberListResponse *list;
    Kv__ResponseHeader header; /* of the status */
};

static enum err_code get_view(struct client *client, struct cluster_view *ret, struct err *err)
{
    ret->status = remote_call(client->remote, MAINTENANCE "Status", NULL, REMOTE_REPEATED,
                              &api__status_response__descriptor, &client->arena, err);
    if (!ret->status)
        return err->code;
    if (ret->status->header)
        ret->header = *ret->status->header;
    ret->list = remote_call(client->remote, CLUSTER "MemberList", NULL, REMOTE_REPEATED,
                            &api__member_list_response__descriptor, &client->arena, err);
    return ret->list ? ERR_OK : err->code;
}

/* An address of ours is "HOST:PORT", an URL of etcd's begins with "http://". */
static struct bytes address_of(const Api__Member *member)
{
    const char *url = member->n_peerurls ? member->peerurls[member->n_peerurls - 1] : "";
    const char *at = strstr(url, "://");
    return bytes_of_text(at ? at + 3 : url);
}

static void write_members(const struct status_writer *to, const struct cluster_view *view,
                          const char *prefix)
{
    for (size_t i = 0; i < view->list->n_members; i++) {
        const Api__Member *from = view->list->members[i];
        const struct status_member member = {.id = from->id,
                                             .name = bytes_of_text(from->name),
                                             .address = address_of(from),
                                             .is_voter = !from->islearner,
                                             .has_joined = from->name[0] != '\0',
                                             .is_leader = from->id == view->status->leader,
                                             .is_self = from->id == view->header.member_id};
        buf_append(to->text, bytes_of_text(prefix));
        status_write_member(to, &member);
    }
}

/* Returns the id of the member that word names, by name or in hexadecimal; 0: there is none. */
static uint64_t find_member(const Api__MemberListResponse *list, const char *word)
{
    for (size_t i = 0; i < list->n_members; i++) {
        char id[17];
        snprintf(id, sizeof(id), "%" PRIx64, list->members[i]->id);
        if (strcmp(list->members[i]->name, word) == 0 || strcmp(id, word + strspn(word, "0")) == 0)
            return list->members[i]->id;
    }
    return 0;
}

static enum err_code add_member(struct client *client, const char *address, uint64_t *ret_id,
                                struct err *err)
{
    char *url = mem_xformat("http://%s", address);
    Api__MemberAddRequest request = API__MEMBER_ADD_REQUEST__INIT;
    request.n_peerurls = 1;
    request.peerurls = &url;
    const Api__MemberAddResponse *response =
        remote_call(client->remote, CLUSTER "MemberAdd", &request.base, REMOTE_ONCE,
                    &api__member_add_response__descriptor, &client->arena, err);
    free(url);
    if (!response)
        return err->code;
    *ret_id = response->member ? response->member->id : 0;
    return ERR_OK;
}

static enum err_code change_member(struct client *client, enum socket_member_action action,
                                   uint64_t id, struct err *err)
{
    Api__MemberRemoveRequest removal = API__MEMBER_REMOVE_REQUEST__INIT;
    Api__MemberPromoteRequest promotion = API__MEMBER_PROMOTE_REQUEST__INIT;
    Api__MoveLeaderRequest transfer = API__MOVE_LEADER_REQUEST__INIT;
    removal.id = promotion.id = transfer.targetid = id;
    const struct {
        const char *path;
        const ProtobufCMessage *request;
    } calls[] = {
        [SOCKET_MEMBER_REMOVE] = {CLUSTER "MemberRemove", &removal.base},
        [SOCKET_MEMBER_PROMOTE] = {CLUSTER "MemberPromote", &promotion.base},
        [SOCKET_MEMBER_TRANSFER] = {MAINTENANCE "MoveLeader", &transfer.base},
    };
    CHECK(action < ARRAY_COUNT(calls) && calls[action].path);
    return remote_call(client->remote, calls[action].path, calls[action].request, REMOTE_ONCE,
                       &api__response__descriptor, &client->arena, err)
               ? ERR_OK
               : err->code;
}

/* Appends the id of the member to ret. */
static enum err_code change(struct client *client, const struct socket_member *member,
                            const struct cluster_view *view, struct buf *ret, struct err *err)
{
    if (member->action > SOCKET_MEMBER_TRANSFER)
        return err_set(
            err, ERR_NOT_CAPABLE,
            "this works only on the host of a member: run it there, without --endpoints");
    if (member->force)
        return err_set(
            err, ERR_NOT_CAPABLE,
            "--force works only on the host of a member: run it there, without --endpoints");
    bool is_new = member->action == SOCKET_MEMBER_ADD;
    uint64_t id = is_new ? 0 : find_member(view->list, member->target);
    if (!is_new && !id)
        return err_set(err, ERR_NOT_FOUND, "there is no member \"%.80s\"", member->target);
    enum err_code code = is_new ? add_member(client, member->address, &id, err)
                                : change_member(client, member->action, id, err);
    buf_append_format(ret, "%016" PRIx64 "\n", id);
    return code;
}

/* ---- status ---- */

/* The lines of a member's own status that etcd's API knows. */
static void write_status(const struct status_writer *to, const char *endpoint,
                         const struct cluster_view *view)
{
    const Api__StatusResponse *status = view->status;
    status_write_text(to, STATUS_ENDPOINT, endpoint);
    status_write_text(to, STATUS_ETCD_VERSION, status->version);
    status_write_ids(to, view->header.cluster_id, view->header.member_id, status->leader);
    status_write_flag(to, STATUS_QUORUM, status->leader != 0, status->leader ? "yes" : "lost");
    status_write_number(to, STATUS_REVISION, (uint64_t)view->header.revision);
    status_write_quota(to, (uint64_t)status->dbsize, (uint64_t)status->dbsizeinuse,
                       (uint64_t)status->dbsizequota);
    status_write_log(to, status->raftterm, status->raftindex, status->raftappliedindex,
                     status->raftindex);
    write_members(to, view, "member ");
    for (size_t i = 0; i < status->n_errors; i++) {
        status_write_text(to, STATUS_LAST_ERROR, status->errors[i]);
        if (strstr(status->errors[i], "alarm:NOSPACE")) /* etcd's API has no other sign of it */
            status_report_mark(to->report, STATUS_PROBLEM_NO_SPACE);
    }
    if (!status->n_errors)
        status_write_none(to, STATUS_LAST_ERROR, "none");
}

/* Serves SOCKET_STATUS and SOCKET_MEMBER. */
static enum err_code ask_cluster(struct client *client, const struct socket_request *request,
                                 struct socket_response *ret, struct err *err)
{
    struct cluster_view view = {0};
    struct buf text = {0};
    enum err_code code = get_view(client, &view, err);
    if (!view.list)
        return code;
    const struct status_writer to = {.text = &text, .report = status_report_new(&client->arena)};
    if (request->kind == SOCKET_STATUS)
        write_status(&to, remote_endpoint(client->remote), &view);
    else if (request->member.action == SOCKET_MEMBER_LIST)
        write_members(&to, &view, "");
    else
        code = change(client, &request->member, &view, &text, err);
    if (code == ERR_OK)
        *ret = (struct socket_response){.kind = request->kind,
                                        .cluster_id = view.header.cluster_id,
                                        .member_id = view.header.member_id,
                                        .raft_term = view.header.raft_term,
                                        .revision = view.header.revision,
                                        .status = arena_copy(&client->arena, buf_bytes(&text)),
                                        .report = to.report};
    buf_release(&text);
    return code;
}

enum err_code client_ask_remote(struct client *client, const struct socket_request *request,
                                struct socket_response *ret, struct err *err)
{
    struct err unused;
    err = err ? err : &unused;
    switch (request->kind) {
    case SOCKET_RANGE:
        return ask_keys(client, request, "/etcdserverpb.KV/Range", REMOTE_REPEATED, ret, err);
    case SOCKET_TXN:
        return ask_keys(client, request, "/etcdserverpb.KV/Txn", REMOTE_ONCE, ret, err);
    case SOCKET_COMPACT:
        remote_be_patient(client->remote);
        return ask_keys(client, request, "/etcdserverpb.KV/Compact", REMOTE_ONCE, ret, err);
    case SOCKET_STATUS:
    case SOCKET_MEMBER:
        return ask_cluster(client, request, ret, err);
    case SOCKET_LEASE:
    case SOCKET_HISTORY_QUERY:
    case SOCKET_HISTORY_CHANGE:
        return err_set(err, ERR_NOT_CAPABLE,
                       "times, pins and the history of files need a local member, not --endpoints");
    case SOCKET_MOUNT:
        return err_set(err, ERR_NOT_CAPABLE, "this needs a mount on this host, not --endpoints");
    case SOCKET_STOP:
        break;
    }
    return err_set(err, ERR_NOT_CAPABLE,
                   "a member can be stopped only on its own host, without --endpoints");
}
