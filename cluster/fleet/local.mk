# fleet: the members' side of client mounts
libcluster_a_SOURCES += cluster/fleet/feeds.c cluster/fleet/feeds.h
libcluster_a_SOURCES += \
	cluster/fleet/report_metrics.c cluster/fleet/report_metrics.h \
	cluster/fleet/report_table.c cluster/fleet/report_table.h \
	cluster/fleet/reports.c cluster/fleet/reports.h \
	cluster/fleet/standing.c cluster/fleet/standing.h
EXTRA_DIST += cluster/fleet/README.md
