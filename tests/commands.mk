# Tests of the command line and its client library.
dist_check_SCRIPTS += tests/script/restart tests/script/restart_client.py
TESTS += tests/script/restart
dist_check_SCRIPTS += tests/script/terminal tests/script/reconnect
TESTS += tests/script/terminal tests/script/reconnect
dist_check_SCRIPTS += tests/script/terminal-forms tests/script/screen.py
TESTS += tests/script/terminal-forms

UNIT += tests/unit/cluster/test_report
tests_unit_cluster_test_report_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_report_LDADD = $(CLUSTER_LDADD)

dist_check_SCRIPTS += tests/script/options tests/script/completion tests/script/spellings
TESTS += tests/script/options tests/script/completion tests/script/spellings
dist_check_SCRIPTS += tests/script/config tests/script/json-reports
TESTS += tests/script/config tests/script/json-reports
dist_check_SCRIPTS += tests/script/completion-shells
TESTS += tests/script/completion-shells
EXTRA_DIST += tests/script/type_lines.py

UNIT += tests/unit/cluster/test_options
tests_unit_cluster_test_options_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_options_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/proto/test_readable
tests_unit_proto_test_readable_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_readable_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_suggestion
tests_unit_proto_test_suggestion_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_suggestion_LDADD = libbase.a $(CMOCKA_LIBS)
