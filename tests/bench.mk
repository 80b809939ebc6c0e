# Benchmarks. "make bench WORKLOADS='create cat-hot'" runs some; BENCH_QUICK=1 is a run of seconds.
EXTRA_PROGRAMS += tests/bench/bench_fs tests/bench/empty-fuse
tests_bench_bench_fs_SOURCES = tests/bench/bench_fs.c tests/bench/bench.c tests/bench/bench.h
tests_bench_bench_fs_LDADD = -lpthread
tests_bench_empty_fuse_SOURCES = tests/bench/empty_fuse.c
tests_bench_empty_fuse_CFLAGS = $(AM_CFLAGS) $(FUSE_CFLAGS)
tests_bench_empty_fuse_LDADD = libfs.a libproto.a libbase.a $(FUSE_LIBS)
EXTRA_DIST += tests/bench/README.md tests/bench/aged.sh tests/bench/bench.sh

.PHONY: bench
bench: concordfs tests/bench/bench_fs tests/bench/empty-fuse
	$(isolated) --network $(SHELL) $(srcdir)/tests/bench/bench.sh $(WORKLOADS)

EXTRA_PROGRAMS += tests/bench/bench_member
tests_bench_bench_member_SOURCES = tests/bench/bench_member.c tests/bench/bench.c \
	tests/bench/bench.h tests/bench/floor_leveldb.c tests/bench/floor_leveldb.h
tests_bench_bench_member_LDADD = $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(NET_LIBS) \
	-lpthread

# "make bench-member WORKLOADS='64 keys'". The small keys have a process of their own, whose memory is
# looked at.
.PHONY: bench-member
bench-member: tests/bench/bench_member
	@for names in $(if $(WORKLOADS),'$(WORKLOADS)','1 64 1000' keys); do \
	  folder=$$(mktemp -d "$${BENCH_DIR:-$${TMPDIR:-/tmp}}/concordfs-bench-XXXXXX") || exit 1; \
	  tests/bench/bench_member "$$folder" $$names; status=$$?; \
	  rm -rf "$$folder"; test $$status = 0 || exit $$status; \
	done

EXTRA_PROGRAMS += tests/bench/bench_cluster tests/bench/bench_visibility
tests_bench_bench_cluster_SOURCES = tests/bench/bench_cluster.c tests/bench/bench_cluster.h \
	tests/bench/bench_failover.c tests/bench/bench_state.c tests/bench/rig.c tests/bench/rig.h \
	tests/bench/rig_floor.c tests/bench/rig_internal.h tests/bench/rig_member.c tests/bench/bench.c \
	tests/bench/bench.h tests/bench/floor_leveldb.c tests/bench/floor_leveldb.h
tests_bench_bench_cluster_LDADD = $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(NET_LIBS) \
	-lpthread
tests_bench_bench_visibility_SOURCES = tests/bench/bench_visibility.c tests/bench/bench.c \
	tests/bench/bench.h
EXTRA_DIST += tests/bench/bench_cluster.sh

# Three members on this machine. "make bench-cluster WORKLOADS='kill join'"; FULL=1 takes half an hour.
.PHONY: bench-cluster
bench-cluster: concordfs tests/bench/bench_cluster tests/bench/bench_visibility
	$(isolated) --network $(SHELL) $(srcdir)/tests/bench/bench_cluster.sh $(WORKLOADS)

# Files on a follower with reads=lease and reads=strict; BASELINE=PROGRAM compares each with another build.
EXTRA_DIST += tests/bench/bench_leases.sh tests/bench/bench_leases.py
.PHONY: bench-leases
bench-leases: concordfs
	BASELINE='$(BASELINE)' $(isolated) --network $(SHELL) $(srcdir)/tests/bench/bench_leases.sh $(WORKLOADS)

# These need root. Each script describes the options that BENCH_FLAGS can give it.
EXTRA_DIST += tests/bench/bench_failover.py tests/bench/bench_wan.py tests/bench/three_mounts.py
BENCH_BUILDS = '$(abs_top_builddir)/concordfs' $(if $(BASELINE),'$(BASELINE)')
.PHONY: bench-failover bench-wan
bench-failover: concordfs
	@$(isolated) --network python3 -B $(srcdir)/tests/bench/bench_failover.py $(BENCH_BUILDS) $(BENCH_FLAGS)
bench-wan: concordfs
	@$(isolated) --network python3 -B $(srcdir)/tests/bench/bench_wan.py $(BENCH_BUILDS) $(BENCH_FLAGS)

EXTRA_PROGRAMS += tests/bench/bench_scale
tests_bench_bench_scale_SOURCES = tests/bench/bench_scale.c tests/bench/bench.c tests/bench/bench.h
tests_bench_bench_scale_LDADD = $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(NET_LIBS) -lpthread
EXTRA_DIST += tests/bench/bench_scale.sh

# Large requests at 100,000 and at 1,000,000 keys; goes on where it was stopped.
.PHONY: bench-scale
bench-scale: concordfs tests/bench/bench_scale
	$(isolated) --network $(SHELL) $(srcdir)/tests/bench/bench_scale.sh $(COUNTS)

EXTRA_DIST += tests/bench/bench_etcd.sh tests/bench/device.sh

# Beside etcd: "make bench-etcd WORKLOADS='put-64 get-64'". Needs what tests/etcd needs.
.PHONY: bench-etcd
bench-etcd: concordfs
	@$(isolated) bash $(srcdir)/tests/bench/bench_etcd.sh $(WORKLOADS)

# What large files cost the device, and small files beside them: "make bench-values MIB=200". Needs root.
EXTRA_DIST += tests/bench/bench_values.py
.PHONY: bench-values
bench-values: concordfs
	@$(isolated) --network python3 $(srcdir)/tests/bench/bench_values.py '$(abs_top_builddir)/concordfs' '$(abs_top_srcdir)'

EXTRA_DIST += tests/bench/bench_rollout.sh
.PHONY: bench-rollout
bench-rollout: concordfs
	@$(isolated) --network bash $(srcdir)/tests/bench/bench_rollout.sh

EXTRA_DIST += tests/bench/bench_client.sh
.PHONY: bench-client
bench-client: concordfs
	@$(isolated) --network bash $(srcdir)/tests/bench/bench_client.sh

EXTRA_DIST += tests/bench/bench_copy.sh tests/bench/bench_instructions.sh
.PHONY: bench-copy bench-instructions
bench-copy bench-instructions: concordfs
	@$(isolated) --network bash $(srcdir)/tests/bench/$$(echo $@ | tr - _).sh

EXTRA_DIST += tests/bench/bench_backup.sh
.PHONY: bench-backup
bench-backup: concordfs tests/script/many
	@$(isolated) --network bash $(srcdir)/tests/bench/bench_backup.sh

# How costs grow: "make bench-growth WORKLOADS='tree publish' SCALE=0.5". See tests/growth/README.md.
EXTRA_DIST += tests/growth/README.md tests/growth/run tests/growth/__init__.py tests/growth/__main__.py \
	tests/growth/commands.py tests/growth/erase.py tests/growth/files.py tests/growth/history.py \
	tests/growth/hosts.py tests/growth/parts.py tests/growth/rows.py tests/growth/web.py tests/growth/world.py
.PHONY: bench-growth
bench-growth: concordfs tests/bench/bench_fleet
	@GENERATOR='$(abs_top_builddir)/tests/bench/bench_fleet' $(srcdir)/tests/growth/run \
	    --scale '$(or $(SCALE),1)' '$(or $(CONCORDFS),concordfs)' $(WORKLOADS)
