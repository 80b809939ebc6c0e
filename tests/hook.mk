# Tests of --on-change and of mounts of a plain etcd.
dist_check_SCRIPTS += tests/script/on-change tests/script/on-change-repeats tests/script/etcd-mount
TESTS += tests/script/on-change tests/script/on-change-repeats tests/script/etcd-mount

UNIT += tests/unit/fs/hook/test_ledger
tests_unit_fs_hook_test_ledger_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_hook_test_ledger_LDADD = libfs.a libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/fs/hook/test_repeat_schedule
tests_unit_fs_hook_test_repeat_schedule_CFLAGS = $(UNIT_CFLAGS)
tests_unit_fs_hook_test_repeat_schedule_LDADD = libfs.a libbase.a $(CMOCKA_LIBS)

FUZZ += tests/fuzz/fuzz_transcript
tests_fuzz_fuzz_transcript_SOURCES = tests/fuzz/fuzz_transcript.c $(FUZZ_MAIN)
tests_fuzz_fuzz_transcript_LDADD = libfs.a libproto.a libbase.a
tests_fuzz_fuzz_transcript_LDFLAGS = $(FUZZ_LINK_FLAGS)
