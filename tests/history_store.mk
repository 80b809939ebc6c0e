# Tests of times, notes, restores and pins in the store and the member.
noinst_HEADERS += tests/unit/history/fixture.h

UNIT += tests/unit/history/test_when
tests_unit_history_test_when_CFLAGS = $(UNIT_CFLAGS)
tests_unit_history_test_when_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_queries
tests_unit_history_test_queries_CFLAGS = $(UNIT_CFLAGS)
tests_unit_history_test_queries_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_restore
tests_unit_history_test_restore_CFLAGS = $(UNIT_CFLAGS)
tests_unit_history_test_restore_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/history/test_random
tests_unit_history_test_random_CFLAGS = $(UNIT_CFLAGS)
tests_unit_history_test_random_LDADD = $(TREE_TEST_LIBS)
