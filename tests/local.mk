# Tests. Each unit test links just the libraries its folder may use, so that a forbidden call does
# not link.
noinst_HEADERS += tests/test.h
dist_check_SCRIPTS += tests/isolate
EXTRA_DIST += tests/lib.sh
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
include tests/manual.mk
include tests/systemd.mk
include tests/transport.mk
include tests/credentials.mk
include tests/commands.mk
include tests/import.mk
include tests/monitoring.mk
include tests/history_store.mk
include tests/history_mount.mk
include tests/history_commands.mk
include tests/scrub.mk
include tests/mirror.mk
include tests/hosts.mk
include tests/rollout.mk
include tests/client_mount.mk
include tests/hook.mk
include tests/publish.mk
include tests/restart.mk
include tests/web.mk

# Unit tests compile three times as fast without optimisation. The libraries that they test keep it.
tests/unit/%.o: override CFLAGS += -O0 -U_FORTIFY_SOURCE

# contrib/check builds first, and then starts the tests in the order of list-tests, so that no long
# one is left for the end. These take more than a quarter of a minute; the longest is first.
LONG_TESTS = \
	tests/mount/56-limits.sh tests/script/trust tests/script/members tests/script/scrub \
	tests/sim/mirror/seeds.sh tests/script/rollback tests/mount/95-outlive.sh tests/script/hosts \
	tests/mount/99-web.sh tests/mount/83-exactly-once.sh tests/sim/seeds.sh tests/script/recovery \
	tests/mount/90-fleet-check.sh tests/mount/63-like-ext4.sh tests/mount/70-recover.sh \
	tests/mount/72-founding.sh tests/mount/44-listing.sh tests/mount/64-programs.sh tests/script/commands \
	tests/history/check.sh tests/script/publish tests/mount/92-client-faults.sh tests/mount/98-upgrade.sh \
	tests/mount/81-power.sh tests/script/import tests/mount/20-snapshot.sh tests/mount/69-disks.sh \
	tests/mount/94-requests.sh contrib/test_house.sh tests/script/full-disk tests/script/guide-recovery \
	tests/script/rollout tests/script/recovered-copy tests/mount/88-lock-faults.sh tests/mount/97-keeper.sh \
	tests/script/addresses tests/script/health tests/mount/60-backup.sh tests/script/restore tests/script/frozen \
	tests/script/history-safety tests/mount/66-locks.sh tests/mount/62-segments.sh \
	tests/mount/15-rename-folder.sh tests/script/voters tests/differ/check.sh tests/unit/mvcc/test_home_load \
	tests/script/refusals tests/mount/96-outlive-client.sh tests/mount/53-full-disk.sh \
	tests/mount/82-fleet-kills.sh tests/script/guide-distribute tests/script/publish-wait tests/script/package \
	tests/mount/93-local-reads.sh tests/script/guide-deploy contrib/test_lint.sh tests/mount/61-released.sh \
	tests/script/etcd-mount tests/mount/23-pins.sh tests/script/reconnect tests/script/client-port
.PHONY: check-programs list-tests
check-programs: $(check_PROGRAMS) $(check_DATA)
list-tests:
	@echo $(LONG_TESTS) $(filter-out $(LONG_TESTS),$(TESTS))
