# Tests of damaged stores.
EXTRA_DIST += tests/script/damage-trials.py

UNIT += tests/unit/mvcc/test_table_check
tests_unit_mvcc_test_table_check_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_unfinished_edit
tests_unit_mvcc_test_unfinished_edit_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/cluster/test_archive
tests_unit_cluster_test_archive_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_damage_record
tests_unit_cluster_test_damage_record_LDADD = $(CLUSTER_LDADD)

FUZZ += tests/fuzz/fuzz_damage
tests_fuzz_fuzz_damage_SOURCES = tests/fuzz/fuzz_damage.c $(FUZZ_MAIN)
tests_fuzz_fuzz_damage_LDADD = $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(NET_LIBS) -lpthread
tests_fuzz_fuzz_damage_LDFLAGS = $(FUZZ_LINK_FLAGS)

# make damage-check TRIALS=300 goes on where it was stopped; a fresh start is after "rm damage-check.results".
.PHONY: damage-check
damage-check: all
	@FIRST=1 TRIALS='$(or $(TRIALS),30)' \
	  RESULTS='$(abs_top_builddir)/damage-check.results' $(isolated) --network $(srcdir)/tests/script/damage-check
