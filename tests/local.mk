# Tests. Each unit test links just the libraries its folder may use, so that a forbidden call does
# not link.
noinst_HEADERS += tests/test.h
dist_check_SCRIPTS += tests/isolate tests/timed
EXTRA_DIST += tests/lib.sh tests/openssl.cnf
dist_check_SCRIPTS += tests/test_lib.sh
TESTS += tests/test_lib.sh

UNIT =
UNIT_CFLAGS = $(AM_CFLAGS) $(CMOCKA_CFLAGS)
check_PROGRAMS += $(UNIT)
TESTS += $(UNIT)

# proto
UNIT += tests/unit/proto/test_base
tests_unit_proto_test_base_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_base_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_base64
tests_unit_proto_test_base64_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_base64_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_log
tests_unit_proto_test_log_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_log_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_mount_table
tests_unit_proto_test_mount_table_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_mount_table_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_proc
tests_unit_proto_test_proc_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_proc_LDADD = libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_json_text
tests_unit_proto_test_json_text_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_json_text_LDADD = libproto.a libbase.a $(JANSSON_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_status
tests_unit_proto_test_status_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_status_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_kv
tests_unit_proto_test_kv_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_kv_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_kv_pb
tests_unit_proto_test_kv_pb_CFLAGS = $(UNIT_CFLAGS) $(PROTOBUF_C_CFLAGS)
tests_unit_proto_test_kv_pb_LDADD = libproto.a libbase.a $(CMOCKA_LIBS) $(PROTOBUF_C_LIBS)

UNIT += tests/unit/proto/test_gaps
tests_unit_proto_test_gaps_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_gaps_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)
UNIT += tests/unit/proto/test_sync_rules
tests_unit_proto_test_sync_rules_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_sync_rules_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)
UNIT += tests/unit/proto/test_undone_keys
tests_unit_proto_test_undone_keys_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_undone_keys_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/proto/test_meta
tests_unit_proto_test_meta_CFLAGS = $(UNIT_CFLAGS) $(PROTOBUF_C_CFLAGS)
tests_unit_proto_test_meta_LDADD = libproto.a libbase.a $(CMOCKA_LIBS) $(PROTOBUF_C_LIBS)

UNIT += tests/unit/proto/test_layout
tests_unit_proto_test_layout_CFLAGS = $(UNIT_CFLAGS)
tests_unit_proto_test_layout_LDADD = libproto.a libbase.a $(CMOCKA_LIBS)

include tests/wal.mk
include tests/mvcc.mk
include tests/raft.mk
include tests/cluster.mk
include tests/fs.mk
include tests/mount.mk
include tests/linearizability.mk
include tests/databases.mk
include tests/sim.mk
include tests/bench.mk
include tests/fuzz.mk
include tests/etcd.mk
include tests/differ.mk
include tests/writers.mk
include tests/consumers.mk
include tests/convergence.mk
include tests/soak.mk
include tests/manual.mk
include tests/systemd.mk
include tests/portable.mk
include tests/transport.mk
include tests/credentials.mk
include tests/commands.mk
include tests/import.mk
include tests/monitoring.mk
include tests/history_store.mk
include tests/history_mount.mk
include tests/history_commands.mk
include tests/scrub.mk
include tests/damage.mk
include tests/mirror.mk
include tests/hosts.mk
include tests/wait.mk
include tests/client_mount.mk
include tests/hook.mk
include tests/sync.mk
include tests/publish.mk
include tests/restart.mk
include tests/web.mk
include tests/slow.mk

# Unit tests compile three times as fast without optimisation. The libraries that they test keep it.
tests/unit/%.o: override CFLAGS += -O0 -U_FORTIFY_SOURCE
tests/unit/%: override LDFLAGS := $(TEST_LDFLAGS) $(LDFLAGS)
tests/fuzz/%: override LDFLAGS := $(TEST_LDFLAGS) $(LDFLAGS)

# Automake builds all test programs, even for "make check TESTS=NAME". This limits it to those that the named tests may run:
# a program is its own test, a script of tests/sim needs the simulators, and any other script the small helper programs.
SCRIPT_HELPERS = $(filter-out tests/unit/% tests/fuzz/% tests/sim/%,$(check_PROGRAMS))
programs_of = $(sort $(filter $(1),$(check_PROGRAMS)) \
	$(if $(filter tests/sim/%,$(1)),$(filter tests/sim/%,$(check_PROGRAMS))) \
	$(if $(filter-out tests/unit/% tests/fuzz/% tests/sim/%,$(1)),$(SCRIPT_HELPERS)))
