# Tests of the command line and its client library.
EXTRA_DIST += tests/script/restart_client.py
EXTRA_DIST += tests/script/screen.py tests/script/stuck_etcd.py
EXTRA_DIST += tests/script/ctrl_c.py

UNIT += tests/unit/cluster/test_report
tests_unit_cluster_test_report_LDADD = $(CLUSTER_LDADD)

EXTRA_DIST += tests/script/type_lines.py

UNIT += tests/unit/cluster/test_options
tests_unit_cluster_test_options_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/proto/test_readable
tests_unit_proto_test_readable_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_suggestion
tests_unit_proto_test_suggestion_LDADD = libbase.a $(CMOCKA_LIBS)

# Tests of concordfs import.
EXTRA_DIST += tests/script/import.sh tests/script/import_client.py

UNIT += tests/unit/cluster/test_import
tests_unit_cluster_test_import_LDADD = libcluster.a $(TREE_TEST_LIBS)

# From a real etcd. Needs Go, or programs named by ETCD and ETCDCTL.
EXTRA_DIST += tests/etcd/import
IMPORT_KEYS = 200000
.PHONY: etcd-import
etcd-import: all
	@KEYS='$(IMPORT_KEYS)' $(isolated) $(srcdir)/tests/etcd/import || test $$? = 77

# Tests of concordfs web.
EXTRA_DIST += tests/web/browser.py tests/web/host_states.py tests/web/page.py tests/web/scene.py tests/web/statements.py

FUZZ += tests/fuzz/fuzz_web
tests_fuzz_fuzz_web_SOURCES = tests/fuzz/fuzz_web.c cluster/command/web/request.c $(FUZZ_MAIN)
tests_fuzz_fuzz_web_LDADD = libcluster.a libbase.a $(NET_LIBS)
tests_fuzz_fuzz_web_LDFLAGS = $(FUZZ_LINK_FLAGS)

UNIT += tests/unit/cluster/test_status_codes
tests_unit_cluster_test_status_codes_LDADD = $(CLUSTER_LDADD)
