# Linearizability through real mounts: clients on every host of a fleet, faults, and a judge of what they saw.
check_LIBRARIES += liblinearizability.a
liblinearizability_a_SOURCES = tests/linearizability/history.c tests/linearizability/history.h \
	tests/linearizability/check.c tests/linearizability/check.h tests/linearizability/search.c tests/linearizability/names.c tests/linearizability/appends.c \
	tests/linearizability/locks.c

UNIT += tests/unit/linearizability/test_check tests/unit/linearizability/test_names
noinst_HEADERS += tests/unit/linearizability/fixture.h
tests_unit_linearizability_test_check_CFLAGS = $(UNIT_CFLAGS)
tests_unit_linearizability_test_check_LDADD = liblinearizability.a libbase.a $(CMOCKA_LIBS)
tests_unit_linearizability_test_names_CFLAGS = $(UNIT_CFLAGS)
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
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' MOUNT_TEST_SECONDS=86400 \
	  SEED='$(or $(SEED),1)' READS='$(READS)' FAULTS='' $(SHELL) $(srcdir)/tests/linearizability/rounds "$$(($(MINUTES) * 60))" \
	  '$(abs_top_builddir)/fleet-check.state'
