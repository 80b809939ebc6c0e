# mirror: the local copy of a client mount, and its feeders
libcluster_a_SOURCES += \
	cluster/mirror/feeder.h cluster/mirror/intake.c cluster/mirror/mirror.c cluster/mirror/mirror.h \
	cluster/mirror/mirror_internal.h cluster/mirror/serving.c
libcluster_a_SOURCES += cluster/mirror/etcd_feeder.h
EXTRA_DIST += cluster/mirror/README.md
