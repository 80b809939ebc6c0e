# api/gateway: JSON gateway
libcluster_a_SOURCES += \
	cluster/api/gateway/gateway.c cluster/api/gateway/gateway.h \
	cluster/api/gateway/gateway_internal.h \
	cluster/api/gateway/json.h \
	cluster/api/gateway/json_read_jansson.c \
	cluster/api/gateway/json_write.c \
	cluster/api/gateway/methods_pb.c \
	cluster/api/gateway/schema_pb.c cluster/api/gateway/schema.h
