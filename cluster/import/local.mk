# import: a new cluster from a running etcd
libcluster_a_SOURCES += \
	cluster/import/source.h cluster/import/source_pb.c cluster/import/source_pb.h \
	cluster/import/accounts.h cluster/import/accounts_pb.c \
	cluster/import/feed.h cluster/import/feed_pb.c \
	cluster/import/pager.c cluster/import/pager.h \
	cluster/import/import.c cluster/import/import.h \
	cluster/command/cmd_import.c
EXTRA_DIST += cluster/import/README.md
