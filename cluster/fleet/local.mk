# fleet: the members' side of client mounts
libcluster_a_SOURCES += cluster/fleet/feeds.c cluster/fleet/feeds.h \
	cluster/fleet/admitted_lists.c cluster/fleet/admitted_lists.h \
	cluster/fleet/feed_read.c cluster/fleet/feed_read.h \
	cluster/fleet/range_follower.c cluster/fleet/range_follower.h
libcluster_a_SOURCES += \
	cluster/fleet/report_metrics.c cluster/fleet/report_metrics.h \
	cluster/fleet/report_table_pb.c cluster/fleet/report_table.h \
	cluster/fleet/reports.c cluster/fleet/reports.h \
	cluster/fleet/rollout_metrics.c cluster/fleet/rollout_metrics.h \
	cluster/fleet/rollout_overview.c cluster/fleet/rollout_overview.h \
	cluster/fleet/roster_view.c cluster/fleet/roster_view.h \
	cluster/fleet/standing.c cluster/fleet/standing.h
libcluster_a_SOURCES += cluster/fleet/mount_record.c cluster/fleet/mount_record.h \
	cluster/fleet/records_pb.c cluster/fleet/records.h \
	cluster/fleet/enrolment.c cluster/fleet/enrolment.h cluster/fleet/expiry.c cluster/fleet/expiry.h \
	cluster/fleet/gaps.c cluster/fleet/gaps.h \
	cluster/fleet/expiry_list.c cluster/fleet/expiry_list.h \
	cluster/fleet/invitation_use.c cluster/fleet/invitation_use.h \
	cluster/fleet/lockout.c cluster/fleet/lockout.h \
	cluster/fleet/pause_status.c cluster/fleet/pause_status.h \
	cluster/fleet/departures.c cluster/fleet/departures.h \
	cluster/fleet/ephemeral.c cluster/fleet/ephemeral.h \
	cluster/fleet/host_protocol_pb.c cluster/fleet/host_protocol.h \
	cluster/fleet/host_service.c cluster/fleet/host_service.h \
	cluster/fleet/cluster_choice.c cluster/fleet/cluster_choice.h \
	cluster/fleet/registry.c cluster/fleet/registry.h \
	cluster/fleet/fleet_txn.c cluster/fleet/fleet_txn.h \
	cluster/fleet/host_invitation.c cluster/fleet/host_invitation.h
libcluster_a_SOURCES += \
	cluster/fleet/publish_guard.c cluster/fleet/publish_guard.h \
	cluster/fleet/publish_link.c cluster/fleet/publish_link.h \
	cluster/fleet/publish_protocol_pb.c cluster/fleet/publish_protocol.h \
	cluster/fleet/publish_service.c cluster/fleet/publish_service.h
libcluster_a_SOURCES += \
	cluster/fleet/rollout/exclusions.c cluster/fleet/rollout/exclusions.h \
	cluster/fleet/rollout/guard.c cluster/fleet/rollout/guard.h \
	cluster/fleet/rollout/verdict.c cluster/fleet/rollout/verdict.h \
	cluster/fleet/rollout/waves.c cluster/fleet/rollout/waves.h \
	cluster/fleet/rollout/folder_way_back.c \
	cluster/fleet/rollout/wait_timer.c cluster/fleet/rollout/wait_timer.h \
	cluster/fleet/rollout/guard_record_pb.c cluster/fleet/rollout/guard_record.h \
	cluster/fleet/rollout/rollback.c cluster/fleet/rollout/rollback.h \
	cluster/fleet/rollout/extent.c cluster/fleet/rollout/extent.h \
	cluster/fleet/rollout/folder.c cluster/fleet/rollout/folder.h \
	cluster/fleet/rollout/folder_compare.c cluster/fleet/rollout/folder_idle.c \
	cluster/fleet/rollout/folder_internal.h cluster/fleet/rollout/folder_record.c \
	cluster/fleet/rollout/folder_request.c cluster/fleet/rollout/folder_running.c \
	cluster/fleet/rollout/folder_undo.c \
	cluster/fleet/rollout/folder_withdrawal.c cluster/fleet/rollout/health.c cluster/fleet/rollout/health.h \
	cluster/fleet/rollout/repeats.c cluster/fleet/rollout/repeats.h \
	cluster/fleet/rollout/kept_states.c cluster/fleet/rollout/kept_states.h \
	cluster/fleet/rollout/rollouts.c cluster/fleet/rollout/rollouts.h \
	cluster/fleet/rollout/roster.c cluster/fleet/rollout/roster.h \
	cluster/fleet/rollout/steps.c cluster/fleet/rollout/steps.h \
	cluster/fleet/rollout/census.c cluster/fleet/rollout/census.h \
	cluster/fleet/rollout/losses.c cluster/fleet/rollout/losses.h \
	cluster/fleet/rollout/outages.c cluster/fleet/rollout/outages.h \
	cluster/fleet/rollout/task.c cluster/fleet/rollout/task.h
EXTRA_DIST += cluster/fleet/README.md cluster/fleet/rollout/README.md
