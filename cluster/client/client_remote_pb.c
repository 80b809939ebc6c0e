/* The requests of the local socket, asked of a server of etcd's API. Both have etcd's messages
 * inside, so ranges, txns and compactions are taken out of one envelope and put into the other. The
 * rest is told from what etcd has. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/client/client.h"
#include "cluster/client/remote.h"
#include "proto/base/mem.h"
#include "proto/base/wire.h"

#define CLUSTER "/etcdserverpb.Cluster/"
#define MAINTENANCE "/etcdserverpb.Maintenance/"

/* ---- keys ---- */

/* Etcd's message out of the socket's: the only field, or for a scan the first one of that. */
static struct bytes unwrap(const struct buf *framed)
{
    struct cursor cursor = cursor_of(bytes_skip(buf_bytes(framed), 4));
    struct wire_field field;
    bool is_found = wire_next(&cursor, &field);
    CHECK(is_found && field.type == WIRE_BYTES);
    return field.number == 7 ? wire_find_bytes(field.bytes, 1) : field.bytes;
}

/* The answer as field number of the socket's; 0: it has none. */
static void wrap(struct client *client, enum socket_kind kind, uint32_t number, struct bytes answer,
                 struct bytes status)
{
    buf_clear(&client->in);
    wire_put_u64(&client->in, 1, kind);
    wire_put_some_bytes(&client->in, 4, wire_find_bytes(answer, 1));
    if (number)
        wire_put_bytes(&client->in, number, answer);
    wire_put_some_bytes(&client->in, 7, status);
}

static enum err_code ask_keys(struct client *client, const struct socket_request *request,
                              const char *path, uint32_t number, enum remote_repeat repeat,
                              struct err *err)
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
    if (code == ERR_OK)
        wrap(client, request->kind, number, buf_bytes(&answer), BYTES_EMPTY);
    buf_release(&answer);
    return code;
}

/* ---- members ---- */

static enum err_code ask_simple(struct client *client, const char *path, struct bytes request,
                                struct buf *ret, struct err *err)
{
    buf_clear(ret);
    return remote_ask(client->remote, path, request, REMOTE_REPEATED, ret, err);
}

struct member {
    uint64_t id;
    struct bytes name, address;
    bool is_learner;
};

/* An address of ours is "HOST:PORT", an URL of etcd's begins with "http://". */
static struct bytes without_scheme(struct bytes url)
{
    const uint8_t *at = url.size ? memmem(url.data, url.size, "://", 3) : NULL;
    return at ? bytes_skip(url, (size_t)(at - url.data) + 3) : url;
}

/* Calls each for every member of a list; stops when it returns false. */
static void for_members(struct bytes list, bool (*each)(void *context, const struct member *member),
                        void *context)
{
    struct cursor cursor = cursor_of(list);
    struct wire_field field;
    while (wire_next(&cursor, &field)) {
        if (field.number != 2 || field.type != WIRE_BYTES)
            continue;
        const struct member member = {
            wire_find_u64(field.bytes, 1), wire_find_bytes(field.bytes, 2),
            without_scheme(wire_find_bytes(field.bytes, 3)), wire_find_u64(field.bytes, 5) != 0};
        if (!each(context, &member))
            return;
    }
}

struct writer {
    struct buf *to;
    const char *prefix;
    uint64_t leader, self;
};

static bool write_member(void *context, const struct member *member)
{
    const struct writer *writer = context;
    char *name = bytes_to_text(member->name), *address = bytes_to_text(member->address);
    buf_append_format(writer->to, "%s%016" PRIx64 " %-16s %-24s %s%s%s%s\n", writer->prefix,
                      member->id, *name ? name : "-", *address ? address : "-",
                      member->is_learner ? "learner" : "voter", *name ? "" : " not-joined",
                      member->id == writer->leader ? " leader" : "",
                      member->id == writer->self ? " self" : "");
    free(name);
    free(address);
    return true;
}

/* Both answers: what this server says of itself, and the members. */
static enum err_code look(struct client *client, struct buf *status, struct buf *members,
                          struct err *err)
{
    enum err_code code = ask_simple(client, MAINTENANCE "Status", BYTES_EMPTY, status, err);
    return code == ERR_OK ? ask_simple(client, CLUSTER "MemberList", BYTES_EMPTY, members, err)
                          : code;
}

struct search {
    const char *word; /* a name, or an id in hexadecimal */
    uint64_t id;      /* found; 0: not */
};

static bool match(void *context, const struct member *member)
{
    struct search *search = context;
    char id[20];
    snprintf(id, sizeof(id), "%" PRIx64, member->id);
    const char *word = search->word + strspn(search->word, "0");
    if (bytes_equal(member->name, bytes_of_text(search->word)) || strcmp(id, word) == 0)
        search->id = member->id;
    return !search->id;
}

