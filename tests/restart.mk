# Tests of mounts that outlive their daemon.
UNIT += tests/unit/fs/test_table
tests_unit_fs_test_table_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_test_table_LDADD = libfs.a libbase.a $(CMOCKA_LIBS)

FUZZ += tests/fuzz/fuzz_carry
tests_fuzz_fuzz_carry_SOURCES = tests/fuzz/fuzz_carry.c $(FUZZ_MAIN)
tests_fuzz_fuzz_carry_LDADD = libfs.a libproto.a libbase.a -lpthread
tests_fuzz_fuzz_carry_LDFLAGS = $(FUZZ_LINK_FLAGS)

OUTLIVE_TESTS = tests/mount/95-outlive.sh tests/mount/96-outlive-client.sh
RESTART_TESTS = $(OUTLIVE_TESTS) tests/mount/97-keeper.sh tests/mount/98-old-kernel.sh \
	tests/mount/98-upgrade.sh
dist_check_SCRIPTS += $(RESTART_TESTS) tests/mount/68-remount.sh
TESTS += $(RESTART_TESTS) tests/mount/68-remount.sh
EXTRA_DIST += tests/mount/outlive.py tests/mount/outlive_load.py tests/mount/outlive_readers.py \
	tests/mount/deleted.py tests/mount/outlive_writers.py tests/mount/restarts.sh

# 200 kills and 50 upgrades each, of a member's mount and of a client mount. It skips what has passed with this program.
.PHONY: outlive-check
outlive-check:
	$(MAKE) mount-full MOUNT_FULL='$(RESTART_TESTS)'
