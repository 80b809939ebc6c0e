# command: command line
libcluster_a_SOURCES += \
	cluster/command/rpc_command_pb.c cluster/command/rpc_command_pb.h \
	cluster/command/audit_command.c cluster/command/audit_command.h \
	cluster/command/backup_file.c cluster/command/backup_file.h \
	cluster/command/backup_place.c cluster/command/backup_place.h \
	cluster/command/backup_save_pb.c cluster/command/backup_save.h \
	cluster/command/backup_series.c cluster/command/backup_series.h \
	cluster/command/child.c cluster/command/child.h \
	cluster/command/cmd.c cluster/command/cmd.h \
	cluster/command/cmd_alarm_pb.c \
	cluster/command/cmd_auth_pb.c \
	cluster/command/cmd_bench.c \
	cluster/command/cmd_compact.c \
	cluster/command/cmd_config.c cluster/command/cmd_config.h \
	cluster/command/cmd_del.c \
	cluster/command/cmd_get.c \
	cluster/command/cmd_health.c \
	cluster/command/host_admin.c cluster/command/host_admin.h \
	cluster/command/publisher_join.c cluster/command/publisher_join.h \
	cluster/command/cmd_lease_pb.c \
	cluster/command/cmd_lock_pb.c \
	cluster/command/cmd_ls.c \
	cluster/command/cmd_member.c \
	cluster/command/cmd_print.c cluster/command/cmd_print.h \
	cluster/command/cmd_put.c \
	cluster/command/cmd_verify.c \
	cluster/command/cmd_rebuild.c \
	cluster/command/cmd_recover.c \
	cluster/command/cmd_rejoin.c \
	cluster/command/cmd_role_pb.c \
	cluster/command/cmd_serve.c \
	cluster/command/cmd_txn.c \
	cluster/command/cmd_wal.c \
	cluster/command/cmd_watch.c \
	cluster/command/ambiguity.c cluster/command/ambiguity.h \
	cluster/command/lost_watches.c cluster/command/lost_watches.h \
	cluster/command/completion.c cluster/command/completion.h \
	cluster/command/daemon.c cluster/command/daemon.h \
	cluster/command/daemon_folder.c cluster/command/daemon_options.c \
	cluster/command/log_file.c cluster/command/log_file.h \
	cluster/command/etcd_variables.c cluster/command/etcd_variables.h \
	cluster/command/init_process.c cluster/command/init_process.h \
	cluster/command/download_pb.c cluster/command/download.h \
	cluster/command/file_locks.c cluster/command/file_locks.h \
	cluster/command/flags.c cluster/command/flags.h \
	cluster/command/load.c cluster/command/load.h \
	cluster/command/location.c cluster/command/location.h \
	cluster/command/mount_path.c cluster/command/mount_path.h \
	cluster/command/options.c cluster/command/options.h \
	cluster/command/pager.c cluster/command/pager.h \
	cluster/command/admission_uv.c \
	cluster/command/probe_uv.c \
	cluster/command/repack.c cluster/command/repack.h \
	cluster/command/repair.c cluster/command/repair.h \
	cluster/command/report.h \
	cluster/command/report_jansson.c \
	cluster/command/wrong_clock.c cluster/command/wrong_clock.h \
	cluster/command/revision_argument.c cluster/command/revision_argument.h \
	cluster/command/pack_jansson.c cluster/command/pack.h \
	cluster/command/rollout_view.c cluster/command/rollout_view.h \
	cluster/command/scrub.c cluster/command/scrub.h \
	cluster/command/scrub_output.c cluster/command/scrub_output.h \
	cluster/command/scrub_hosts.c cluster/command/scrub_hosts.h \
	cluster/command/session_pb.c cluster/command/session.h \
	cluster/command/signals.c cluster/command/signals.h \
	cluster/command/supervisor.c cluster/command/supervisor.h \
	cluster/command/survey.c cluster/command/survey.h \
	cluster/command/survey_format.c cluster/command/survey_format.h \
	cluster/command/style.c cluster/command/style.h \
	cluster/command/table.c cluster/command/table.h \
	cluster/command/progress.c cluster/command/progress.h \
	cluster/command/member_table.c cluster/command/member_table.h \
	cluster/command/health_check.c cluster/command/health_check.h \
	cluster/command/terminal.c cluster/command/terminal.h \
	cluster/command/txn_text.c cluster/command/txn_text.h

libcluster_a_SOURCES += \
	cluster/command/summary/cmd_status.c \
	cluster/command/summary/facts.c \
	cluster/command/summary/hosts.c \
	cluster/command/summary/problems.c \
	cluster/command/summary/summary.c cluster/command/summary/summary.h \
	cluster/command/summary/summary_internal.h
EXTRA_DIST += cluster/command/summary/README.md
