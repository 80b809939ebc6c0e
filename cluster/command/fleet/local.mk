# fleet: the commands host, wait, publish and rollout
libcluster_a_SOURCES += \
	cluster/command/fleet/advice_reader.c cluster/command/fleet/advice_reader.h \
	cluster/command/fleet/cmd_host.c cluster/command/fleet/cmd_host.h \
	cluster/command/fleet/cmd_host_forget.c \
	cluster/command/fleet/cmd_host_invitations.c \
	cluster/command/fleet/cmd_host_invite.c \
	cluster/command/fleet/cmd_host_retry.c \
	cluster/command/fleet/cmd_host_revoke.c \
	cluster/command/fleet/cmd_host_trust.c \
	cluster/command/fleet/cmd_publish.c \
	cluster/command/fleet/cmd_rollout.c \
	cluster/command/fleet/cmd_wait.c \
	cluster/command/fleet/git_ignored.c cluster/command/fleet/git_ignored.h \
	cluster/command/fleet/host_local.c cluster/command/fleet/host_local.h \
	cluster/command/fleet/host_publishers.c cluster/command/fleet/host_publishers.h \
	cluster/command/fleet/host_wait.c cluster/command/fleet/host_wait.h \
	cluster/command/fleet/policy_text.c cluster/command/fleet/policy_text.h \
	cluster/command/fleet/publish_content.c cluster/command/fleet/publish_content.h \
	cluster/command/fleet/publish_chmod.c cluster/command/fleet/publish_chmod.h \
	cluster/command/fleet/publish_modes.c cluster/command/fleet/publish_modes.h \
	cluster/command/fleet/publish_plan.c cluster/command/fleet/publish_plan.h \
	cluster/command/fleet/publish_policy.c cluster/command/fleet/publish_policy.h \
	cluster/command/fleet/publish_rollback.c cluster/command/fleet/publish_rollback.h \
	cluster/command/fleet/publish_rules.c cluster/command/fleet/publish_rules.h \
	cluster/command/fleet/publish_safeguards.c cluster/command/fleet/publish_safeguards.h \
	cluster/command/fleet/publish_successors.c cluster/command/fleet/publish_successors.h \
	cluster/command/fleet/publish_upload.c cluster/command/fleet/publish_upload.h \
	cluster/command/fleet/publish_wait.c cluster/command/fleet/publish_wait.h \
	cluster/command/fleet/publish_findings.c cluster/command/fleet/publish_findings.h \
	cluster/command/fleet/rollout_admin.c cluster/command/fleet/rollout_admin.h \
	cluster/command/fleet/rollout_advice.c cluster/command/fleet/rollout_advice.h \
	cluster/command/fleet/staged_files.c cluster/command/fleet/staged_files.h \
	cluster/command/fleet/fleet_json_jansson.c cluster/command/fleet/fleet_json.h \
	cluster/command/fleet/rollout_format.c cluster/command/fleet/rollout_format.h \
	cluster/command/fleet/source_tree.c cluster/command/fleet/source_tree.h \
	cluster/command/fleet/wait_warnings.c cluster/command/fleet/wait_warnings.h \
	cluster/command/fleet/wait_output.c cluster/command/fleet/wait_output.h
EXTRA_DIST += cluster/command/fleet/README.md