static enum err_code change(struct client *client, const struct socket_member *member,
                            struct bytes members, struct buf *ret, struct err *err)
{
    static const char *const paths[] = {
        [SOCKET_MEMBER_ADD] = CLUSTER "MemberAdd",
        [SOCKET_MEMBER_REMOVE] = CLUSTER "MemberRemove",
        [SOCKET_MEMBER_PROMOTE] = CLUSTER "MemberPromote",
        [SOCKET_MEMBER_TRANSFER] = MAINTENANCE "MoveLeader",
    };
    struct buf request = {0}, answer = {0};
    struct search search = {.word = member->target};
    if (member->action >= ARRAY_COUNT(paths))
        return err_set(err, ERR_NOT_CAPABLE,
                       "this works on the host of a member alone: leave out --endpoints");
    if (member->force)
        return err_set(err, ERR_NOT_CAPABLE, "--force works on the host of a member alone");
    if (member->action == SOCKET_MEMBER_ADD) {
        char *url = mem_xformat("http://%s", member->address);
        wire_put_bytes(&request, 1, bytes_of_text(url));
        free(url);
    } else {
        for_members(members, match, &search);
        if (!search.id)
            return err_set(err, ERR_NOT_FOUND, "there is no member \"%.80s\"", member->target);
        wire_put_u64(&request, 1, search.id);
    }
    enum err_code code = remote_ask(client->remote, paths[member->action], buf_bytes(&request),
                                    REMOTE_ONCE, &answer, err);
    uint64_t id = search.id ? search.id : wire_find_u64(wire_find_bytes(buf_bytes(&answer), 2), 1);
    buf_append_format(ret, "%016" PRIx64 "\n", id);
    buf_release(&request);
    buf_release(&answer);
    return code;
}

static enum err_code ask_member(struct client *client, const struct socket_member *member,
                                struct err *err)
{
    struct buf status = {0}, members = {0}, text = {0};
    enum err_code code = look(client, &status, &members, err);
    if (code == ERR_OK && member->action == SOCKET_MEMBER_LIST) {
        struct writer writer = {&text, "", wire_find_u64(buf_bytes(&status), 4),
                                wire_find_u64(wire_find_bytes(buf_bytes(&status), 1), 2)};
        for_members(buf_bytes(&members), write_member, &writer);
    } else if (code == ERR_OK) {
        code = change(client, member, buf_bytes(&members), &text, err);
    }
    if (code == ERR_OK)
        wrap(client, SOCKET_MEMBER, 0, buf_bytes(&members), buf_bytes(&text));
    buf_release(&status);
    buf_release(&members);
    buf_release(&text);
    return code;
}

/* ---- status ---- */

static void write_errors(struct bytes status, struct buf *to)
{
    struct cursor cursor = cursor_of(status);
    struct wire_field field;
    bool any = false;
    while (wire_next(&cursor, &field))
        if (field.number == 8 && field.type == WIRE_BYTES) {
            buf_append_format(to, "last error: %.*s\n", (int)field.bytes.size,
                              (const char *)field.bytes.data);
            any = true;
        }
    if (!any)
        buf_append(to, BYTES_LITERAL("last error: none\n"));
}

/* The lines of a member's own text that etcd's API knows. */
static void write_status(const char *endpoint, struct bytes status, struct bytes members,
                         struct buf *to)
{
    struct bytes header = wire_find_bytes(status, 1), version = wire_find_bytes(status, 2);
    uint64_t leader = wire_find_u64(status, 4), self = wire_find_u64(header, 2),
             index = wire_find_u64(status, 5), applied = wire_find_u64(status, 7);
    struct writer writer = {to, "member ", leader, self};
    buf_append_format(to, "endpoint: %s\netcd version: %.*s\n", endpoint, (int)version.size,
                      (const char *)version.data);
    buf_append_format(to, "cluster: %016" PRIx64 "\nmember: %016" PRIx64 "\n",
                      wire_find_u64(header, 1), self);
    if (leader)
        buf_append_format(to, "leader: %016" PRIx64 "%s\nquorum: yes\n", leader,
                          leader == self ? " (this member)" : "");
    else
        buf_append(to, BYTES_LITERAL("leader: none\nquorum: lost\n"));
    buf_append_format(to, "revision: %" PRIu64 "\n", wire_find_u64(header, 3));
    buf_append_format(to, "quota: %" PRIu64 " of %" PRIu64 " bytes\n", wire_find_u64(status, 3),
                      wire_find_u64(status, 12));
    buf_append_format(
        to, "term: %" PRIu64 "\nindex: %" PRIu64 "\napplied: %" PRIu64 "\nlag: %" PRIu64 "\n",
        wire_find_u64(status, 6), index, applied, index > applied ? index - applied : 0);
    for_members(members, write_member, &writer);
    write_errors(status, to);
}

static enum err_code ask_status(struct client *client, struct err *err)
{
    struct buf status = {0}, members = {0}, text = {0};
    enum err_code code = look(client, &status, &members, err);
    if (code == ERR_OK) {
        write_status(remote_endpoint(client->remote), buf_bytes(&status), buf_bytes(&members),
                     &text);
        wrap(client, SOCKET_STATUS, 0, buf_bytes(&status), buf_bytes(&text));
    }
    buf_release(&status);
    buf_release(&members);
    buf_release(&text);
    return code;
}

enum err_code client_ask_remote(struct client *client, const struct socket_request *request,
                                struct err *err)
{
    switch (request->kind) {
    case SOCKET_RANGE:
        return ask_keys(client, request, "/etcdserverpb.KV/Range", 5, REMOTE_REPEATED, err);
    case SOCKET_TXN:
        return ask_keys(client, request, "/etcdserverpb.KV/Txn", 6, REMOTE_ONCE, err);
    case SOCKET_COMPACT:
        remote_be_patient(client->remote);
        return ask_keys(client, request, "/etcdserverpb.KV/Compact", 0, REMOTE_ONCE, err);
    case SOCKET_STATUS:
        return ask_status(client, err);
    case SOCKET_MEMBER:
        return ask_member(client, &request->member, err);
    case SOCKET_STOP:
        break;
    }
    return err_set(err, ERR_NOT_CAPABLE, "a member is stopped on its own host alone");
}
