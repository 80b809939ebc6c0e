# The simulator: whole clusters in one thread. It links the program's own libraries; what stands in
# tests/sim defines nothing of theirs (contrib/tidy looks).
SIM_SOURCES = \
	tests/sim/check/check_asks.c tests/sim/check/check_change.c tests/sim/check/check_emptied.c tests/sim/check/check_join.c tests/sim/check/check_count.c tests/sim/check/check_history.c tests/sim/check/check_leader.c \
	tests/sim/check/check_restart.c \
	tests/sim/check/check_lease.c tests/sim/check/check_log.c tests/sim/check/check_state.c tests/sim/check/check_stop.c \
	tests/sim/check/check_past.c tests/sim/check/check_scrub.c tests/sim/world/clients_past.c \
	tests/sim/check/check_stall.c tests/sim/fault/ambush.c tests/sim/fault/ambush.h \
	tests/sim/check/check_space.c tests/sim/fault/squeeze.c tests/sim/fault/squeeze.h \
	tests/sim/check/check_progress.c tests/sim/check/check_progress.h tests/sim/fault/slow.c tests/sim/fault/slow.h \
	tests/sim/world/slow_run.c tests/sim/world/slow_run.h \
	tests/sim/world/readers.c tests/sim/world/readers.h \
	tests/sim/check/check_vote.c tests/sim/check/check_watch.c \
	tests/sim/check/checks.c tests/sim/check/checks.h tests/sim/check/checks_internal.h \
	tests/sim/world/clients.c tests/sim/world/clients.h tests/sim/world/clients_internal.h tests/sim/world/watchers.c \
	tests/sim/fault/faults.c tests/sim/fault/faults_internal.h tests/sim/fault/damage.c tests/sim/fault/silent.c tests/sim/fault/operator.c tests/sim/fault/joiners.c \
	tests/sim/fault/stops.c tests/sim/fault/disaster.c tests/sim/door/sim_home.c tests/sim/door/sim_home.h \
	tests/sim/fault/rot.c tests/sim/fault/rot.h \
	tests/sim/fault/held_walks.c tests/sim/fault/held_walks.h tests/sim/world/clients_erase.c \
	tests/sim/fault/mutants.c tests/sim/fault/mutants.h \
	tests/sim/door/sim_folder.c tests/sim/door/sim_folder.h \
	tests/sim/world/sim_host.c tests/sim/world/sim_host.h tests/sim/world/sim_join.c tests/sim/world/sim_join.h \
	tests/sim/world/sim_model.c tests/sim/world/sim_model.h \
	tests/sim/world/sim_quota.c tests/sim/world/sim_quota.h tests/sim/check/check_quota.c \
	tests/sim/world/sim_params.c tests/sim/world/sim_params.h \
	tests/sim/world/sim_run.c tests/sim/world/sim_run.h \
	tests/sim/world/sim_world.c tests/sim/world/sim_world.h

check_PROGRAMS += tests/sim/simulate
tests_sim_simulate_SOURCES = tests/sim/simulate.c tests/sim/door/sim_net.c tests/sim/door/sim_net_faults.c \
	tests/sim/door/sim_net_rates.c tests/sim/door/sim_net.h tests/sim/door/sim_net_internal.h $(SIM_SOURCES)
tests_sim_simulate_LDADD = libsimdisk.a libsimhome.a libstoretest.a $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) \
	$(NET_LIBS) -lpthread

EXTRA_DIST += tests/sim/README.md tests/sim/check/README.md tests/sim/door/README.md tests/sim/fault/README.md \
	tests/sim/world/README.md tests/sim/soak

# make sim SEED=7 replays one; make sim SEEDS=1000 runs that many fresh ones. make sim-soak HOURS=1 goes on where it
# was stopped, with the same program; a fresh start is after "rm soak.state".
SEEDS = 100
HOURS = 1
# make sim-leveldb SEEDS=20 keeps the stores in LevelDB, in a folder of its own that goes afterwards; LevelDB
# works on a thread of its own, so there a seed need not give the same run twice.
.PHONY: sim sim-soak sim-twice sim-leveldb
sim: tests/sim/simulate
	tests/sim/simulate $(if $(SEED),--seed $(SEED),--seeds $(SEEDS)) $(SIM_FLAGS)
sim-leveldb: tests/sim/simulate
	@folder=$$(mktemp -d tests/sim/leveldb-XXXXXX) || exit 1; status=0; \
	tests/sim/simulate $(if $(SEED),--seed $(SEED),--seeds $(SEEDS)) --leveldb "$$folder" \
		$(SIM_FLAGS) || status=1; \
	rm -rf "$$folder"; exit $$status
