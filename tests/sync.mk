# concordfs sync

# sets and their storage
noinst_HEADERS += tests/unit/fs/sync/sets_fixture.h
UNIT += tests/unit/fs/sync/test_sets tests/unit/fs/sync/test_export
tests_unit_fs_sync_test_sets_LDADD = libfs.a libbase.a $(OPENSSL_LIBS) $(CMOCKA_LIBS) -lpthread
tests_unit_fs_sync_test_export_LDADD = $(SIM_MOUNT_LDADD) $(OPENSSL_LIBS)

FUZZ += tests/fuzz/fuzz_trees
tests_fuzz_fuzz_trees_SOURCES = tests/fuzz/fuzz_trees.c $(FUZZ_MAIN)
tests_fuzz_fuzz_trees_LDADD = libfs.a libbase.a $(OPENSSL_LIBS) -lpthread
tests_fuzz_fuzz_trees_LDFLAGS = $(FUZZ_LINK_FLAGS)

# installation
INSTALLER_LDADD = libfs.a libproto.a libbase.a $(OPENSSL_LIBS) -lpthread
noinst_HEADERS += tests/unit/fs/sync/installer_fixture.h
UNIT += tests/unit/fs/sync/test_installer tests/unit/fs/sync/test_installer_model
tests_unit_fs_sync_test_installer_LDADD = $(INSTALLER_LDADD) $(CMOCKA_LIBS)
tests_unit_fs_sync_test_installer_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=fsync,--wrap=fdatasync,--wrap=syncfs,--wrap=linkat,--wrap=renameat2,--wrap=fgetxattr,--wrap=statx
tests_unit_fs_sync_test_installer_model_LDADD = $(INSTALLER_LDADD) $(CMOCKA_LIBS)
tests_unit_fs_sync_test_installer_model_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=fsync,--wrap=fdatasync,--wrap=syncfs

UNIT += tests/unit/fs/sync/test_installer_access
tests_unit_fs_sync_test_installer_access_LDADD = $(INSTALLER_LDADD) $(CMOCKA_LIBS)
tests_unit_fs_sync_test_installer_access_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=fsync,--wrap=fdatasync,--wrap=syncfs,--wrap=openat,--wrap=renameat2,--wrap=linkat

UNIT += tests/unit/fs/sync/test_installer_rules
tests_unit_fs_sync_test_installer_rules_LDADD = $(INSTALLER_LDADD) $(CMOCKA_LIBS)
tests_unit_fs_sync_test_installer_rules_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=fsync,--wrap=fdatasync,--wrap=syncfs,--wrap=getpwnam

UNIT += tests/unit/fs/sync/test_recent_edits
tests_unit_fs_sync_test_recent_edits_LDADD = $(INSTALLER_LDADD) $(CMOCKA_LIBS)
tests_unit_fs_sync_test_recent_edits_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=fsync,--wrap=fdatasync,--wrap=syncfs

FUZZ += tests/fuzz/fuzz_sync_rules
tests_fuzz_fuzz_sync_rules_SOURCES = tests/fuzz/fuzz_sync_rules.c $(FUZZ_MAIN)
tests_fuzz_fuzz_sync_rules_LDADD = libproto.a libbase.a
tests_fuzz_fuzz_sync_rules_LDFLAGS = $(FUZZ_LINK_FLAGS)

FUZZ += tests/fuzz/fuzz_sync_manifest
tests_fuzz_fuzz_sync_manifest_SOURCES = tests/fuzz/fuzz_sync_manifest.c $(FUZZ_MAIN)
tests_fuzz_fuzz_sync_manifest_LDADD = $(INSTALLER_LDADD)
tests_fuzz_fuzz_sync_manifest_LDFLAGS = $(FUZZ_LINK_FLAGS)

check_PROGRAMS += tests/lossy/install-subject
tests_lossy_install_subject_SOURCES = tests/lossy/install_subject.c
tests_lossy_install_subject_LDADD = $(INSTALLER_LDADD)
EXTRA_DIST += tests/lossy/sync_faults.py

.PHONY: sync-faults
sync-faults: all tests/lossy/install-subject tests/lossy/lossy-restore tests/lossy/liblossy.so
	@FULL=1 $(isolated) --network $(srcdir)/tests/script/sync-faults

# a renderer's input
UNIT += tests/unit/fs/sync/test_source_folder
tests_unit_fs_sync_test_source_folder_LDADD = $(INSTALLER_LDADD) $(CMOCKA_LIBS)
tests_unit_fs_sync_test_source_folder_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=fstat,--wrap=fstatat,--wrap=openat

# the benchmark
EXTRA_DIST += tests/bench/bench_sync.sh tests/bench/bench_sync.py
.PHONY: bench-sync
bench-sync: concordfs
	@$(isolated) --network bash $(srcdir)/tests/bench/bench_sync.sh

# Tests of --on-change and of mounts of a plain etcd.

UNIT += tests/unit/fs/hook/test_ledger
tests_unit_fs_hook_test_ledger_LDADD = libfs.a libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/fs/hook/test_repeat_schedule
tests_unit_fs_hook_test_repeat_schedule_LDADD = libfs.a libbase.a $(CMOCKA_LIBS)

FUZZ += tests/fuzz/fuzz_transcript
tests_fuzz_fuzz_transcript_SOURCES = tests/fuzz/fuzz_transcript.c $(FUZZ_MAIN)
tests_fuzz_fuzz_transcript_LDADD = libfs.a libproto.a libbase.a
tests_fuzz_fuzz_transcript_LDFLAGS = $(FUZZ_LINK_FLAGS)
