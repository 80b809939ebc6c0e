# api: etcd's services
libcluster_a_SOURCES += \
	cluster/api/api.h \
	cluster/api/membership_call.c cluster/api/membership_call.h \
	cluster/api/request_info.c cluster/api/request_info.h \
	cluster/api/audit_call.c cluster/api/audit_call.h \
	cluster/api/auth_pb.c \
	cluster/api/cluster_pb.c \
	cluster/api/lock_contender.c cluster/api/lock_contender.h \
	cluster/api/election_pb.c \
	cluster/api/event_cache.c cluster/api/event_cache.h \
	cluster/api/router.c \
	cluster/api/guard.c cluster/api/guard.h \
	cluster/api/hash_pb.c \
	cluster/api/health_pb.c \
	cluster/api/http.c cluster/api/http.h \
	cluster/api/kv.c \
	cluster/api/lease_pb.c \
	cluster/api/lock_pb.c \
	cluster/api/maintenance_pb.c \
	cluster/api/metrics.c \
	cluster/api/range_cache.c cluster/api/range_cache.h \
	cluster/api/range_stream.c cluster/api/range_stream.h \
	cluster/api/reply.c cluster/api/reply.h \
	cluster/api/response.c cluster/api/response.h \
	cluster/api/services.h \
	cluster/api/snapshot_pb.c \
	cluster/api/unary.c cluster/api/unary.h \
	cluster/api/watch.c \
	cluster/api/watch_quota.c cluster/api/watch_quota.h

# api/auth: passwords and tokens
libcluster_a_SOURCES += \
	cluster/api/auth/access.c cluster/api/auth/access.h \
	cluster/api/auth/claims_jansson.c cluster/api/auth/claims.h \
	cluster/api/auth/jwt.c cluster/api/auth/jwt.h \
	cluster/api/auth/password.c cluster/api/auth/password.h \
	cluster/api/auth/tokens.c cluster/api/auth/tokens.h

# api/gateway: JSON gateway
libcluster_a_SOURCES += \
	cluster/api/gateway/gateway.c cluster/api/gateway/gateway.h \
	cluster/api/gateway/gateway_internal.h \
	cluster/api/gateway/json.h \
	cluster/api/gateway/json_read_jansson.c \
	cluster/api/gateway/json_write.c \
	cluster/api/gateway/methods_pb.c \
	cluster/api/gateway/schema_pb.c cluster/api/gateway/schema.h
