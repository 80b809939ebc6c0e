/* Compares the gateway's schema with the descriptors that are generated from proto/schema. */
#include "cluster/api/gateway/schema.h"
#include "proto/schema/api.pb-c.h"
#include "proto/schema/kv.pb-c.h"
#include "tests/test.h"

#define DEPTH_MAX 5 /* transactions are recursive */

static bool has_type(const struct schema_field *field, ProtobufCType type)
{
    static const ProtobufCType types[] = {
        [SCHEMA_BOOL] = PROTOBUF_C_TYPE_BOOL,     [SCHEMA_INT64] = PROTOBUF_C_TYPE_INT64,
        [SCHEMA_UINT64] = PROTOBUF_C_TYPE_UINT64, [SCHEMA_UINT32] = PROTOBUF_C_TYPE_UINT32,
        [SCHEMA_ENUM] = PROTOBUF_C_TYPE_ENUM,     [SCHEMA_BYTES] = PROTOBUF_C_TYPE_BYTES,
        [SCHEMA_TEXT] = PROTOBUF_C_TYPE_STRING,   [SCHEMA_MESSAGE] = PROTOBUF_C_TYPE_MESSAGE};
    /* api.proto declares names as bytes, because they may contain NUL, and some enums as numbers.
     */
    return type == types[field->type] ||
           (field->type == SCHEMA_ENUM && type == PROTOBUF_C_TYPE_UINT32) ||
           (field->type == SCHEMA_TEXT && type == PROTOBUF_C_TYPE_BYTES);
}

static void compare_enum(const char *const *values, const ProtobufCEnumDescriptor *descriptor)
{
    for (int i = 0; values[i]; i++) {
        const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(descriptor, i);
        assert_non_null(value);
        assert_string_equal(values[i], value->name);
    }
}

/* has_names is false where api.proto uses one message for several of etcd's. */
static void compare(const struct schema *schema, const ProtobufCMessageDescriptor *descriptor,
                    bool has_names, int depth)
{
    if (strcmp(descriptor->package_name, "api") == 0 && schema->count != descriptor->n_fields)
        fail_msg("%s has %u fields", descriptor->name, descriptor->n_fields);
    for (size_t i = 0; i < schema->count; i++) {
        const struct schema_field *field = &schema->fields[i];
        const ProtobufCFieldDescriptor *other =
            protobuf_c_message_descriptor_get_field(descriptor, field->number);
        if (!other || !has_type(field, other->type) ||
            field->is_repeated != (other->label == PROTOBUF_C_LABEL_REPEATED) ||
            (has_names && strcmp(field->name, other->name) != 0))
            fail_msg("%s.%s differs", descriptor->name, field->name);
        else if (other->type == PROTOBUF_C_TYPE_ENUM)
            compare_enum(field->values, other->descriptor);
        else if (field->type == SCHEMA_MESSAGE && depth < DEPTH_MAX)
            compare(field->message, other->descriptor, true, depth + 1);
    }
}

static void test_keys_watches_and_leases(void **state)
{
    (void)state;
    compare(&schema_range_request, &kv__range_request__descriptor, true, 0);
    compare(&schema_range_response, &kv__range_response__descriptor, true, 0);
    compare(&schema_put_request, &kv__put_request__descriptor, true, 0);
    compare(&schema_put_response, &kv__put_response__descriptor, true, 0);
    compare(&schema_delete_request, &kv__delete_range_request__descriptor, true, 0);
    compare(&schema_delete_response, &kv__delete_range_response__descriptor, true, 0);
    compare(&schema_txn_request, &kv__txn_request__descriptor, true, 0);
    compare(&schema_txn_response, &kv__txn_response__descriptor, true, 0);
    compare(&schema_compaction_request, &kv__compaction_request__descriptor, true, 0);
    compare(&schema_watch_request, &kv__watch_request__descriptor, true, 0);
    compare(&schema_watch_response, &kv__watch_response__descriptor, true, 0);
    compare(&schema_lease_grant_request, &kv__lease_grant_request__descriptor, true, 0);
    compare(&schema_lease_grant_response, &kv__lease_grant_response__descriptor, true, 0);
    compare(&schema_lease_request, &kv__lease_revoke_request__descriptor, true, 0);
    compare(&schema_lease_keep_alive_response, &kv__lease_keep_alive_response__descriptor, true, 0);
    compare(&schema_lease_time_request, &kv__lease_time_to_live_request__descriptor, true, 0);
    compare(&schema_lease_time_response, &kv__lease_time_to_live_response__descriptor, true, 0);
    compare(&schema_leases_response, &kv__lease_leases_response__descriptor, true, 0);
}

