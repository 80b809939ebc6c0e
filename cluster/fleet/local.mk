# fleet: the members' side of client mounts
libcluster_a_SOURCES += cluster/fleet/feeds.c cluster/fleet/feeds.h
EXTRA_DIST += cluster/fleet/README.md
