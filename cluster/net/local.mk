# net: TCP and TLS streams
libcluster_a_SOURCES += \
	cluster/net/algorithm.c cluster/net/algorithm.h \
	cluster/net/key_tls.c cluster/net/key_tls.h \
	cluster/net/keyring.c cluster/net/keyring.h \
	cluster/net/keyring.h cluster/net/lasting_key.h \
	cluster/net/lasting_key.c cluster/net/lasting_key.h \
	cluster/net/net.h \
	cluster/net/net_internal_uv.h \
	cluster/net/net_listen_uv.c \
	cluster/net/net_lookup_uv.c \
	cluster/net/net_stream_uv.c \
	cluster/net/net_tls.c cluster/net/net_tls.h \
	cluster/net/net_uv.c cluster/net/net_uv.h \
	cluster/net/tls_check.c cluster/net/tls_check.h \
	cluster/net/tls_context.c cluster/net/tls_context.h \
	cluster/net/tls_identity.c cluster/net/tls_identity.h \
	cluster/net/tls_pipe.c cluster/net/tls_pipe.h