must_exist = $(foreach test,$(filter-out $(check_PROGRAMS),$(1)), \
	$(if $(wildcard $(srcdir)/$(test) $(test)),,$(error there is no test $(test); tests/*.mk list their names)))
# With an empty TESTS, all programs are built and none is run.
NAMED_TESTS = $(if $(findstring command,$(origin TESTS)),$(TESTS))
AM_MAKEFLAGS = $(if $(NAMED_TESTS),$(strip $(call must_exist,$(TESTS))) \
	check_LIBRARIES= dist_check_SCRIPTS= check_PROGRAMS='$(call programs_of,$(TESTS))')

# contrib/check runs the tests in three queues, with the longest first, so that no long one is
# left for the end. Busy tests keep a core at work. Many have load that lasts until their last step,
# so they would take more CPU time if they all ran at once. Long tests mostly wait.
# Unit tests and others without daemons use the time in which the rest wait.
BUSY_TESTS = \
	tests/mount/99-web.sh tests/script/rollout-nginx tests/script/recovery \
	tests/mount/56-limits.sh tests/sim/seeds.sh tests/mount/95-outlive.sh tests/mount/83-exactly-once.sh \
	tests/mount/64-programs.sh tests/mount/90-fleet-check.sh tests/mount/66-locks.sh \
	tests/mount/88-lock-faults.sh tests/mount/20-snapshot.sh tests/script/full-disk tests/mount/61-released.sh \
	tests/script/import tests/lossy/test_home.sh tests/history/check.sh tests/mount/82-fleet-kills.sh \
	tests/mount/62-segments.sh tests/script/package tests/mount/81-power.sh tests/script/client-port \
	tests/script/scrub tests/mount/30-torn.sh tests/differ/check.sh tests/mount/96-outlive-client.sh \
	tests/consumers/check.sh \
	tests/writers/check.sh tests/script/spellings tests/script/manual tests/mount/93-local-reads.sh
LONG_TESTS = \
	tests/script/rollout tests/script/rollout-advice tests/script/damage tests/script/damage-check tests/script/backups \
	tests/script/sync-engine tests/script/sync-fleet tests/script/guide-sync tests/mount/92-client-check.sh \
	tests/script/certificates tests/script/guide-certificates tests/script/outage tests/script/host-warnings \
	tests/script/trust tests/mount/69-disks.sh tests/soak/check.sh tests/mount/63-like-ext4.sh \
	tests/convergence/check.sh tests/script/advice-members \
	tests/script/members tests/mount/70-recover.sh tests/script/rollback tests/script/commands \
	tests/mount/44-listing.sh tests/script/publish tests/mount/92-client-faults.sh \
	tests/script/hosts tests/mount/72-founding.sh tests/script/guide-recovery tests/script/guide-backup tests/mount/15-rename-folder.sh \
	tests/mount/53-full-disk.sh tests/script/guide-deploy tests/script/health tests/script/frozen \
	tests/script/restore tests/script/publish-wait tests/lossy/test_values.sh tests/mount/98-upgrade.sh \
	tests/mount/60-backup.sh tests/script/reconnect tests/mount/10-cp.sh tests/script/addresses \
	tests/script/voters tests/lossy/test_rig.sh tests/script/recovered-copy tests/script/guide-security \
	tests/mount/86-no-quorum.sh tests/script/guide-monitoring tests/script/guide-distribute \
	tests/mount/77-whole-files.sh tests/mount/85-remount.sh tests/mount/97-keeper.sh tests/mount/94-requests.sh \
	tests/portable/static tests/script/harmless-refusals tests/script/history-undo tests/script/publish-guard \
	tests/script/publish-join tests/script/restart tests/mount/92-client-jumps.sh tests/script/memory \
	tests/script/history-safety tests/mount/92-client-scrub.sh tests/mount/51-events.sh tests/script/first-steps
UNIT_QUEUE = tests/sim/mirror/seeds.sh tests/sim/rollout/seeds.sh contrib/test_lint.sh $(UNIT) $(FUZZ)
QUICK_TESTS = tests/mount/03-three-uses.sh $(filter tests/unit/%,$(TESTS))
.PHONY: check-programs quick-programs list-quick-tests list-busy-tests list-unit-tests list-other-tests
check-programs: $(check_PROGRAMS) $(check_DATA)
quick-programs: $(call programs_of,$(QUICK_TESTS)) $(check_DATA)
list-quick-tests:
	@echo $(QUICK_TESTS)
list-busy-tests:
	@echo $(BUSY_TESTS)
list-unit-tests:
	@echo $(UNIT_QUEUE)
list-other-tests:
	@echo $(LONG_TESTS) $(filter-out $(BUSY_TESTS) $(LONG_TESTS) $(UNIT_QUEUE),$(TESTS))

# Lists the last run of each test, by CPU time.
.PHONY: durations
durations:
	@grep -s '^duration: ' $(TEST_LOGS) | sort -k 5 -n | awk -F '[: ]' ' \
	  BEGIN { print " wall s   CPU s  test" } \
	  { sub(/\.log$$/, "", $$1); printf "%7.1f %7.1f  %s\n", $$4, $$7, $$1; wall += $$4; cpu += $$7 } \
	  END { printf "%7.1f %7.1f  all %d tests\n", wall, cpu, NR }'
