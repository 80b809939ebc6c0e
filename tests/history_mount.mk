# Tests of times, versions, pins and authors in a mount.
noinst_HEADERS += tests/unit/fs/history/fixture.h

UNIT += tests/unit/fs/history/test_authors
tests_unit_fs_history_test_authors_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_history_test_authors_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_snapshot_pin
tests_unit_fs_history_test_snapshot_pin_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_history_test_snapshot_pin_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_snapshot
tests_unit_fs_history_test_snapshot_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_history_test_snapshot_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_versions
tests_unit_fs_history_test_versions_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_history_test_versions_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_recreate
tests_unit_fs_history_test_recreate_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_history_test_recreate_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/history/test_caches
tests_unit_fs_history_test_caches_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_history_test_caches_LDADD = $(SIM_MOUNT_LDADD)
