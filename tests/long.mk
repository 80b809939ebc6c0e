# Long checks that have a folder of their own. scripts.mk lists their short forms.

# Linearizability through real mounts: clients on every host of a fleet, faults, and a judge of what they saw.
check_LIBRARIES += liblinearizability.a
liblinearizability_a_SOURCES = tests/linearizability/history.c tests/linearizability/history.h \
	tests/linearizability/check.c tests/linearizability/check.h tests/linearizability/search.c tests/linearizability/names.c tests/linearizability/appends.c \
	tests/linearizability/locks.c

UNIT += tests/unit/linearizability/test_check tests/unit/linearizability/test_names
noinst_HEADERS += tests/unit/linearizability/fixture.h
tests_unit_linearizability_test_check_LDADD = liblinearizability.a libbase.a $(CMOCKA_LIBS)
tests_unit_linearizability_test_names_LDADD = $(tests_unit_linearizability_test_check_LDADD)

LINEARIZABILITY_HELPERS = tests/linearizability/fleet-client tests/linearizability/fleet-judge
check_PROGRAMS += $(LINEARIZABILITY_HELPERS)
tests_linearizability_fleet_client_SOURCES = tests/linearizability/client.c tests/linearizability/client.h tests/linearizability/client_files.c \
	tests/linearizability/client_slots.c tests/linearizability/client_guest.c tests/linearizability/client_locks.c
tests_linearizability_fleet_client_LDADD = liblinearizability.a libbase.a
tests_linearizability_fleet_judge_SOURCES = tests/linearizability/judge.c
tests_linearizability_fleet_judge_LDADD = liblinearizability.a libbase.a

# make fleet-check MINUTES=30 goes on where it was stopped, with the same program and commit; a fresh start is
# after "rm fleet-check.state". SEED=7 draws other faults and operations. READS=lease mounts with reads=lease.
MINUTES = 30
EXTRA_DIST += tests/linearizability/rounds tests/linearizability/README.md
.PHONY: fleet-check
fleet-check: all $(LINEARIZABILITY_HELPERS)
	@SEED='$(or $(SEED),1)' READS='$(READS)' FAULTS='' $(unhurried) $(SHELL) $(srcdir)/tests/linearizability/rounds \
	  "$$(($(MINUTES) * 60))" '$(abs_top_builddir)/fleet-check.state'

# make db-soak: SQLite and LMDB on three hosts under faults. tests/databases/README.md has the variables.
EXTRA_DIST += tests/databases/README.md tests/databases/db_content.py tests/databases/db_engines.py \
	tests/databases/db_fleet.py tests/databases/db_records.py tests/databases/db_soak.py \
	tests/databases/db_worker.py

# Debian's python3-lmdb is installed for this interpreter only.
db-soak: INTERPRETER = /usr/bin/python3
.PHONY: db-soak
db-soak: MINUTES = 15
db-soak: $(if $(CONCORDFS),,all)
	@$(isolated) --network $(INTERPRETER) -B $(srcdir)/tests/databases/db_soak.py --state db-soak.state \
	  --program '$(or $(CONCORDFS),$(abs_top_builddir)/concordfs)' --minutes '$(MINUTES)' \
	  $(if $(SEED),--seed '$(SEED)') $(if $(PAUSE_MS),--pause-ms '$(PAUSE_MS)') \
	  $(if $(CONNECTIONS),--connections '$(CONNECTIONS)') \
	  $(if $(DATABASES),--databases $(DATABASES)) $(if $(FAULTS),--faults $(FAULTS))

# Generated programs on a local disk and on mounts: see tests/differ/README.md.
EXTRA_DIST += tests/differ/README.md tests/differ/run tests/differ/__init__.py tests/differ/__main__.py \
	tests/differ/compare.py tests/differ/content.py tests/differ/controller.py tests/differ/generate.py \
	tests/differ/locks.py tests/differ/model.py tests/differ/mounts.py tests/differ/program.py tests/differ/progress.py \
	tests/differ/shrink.py tests/differ/state.py tests/differ/worker.py tests/differ/command.py \
	tests/differ/processes.py tests/differ/programs tests/differ/rights.py tests/differ/yama.c

