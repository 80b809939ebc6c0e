# mirror: the local copy of a client mount, and its feeders
libcluster_a_SOURCES += \
	cluster/mirror/feeder.h cluster/mirror/intake.c cluster/mirror/mirror.c cluster/mirror/mirror.h \
	cluster/mirror/mirror_internal.h cluster/mirror/serving.c cluster/mirror/gate.c cluster/mirror/gate.h \
	cluster/mirror/self_test.c cluster/mirror/self_test.h cluster/mirror/trial.c \
	cluster/mirror/grpc_link.h cluster/mirror/grpc_link_uv.c
libcluster_a_SOURCES += \
	cluster/mirror/etcd_feeder.c cluster/mirror/etcd_feeder.h \
	cluster/mirror/etcd_link.h cluster/mirror/etcd_link.c \
	cluster/mirror/etcd_messages.h cluster/mirror/etcd_messages_pb.c
libcluster_a_SOURCES += cluster/mirror/member_feeder.c cluster/mirror/member_feeder.h \
	cluster/mirror/member_link.h cluster/mirror/member_link.c \
	cluster/mirror/host_identity.c cluster/mirror/host_identity.h
EXTRA_DIST += cluster/mirror/README.md
