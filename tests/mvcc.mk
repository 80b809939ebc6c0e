# Tests of mvcc.
check_LIBRARIES += libsimhome.a
libsimhome_a_SOURCES = tests/sim/door/home_memory.c tests/sim/door/home_memory.h

check_LIBRARIES += libstoretest.a
libstoretest_a_SOURCES = tests/helpers/store.c tests/helpers/store.h tests/helpers/store_checks.c tests/helpers/names_validate.c

# Names, sessions, settings, quota, the system range, rename.
noinst_HEADERS += tests/helpers/store_level.h tests/unit/mvcc/tree_fixture.h
TREE_TEST_LIBS = libstoretest.a libmvcc.a libproto.a libbase.a $(CMOCKA_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) -lpthread

UNIT += tests/unit/mvcc/test_names
tests_unit_mvcc_test_names_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/mvcc/test_rename
tests_unit_mvcc_test_rename_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/mvcc/test_survey
tests_unit_mvcc_test_survey_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/mvcc/test_session
tests_unit_mvcc_test_session_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/mvcc/test_tree_faults
tests_unit_mvcc_test_tree_faults_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/mvcc/test_settings
tests_unit_mvcc_test_settings_LDADD = $(TREE_TEST_LIBS)

# Backends, batch, index, store.
MVCC_LIBS = libsimhome.a libstoretest.a libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(CMOCKA_LIBS) -lpthread

UNIT += tests/unit/mvcc/test_backend tests/unit/mvcc/test_batch
tests_unit_mvcc_test_backend_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_batch_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_values
tests_unit_mvcc_test_values_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_seek_budget
tests_unit_mvcc_test_seek_budget_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_changes
tests_unit_mvcc_test_changes_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_row_cache
tests_unit_mvcc_test_row_cache_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_order
tests_unit_mvcc_test_order_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_compact
tests_unit_mvcc_test_compact_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_range
tests_unit_mvcc_test_range_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_dead_runs
tests_unit_mvcc_test_dead_runs_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_spans
tests_unit_mvcc_test_spans_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_history
tests_unit_mvcc_test_history_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_store
noinst_HEADERS += tests/unit/mvcc/store_model.h
tests_unit_mvcc_test_store_LDADD = $(MVCC_LIBS)

# make tests/bench/bench_store
EXTRA_PROGRAMS += tests/bench/bench_store
tests_bench_bench_store_SOURCES = tests/bench/bench_store.c
tests_bench_bench_store_LDADD = libstoretest.a libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) -lpthread

UNIT += tests/unit/mvcc/test_store_faults
noinst_HEADERS += tests/unit/mvcc/store_fixture.h
tests_unit_mvcc_test_store_faults_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_store_errors
tests_unit_mvcc_test_store_errors_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_store_entries tests/unit/mvcc/test_store_threads
tests_unit_mvcc_test_store_entries_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_store_threads_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_position
tests_unit_mvcc_test_position_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_alarm
tests_unit_mvcc_test_alarm_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_mount_leases
tests_unit_mvcc_test_mount_leases_LDADD = $(MVCC_LIBS)

# Leases: deadlines, and rows.
UNIT += tests/unit/mvcc/test_lease tests/unit/mvcc/test_lease_rows
tests_unit_mvcc_test_lease_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_lease_rows_LDADD = $(TREE_TEST_LIBS)

# Where stores live, and their way from one member to another.
UNIT += tests/unit/mvcc/test_manifest
noinst_HEADERS += tests/unit/mvcc/manifest_writer.h
tests_unit_mvcc_test_manifest_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_home tests/unit/mvcc/test_home_load tests/unit/mvcc/test_home_writes
noinst_HEADERS += tests/unit/mvcc/home_fixture.h
tests_unit_mvcc_test_home_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_home_load_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_home_writes_LDADD = $(MVCC_LIBS)
# Watches.
noinst_HEADERS += tests/unit/mvcc/watch_fixture.h
UNIT += tests/unit/mvcc/test_watch tests/unit/mvcc/test_watch_index tests/unit/mvcc/test_watch_random
tests_unit_mvcc_test_watch_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_watch_index_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_watch_random_LDADD = $(MVCC_LIBS)

# Users, roles, permissions.
UNIT += tests/unit/access/test_auth
tests_unit_access_test_auth_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/mvcc/test_preflight_leveldb
tests_unit_mvcc_test_preflight_leveldb_LDADD = $(MVCC_LIBS)

# Tests of compact --scrub.
EXTRA_DIST += tests/script/find_secret.py

UNIT += tests/unit/wal/test_erase
tests_unit_wal_test_erase_LDADD = $(WAL_TEST_LIBS)

noinst_HEADERS += tests/unit/mvcc/erase_fixture.h
UNIT += tests/unit/mvcc/test_erase tests/unit/mvcc/test_erase_plan tests/unit/mvcc/test_erase_random
tests_unit_mvcc_test_erase_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_erase_plan_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_erase_random_LDADD = $(MVCC_LIBS)
UNIT += tests/unit/mvcc/test_erase_search
tests_unit_mvcc_test_erase_search_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_scrub
tests_unit_mvcc_test_scrub_LDADD = $(MVCC_LIBS)
