/* Field names and types of etcd's messages, for converting messages to and from text. They are
 * listed only in schema.c; the field numbers match proto/schema. All data is static. */
#ifndef CLUSTER_GATEWAY_SCHEMA_H
#define CLUSTER_GATEWAY_SCHEMA_H

#include "proto/base/bytes.h"

enum schema_type {
    SCHEMA_BOOL,
    SCHEMA_INT64,
    SCHEMA_UINT64,
    SCHEMA_UINT32,
    SCHEMA_ENUM,
    SCHEMA_BYTES,
    SCHEMA_TEXT,
    SCHEMA_MESSAGE,
};

struct schema_field {
    uint32_t number;
    enum schema_type type;
    const char *name;             /* as in etcd's .proto: "range_end" */
    const struct schema *message; /* of MESSAGE */
    /* of ENUM: the name of each number from 0 on, NULL behind the last */
    const char *const *values;
    bool is_repeated;
    const char *choice; /* of a oneof: etcd's name of it, as Go has it; else NULL */
};

struct schema {
    const struct schema_field *fields;
    size_t count;
};

extern const struct schema schema_empty, schema_header, schema_key_value, schema_event,
    schema_range_request, schema_range_response, schema_put_request, schema_put_response,
    schema_delete_request, schema_delete_response, schema_txn_request, schema_txn_response,
    schema_compaction_request, schema_header_response, schema_watch_request, schema_watch_response,
    schema_lease_grant_request, schema_lease_grant_response, schema_lease_request,
    schema_lease_keep_alive_response, schema_lease_time_request, schema_lease_time_response,
    schema_leases_response, schema_member_add_request, schema_member_add_response,
    schema_member_request, schema_member_update_request, schema_member_list_request,
    schema_members_response, schema_alarm_request, schema_alarm_response, schema_status_response,
    schema_hash_request, schema_hash_response, schema_snapshot_response, schema_move_leader_request,
    schema_downgrade_request, schema_downgrade_response, schema_auth_status_response,
    schema_authenticate_request, schema_authenticate_response, schema_user_add_request,
    schema_name_request, schema_user_password_request, schema_user_grant_request,
    schema_user_revoke_request, schema_roles_response, schema_users_response, schema_role_request,
    schema_role_get_response, schema_role_grant_request, schema_role_revoke_request,
    schema_lock_request, schema_key_response, schema_key_request, schema_campaign_request,
    schema_campaign_response, schema_leader_response, schema_resign_request,
    schema_proclaim_request;

/* The field of that name, also in the form that JSON has ("rangeEnd"). NULL: there is none. */
const struct schema_field *schema_find(const struct schema *schema, struct bytes name);

#endif
