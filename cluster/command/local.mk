# command: command line
libcluster_a_SOURCES += \
	cluster/command/audit_command.c cluster/command/audit_command.h \
	cluster/command/cmd.c cluster/command/cmd.h \
	cluster/command/completion.c cluster/command/completion.h \
	cluster/command/options.c cluster/command/options.h \
	cluster/command/admin/cmd_alarm_pb.c \
	cluster/command/admin/cmd_auth_pb.c \
	cluster/command/admin/cmd_config.c cluster/command/admin/cmd_config.h \
	cluster/command/admin/cmd_health.c \
	cluster/command/admin/cmd_member.c \
	cluster/command/admin/cmd_role_pb.c \
	cluster/command/admin/cmd_verify.c \
	cluster/command/admin/cmd_wal.c \
	cluster/command/admin/health_check.c cluster/command/admin/health_check.h \
	cluster/command/admin/report_jansson.c cluster/command/admin/report.h \
	cluster/command/arguments/ambiguity.c cluster/command/arguments/ambiguity.h \
	cluster/command/arguments/flags.c cluster/command/arguments/flags.h \
	cluster/command/arguments/location.c cluster/command/arguments/location.h \
	cluster/command/arguments/mount_path.c cluster/command/arguments/mount_path.h \
	cluster/command/arguments/publisher_join.c cluster/command/arguments/publisher_join.h \
	cluster/command/arguments/revision_argument.c cluster/command/arguments/revision_argument.h \
	cluster/command/arguments/wrong_clock.c cluster/command/arguments/wrong_clock.h \
	cluster/command/backup/backup_file.c cluster/command/backup/backup_file.h \
	cluster/command/backup/backup_save_pb.c cluster/command/backup/backup_save.h \
	cluster/command/backup/backup_series.c cluster/command/backup/backup_series.h \
	cluster/command/daemon/cmd_serve.c \
	cluster/command/daemon/daemon.c cluster/command/daemon/daemon.h \
	cluster/command/daemon/daemon_folder.c \
	cluster/command/daemon/daemon_options.c \
	cluster/command/daemon/init_process.c cluster/command/daemon/init_process.h \
	cluster/command/daemon/lost_watches.c cluster/command/daemon/lost_watches.h \
	cluster/command/hosts/host_admin.c cluster/command/hosts/host_admin.h \
	cluster/command/hosts/rollout_view.c cluster/command/hosts/rollout_view.h \
	cluster/command/hosts/survey.c cluster/command/hosts/survey.h \
	cluster/command/hosts/survey_format.c cluster/command/hosts/survey_format.h \
	cluster/command/keys/cmd_bench.c \
	cluster/command/keys/cmd_del.c \
	cluster/command/keys/cmd_get.c \
	cluster/command/keys/cmd_lease_pb.c \
	cluster/command/keys/cmd_lock_pb.c \
	cluster/command/keys/cmd_ls.c \
	cluster/command/keys/cmd_print.c cluster/command/keys/cmd_print.h \
	cluster/command/keys/cmd_put.c \
	cluster/command/keys/cmd_txn.c \
	cluster/command/keys/cmd_watch.c \
	cluster/command/keys/file_locks.c cluster/command/keys/file_locks.h \
	cluster/command/keys/rpc_command_pb.c cluster/command/keys/rpc_command_pb.h \
	cluster/command/keys/session_pb.c cluster/command/keys/session.h \
	cluster/command/output/member_table.c cluster/command/output/member_table.h \
	cluster/command/output/pack_jansson.c cluster/command/output/pack.h \
	cluster/command/output/progress.c cluster/command/output/progress.h \
	cluster/command/output/style.c cluster/command/output/style.h \
	cluster/command/output/table.c cluster/command/output/table.h \
	cluster/command/output/terminal.c cluster/command/output/terminal.h \
	cluster/command/process/child.c cluster/command/process/child.h \
	cluster/command/process/pager.c cluster/command/process/pager.h \
	cluster/command/process/signals.c cluster/command/process/signals.h \
	cluster/command/process/supervisor.c cluster/command/process/supervisor.h \
	cluster/command/repair/admission_uv.c \
	cluster/command/repair/cmd_rebuild.c \
	cluster/command/repair/cmd_recover.c \
	cluster/command/repair/cmd_rejoin.c \
	cluster/command/repair/probe_uv.c \
	cluster/command/repair/repair.c cluster/command/repair/repair.h \
	cluster/command/scrub/cmd_compact.c \
	cluster/command/scrub/repack.c cluster/command/scrub/repack.h \
	cluster/command/scrub/scrub.c cluster/command/scrub/scrub.h \
	cluster/command/scrub/scrub_hosts.c cluster/command/scrub/scrub_hosts.h

libcluster_a_SOURCES += \
	cluster/command/summary/cmd_status.c \
	cluster/command/summary/facts.c \
	cluster/command/summary/hosts.c \
	cluster/command/summary/problems.c \
	cluster/command/summary/summary.c cluster/command/summary/summary.h \
	cluster/command/summary/summary_internal.h
EXTRA_DIST += cluster/command/summary/README.md
