# fleet: the members' side of client mounts
libcluster_a_SOURCES += cluster/fleet/feeds.c cluster/fleet/feeds.h
libcluster_a_SOURCES += \
	cluster/fleet/report_metrics.c cluster/fleet/report_metrics.h \
	cluster/fleet/report_table_pb.c cluster/fleet/report_table.h \
	cluster/fleet/reports.c cluster/fleet/reports.h \
	cluster/fleet/standing.c cluster/fleet/standing.h
libcluster_a_SOURCES += cluster/fleet/mount_record.c cluster/fleet/mount_record.h \
	cluster/fleet/records_pb.c cluster/fleet/records.h \
	cluster/fleet/enrolment.c cluster/fleet/enrolment.h cluster/fleet/expiry.c cluster/fleet/expiry.h \
	cluster/fleet/host_protocol_pb.c cluster/fleet/host_protocol.h \
	cluster/fleet/host_service.c cluster/fleet/host_service.h \
	cluster/fleet/registry.c cluster/fleet/registry.h \
	cluster/fleet/fleet_txn.c cluster/fleet/fleet_txn.h \
	cluster/fleet/host_invitation.c cluster/fleet/host_invitation.h
EXTRA_DIST += cluster/fleet/README.md
