# client: client library
libcluster_a_SOURCES += \
	cluster/client/bounded.c cluster/client/bounded.h \
	cluster/client/channel.c cluster/client/channel.h \
	cluster/client/client.c cluster/client/client.h \
	cluster/client/client_find.c \
	cluster/client/client_remote.c \
	cluster/client/patience.h \
	cluster/client/remote.c cluster/client/remote.h
