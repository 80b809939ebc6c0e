# Tests of the feed and the mirror.

# The files with planted bugs are compiled again, so that those can be switched on in any build.
check_PROGRAMS += tests/sim/mirror/simulate
tests_sim_mirror_simulate_SOURCES = tests/sim/mirror/changes.c \
	tests/sim/mirror/checked.c tests/sim/mirror/checked.h tests/sim/mirror/host.c \
	tests/sim/mirror/host.h tests/sim/mirror/simulate.c tests/sim/mirror/source.c \
	tests/sim/mirror/source.h tests/sim/mirror/mirrors.c tests/sim/mirror/scenario.h \
	tests/sim/rollout/agents.c tests/sim/rollout/judge.c tests/sim/rollout/members.c \
	tests/sim/rollout/verdicts.c cluster/fleet/rollout/rollback.c cluster/fleet/rollout/verdict.c \
	tests/sim/rollout/pace.c tests/sim/rollout/operator.c tests/sim/rollout/rollouts.c tests/sim/rollout/world.h \
	tests/sim/service/cluster.c tests/sim/service/daemon.c tests/sim/service/machine.c \
	tests/sim/service/connection.c tests/sim/service/daemon.h tests/sim/service/mount_client.c \
	tests/sim/service/sync_client.c fs/host/host.c fs/host/report.c fs/sync/engine_uv.c \
	fs/sync/engine_task_uv.c \
	tests/sim/service/promises.c tests/sim/service/services.c tests/sim/service/site.h \
	tests/sim/service/judgments.c tests/sim/service/observations.h tests/sim/service/pipelines.c \
	tests/sim/service/waves.c tests/sim/service/system.h tests/sim/service/system_uv.c tests/sim/service/writers.c \
	tests/sim/door/kv_direct.c fs/hook/probe_schedule.c cluster/mirror/trial.c \
	proto/base/mutant.c proto/feed.c mvcc/history/feed.c mvcc/mirror/copy.c cluster/fleet/feeds.c \
	cluster/fleet/rollout/folder_way_back.c cluster/fleet/rollout/waves.c \
	cluster/fleet/rollout/census.c cluster/fleet/rollout/losses.c \
	mvcc/history/feed_window.c mvcc/store/rollout_marks.c \
	cluster/fleet/rollout/folder_running.c cluster/fleet/rollout/folder_undo.c \
	cluster/fleet/rollout/folder_withdrawal.c cluster/fleet/rollout/health.c \
	cluster/fleet/rollout/folder_request.c cluster/fleet/rollout/repeats.c cluster/fleet/rollout/steps.c \
	cluster/mirror/gate.c cluster/mirror/intake.c cluster/mirror/mirror.c cluster/mirror/self_test.c cluster/mirror/serving.c
tests_sim_mirror_simulate_CFLAGS = $(AM_CFLAGS) -DCONCORD_VERIFY=1
tests_sim_mirror_simulate_LDADD = $(concordfs_LDADD)
EXTRA_DIST += tests/sim/mirror/README.md tests/sim/rollout/README.md tests/sim/service/README.md

.PHONY: sim-mirrors sim-mirror-mutants sim-rollouts sim-rollout-mutants sim-services sim-service-mutants
.PHONY: sim-verdicts sim-verdict-mutants
sim-mirrors sim-rollouts sim-services sim-verdicts: tests/sim/mirror/simulate
	tests/sim/mirror/simulate $(@:sim-%=%) $(if $(SEED),1 $(SEED),$(SEEDS))
sim-mirror-mutants sim-rollout-mutants sim-service-mutants sim-verdict-mutants: tests/sim/mirror/simulate
	tests/sim/mirror/simulate $(@:sim-%-mutants=%s) mutants

EXTRA_DIST += tests/script/etcd_relay.py

FUZZ += tests/fuzz/fuzz_feed
tests_fuzz_fuzz_feed_SOURCES = tests/fuzz/fuzz_feed.c $(FUZZ_MAIN)
tests_fuzz_fuzz_feed_LDADD = libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) -lpthread
tests_fuzz_fuzz_feed_LDFLAGS = $(FUZZ_LINK_FLAGS)

FUZZ += tests/fuzz/fuzz_rollout
tests_fuzz_fuzz_rollout_SOURCES = tests/fuzz/fuzz_rollout.c $(FUZZ_MAIN)
tests_fuzz_fuzz_rollout_LDADD = libproto.a libbase.a $(PROTOBUF_C_LIBS) -lpthread
tests_fuzz_fuzz_rollout_LDFLAGS = $(FUZZ_LINK_FLAGS)

UNIT += tests/unit/fleet/test_gate
tests_unit_fleet_test_gate_SOURCES = tests/unit/fleet/test_gate.c tests/sim/mirror/checked.c tests/sim/mirror/host.c \
	tests/sim/mirror/changes.c tests/sim/mirror/source.c tests/sim/door/kv_direct.c tests/sim/door/sim_worker.c
tests_unit_fleet_test_gate_LDADD = $(concordfs_LDADD) $(CMOCKA_LIBS)

UNIT += tests/unit/fleet/test_return
tests_unit_fleet_test_return_SOURCES = tests/unit/fleet/test_return.c tests/sim/mirror/checked.c tests/sim/mirror/host.c \
	tests/sim/mirror/source.c tests/sim/door/kv_direct.c tests/sim/door/sim_worker.c
tests_unit_fleet_test_return_LDADD = $(concordfs_LDADD) $(CMOCKA_LIBS)

UNIT += tests/unit/fleet/test_steps
tests_unit_fleet_test_steps_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/fleet/test_attempts
tests_unit_fleet_test_attempts_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/mvcc/test_fallback
tests_unit_mvcc_test_fallback_LDADD = $(MVCC_LIBS)

UNIT += tests/unit/mvcc/test_mirror_arrivals
tests_unit_mvcc_test_mirror_arrivals_LDADD = libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(CMOCKA_LIBS) -lpthread

UNIT += tests/unit/mvcc/test_mirror_differences
tests_unit_mvcc_test_mirror_differences_LDADD = $(tests_unit_mvcc_test_mirror_copy_LDADD)
UNIT += tests/unit/mvcc/test_mirror_copy
tests_unit_mvcc_test_mirror_copy_LDADD = libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(CMOCKA_LIBS) -lpthread
