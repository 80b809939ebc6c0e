# Two years of a cluster in an hour: see tests/soak/README.md.
TESTS += tests/soak/check.sh
EXTRA_DIST += tests/soak/README.md tests/soak/run tests/soak/check.sh tests/soak/shifted_clock.c \
	tests/soak/__init__.py tests/soak/__main__.py tests/soak/api_load.py tests/soak/cluster.py \
	tests/soak/fleet_load.py tests/soak/judge.py tests/soak/mount_load.py tests/soak/samples.py \
	tests/soak/test_judge.py tests/soak/world.py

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
tests_unit_mvcc_test_manifest_trim_CFLAGS = $(UNIT_CFLAGS)
tests_unit_mvcc_test_manifest_trim_LDADD = $(MVCC_LIBS)
tests_unit_mvcc_test_manifest_trim_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=fsync,--wrap=rename,--wrap=write
TESTS += tests/mount/log-rotation.sh tests/mount/pruning.sh
EXTRA_DIST += tests/mount/log-rotation.sh tests/mount/pruning.sh
