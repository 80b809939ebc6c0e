# Tests of the commands log, diff, restore, revision and pin.
HISTORY_COMMAND_TESTS = tests/script/history-log tests/script/history-diff \
	tests/script/history-restore tests/script/history-paths tests/script/guide-history \
	tests/script/history-safety tests/script/history-typed tests/script/history-commands \
	tests/script/history-undo
dist_check_SCRIPTS += $(HISTORY_COMMAND_TESTS)
TESTS += $(HISTORY_COMMAND_TESTS)
EXTRA_DIST += tests/script/history.sh
