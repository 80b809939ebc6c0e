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