# PROGRAMS is also automake's list of programs. So only a number in it is a count, and "all" cannot be used here.
.PHONY: fs-differ fs-writers fs-folders
fs-differ fs-writers fs-folders:
	@test -n '$(CONCORDFS)' || { $(MAKE) $(AM_MAKEFLAGS) config.h $(BUILT_SOURCES) && $(MAKE) $(AM_MAKEFLAGS) concordfs; }
	@set --; case '$(PROGRAMS)' in [0-9]*) set -- --programs '$(PROGRAMS)';; esac; \
	  test -z '$(SEED)' || set -- "$$@" --seed '$(SEED)'; \
	  test -z '$(RIGHTS)' || set -- "$$@" --rights '$(RIGHTS)'; \
	  target=$@; CONCORDFS='$(CONCORDFS)' $(srcdir)/tests/$${target#fs-}/run "$$@"

# Generated programs that do not lock: see tests/writers/README.md.
EXTRA_DIST += tests/writers/README.md tests/writers/run tests/writers/__init__.py tests/writers/__main__.py \
	tests/writers/compare.py tests/writers/difference.py tests/writers/edits.py tests/writers/generate.py \
	tests/writers/launch.py tests/writers/process.py tests/writers/program.py tests/writers/races.py \
	tests/writers/readers.py tests/writers/rewrites.py tests/writers/rules.py tests/writers/shell.py \
	tests/writers/shrink.py tests/writers/subject.py tests/writers/console.py tests/writers/orphans.py \
	tests/writers/session.py tests/writers/programs tests/writers/reference.py tests/writers/sight.py \
	tests/writers/store.py

# Generated programs that keep folders open across renames: see tests/folders/README.md.
EXTRA_DIST += tests/folders/README.md tests/folders/run tests/folders/__init__.py tests/folders/__main__.py \
	tests/folders/compare.py tests/folders/generate.py tests/folders/player.py tests/folders/program.py \
	tests/folders/programs tests/folders/races.py

# Whether a change reaches the programs that use it: see tests/consumers/README.md.
EXTRA_DIST += tests/consumers/README.md tests/consumers/run tests/consumers/__init__.py tests/consumers/__main__.py \
	tests/consumers/changes.py tests/consumers/content.py tests/consumers/hosts.py tests/consumers/judge.py \
	tests/consumers/programs.py tests/consumers/signs.py tests/consumers/world.py tests/consumers/open_file.sh \
	tests/consumers/events.py tests/consumers/masks.py tests/consumers/writers.py tests/consumers/rsyslog.py tests/consumers/sqlcipher.py

.PHONY: consumers-check
consumers-check: $(if $(CONCORDFS),,all)
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/consumers/run || test $$? = 77

# Whether sync clients with different histories end equal: see tests/convergence/README.md.
EXTRA_DIST += tests/convergence/README.md tests/convergence/__init__.py tests/convergence/__main__.py \
	tests/convergence/author.py tests/convergence/commit.py tests/convergence/daemons.py tests/convergence/judge.py \
	tests/convergence/play.py tests/convergence/preview.py tests/convergence/tree.py

# A seed counts as passed only for the same program and test. Seeds mostly wait, so four run at once.
.PHONY: convergence-check
convergence-check: $(if $(CONCORDFS),,concordfs)
	@export SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)'; \
	passed=$$BUILDDIR/convergence/$$(cat "$${CONCORDFS:-concordfs}" "$$SRCDIR"/tests/convergence/*.py | cksum | cut -d ' ' -f 1); \
	mkdir -p "$$passed" && seq $(SEEDS) | xargs -P 4 -n 25 "$$SRCDIR/tests/convergence/check.sh" --passed "$$passed"

# Two years of a cluster in an hour: see tests/soak/README.md.
EXTRA_DIST += tests/soak/README.md tests/soak/run tests/soak/shifted_clock.c tests/soak/__init__.py \
	tests/soak/__main__.py tests/soak/api_load.py tests/soak/cluster.py tests/soak/fleet_load.py tests/soak/judge.py \
	tests/soak/mount_load.py tests/soak/samples.py tests/soak/test_judge.py tests/soak/world.py

# It is preloaded into other programs too, so no sanitizer goes into it.
tests/soak/libshifted_clock.so: tests/soak/shifted_clock.c
	@$(MKDIR_P) tests/soak
	$(AM_V_CCLD)$(CC) -std=c11 -D_GNU_SOURCE -Wall -Wextra -O2 -g -fPIC -shared -o $@ \
	  $(srcdir)/tests/soak/shifted_clock.c -ldl
check_DATA += tests/soak/libshifted_clock.so
CLEANFILES += tests/soak/libshifted_clock.so soak.samples

.PHONY: soak
soak: MINUTES = 60
soak: $(if $(CONCORDFS),,all) tests/soak/libshifted_clock.so
	@$(srcdir)/tests/soak/run --concordfs '$(or $(CONCORDFS),concordfs)' --minutes '$(MINUTES)' \
	  $(if $(SEED),--seed '$(SEED)') $(SOAK_FLAGS)

# What a running daemon keeps from growing.
UNIT += tests/unit/mvcc/test_manifest_trim
tests_unit_mvcc_test_manifest_trim_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_manifest_trim_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=fsync,--wrap=rename,--wrap=write

# Slow links and disks, beside etcd: see tests/slow/README.md.
SLOW_TOOLS = tests/slow/router tests/slow/slow_disk
check_PROGRAMS += $(SLOW_TOOLS)
tests_slow_slow_disk_LDADD = -lpthread
EXTRA_DIST += tests/slow/README.md tests/slow/lib.sh tests/slow/run

.PHONY: slow-programs slow-check
slow-programs: $(SLOW_TOOLS)
slow-check: all slow-programs
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/slow/run || test $$? = 77
