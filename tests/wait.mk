# Tests of wait and host list.
dist_check_SCRIPTS += tests/script/wait
TESTS += tests/script/wait

UNIT += tests/unit/cluster/test_standing
tests_unit_cluster_test_standing_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_standing_LDADD = libcluster.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/cluster/test_host_wait
tests_unit_cluster_test_host_wait_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_host_wait_LDADD = $(CLUSTER_LDADD)

EXTRA_PROGRAMS += tests/bench/bench_fleet
tests_bench_bench_fleet_SOURCES = tests/bench/bench_fleet.c tests/bench/bench.c tests/bench/bench.h
tests_bench_bench_fleet_LDADD = $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(NET_LIBS) -lpthread
EXTRA_DIST += tests/bench/bench_fleet.sh

# Changes and rollouts to many hosts: "make bench-fleet FEEDS=1000 MOUNTS=50". Needs what tests/etcd needs.
.PHONY: bench-fleet
bench-fleet: concordfs tests/bench/bench_fleet
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' bash $(srcdir)/tests/bench/bench_fleet.sh
