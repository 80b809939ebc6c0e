# history: the commands log, diff, restore, revision, pin and publish
concordfs_SOURCES += \
	fs/history/change_log.c fs/history/change_log.h \
	fs/history/describe.c fs/history/describe.h \
	fs/history/hunks.c fs/history/hunks.h \
	fs/history/location.c fs/history/location.h \
	fs/history/output.c fs/history/output.h \
	fs/history/patch.c fs/history/patch.h \
	fs/history/restore_risks.c fs/history/restore_risks.h \
	fs/history/reader.c fs/history/reader.h \
	fs/history/invocation.c fs/history/invocation.h \
	fs/history/source_tree.c fs/history/source_tree.h \
	fs/history/publish_plan.c fs/history/publish_plan.h \
	fs/history/publish_rollback.c fs/history/publish_rollback.h \
	fs/history/publish_successors.c fs/history/publish_successors.h \
	fs/history/publish_upload.c fs/history/publish_upload.h \
	fs/history/publish_wait.c fs/history/publish_wait.h \
	fs/history/commands.h fs/history/cmd_diff.c fs/history/cmd_log.c fs/history/cmd_pin.c \
	fs/history/cmd_publish.c fs/history/cmd_restore.c fs/history/cmd_revision.c
EXTRA_DIST += fs/history/README.md
