# Tests of publish.
PUBLISH_TESTS = tests/script/publish tests/script/publish-wait tests/script/publish-nginx \
	tests/script/publish-access tests/script/publish-modes tests/script/publish-guard \
	tests/script/publish-departed tests/script/publish-rules tests/script/guide-distribute
dist_check_SCRIPTS += $(PUBLISH_TESTS)
TESTS += $(PUBLISH_TESTS)
EXTRA_DIST += tests/script/nginx.sh

UNIT += tests/unit/history/test_publish
tests_unit_history_test_publish_CFLAGS = $(UNIT_CFLAGS)
tests_unit_history_test_publish_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/fleet/test_publish_rules
tests_unit_fleet_test_publish_rules_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fleet_test_publish_rules_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/fleet/test_guard
tests_unit_fleet_test_guard_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fleet_test_guard_LDADD = $(CLUSTER_LDADD)

dist_check_SCRIPTS += tests/script/publish-join
TESTS += tests/script/publish-join
check_PROGRAMS += tests/script/publisher_guard
tests_script_publisher_guard_LDADD = $(CLUSTER_LDADD)

FUZZ += tests/fuzz/fuzz_publisher
tests_fuzz_fuzz_publisher_SOURCES = tests/fuzz/fuzz_publisher.c $(FUZZ_MAIN)
tests_fuzz_fuzz_publisher_LDADD = $(CLUSTER_LDADD)
tests_fuzz_fuzz_publisher_LDFLAGS = $(FUZZ_LINK_FLAGS)

ROLLOUT_TESTS = tests/script/rollout tests/script/rollout-nginx tests/script/rollout-reboot \
	tests/script/rollout-restart
dist_check_SCRIPTS += $(ROLLOUT_TESTS)
TESTS += $(ROLLOUT_TESTS)
EXTRA_DIST += tests/script/nginx_load.py

FUZZ += tests/fuzz/fuzz_steps
tests_fuzz_fuzz_steps_SOURCES = tests/fuzz/fuzz_steps.c $(FUZZ_MAIN)
tests_fuzz_fuzz_steps_LDADD = $(CLUSTER_LDADD)
tests_fuzz_fuzz_steps_LDFLAGS = $(FUZZ_LINK_FLAGS)
