#include "cluster/audit/audit_request.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "cluster/audit/audit.h"
#include "proto/auth.h"

#define NUMBER_SIZE 24

static void add_command(struct buf *ret, const char *command, const char *action)
{
    audit_add_text(ret, command);
    audit_add_text(ret, action);
}

static void add_unless_empty(struct buf *ret, struct bytes word)
{
    if (word.size)
        audit_add(ret, word);
}

static void add_id(struct buf *ret, uint64_t id)
{
    char text[NUMBER_SIZE];
    (void)snprintf(text, sizeof text, "%016" PRIx64, id);
    audit_add_text(ret, text);
}

static void describe_auth(const struct auth_change *change, struct buf *ret)
{
    static const char *const commands[][2] = {
        [AUTH_ENABLE] = {"auth", "enable"},
        [AUTH_DISABLE] = {"auth", "disable"},
        [AUTH_USER_ADD] = {"user", "add"},
        [AUTH_USER_DELETE] = {"user", "delete"},
        [AUTH_USER_PASSWORD] = {"user", "passwd"},
        [AUTH_USER_GRANT] = {"user", "grant-role"},
        [AUTH_USER_REVOKE] = {"user", "revoke-role"},
        [AUTH_ROLE_ADD] = {"role", "add"},
        [AUTH_ROLE_DELETE] = {"role", "delete"},
        [AUTH_ROLE_GRANT] = {"role", "grant-permission"},
        [AUTH_ROLE_REVOKE] = {"role", "revoke-permission"},
        [AUTH_TOKEN] = {NULL}, /* a login */
    };
    static_assert(ARRAY_COUNT(commands) == AUTH_ACTION_END, "each action needs a row");
    const struct auth_permission *permission = &change->permission;
    if (!commands[change->action][0])
        return;
    add_command(ret, commands[change->action][0], commands[change->action][1]);
    add_unless_empty(ret, change->user);
    add_unless_empty(ret, change->role);
    if (permission->rights)
        audit_add_text(ret, permission->rights == AUTH_READ    ? "read"
                            : permission->rights == AUTH_WRITE ? "write"
                                                               : "readwrite");
    if (permission->key.size || permission->range_end.size)
        audit_add(ret, permission->key);
    add_unless_empty(ret, permission->range_end);
}

/* value is the new one, or the end of a deleted range. */
static void describe_setting(const char *action, struct bytes key, struct bytes value,
                             struct buf *ret)
{
    struct bytes prefix = BYTES_LITERAL(KV_CONFIG_PREFIX);
    if (!bytes_starts_with(key, prefix))
        return;
    add_command(ret, "config", action);
    audit_add(ret, bytes_skip(key, prefix.size));
    add_unless_empty(ret, value);
}

/* Covers both branches, because the description must not depend on the outcome. */
static void describe_txn(const struct kv_txn *txn, struct buf *ret)
{
    for (size_t i = 0; i < txn->success_count + txn->failure_count; i++) {
        const struct kv_op *op =
            i < txn->success_count ? &txn->success[i] : &txn->failure[i - txn->success_count];
        if (op->kind == KV_OP_PUT)
            describe_setting("set", op->put.key, op->put.value, ret);
        else if (op->kind == KV_OP_DELETE)
            describe_setting("unset", op->del.key, op->del.range_end, ret);
        else if (op->kind == KV_OP_TXN)
            describe_txn(&op->txn, ret);
    }
}

static void describe_compaction(const struct kv_compact *compact, struct buf *ret)
{
    char revision[NUMBER_SIZE];
    (void)snprintf(revision, sizeof revision, "%" PRId64, compact->revision);
    add_command(ret, "compact", revision);
    if (compact->scrub)
        audit_add_text(ret, "--scrub");
}

void audit_describe_request(const struct kv_request *request, struct buf *ret)
{
    if (request->kind == KV_AUTH) {
        describe_auth(&request->auth, ret);
    } else if (request->kind == KV_TXN && request->privileged) { /* others cannot write settings */
        describe_txn(&request->txn, ret);
    } else if (request->kind == KV_COMPACT) {
        describe_compaction(&request->compact, ret);
    } else if (request->kind == KV_ALARM) {
        add_command(ret, "alarm", request->alarm.is_raised ? "raise" : "disarm");
        audit_add_text(ret, kv_alarm_name(request->alarm.kind));
        add_id(ret, request->alarm.member_id);
    }
}

void audit_describe_ask(const struct node_ask *ask, const struct membership *membership,
                        struct buf *ret)
{
    static const char *const actions[] = {[NODE_ASK_ADD] = "add",
                                          [NODE_ASK_REMOVE] = "remove",
                                          [NODE_ASK_PROMOTE] = "promote",
                                          [NODE_ASK_UPDATE] = "update",
                                          [NODE_ASK_TRANSFER] = "transfer"};
    CHECK(ask->kind < ARRAY_COUNT(actions));
    const struct membership_member *member =
        ask->kind == NODE_ASK_ADD ? &ask->member : membership_find(membership, ask->member.id);
    add_command(ret, "member", actions[ask->kind]);
    if (member)
        audit_add_text(ret, member->name);
    else
        add_id(ret, ask->member.id);
    add_unless_empty(ret, bytes_of_text(ask->member.address));
}
