# Tests of concordfs import.
dist_check_SCRIPTS += tests/script/import
EXTRA_DIST += tests/script/import.sh tests/script/import_client.py
TESTS += tests/script/import

UNIT += tests/unit/cluster/test_import
tests_unit_cluster_test_import_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_import_LDADD = libcluster.a $(TREE_TEST_LIBS)

# From a real etcd. Needs Go, or programs named by ETCD and ETCDCTL.
EXTRA_DIST += tests/etcd/import
IMPORT_KEYS = 200000
.PHONY: etcd-import
etcd-import: all
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' KEYS='$(IMPORT_KEYS)' \
	  $(srcdir)/tests/etcd/import || test $$? = 77