static void test_other_services(void **state)
{
    (void)state;
    compare(&schema_header_response, &api__response__descriptor, true, 0);
    compare(&schema_member_add_request, &api__member_add_request__descriptor, true, 0);
    compare(&schema_member_add_response, &api__member_add_response__descriptor, true, 0);
    compare(&schema_member_request, &api__member_remove_request__descriptor, true, 0);
    compare(&schema_member_update_request, &api__member_update_request__descriptor, true, 0);
    compare(&schema_member_list_request, &api__member_list_request__descriptor, true, 0);
    compare(&schema_members_response, &api__member_list_response__descriptor, true, 0);
    compare(&schema_alarm_request, &api__alarm_request__descriptor, true, 0);
    compare(&schema_alarm_response, &api__alarm_response__descriptor, true, 0);
    compare(&schema_status_response, &api__status_response__descriptor, true, 0);
    compare(&schema_hash_request, &api__hash_kvrequest__descriptor, true, 0);
    compare(&schema_hash_response, &api__hash_kvresponse__descriptor, true, 0);
    compare(&schema_snapshot_response, &api__snapshot_response__descriptor, true, 0);
    compare(&schema_move_leader_request, &api__move_leader_request__descriptor, true, 0);
    compare(&schema_downgrade_request, &api__downgrade_request__descriptor, true, 0);
    compare(&schema_downgrade_response, &api__downgrade_response__descriptor, true, 0);
    compare(&schema_auth_status_response, &api__auth_status_response__descriptor, true, 0);
    compare(&schema_authenticate_request, &api__authenticate_request__descriptor, true, 0);
    compare(&schema_authenticate_response, &api__authenticate_response__descriptor, true, 0);
    compare(&schema_user_add_request, &api__auth_user_add_request__descriptor, true, 0);
    compare(&schema_name_request, &api__auth_name_request__descriptor, true, 0);
    compare(&schema_user_password_request, &api__auth_user_change_password_request__descriptor,
            true, 0);
    compare(&schema_user_grant_request, &api__auth_user_grant_role_request__descriptor, true, 0);
    compare(&schema_roles_response, &api__auth_user_get_response__descriptor, true, 0);
    compare(&schema_role_get_response, &api__auth_role_get_response__descriptor, true, 0);
    compare(&schema_role_grant_request, &api__auth_role_grant_permission_request__descriptor, true,
            0);
    compare(&schema_role_revoke_request, &api__auth_role_revoke_permission_request__descriptor,
            true, 0);
    compare(&schema_lock_request, &api__lock_request__descriptor, true, 0);
    compare(&schema_key_response, &api__lock_response__descriptor, true, 0);
    compare(&schema_key_request, &api__unlock_request__descriptor, true, 0);
    compare(&schema_campaign_request, &api__campaign_request__descriptor, true, 0);
    compare(&schema_campaign_response, &api__campaign_response__descriptor, true, 0);
    compare(&schema_leader_response, &api__leader_response__descriptor, true, 0);
    compare(&schema_resign_request, &api__resign_request__descriptor, true, 0);
    compare(&schema_proclaim_request, &api__proclaim_request__descriptor, true, 0);
    compare(&schema_user_revoke_request, &api__auth_user_grant_role_request__descriptor, false, 0);
    compare(&schema_users_response, &api__auth_user_get_response__descriptor, false, 0);
    compare(&schema_role_request, &api__auth_name_request__descriptor, false, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_keys_watches_and_leases),
        cmocka_unit_test(test_other_services),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