# A few runs of each simulator, for a slow build such as one with a sanitizer.
.PHONY: sim-short
.PHONY: sim-short-members sim-short-mirrors
sim-short: sim-short-members sim-short-mirrors
sim-short-members: tests/sim/simulate
	tests/sim/simulate --seeds 2 --from 1 --no-shrink
sim-short-mirrors: tests/sim/mirror/simulate
	tests/sim/mirror/simulate mirrors 2 1
	tests/sim/mirror/simulate rollouts 1 1
sim-twice: tests/sim/simulate
	tests/sim/simulate --twice $(SEEDS)
# Each planted bug (proto/base/mutant.h) is switched on until a checker notices; built with VERIFY, and
# optimised, in a folder of its own.
.PHONY: sim-mutants
sim-mutants:
	@$(SHELL) $(srcdir)/contrib/variant mutants --enable-debug CFLAGS='-O2 -g' CC='$(CC)' -- \
	  tests/sim/simulate
	mutants/tests/sim/simulate --mutants $(MUTANTS) $(SIM_FLAGS)
# Those of reads and read leases, and those of slow links and disks; about a minute after the build.
.PHONY: sim-read-mutants sim-slow-mutants
sim-read-mutants sim-slow-mutants:
	@prefix=$(if $(findstring slow,$@),SLOW,READ); \
	$(MAKE) sim-mutants MUTANTS="$$(sed -n 's/^ *X(\('$$prefix'_[A-Z_]*\),.*/\1/p' $(srcdir)/proto/base/mutant.h | tr '\n' ' ')"
sim-soak: tests/sim/simulate
	@$(SHELL) $(srcdir)/tests/sim/soak tests/sim/simulate $$(($(HOURS) * 3600)) soak.state $(SIM_FLAGS)

# Whole members, a few at a time: how a cluster begins, and who joins it.
UNIT += tests/unit/cluster/test_forming
tests_unit_cluster_test_forming_SOURCES = tests/unit/cluster/test_forming.c tests/sim/door/sim_home.c tests/sim/door/sim_folder.c \
	tests/sim/door/sim_folder.h tests/sim/world/sim_host.c tests/sim/world/sim_host.h tests/sim/world/sim_join.c tests/sim/world/sim_join.h
tests_unit_cluster_test_forming_LDADD = libsimnet.a libsimdisk.a $(CLUSTER_LDADD)

# Directed tests: whole members in constructed situations.
check_LIBRARIES += libsimcluster.a
libsimcluster_a_SOURCES = tests/unit/cluster/cluster_fixture.c tests/unit/cluster/cluster_fixture.h \
	tests/sim/door/sim_home.c tests/sim/door/sim_folder.c tests/sim/world/sim_host.c tests/sim/world/sim_join.c
DIRECTED_LDADD = libsimcluster.a $(tests_unit_cluster_test_forming_LDADD)

UNIT += tests/unit/cluster/test_catching_up
tests_unit_cluster_test_catching_up_LDADD = $(DIRECTED_LDADD)
UNIT += tests/unit/cluster/test_low_level
tests_unit_cluster_test_low_level_LDADD = $(DIRECTED_LDADD)

UNIT += tests/unit/cluster/test_elections
tests_unit_cluster_test_elections_LDADD = $(DIRECTED_LDADD)

UNIT += tests/unit/cluster/test_failover
tests_unit_cluster_test_failover_LDADD = $(DIRECTED_LDADD)

UNIT += tests/unit/cluster/test_proposals
tests_unit_cluster_test_proposals_LDADD = $(DIRECTED_LDADD)

UNIT += tests/unit/cluster/test_read_leases
tests_unit_cluster_test_read_leases_LDADD = $(DIRECTED_LDADD)
UNIT += tests/unit/cluster/test_reports
tests_unit_cluster_test_reports_LDADD = $(DIRECTED_LDADD)

UNIT += tests/unit/cluster/test_startup
tests_unit_cluster_test_startup_LDADD = $(DIRECTED_LDADD)

UNIT += tests/unit/cluster/test_sim_folder
tests_unit_cluster_test_sim_folder_SOURCES = tests/unit/cluster/test_sim_folder.c tests/sim/door/sim_folder.c \
	tests/sim/door/sim_folder.h
tests_unit_cluster_test_sim_folder_LDADD = $(CLUSTER_LDADD)
