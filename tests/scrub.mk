# Tests of compact --scrub.
dist_check_SCRIPTS += tests/script/scrub tests/script/find_secret.py
TESTS += tests/script/scrub

UNIT += tests/unit/wal/test_erase
tests_unit_wal_test_erase_CFLAGS = $(UNIT_CFLAGS)
tests_unit_wal_test_erase_LDADD = $(WAL_TEST_LIBS)

UNIT += tests/unit/mvcc/test_scrub
tests_unit_mvcc_test_scrub_CFLAGS = $(UNIT_CFLAGS)
tests_unit_mvcc_test_scrub_LDADD = $(MVCC_LIBS)
