# rpc: gRPC and HTTP
libcluster_a_SOURCES += \
	cluster/rpc/budget.c cluster/rpc/budget.h \
	cluster/rpc/call_metrics.c cluster/rpc/call_metrics.h \
	cluster/rpc/metrics_text.c cluster/rpc/metrics_text.h \
	cluster/rpc/headers.h \
	cluster/rpc/http1_parser.c cluster/rpc/http1_parser.h \
	cluster/rpc/percent.h \
	cluster/rpc/rpc.c cluster/rpc/rpc.h \
	cluster/rpc/rpc_call.c \
	cluster/rpc/rpc_client.h \
	cluster/rpc/rpc_client_nghttp2.c \
	cluster/rpc/rpc_frame.c \
	cluster/rpc/rpc_http.c \
	cluster/rpc/rpc_http1.c \
	cluster/rpc/rpc_internal.h \
	cluster/rpc/rpc_local.c cluster/rpc/rpc_local.h \
	cluster/rpc/rpc_nghttp2.c \
	cluster/rpc/rpc_received_nghttp2.c \
	cluster/rpc/server.c cluster/rpc/server.h
