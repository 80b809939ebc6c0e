# history: the commands log, diff, restore, undo, revision and pin
libcluster_a_SOURCES += \
	cluster/command/history/change_log.c cluster/command/history/change_log.h \
	cluster/command/history/command_effect.c cluster/command/history/command_effect.h \
	cluster/command/history/command_log.c cluster/command/history/command_log.h \
	cluster/command/history/command_rule.c cluster/command/history/command_rule.h \
	cluster/command/history/history_json_jansson.c cluster/command/history/history_json.h \
	cluster/command/history/describe.c cluster/command/history/describe.h \
	cluster/command/history/erased.c cluster/command/history/erased.h \
	cluster/command/history/finishing.c cluster/command/history/finishing.h \
	cluster/command/history/hunks.c cluster/command/history/hunks.h \
	cluster/command/history/operands.c cluster/command/history/operands.h \
	cluster/command/history/merged_log.c cluster/command/history/merged_log.h \
	cluster/command/history/output.c cluster/command/history/output.h \
	cluster/command/history/patch.c cluster/command/history/patch.h \
	cluster/command/history/restore_risks.c cluster/command/history/restore_risks.h \
	cluster/command/history/read_ahead.c cluster/command/history/read_ahead.h \
	cluster/command/history/reader.c cluster/command/history/reader.h \
	cluster/command/history/invocation.c cluster/command/history/invocation.h \
	cluster/command/history/undo.c cluster/command/history/undo.h cluster/command/history/cmd_undo.c \
	cluster/command/history/undo_advice.c cluster/command/history/undo_advice.h \
	cluster/command/history/undo_notices.c cluster/command/history/undo_notices.h \
	cluster/command/history/path_slips.c cluster/command/history/path_slips.h \
	cluster/command/history/commands.h cluster/command/history/cmd_diff.c cluster/command/history/cmd_log.c cluster/command/history/cmd_pin.c \
	cluster/command/history/cmd_erase.c cluster/command/history/cmd_restore.c cluster/command/history/cmd_revision.c
EXTRA_DIST += cluster/command/history/README.md
