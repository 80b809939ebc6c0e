# Tests of publish.
PUBLISH_TESTS = tests/script/publish tests/script/publish-wait tests/script/publish-nginx \
	tests/script/guide-distribute
dist_check_SCRIPTS += $(PUBLISH_TESTS)
TESTS += $(PUBLISH_TESTS)
EXTRA_DIST += tests/script/nginx.sh

UNIT += tests/unit/history/test_publish
tests_unit_history_test_publish_CFLAGS = $(UNIT_CFLAGS)
tests_unit_history_test_publish_LDADD = $(TREE_TEST_LIBS)
