# Tests of enrolment, trust and the connections of hosts.
dist_check_SCRIPTS += tests/script/hosts tests/script/hosts-port tests/script/hosts-upkeep
TESTS += tests/script/hosts tests/script/hosts-port tests/script/hosts-upkeep
EXTRA_DIST += tests/script/hosts_port.py

check_PROGRAMS += tests/unit/fleet/test_service tests/unit/fleet/test_ephemeral tests/unit/fleet/test_departures
TESTS += tests/unit/fleet/test_service tests/unit/fleet/test_ephemeral tests/unit/fleet/test_departures
SERVICE_FIXTURE = tests/unit/fleet/service_fixture.c tests/unit/fleet/service_fixture.h tests/sim/door/kv_direct.c
tests_unit_fleet_test_service_SOURCES = tests/unit/fleet/test_service.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_service_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fleet_test_service_LDADD = $(CLUSTER_LDADD)
tests_unit_fleet_test_ephemeral_SOURCES = tests/unit/fleet/test_ephemeral.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_ephemeral_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fleet_test_ephemeral_LDADD = $(CLUSTER_LDADD)
tests_unit_fleet_test_departures_SOURCES = tests/unit/fleet/test_departures.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_departures_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fleet_test_departures_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/fleet/test_schema
tests_unit_fleet_test_schema_CFLAGS = $(UNIT_CFLAGS) $(PROTOBUF_C_CFLAGS)
tests_unit_fleet_test_schema_LDADD = $(CLUSTER_LDADD)

FUZZ += tests/fuzz/fuzz_hosts
tests_fuzz_fuzz_hosts_SOURCES = tests/fuzz/fuzz_hosts.c $(FUZZ_MAIN)
tests_fuzz_fuzz_hosts_LDADD = libcluster.a libraft.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(NET_LIBS)
tests_fuzz_fuzz_hosts_LDFLAGS = $(FUZZ_LINK_FLAGS)

dist_check_SCRIPTS += tests/script/sync-fleet
TESTS += tests/script/sync-fleet

check_PROGRAMS += tests/unit/fleet/test_expiry
dist_check_SCRIPTS += tests/script/expiry
TESTS += tests/unit/fleet/test_expiry tests/script/expiry
tests_unit_fleet_test_expiry_SOURCES = tests/unit/fleet/test_expiry.c $(SERVICE_FIXTURE)
tests_unit_fleet_test_expiry_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fleet_test_expiry_LDADD = $(CLUSTER_LDADD)
