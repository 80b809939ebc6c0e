# Tests of wal.
check_LIBRARIES += libsimdisk.a
libsimdisk_a_SOURCES = tests/sim/door/sim_disk.c tests/sim/door/sim_disk.h
noinst_HEADERS += tests/unit/wal/wal_fixture.h tests/unit/wal/wal_model.h

WAL_TEST_LIBS = libsimdisk.a libwal.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/wal/test_sim_disk
tests_unit_wal_test_sim_disk_LDADD = $(WAL_TEST_LIBS)

UNIT += tests/unit/wal/test_record
tests_unit_wal_test_record_LDADD = $(WAL_TEST_LIBS)

UNIT += tests/unit/wal/test_wal
tests_unit_wal_test_wal_LDADD = $(WAL_TEST_LIBS)

UNIT += tests/unit/wal/test_wal_crash
tests_unit_wal_test_wal_crash_LDADD = $(WAL_TEST_LIBS)

UNIT += tests/unit/wal/test_wal_sweep
tests_unit_wal_test_wal_sweep_LDADD = $(WAL_TEST_LIBS)

UNIT += tests/unit/wal/test_gap
tests_unit_wal_test_gap_LDADD = $(WAL_TEST_LIBS)

UNIT += tests/unit/wal/test_segment
tests_unit_wal_test_segment_LDADD = $(WAL_TEST_LIBS)
tests_unit_wal_test_segment_LDFLAGS = $(AM_LDFLAGS) -pthread

UNIT += tests/unit/wal/test_disk_posix
tests_unit_wal_test_disk_posix_LDADD = $(WAL_TEST_LIBS)

# Flushes of the log against the floor.
EXTRA_PROGRAMS += tests/bench/bench_wal
tests_bench_bench_wal_LDADD = libwal.a libbase.a

# Every altered byte of four logs; goes on where it was stopped.
wal-sweep: tests/unit/wal/test_wal_sweep
	tests/unit/wal/test_wal_sweep --full wal-sweep.state
.PHONY: wal-sweep
CLEANFILES += wal-sweep.state
