/* The paths of etcd's JSON gateway, each with its gRPC method and the types of its request and
 * response. Messages with the same fields share a type, so a row may name that of another method.
 * api__response has only the header. */
#include "cluster/api/gateway/gateway_internal.h"

#include "proto/base/check.h"
#include "proto/schema/api.pb-c.h"

#define KV(method) "/etcdserverpb.KV/" method
#define LEASE(method) "/etcdserverpb.Lease/" method
#define CLUSTER(method) "/etcdserverpb.Cluster/" method
#define MAINTENANCE(method) "/etcdserverpb.Maintenance/" method
#define AUTH(method) "/etcdserverpb.Auth/" method
#define ELECTION(method) "/v3electionpb.Election/" method
#define ROW(path, method, request, response)                                                       \
    {                                                                                              \
        path, method, &request##__descriptor, &response##__descriptor, false                       \
    }
#define STREAM(path, method, request, response)                                                    \
    {                                                                                              \
        path, method, &request##__descriptor, &response##__descriptor, true                        \
    }

static const struct gateway_method methods[] = {
    ROW("kv/range", KV("Range"), kv__range_request, kv__range_response),
    ROW("kv/put", KV("Put"), kv__put_request, kv__put_response),
    ROW("kv/deleterange", KV("DeleteRange"), kv__delete_range_request, kv__delete_range_response),
    ROW("kv/txn", KV("Txn"), kv__txn_request, kv__txn_response),
    ROW("kv/compaction", KV("Compact"), kv__compaction_request, api__response),
    STREAM("watch", "/etcdserverpb.Watch/Watch", kv__watch_request, kv__watch_response),
    ROW("lease/grant", LEASE("LeaseGrant"), kv__lease_grant_request, kv__lease_grant_response),
    ROW("lease/revoke", LEASE("LeaseRevoke"), kv__lease_revoke_request, api__response),
    ROW("kv/lease/revoke", LEASE("LeaseRevoke"), kv__lease_revoke_request, api__response),
    STREAM("lease/keepalive", LEASE("LeaseKeepAlive"), kv__lease_revoke_request,
           kv__lease_keep_alive_response),
    ROW("lease/timetolive", LEASE("LeaseTimeToLive"), kv__lease_time_to_live_request,
        kv__lease_time_to_live_response),
    ROW("kv/lease/timetolive", LEASE("LeaseTimeToLive"), kv__lease_time_to_live_request,
        kv__lease_time_to_live_response),
    ROW("lease/leases", LEASE("LeaseLeases"), api__empty, kv__lease_leases_response),
    ROW("kv/lease/leases", LEASE("LeaseLeases"), api__empty, kv__lease_leases_response),
    ROW("cluster/member/add", CLUSTER("MemberAdd"), api__member_add_request,
        api__member_add_response),
    ROW("cluster/member/remove", CLUSTER("MemberRemove"), api__member_remove_request,
        api__member_list_response),
    ROW("cluster/member/update", CLUSTER("MemberUpdate"), api__member_update_request,
        api__member_list_response),
    ROW("cluster/member/list", CLUSTER("MemberList"), api__member_list_request,
        api__member_list_response),
    ROW("cluster/member/promote", CLUSTER("MemberPromote"), api__member_remove_request,
        api__member_list_response),
    ROW("maintenance/alarm", MAINTENANCE("Alarm"), api__alarm_request, api__alarm_response),
    ROW("maintenance/status", MAINTENANCE("Status"), api__empty, api__status_response),
    ROW("maintenance/defragment", MAINTENANCE("Defragment"), api__empty, api__response),
    ROW("maintenance/hash", MAINTENANCE("Hash"), api__empty, api__hash_kvresponse),
    ROW("maintenance/hashkv", MAINTENANCE("HashKV"), api__hash_kvrequest, api__hash_kvresponse),
    STREAM("maintenance/snapshot", MAINTENANCE("Snapshot"), api__empty, api__snapshot_response),
    ROW("maintenance/transfer-leadership", MAINTENANCE("MoveLeader"), api__move_leader_request,
        api__response),
    ROW("maintenance/downgrade", MAINTENANCE("Downgrade"), api__downgrade_request,
        api__downgrade_response),
    ROW("auth/enable", AUTH("AuthEnable"), api__empty, api__response),
    ROW("auth/disable", AUTH("AuthDisable"), api__empty, api__response),
    ROW("auth/status", AUTH("AuthStatus"), api__empty, api__auth_status_response),
    ROW("auth/authenticate", AUTH("Authenticate"), api__authenticate_request,
        api__authenticate_response),
    ROW("auth/user/add", AUTH("UserAdd"), api__auth_user_add_request, api__response),
    ROW("auth/user/get", AUTH("UserGet"), api__auth_name_request, api__auth_user_get_response),
    ROW("auth/user/list", AUTH("UserList"), api__empty, api__auth_user_list_response),
    ROW("auth/user/delete", AUTH("UserDelete"), api__auth_name_request, api__response),
    ROW("auth/user/changepw", AUTH("UserChangePassword"), api__auth_user_change_password_request,
        api__response),
    ROW("auth/user/grant", AUTH("UserGrantRole"), api__auth_user_grant_role_request, api__response),
    ROW("auth/user/revoke", AUTH("UserRevokeRole"), api__auth_user_revoke_role_request,
        api__response),
    ROW("auth/role/add", AUTH("RoleAdd"), api__auth_name_request, api__response),
    ROW("auth/role/get", AUTH("RoleGet"), api__auth_role_request, api__auth_role_get_response),
    ROW("auth/role/list", AUTH("RoleList"), api__empty, api__auth_user_get_response),
    ROW("auth/role/delete", AUTH("RoleDelete"), api__auth_role_request, api__response),
    ROW("auth/role/grant", AUTH("RoleGrantPermission"), api__auth_role_grant_permission_request,
        api__response),
    ROW("auth/role/revoke", AUTH("RoleRevokePermission"), api__auth_role_revoke_permission_request,
        api__response),
    ROW("lock/lock", "/v3lockpb.Lock/Lock", api__lock_request, api__lock_response),
    ROW("lock/unlock", "/v3lockpb.Lock/Unlock", api__unlock_request, api__response),
    ROW("election/campaign", ELECTION("Campaign"), api__campaign_request, api__campaign_response),
    ROW("election/proclaim", ELECTION("Proclaim"), api__proclaim_request, api__response),
    ROW("election/leader", ELECTION("Leader"), api__lock_request, api__leader_response),
    STREAM("election/observe", ELECTION("Observe"), api__lock_request, api__leader_response),
    ROW("election/resign", ELECTION("Resign"), api__resign_request, api__response),
};

const struct gateway_method *gateway_find(struct bytes path)
{
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++)
        if (bytes_equal(path, bytes_of_text(methods[i].path)))
            return &methods[i];
    return NULL;
}
