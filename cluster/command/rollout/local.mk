# rollout: the command rollout, and following a rollout
libcluster_a_SOURCES += \
	cluster/command/rollout/admin.c cluster/command/rollout/admin.h \
	cluster/command/rollout/cmd_rollout.c \
	cluster/command/rollout/follow.c cluster/command/rollout/follow.h \
	cluster/command/rollout/format.c cluster/command/rollout/format.h \
	cluster/command/rollout/policy_text.c cluster/command/rollout/policy_text.h \
	cluster/command/rollout/view.c cluster/command/rollout/view.h
EXTRA_DIST += cluster/command/rollout/README.md
