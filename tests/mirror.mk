# Tests of the feed and the mirror.

# The files with planted bugs are compiled again, so that those can be switched on in any build.
check_PROGRAMS += tests/sim/mirror/simulate
tests_sim_mirror_simulate_SOURCES = tests/sim/mirror/changes.c \
	tests/sim/mirror/checked.c tests/sim/mirror/checked.h tests/sim/mirror/host.c \
	tests/sim/mirror/host.h tests/sim/mirror/simulate.c tests/sim/mirror/source.c \
	tests/sim/mirror/source.h tests/sim/door/kv_direct.c \
	proto/base/mutant.c proto/feed.c mvcc/history/feed.c mvcc/mirror/copy.c cluster/fleet/feeds.c \
	cluster/fleet/range_follower.c \
	cluster/mirror/gate.c cluster/mirror/intake.c cluster/mirror/mirror.c cluster/mirror/serving.c
tests_sim_mirror_simulate_CFLAGS = $(AM_CFLAGS) -DCONCORD_VERIFY=1
tests_sim_mirror_simulate_LDADD = libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) -lpthread
dist_check_SCRIPTS += tests/sim/mirror/seeds.sh
TESTS += tests/sim/mirror/seeds.sh
EXTRA_DIST += tests/sim/mirror/README.md

.PHONY: sim-mirrors sim-mirror-mutants
sim-mirrors: tests/sim/mirror/simulate
	tests/sim/mirror/simulate $(if $(SEED),1 $(SEED),$(SEEDS))
sim-mirror-mutants: tests/sim/mirror/simulate
	tests/sim/mirror/simulate mutants

dist_check_SCRIPTS += tests/script/client-owner tests/script/etcd-relay
TESTS += tests/script/client-owner tests/script/etcd-relay
EXTRA_DIST += tests/script/etcd_relay.py

FUZZ += tests/fuzz/fuzz_feed
tests_fuzz_fuzz_feed_SOURCES = tests/fuzz/fuzz_feed.c $(FUZZ_MAIN)
tests_fuzz_fuzz_feed_LDADD = libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) -lpthread
tests_fuzz_fuzz_feed_LDFLAGS = $(FUZZ_LINK_FLAGS)
