# Tests of times, notes, restores and pins in the store and the member.
noinst_HEADERS += tests/unit/history/fixture.h

UNIT += tests/unit/history/test_when
tests_unit_history_test_when_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_times
tests_unit_history_test_times_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_queries
tests_unit_history_test_queries_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_feed
tests_unit_history_test_feed_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_commands
tests_unit_history_test_commands_LDADD = libcluster.a $(TREE_TEST_LIBS) $(NET_LIBS)

UNIT += tests/unit/history/test_hunks
tests_unit_history_test_hunks_LDADD = libcluster.a $(TREE_TEST_LIBS) $(NET_LIBS)

UNIT += tests/unit/history/test_restore
tests_unit_history_test_restore_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_undo
tests_unit_history_test_undo_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_edits
tests_unit_history_test_edits_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_quota
tests_unit_history_test_quota_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_random
tests_unit_history_test_random_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_generations
tests_unit_history_test_generations_LDADD = $(TREE_TEST_LIBS)

FUZZ += tests/fuzz/fuzz_history
tests_fuzz_fuzz_history_SOURCES = tests/fuzz/fuzz_history.c $(FUZZ_MAIN)
tests_fuzz_fuzz_history_LDADD = libproto.a libbase.a $(PROTOBUF_C_LIBS)
tests_fuzz_fuzz_history_LDFLAGS = $(FUZZ_LINK_FLAGS)

# See tests/history/README.md.
EXTRA_DIST += tests/history/README.md tests/history/run tests/history/__init__.py tests/history/bench.py \
	tests/history/changes.py tests/history/day.py tests/history/commands.py tests/history/jobs.py

.PHONY: history-day bench-history
history-day: concordfs
	@$(srcdir)/tests/history/run day concordfs $${CHANGES:+--changes $$CHANGES} \
	  $${POINTS:+--points $$POINTS} $${UNDOS:+--undos $$UNDOS} $${LOOPS:+--jobs $$LOOPS} \
	  $${SEED:+--seed $$SEED}
bench-history: concordfs
	@$(srcdir)/tests/history/run bench concordfs $${BASELINE:+--baseline "$$BASELINE"}

# Tests of times, versions, pins and authors in a mount.
noinst_HEADERS += tests/unit/fs/history/fixture.h

UNIT += tests/unit/fs/history/test_authors
tests_unit_fs_history_test_authors_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_snapshot_pin
tests_unit_fs_history_test_snapshot_pin_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_snapshot
tests_unit_fs_history_test_snapshot_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_versions
tests_unit_fs_history_test_versions_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_recreate
tests_unit_fs_history_test_recreate_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_caches
tests_unit_fs_history_test_caches_LDADD = $(SIM_MOUNT_LDADD)

# The fixture of the commands log, diff, restore, revision and pin.
EXTRA_DIST += tests/script/history.sh tests/script/publish.sh
