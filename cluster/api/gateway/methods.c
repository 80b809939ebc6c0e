/* The paths of etcd's gateway: each asks for one method, with a message of JSON. */
#include "cluster/api/gateway/gateway_internal.h"

#include "proto/base/check.h"

#define KV(method) "/etcdserverpb.KV/" method
#define LEASE(method) "/etcdserverpb.Lease/" method
#define CLUSTER(method) "/etcdserverpb.Cluster/" method
#define MAINTENANCE(method) "/etcdserverpb.Maintenance/" method
#define AUTH(method) "/etcdserverpb.Auth/" method
#define ELECTION(method) "/v3electionpb.Election/" method
#define ROW(path, method, request, response)                                                       \
    {                                                                                              \
        path, method, &schema_##request, &schema_##response, false                                 \
    }
#define STREAM(path, method, request, response)                                                    \
    {                                                                                              \
        path, method, &schema_##request, &schema_##response, true                                  \
    }

static const struct gateway_method methods[] = {
    ROW("kv/range", KV("Range"), range_request, range_response),
    ROW("kv/put", KV("Put"), put_request, put_response),
    ROW("kv/deleterange", KV("DeleteRange"), delete_request, delete_response),
    ROW("kv/txn", KV("Txn"), txn_request, txn_response),
    ROW("kv/compaction", KV("Compact"), compaction_request, header_response),
    STREAM("watch", "/etcdserverpb.Watch/Watch", watch_request, watch_response),
    ROW("lease/grant", LEASE("LeaseGrant"), lease_grant_request, lease_grant_response),
    ROW("lease/revoke", LEASE("LeaseRevoke"), lease_request, header_response),
    ROW("kv/lease/revoke", LEASE("LeaseRevoke"), lease_request, header_response),
    STREAM("lease/keepalive", LEASE("LeaseKeepAlive"), lease_request, lease_keep_alive_response),
    ROW("lease/timetolive", LEASE("LeaseTimeToLive"), lease_time_request, lease_time_response),
    ROW("kv/lease/timetolive", LEASE("LeaseTimeToLive"), lease_time_request, lease_time_response),
    ROW("lease/leases", LEASE("LeaseLeases"), empty, leases_response),
    ROW("kv/lease/leases", LEASE("LeaseLeases"), empty, leases_response),
    ROW("cluster/member/add", CLUSTER("MemberAdd"), member_add_request, member_add_response),
    ROW("cluster/member/remove", CLUSTER("MemberRemove"), member_request, members_response),
    ROW("cluster/member/update", CLUSTER("MemberUpdate"), member_update_request, members_response),
    ROW("cluster/member/list", CLUSTER("MemberList"), member_list_request, members_response),
    ROW("cluster/member/promote", CLUSTER("MemberPromote"), member_request, members_response),
    ROW("maintenance/alarm", MAINTENANCE("Alarm"), alarm_request, alarm_response),
    ROW("maintenance/status", MAINTENANCE("Status"), empty, status_response),
    ROW("maintenance/defragment", MAINTENANCE("Defragment"), empty, header_response),
    ROW("maintenance/hash", MAINTENANCE("Hash"), empty, hash_response),
    ROW("maintenance/hashkv", MAINTENANCE("HashKV"), hash_request, hash_response),
    STREAM("maintenance/snapshot", MAINTENANCE("Snapshot"), empty, snapshot_response),
    ROW("maintenance/transfer-leadership", MAINTENANCE("MoveLeader"), move_leader_request,
        header_response),
    ROW("maintenance/downgrade", MAINTENANCE("Downgrade"), downgrade_request, downgrade_response),
    ROW("auth/enable", AUTH("AuthEnable"), empty, header_response),
    ROW("auth/disable", AUTH("AuthDisable"), empty, header_response),
    ROW("auth/status", AUTH("AuthStatus"), empty, auth_status_response),
    ROW("auth/authenticate", AUTH("Authenticate"), authenticate_request, authenticate_response),
    ROW("auth/user/add", AUTH("UserAdd"), user_add_request, header_response),
    ROW("auth/user/get", AUTH("UserGet"), name_request, roles_response),
    ROW("auth/user/list", AUTH("UserList"), empty, users_response),
    ROW("auth/user/delete", AUTH("UserDelete"), name_request, header_response),
    ROW("auth/user/changepw", AUTH("UserChangePassword"), user_password_request, header_response),
    ROW("auth/user/grant", AUTH("UserGrantRole"), user_grant_request, header_response),
    ROW("auth/user/revoke", AUTH("UserRevokeRole"), user_revoke_request, header_response),
    ROW("auth/role/add", AUTH("RoleAdd"), name_request, header_response),
    ROW("auth/role/get", AUTH("RoleGet"), role_request, role_get_response),
    ROW("auth/role/list", AUTH("RoleList"), empty, roles_response),
    ROW("auth/role/delete", AUTH("RoleDelete"), role_request, header_response),
    ROW("auth/role/grant", AUTH("RoleGrantPermission"), role_grant_request, header_response),
    ROW("auth/role/revoke", AUTH("RoleRevokePermission"), role_revoke_request, header_response),
    ROW("lock/lock", "/v3lockpb.Lock/Lock", lock_request, key_response),
    ROW("lock/unlock", "/v3lockpb.Lock/Unlock", key_request, header_response),
    ROW("election/campaign", ELECTION("Campaign"), campaign_request, campaign_response),
    ROW("election/proclaim", ELECTION("Proclaim"), proclaim_request, header_response),
    ROW("election/leader", ELECTION("Leader"), lock_request, leader_response),
    STREAM("election/observe", ELECTION("Observe"), lock_request, leader_response),
    ROW("election/resign", ELECTION("Resign"), resign_request, header_response),
};

const struct gateway_method *gateway_find(struct bytes path)
{
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++)
        if (bytes_equal(path, bytes_of_text(methods[i].path)))
            return &methods[i];
    return NULL;
}
