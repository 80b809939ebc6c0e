# Tests of concordfs web.
dist_check_SCRIPTS += tests/mount/99-web.sh
TESTS += tests/mount/99-web.sh
EXTRA_DIST += tests/web/browser.py tests/web/page.py

FUZZ += tests/fuzz/fuzz_web
tests_fuzz_fuzz_web_SOURCES = tests/fuzz/fuzz_web.c cluster/command/web/request.c $(FUZZ_MAIN)
tests_fuzz_fuzz_web_LDADD = libcluster.a libbase.a $(NET_LIBS)
tests_fuzz_fuzz_web_LDFLAGS = $(FUZZ_LINK_FLAGS)

UNIT += tests/unit/cluster/test_status_codes
tests_unit_cluster_test_status_codes_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_status_codes_LDADD = $(CLUSTER_LDADD)
