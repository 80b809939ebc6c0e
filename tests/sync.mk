# concordfs sync

# sets and their storage
noinst_HEADERS += tests/unit/fs/sync/sets_fixture.h
UNIT += tests/unit/fs/sync/test_sets tests/unit/fs/sync/test_export
tests_unit_fs_sync_test_sets_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_sync_test_sets_LDADD = libfs.a libbase.a $(OPENSSL_LIBS) $(CMOCKA_LIBS) -lpthread
tests_unit_fs_sync_test_export_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_sync_test_export_LDADD = $(SIM_MOUNT_LDADD) $(OPENSSL_LIBS)

FUZZ += tests/fuzz/fuzz_trees
tests_fuzz_fuzz_trees_SOURCES = tests/fuzz/fuzz_trees.c $(FUZZ_MAIN)
tests_fuzz_fuzz_trees_LDADD = libfs.a libbase.a $(OPENSSL_LIBS) -lpthread
tests_fuzz_fuzz_trees_LDFLAGS = $(FUZZ_LINK_FLAGS)

# installation

# the engine

# the command
dist_check_SCRIPTS += tests/script/sync-command
TESTS += tests/script/sync-command

# real programs

# the benchmark
EXTRA_DIST += tests/bench/bench_sync.sh tests/bench/bench_sync.py
.PHONY: bench-sync
bench-sync: concordfs
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' bash $(srcdir)/tests/bench/bench_sync.sh
