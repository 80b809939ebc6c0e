# Tests. Each unit test links just the libraries its folder may use, so that a forbidden call does
# not link.
noinst_HEADERS += tests/test.h tests/helpers/chance.h tests/helpers/frame.h tests/helpers/generations.h tests/helpers/raft.h
EXTRA_DIST += tests/isolate tests/timed tests/older tests/mapping-tests tests/lib.sh tests/openssl.cnf
EXTRA_DIST += tests/harness/__init__.py tests/harness/daemons.py tests/harness/waiting.py

# Starts the script of any other target than "check". Those that install packages cannot use it, and run the program in containers.
isolated = SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' PYTHONPATH='$(abs_top_srcdir)/tests' $(srcdir)/tests/isolate

UNIT =
check_PROGRAMS += $(UNIT)
TESTS += $(UNIT)

include tests/scripts.mk
include tests/fuzz.mk
include tests/proto.mk
include tests/wal.mk
include tests/mvcc.mk
include tests/raft.mk
include tests/cluster.mk
include tests/commands.mk
include tests/history.mk
include tests/damage.mk
include tests/erasure.mk
include tests/fleet.mk
include tests/mirror.mk
include tests/fs.mk
include tests/mount.mk
include tests/sync.mk
include tests/sim.mk
include tests/etcd.mk
include tests/long.mk
include tests/networks.mk
include tests/systems.mk
include tests/bench.mk

tests/%.o: override CPPFLAGS += $(CMOCKA_CFLAGS) $(UV_CFLAGS) $(PROTOBUF_C_CFLAGS)

# Unit tests compile three times as fast without optimisation. The libraries that they test keep it.
tests/unit/%.o: override CFLAGS += -O0 -U_FORTIFY_SOURCE
tests/unit/%: override LDFLAGS := $(TEST_LDFLAGS) $(LDFLAGS)
tests/fuzz/%: override LDFLAGS := $(TEST_LDFLAGS) $(LDFLAGS)

# Automake builds all test programs, even for "make check TESTS=NAME". This limits it to those that the named tests may run:
# a program is its own test, a script of tests/sim needs the simulators, and any other script the small helper programs.
not_self_contained = $(filter-out tests/unit/% tests/fuzz/% tests/sim/%,$(1))
programs_of = $(sort $(filter $(1),$(check_PROGRAMS)) \
	$(if $(filter tests/sim/%,$(1)),$(filter tests/sim/%,$(check_PROGRAMS))) \
	$(if $(call not_self_contained,$(1)),$(call not_self_contained,$(check_PROGRAMS))))
must_exist = $(foreach test,$(filter-out $(check_PROGRAMS),$(1)), \
	$(if $(wildcard $(srcdir)/$(test) $(test)),,$(error there is no test $(test); tests/*.mk list their names)))
# With an empty TESTS, all programs are built and none is run.
NAMED_TESTS = $(if $(findstring command,$(origin TESTS)),$(TESTS))
AM_MAKEFLAGS = $(if $(NAMED_TESTS),$(strip $(call must_exist,$(TESTS))) \
	check_LIBRARIES= check_PROGRAMS='$(call programs_of,$(TESTS))')

# For contrib/check: the tests of each queue, and the targets that TESTS needs once the sources are generated.
.PHONY: generated-sources check-programs list-targets list-quick-tests list-busy-tests list-unit-tests list-other-tests \
	list-mapping-tests
generated-sources: config.h $(BUILT_SOURCES)
check-programs: $(check_PROGRAMS) $(check_DATA)
list-targets:
	@echo $(if $(call not_self_contained,$(TESTS)),all-am $(check_DATA)) $(call programs_of,$(TESTS))
list-quick-tests:
	@echo tests/mount/03-three-uses.sh $(UNIT)
list-busy-tests:
	@echo $(BUSY_TESTS)
list-unit-tests:
	@echo $(DAEMONLESS_TESTS) $(filter-out $(SCRIPT_TESTS),$(TESTS))
list-other-tests:
	@echo $(LONG_TESTS) $(SHORT_TESTS)
list-mapping-tests:
	@$(srcdir)/tests/mapping-tests $(SCRIPT_TESTS)

# Lists the last run of each test, by CPU time.
.PHONY: durations
durations:
	@grep -s '^duration: ' $(TEST_LOGS) | sort -k 5 -n | awk -F '[: ]' ' \
	  BEGIN { print " wall s   CPU s  test" } \
	  { sub(/\.log$$/, "", $$1); printf "%7.1f %7.1f  %s\n", $$4, $$7, $$1; wall += $$4; cpu += $$7 } \
	  END { printf "%7.1f %7.1f  all %d tests\n", wall, cpu, NR }'
