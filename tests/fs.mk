# Tests of fs that need no mount.

# open files

UNIT += tests/unit/fs/staging/test_staging
tests_unit_fs_staging_test_staging_LDADD = libfs.a libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/fs/test_follow
tests_unit_fs_test_follow_LDADD = libfs.a libproto.a libbase.a $(CMOCKA_LIBS) -lpthread

UNIT += tests/unit/fs/test_beneath
tests_unit_fs_test_beneath_LDADD = libfs.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/fs/test_watchers
tests_unit_fs_test_watchers_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_intent
tests_unit_fs_test_intent_LDADD = libfs.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/fs/test_descriptors
tests_unit_fs_test_descriptors_LDADD = libfs.a libbase.a $(CMOCKA_LIBS) -lpthread

UNIT += tests/unit/fs/test_process
tests_unit_fs_test_process_LDADD = libfs.a libproto.a libbase.a $(CMOCKA_LIBS) -lpthread

# names, nodes, options
UNIT += tests/unit/fs/test_nodes
tests_unit_fs_test_nodes_LDADD = libfs.a libproto.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/fs/test_mount_options
tests_unit_fs_test_mount_options_LDADD = libfs.a libbase.a $(CMOCKA_LIBS)

# a mount without a kernel and without a member
check_LIBRARIES += libsimmount.a
libsimmount_a_SOURCES = \
	tests/sim/door/kv_direct.c tests/sim/door/kv_direct.h \
	tests/sim/door/sim_kernel.c tests/sim/door/sim_kernel.h \
	tests/sim/door/sim_mount.c tests/sim/door/sim_mount.h
SIM_MOUNT_LDADD = libsimmount.a libstoretest.a libfs.a libmvcc.a libproto.a libbase.a \
	$(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(FUSE_LIBS) $(JANSSON_LIBS) $(CMOCKA_LIBS) -lpthread

UNIT += tests/unit/fs/test_kv_direct
tests_unit_fs_test_kv_direct_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_op_file
tests_unit_fs_test_op_file_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/staging/test_share
tests_unit_fs_staging_test_share_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_conflict
tests_unit_fs_test_conflict_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_attempt tests/unit/fs/test_moves
tests_unit_fs_test_attempt_LDADD = $(SIM_MOUNT_LDADD)
tests_unit_fs_test_moves_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_kv_direct_watch
tests_unit_fs_test_kv_direct_watch_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_room
tests_unit_fs_test_room_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_op_read
tests_unit_fs_test_op_read_LDADD = $(SIM_MOUNT_LDADD)
noinst_HEADERS += tests/unit/fs/op_file_fixture.h

UNIT += tests/unit/fs/test_op_open
tests_unit_fs_test_op_open_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_op_pending
tests_unit_fs_test_op_pending_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_permits
tests_unit_fs_test_permits_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_quorum
tests_unit_fs_test_quorum_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_stream
tests_unit_fs_test_stream_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_op_tree
tests_unit_fs_test_op_tree_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_catch_up
tests_unit_fs_test_catch_up_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_listing
tests_unit_fs_test_listing_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_past_access
tests_unit_fs_test_past_access_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_op_lock
tests_unit_fs_test_op_lock_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/test_notify
tests_unit_fs_test_notify_LDADD = $(SIM_MOUNT_LDADD)

# Large files, hard links, locks across hosts.
noinst_HEADERS += tests/unit/fs/files/fixture.h
UNIT += tests/unit/fs/files/test_large
tests_unit_fs_files_test_large_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/files/test_links
tests_unit_fs_files_test_links_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/files/test_doubt
tests_unit_fs_files_test_doubt_LDADD = $(SIM_MOUNT_LDADD)
EXTRA_DIST += tests/unit/fs/files/rewrite_fixture.h

UNIT += tests/unit/fs/files/test_mark
tests_unit_fs_files_test_mark_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/files/test_new_files
tests_unit_fs_files_test_new_files_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/files/test_whole_files
tests_unit_fs_files_test_whole_files_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/files/test_coherence
tests_unit_fs_files_test_coherence_LDADD = $(SIM_MOUNT_LDADD)

UNIT += tests/unit/fs/files/test_lock_leases
tests_unit_fs_files_test_lock_leases_LDADD = $(SIM_MOUNT_LDADD)
