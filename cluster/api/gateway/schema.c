#include "cluster/api/gateway/schema.h"

#include <ctype.h>

#include "proto/base/check.h"

#define F(number, type, name)                                                                      \
    {                                                                                              \
        number, SCHEMA_##type, name, NULL, NULL, false, NULL                                       \
    }
#define MANY(number, type, name)                                                                   \
    {                                                                                              \
        number, SCHEMA_##type, name, NULL, NULL, true, NULL                                        \
    }
#define ENUM(number, name, values)                                                                 \
    {                                                                                              \
        number, SCHEMA_ENUM, name, NULL, values, false, NULL                                       \
    }
#define ENUMS(number, name, values)                                                                \
    {                                                                                              \
        number, SCHEMA_ENUM, name, NULL, values, true, NULL                                        \
    }
#define ONE(number, name, message)                                                                 \
    {                                                                                              \
        number, SCHEMA_MESSAGE, name, &schema_##message, NULL, false, NULL                         \
    }
#define LIST(number, name, message)                                                                \
    {                                                                                              \
        number, SCHEMA_MESSAGE, name, &schema_##message, NULL, true, NULL                          \
    }
#define CHOICE(number, name, message, choice)                                                      \
    {                                                                                              \
        number, SCHEMA_MESSAGE, name, &schema_##message, NULL, false, choice                       \
    }
#define HEADER ONE(1, "header", header)

#define MESSAGE(name, ...)                                                                         \
    static const struct schema_field name##_fields[] = {__VA_ARGS__};                              \
    const struct schema schema_##name = {name##_fields, ARRAY_COUNT(name##_fields)}
#define INNER(name, ...)                                                                           \
    static const struct schema_field name##_fields[] = {__VA_ARGS__};                              \
    static const struct schema schema_##name = {name##_fields, ARRAY_COUNT(name##_fields)}

const struct schema schema_empty = {NULL, 0};

/* ---- keys ---- */

static const char *const sort_orders[] = {"NONE", "ASCEND", "DESCEND", NULL};
static const char *const sort_targets[] = {"KEY", "VERSION", "CREATE", "MOD", "VALUE", NULL};
static const char *const compare_results[] = {"EQUAL", "GREATER", "LESS", "NOT_EQUAL", NULL};
static const char *const compare_targets[] = {"VERSION", "CREATE", "MOD", "VALUE", "LEASE", NULL};
static const char *const event_types[] = {"PUT", "DELETE", NULL};
static const char *const filter_types[] = {"NOPUT", "NODELETE", NULL};

MESSAGE(header, F(1, UINT64, "cluster_id"), F(2, UINT64, "member_id"), F(3, INT64, "revision"),
        F(4, UINT64, "raft_term"));
MESSAGE(header_response, HEADER);
MESSAGE(key_value, F(1, BYTES, "key"), F(2, INT64, "create_revision"), F(3, INT64, "mod_revision"),
        F(4, INT64, "version"), F(5, BYTES, "value"), F(6, INT64, "lease"));
MESSAGE(event, ENUM(1, "type", event_types), ONE(2, "kv", key_value), ONE(3, "prev_kv", key_value));
MESSAGE(range_request, F(1, BYTES, "key"), F(2, BYTES, "range_end"), F(3, INT64, "limit"),
        F(4, INT64, "revision"), ENUM(5, "sort_order", sort_orders),
        ENUM(6, "sort_target", sort_targets), F(7, BOOL, "serializable"), F(8, BOOL, "keys_only"),
        F(9, BOOL, "count_only"), F(10, INT64, "min_mod_revision"),
        F(11, INT64, "max_mod_revision"), F(12, INT64, "min_create_revision"),
        F(13, INT64, "max_create_revision"));
MESSAGE(range_response, HEADER, LIST(2, "kvs", key_value), F(3, BOOL, "more"),
        F(4, INT64, "count"));
MESSAGE(put_request, F(1, BYTES, "key"), F(2, BYTES, "value"), F(3, INT64, "lease"),
        F(4, BOOL, "prev_kv"), F(5, BOOL, "ignore_value"), F(6, BOOL, "ignore_lease"));
MESSAGE(put_response, HEADER, ONE(2, "prev_kv", key_value));
MESSAGE(delete_request, F(1, BYTES, "key"), F(2, BYTES, "range_end"), F(3, BOOL, "prev_kv"));
MESSAGE(delete_response, HEADER, F(2, INT64, "deleted"), LIST(3, "prev_kvs", key_value));
INNER(compare, ENUM(1, "result", compare_results), ENUM(2, "target", compare_targets),
      F(3, BYTES, "key"), F(4, INT64, "version"), F(5, INT64, "create_revision"),
      F(6, INT64, "mod_revision"), F(7, BYTES, "value"), F(8, INT64, "lease"),
      F(64, BYTES, "range_end"));
