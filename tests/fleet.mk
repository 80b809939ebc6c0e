# Tests of what members do for hosts.

# Tests of enrolment, trust and the connections of hosts.
EXTRA_DIST += tests/script/hosts_port.py

UNIT += tests/unit/fleet/test_service tests/unit/fleet/test_ephemeral tests/unit/fleet/test_departures
SERVICE_FIXTURE = tests/unit/fleet/service_fixture.c tests/unit/fleet/service_fixture.h tests/sim/door/kv_direct.c
tests_unit_fleet_test_service_SOURCES = tests/unit/fleet/test_service.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_service_LDADD = $(CLUSTER_LDADD)
tests_unit_fleet_test_ephemeral_SOURCES = tests/unit/fleet/test_ephemeral.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_ephemeral_LDADD = $(CLUSTER_LDADD)
tests_unit_fleet_test_departures_SOURCES = tests/unit/fleet/test_departures.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_departures_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/fleet/test_schema
tests_unit_fleet_test_schema_LDADD = $(CLUSTER_LDADD)

FUZZ += tests/fuzz/fuzz_hosts
tests_fuzz_fuzz_hosts_SOURCES = tests/fuzz/fuzz_hosts.c $(FUZZ_MAIN)
tests_fuzz_fuzz_hosts_LDADD = libcluster.a libraft.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(NET_LIBS)
tests_fuzz_fuzz_hosts_LDFLAGS = $(FUZZ_LINK_FLAGS)

UNIT += tests/unit/fleet/test_gaps
tests_unit_fleet_test_gaps_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/fleet/test_expiry
tests_unit_fleet_test_expiry_SOURCES = tests/unit/fleet/test_expiry.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_expiry_LDADD = $(CLUSTER_LDADD)

# Tests of publish.
EXTRA_DIST += tests/script/nginx.sh

UNIT += tests/unit/history/test_publish
tests_unit_history_test_publish_LDADD = $(TREE_TEST_LIBS)

UNIT += tests/unit/fleet/test_publish_pauses
tests_unit_fleet_test_publish_pauses_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/fleet/test_publish_ranges
tests_unit_fleet_test_publish_ranges_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/fleet/test_publish_rules
tests_unit_fleet_test_publish_rules_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/fleet/test_guard
tests_unit_fleet_test_guard_LDADD = $(CLUSTER_LDADD)

check_PROGRAMS += tests/script/publisher_guard
tests_script_publisher_guard_LDADD = $(CLUSTER_LDADD)

FUZZ += tests/fuzz/fuzz_publisher
tests_fuzz_fuzz_publisher_SOURCES = tests/fuzz/fuzz_publisher.c $(FUZZ_MAIN)
tests_fuzz_fuzz_publisher_LDADD = $(CLUSTER_LDADD)
tests_fuzz_fuzz_publisher_LDFLAGS = $(FUZZ_LINK_FLAGS)

EXTRA_DIST += tests/script/nginx_load.py tests/script/nginx_poll.py tests/script/rollout-waves

.PHONY: waves-check
waves-check: concordfs
	$(isolated) --network $(abs_top_srcdir)/tests/script/rollout-waves

FUZZ += tests/fuzz/fuzz_steps
tests_fuzz_fuzz_steps_SOURCES = tests/fuzz/fuzz_steps.c $(FUZZ_MAIN)
tests_fuzz_fuzz_steps_LDADD = $(CLUSTER_LDADD)
tests_fuzz_fuzz_steps_LDFLAGS = $(FUZZ_LINK_FLAGS)

# Tests of wait and host list.

.PHONY: advice-check
advice-check: concordfs
	FULL=1 $(isolated) --network $(abs_top_srcdir)/tests/script/rollout-advice
	FULL=1 $(isolated) --network $(abs_top_srcdir)/tests/script/advice-members
	FULL=1 $(isolated) --network $(abs_top_srcdir)/tests/script/advice-hosts

UNIT += tests/unit/cluster/test_standing
tests_unit_cluster_test_standing_LDADD = libcluster.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/cluster/test_host_wait
tests_unit_cluster_test_host_wait_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_wait_warnings
tests_unit_cluster_test_wait_warnings_LDADD = $(CLUSTER_LDADD)

.PHONY: warnings-check
warnings-check: concordfs tests/bench/bench_fleet
	GENERATOR='$(abs_top_builddir)/tests/bench/bench_fleet' \
	    $(isolated) --network $(abs_top_srcdir)/tests/script/host-warnings

UNIT += tests/unit/fleet/test_exclusions
tests_unit_fleet_test_exclusions_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/fleet/test_policy_text
tests_unit_fleet_test_policy_text_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/fleet/test_wait_timer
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
	@$(isolated) bash $(srcdir)/tests/bench/bench_fleet.sh
