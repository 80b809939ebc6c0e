# Tests of the command line and its client library.
dist_check_SCRIPTS += tests/script/terminal tests/script/reconnect
TESTS += tests/script/terminal tests/script/reconnect

UNIT += tests/unit/cluster/test_report
tests_unit_cluster_test_report_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_report_LDADD = $(CLUSTER_LDADD)