INNER(request_op, CHOICE(1, "request_range", range_request, "Request"),
      CHOICE(2, "request_put", put_request, "Request"),
      CHOICE(3, "request_delete_range", delete_request, "Request"),
      CHOICE(4, "request_txn", txn_request, "Request"));
INNER(response_op, CHOICE(1, "response_range", range_response, "Response"),
      CHOICE(2, "response_put", put_response, "Response"),
      CHOICE(3, "response_delete_range", delete_response, "Response"),
      CHOICE(4, "response_txn", txn_response, "Response"));
MESSAGE(txn_request, LIST(1, "compare", compare), LIST(2, "success", request_op),
        LIST(3, "failure", request_op));
MESSAGE(txn_response, HEADER, F(2, BOOL, "succeeded"), LIST(3, "responses", response_op));
MESSAGE(compaction_request, F(1, INT64, "revision"), F(2, BOOL, "physical"));

/* ---- watches and leases ---- */

INNER(watch_create, F(1, BYTES, "key"), F(2, BYTES, "range_end"), F(3, INT64, "start_revision"),
      F(4, BOOL, "progress_notify"), ENUMS(5, "filters", filter_types), F(6, BOOL, "prev_kv"),
      F(7, INT64, "watch_id"), F(8, BOOL, "fragment"));
INNER(watch_cancel, F(1, INT64, "watch_id"));
MESSAGE(watch_request, CHOICE(1, "create_request", watch_create, "RequestUnion"),
        CHOICE(2, "cancel_request", watch_cancel, "RequestUnion"),
        CHOICE(3, "progress_request", empty, "RequestUnion"));
MESSAGE(watch_response, HEADER, F(2, INT64, "watch_id"), F(3, BOOL, "created"),
        F(4, BOOL, "canceled"), F(5, INT64, "compact_revision"), F(6, TEXT, "cancel_reason"),
        F(7, BOOL, "fragment"), LIST(11, "events", event));

MESSAGE(lease_grant_request, F(1, INT64, "TTL"), F(2, INT64, "ID"));
MESSAGE(lease_grant_response, HEADER, F(2, INT64, "ID"), F(3, INT64, "TTL"), F(4, TEXT, "error"));
MESSAGE(lease_request, F(1, INT64, "ID"));
MESSAGE(lease_keep_alive_response, HEADER, F(2, INT64, "ID"), F(3, INT64, "TTL"));
MESSAGE(lease_time_request, F(1, INT64, "ID"), F(2, BOOL, "keys"));
MESSAGE(lease_time_response, HEADER, F(2, INT64, "ID"), F(3, INT64, "TTL"),
        F(4, INT64, "grantedTTL"), MANY(5, BYTES, "keys"));
MESSAGE(leases_response, HEADER, LIST(2, "leases", lease_request));

/* ---- members ---- */

INNER(member, F(1, UINT64, "ID"), F(2, TEXT, "name"), MANY(3, TEXT, "peerURLs"),
      MANY(4, TEXT, "clientURLs"), F(5, BOOL, "isLearner"));
MESSAGE(member_add_request, MANY(1, TEXT, "peerURLs"), F(2, BOOL, "isLearner"));
MESSAGE(member_add_response, HEADER, ONE(2, "member", member), LIST(3, "members", member));
MESSAGE(member_request, F(1, UINT64, "ID"));
MESSAGE(member_update_request, F(1, UINT64, "ID"), MANY(2, TEXT, "peerURLs"));
MESSAGE(member_list_request, F(1, BOOL, "linearizable"));
MESSAGE(members_response, HEADER, LIST(2, "members", member));

/* ---- maintenance ---- */

static const char *const alarm_actions[] = {"GET", "ACTIVATE", "DEACTIVATE", NULL};
static const char *const alarm_types[] = {"NONE", "NOSPACE", "CORRUPT", NULL};
static const char *const downgrade_actions[] = {"VALIDATE", "ENABLE", "CANCEL", NULL};

MESSAGE(alarm_request, ENUM(1, "action", alarm_actions), F(2, UINT64, "memberID"),
        ENUM(3, "alarm", alarm_types));
