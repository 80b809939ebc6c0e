# client: client library
libcluster_a_SOURCES += \
	cluster/client/bounded.c cluster/client/bounded.h \
	cluster/client/channel.c cluster/client/channel.h \
	cluster/client/client.c cluster/client/client.h \
	cluster/client/client_find.c \
	cluster/client/client_remote_pb.c \
	cluster/client/kv_fields.h \
	cluster/client/login.h cluster/client/login_pb.c \
	cluster/client/patience.h \
	cluster/client/remote.c cluster/client/remote.h \
	cluster/client/remote_pb.c cluster/client/remote_pb.h
