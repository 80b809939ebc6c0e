# Tests of wait and host list.
dist_check_SCRIPTS += tests/script/wait
TESTS += tests/script/wait

dist_check_SCRIPTS += tests/script/rollout-advice
TESTS += tests/script/rollout-advice
dist_check_SCRIPTS += tests/script/advice-hosts
TESTS += tests/script/advice-hosts
.PHONY: advice-check
advice-check: concordfs
	FULL=1 BUILDDIR='$(abs_top_builddir)' $(abs_top_srcdir)/tests/script/rollout-advice
	FULL=1 BUILDDIR='$(abs_top_builddir)' $(abs_top_srcdir)/tests/script/advice-members
	FULL=1 BUILDDIR='$(abs_top_builddir)' $(abs_top_srcdir)/tests/script/advice-hosts

dist_check_SCRIPTS += tests/script/advice-members
TESTS += tests/script/advice-members

UNIT += tests/unit/cluster/test_standing
tests_unit_cluster_test_standing_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_standing_LDADD = libcluster.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/cluster/test_host_wait
tests_unit_cluster_test_host_wait_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_host_wait_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_wait_warnings
tests_unit_cluster_test_wait_warnings_CFLAGS = $(UNIT_CFLAGS)
tests_unit_cluster_test_wait_warnings_LDADD = $(CLUSTER_LDADD)

dist_check_SCRIPTS += tests/script/host-warnings
TESTS += tests/script/host-warnings
.PHONY: warnings-check
warnings-check: concordfs tests/bench/bench_fleet
	GENERATOR='$(abs_top_builddir)/tests/bench/bench_fleet' BUILDDIR='$(abs_top_builddir)' \
	    $(abs_top_srcdir)/tests/script/host-warnings

UNIT += tests/unit/fleet/test_wait_timer
tests_unit_fleet_test_wait_timer_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fleet_test_wait_timer_LDADD = libcluster.a libbase.a $(CMOCKA_LIBS)

EXTRA_PROGRAMS += tests/bench/bench_fleet
tests_bench_bench_fleet_SOURCES = tests/bench/bench_fleet.c tests/bench/bench.c tests/bench/bench.h
tests_bench_bench_fleet_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=tls_context_new_member,--wrap=tls_context_free
tests_bench_bench_fleet_LDADD = $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(NET_LIBS) -lpthread
EXTRA_DIST += tests/bench/bench_fleet.sh

# Changes and rollouts to many hosts: "make bench-fleet FEEDS=1000 MOUNTS=50". Needs what tests/etcd needs.
.PHONY: bench-fleet
# A baseline gets the same generator, built with its own client code.
CLEANFILES += tests/bench/bench_fleet_baseline
bench-fleet: concordfs tests/bench/bench_fleet
	@test -z '$(BASELINE)' || { cd '$(BASELINE)' && \
	    $(CC) $(CFLAGS) -D_GNU_SOURCE -I. -I"$$(sed -n 's/^top_srcdir = //p' Makefile)" \
	    '$(abs_top_srcdir)'/tests/bench/bench_fleet.c '$(abs_top_srcdir)'/tests/bench/bench.c \
	    $(tests_bench_bench_fleet_LDFLAGS) $(tests_bench_bench_fleet_LDADD) \
	    -o '$(abs_top_builddir)'/tests/bench/bench_fleet_baseline; }
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' bash $(srcdir)/tests/bench/bench_fleet.sh