INNER(alarm_member, F(1, UINT64, "memberID"), ENUM(2, "alarm", alarm_types));
MESSAGE(alarm_response, HEADER, LIST(2, "alarms", alarm_member));
INNER(downgrade_info, F(1, BOOL, "enabled"), F(2, TEXT, "targetVersion"));
MESSAGE(status_response, HEADER, F(2, TEXT, "version"), F(3, INT64, "dbSize"),
        F(4, UINT64, "leader"), F(5, UINT64, "raftIndex"), F(6, UINT64, "raftTerm"),
        F(7, UINT64, "raftAppliedIndex"), MANY(8, TEXT, "errors"), F(9, INT64, "dbSizeInUse"),
        F(10, BOOL, "isLearner"), F(11, TEXT, "storageVersion"), F(12, INT64, "dbSizeQuota"),
        ONE(13, "downgradeInfo", downgrade_info));
MESSAGE(hash_request, F(1, INT64, "revision"));
MESSAGE(hash_response, HEADER, F(2, UINT32, "hash"), F(3, INT64, "compact_revision"),
        F(4, INT64, "hash_revision"));
MESSAGE(snapshot_response, HEADER, F(2, UINT64, "remaining_bytes"), F(3, BYTES, "blob"),
        F(4, TEXT, "version"));
MESSAGE(move_leader_request, F(1, UINT64, "targetID"));
MESSAGE(downgrade_request, ENUM(1, "action", downgrade_actions), F(2, TEXT, "version"));
MESSAGE(downgrade_response, HEADER, F(2, TEXT, "version"));

/* ---- users and roles ---- */

static const char *const permission_types[] = {"READ", "WRITE", "READWRITE", NULL};

MESSAGE(auth_status_response, HEADER, F(2, BOOL, "enabled"), F(3, UINT64, "authRevision"));
MESSAGE(authenticate_request, F(1, TEXT, "name"), F(2, TEXT, "password"));
MESSAGE(authenticate_response, HEADER, F(2, TEXT, "token"));
INNER(user_add_options, F(1, BOOL, "no_password"));
MESSAGE(user_add_request, F(1, TEXT, "name"), F(2, TEXT, "password"),
        ONE(3, "options", user_add_options), F(4, TEXT, "hashedPassword"));
MESSAGE(name_request, F(1, TEXT, "name"));
MESSAGE(user_password_request, F(1, TEXT, "name"), F(2, TEXT, "password"),
        F(3, TEXT, "hashedPassword"));
MESSAGE(user_grant_request, F(1, TEXT, "user"), F(2, TEXT, "role"));
MESSAGE(user_revoke_request, F(1, TEXT, "name"), F(2, TEXT, "role"));
MESSAGE(roles_response, HEADER, MANY(2, TEXT, "roles"));
MESSAGE(users_response, HEADER, MANY(2, TEXT, "users"));
MESSAGE(role_request, F(1, TEXT, "role"));
INNER(permission, ENUM(1, "permType", permission_types), F(2, BYTES, "key"),
      F(3, BYTES, "range_end"));
MESSAGE(role_get_response, HEADER, LIST(2, "perm", permission));
MESSAGE(role_grant_request, F(1, TEXT, "name"), ONE(2, "perm", permission));
MESSAGE(role_revoke_request, F(1, TEXT, "role"), F(2, BYTES, "key"), F(3, BYTES, "range_end"));

/* ---- locks and elections ---- */

INNER(leader_key, F(1, BYTES, "name"), F(2, BYTES, "key"), F(3, INT64, "rev"),
      F(4, INT64, "lease"));
MESSAGE(lock_request, F(1, BYTES, "name"), F(2, INT64, "lease"));
MESSAGE(key_response, HEADER, F(2, BYTES, "key"));
MESSAGE(key_request, F(1, BYTES, "key"));
MESSAGE(campaign_request, F(1, BYTES, "name"), F(2, INT64, "lease"), F(3, BYTES, "value"));
MESSAGE(campaign_response, HEADER, ONE(2, "leader", leader_key));
MESSAGE(leader_response, HEADER, ONE(2, "kv", key_value));
MESSAGE(resign_request, ONE(1, "leader", leader_key));
MESSAGE(proclaim_request, ONE(1, "leader", leader_key), F(2, BYTES, "value"));

/* ---- names ---- */

/* Compares with a name of the .proto as it stands, or without its '_' and with a capital behind
 * each. */
static bool is_name(const char *proto, struct bytes name)
{
    bool is_plain = bytes_equal(bytes_of_text(proto), name);
    size_t at = 0;
    for (; *proto && !is_plain; proto++) {
        bool is_capital = proto[0] == '_' && proto[1];
        proto += is_capital;
        if (at == name.size ||
            name.data[at++] != (is_capital ? toupper((unsigned char)*proto) : *proto))
            return false;
    }
    return is_plain || at == name.size;
}

const struct schema_field *schema_find(const struct schema *schema, struct bytes name)
{
    for (size_t i = 0; i < schema->count; i++)
        if (is_name(schema->fields[i].name, name))
            return &schema->fields[i];
    return NULL;
}
