# Tests through a real mount, and the rig that makes a disk forget.

# liblossy.so is preloaded into the program under test, so no sanitizer goes into it.
check_PROGRAMS += tests/lossy/lossy-restore tests/lossy/writer
tests_lossy_lossy_restore_SOURCES = tests/lossy/restore.c tests/lossy/image.c tests/lossy/image.h \
	tests/lossy/pages.c tests/lossy/pages.h tests/lossy/journal.h
tests_lossy_lossy_restore_LDADD = libbase.a
tests_lossy_writer_SOURCES = tests/lossy/writer.c
tests_lossy_writer_LDADD = -lpthread

lossy_sources = tests/lossy/lossy.c tests/lossy/follow.c
EXTRA_DIST += $(lossy_sources) tests/lossy/follow.h
tests/lossy/liblossy.so: $(lossy_sources) tests/lossy/follow.h tests/lossy/journal.h
	@$(MKDIR_P) tests/lossy
	$(AM_V_CCLD)$(CC) -std=c11 -D_GNU_SOURCE -I$(srcdir) -Wall -Wextra -O2 -g -fPIC -shared -o $@ \
	  $(srcdir)/tests/lossy/lossy.c $(srcdir)/tests/lossy/follow.c -ldl -lpthread
check_DATA += tests/lossy/liblossy.so
CLEANFILES += tests/lossy/liblossy.so

# A store that arrives from another member.
check_PROGRAMS += tests/lossy/home-subject
tests_lossy_home_subject_SOURCES = tests/lossy/home_subject.c
tests_lossy_home_subject_LDADD = libstoretest.a libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) -lpthread

# Value files.
check_PROGRAMS += tests/lossy/values-subject
tests_lossy_values_subject_SOURCES = tests/lossy/values_subject.c
tests_lossy_values_subject_LDADD = libmvcc.a libbase.a $(LEVELDB_LIBS) -lpthread

# Through the mount: one script per subject, and the programs they use.
MOUNT_HELPERS = tests/mount/asks tests/mount/elsewhere tests/mount/inotify tests/mount/ledger tests/mount/limits \
	tests/mount/listing tests/mount/once tests/mount/polled tests/mount/posix tests/mount/puts tests/mount/seen \
	tests/mount/stuck tests/mount/threads tests/mount/torn
check_PROGRAMS += $(MOUNT_HELPERS)
tests_mount_elsewhere_LDADD = libcluster.a libraft.a libmvcc.a libwal.a libproto.a libbase.a \
	$(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(NET_LIBS) -lpthread
tests_mount_asks_LDADD = $(tests_mount_elsewhere_LDADD)
noinst_HEADERS += tests/mount/asking.h
tests_mount_ledger_LDADD = libbase.a
noinst_HEADERS += tests/fill.h
tests_mount_limits_LDADD = $(tests_mount_elsewhere_LDADD)
tests_mount_puts_LDADD = $(tests_mount_elsewhere_LDADD)
tests_mount_seen_LDADD = $(tests_mount_elsewhere_LDADD)
tests_mount_stuck_LDADD = -lpthread
tests_mount_threads_LDADD = -lpthread

# Preloaded, too.
MOUNT_PRELOADED = tests/mount/older.so tests/mount/stall.so tests/mount/withhold.so tests/differ/yama.so
$(MOUNT_PRELOADED): %.so: %.c
	@$(MKDIR_P) $(@D)
	$(AM_V_CCLD)$(CC) -std=c11 -D_GNU_SOURCE -Wall -Wextra -O2 -g -fPIC -shared -o $@ $< -ldl $(PRELOADED_LIBS)
tests/mount/withhold.so: PRELOADED_LIBS = $(OPENSSL_CFLAGS) $(OPENSSL_LIBS)
check_DATA += $(MOUNT_PRELOADED)
CLEANFILES += $(MOUNT_PRELOADED)
EXTRA_DIST += tests/mount/older.c tests/mount/stall.c tests/mount/withhold.c

EXTRA_DIST += tests/released/names tests/mount/released_names.py
EXTRA_DIST += tests/released/list.sh tests/released/write-three tests/released/three/level-0.tar.xz \
	tests/released/three/level-3.tar.xz tests/released/three/level-4.tar.xz \
	tests/released/three/level-5.tar.xz tests/released/three/level-6.tar.xz
EXTRA_DIST += tests/released/7c238c9.tar.xz tests/released/b54eea7.tar.xz tests/released/1e8569d.tar.xz \
	tests/released/37763fe.tar.xz tests/released/f22810d.tar.xz tests/released/07ce177c.tar.xz \
	tests/released/13e14e7b.tar.xz tests/released/9fc1aeb6.tar.xz \
	tests/released/74dea5a2.tar.xz tests/released/bc36dc3f.tar.xz tests/released/308b9fe1.tar.xz \
	tests/released/64a29e46.tar.xz tests/released/7e4bf599.tar.xz tests/released/c5fe36db.tar.xz \
	tests/released/erased/c5fe36db.tar.xz tests/released/write-erased \
	tests/released/README.md tests/README.md tests/mount/hold.py tests/mount/sqlite.py tests/mount/lib.sh tests/mount/three.sh tests/released/levels.sh tests/mount/tree.sh tests/mount/crash-loop tests/mount/crash-erasures.sh \
	tests/mount/fleet-kills tests/mount/full tests/mount/upgrade tests/mount/upgrade-clients tests/mount/upgrade-sync \
	tests/mount/quota-soak tests/mount/upgrade-low-level tests/mount/upgrade-quota tests/mount/upgrade-rollout \
	tests/mount/coherence.py tests/mount/large.py tests/mount/locker.py tests/mount/operations.py tests/mount/late_listing.py \
	tests/mount/namespaces.py tests/mount/claim.py tests/mount/connections.py tests/mount/kept.py \
	tests/mount/permissions.py tests/mount/shared_maps.py

# The cost of 1,000 small changes in log and quota, for files of each size.
EXTRA_DIST += tests/mount/change_costs.py
.PHONY: change-costs
change-costs: concordfs
	@FULL=1 $(isolated) --network $(SHELL) $(srcdir)/tests/mount/75-change-costs.sh

# make mount-check: these alone. make mount-full: in their long forms, but for those that have passed with
# this program before; a fresh start is after "rm -r mount-full". MOUNT_FULL=tests/mount/10-cp.sh runs one.
# kill-soak, power-soak and fleet-kills go on where they were stopped; a fresh start is after
# "rm kill-soak.count".
ROUNDS = 300
unhurried = MOUNT_TEST_SECONDS=86400 $(isolated) --network
soak = $(unhurried) $(SHELL) $(srcdir)/tests/mount/crash-loop
MOUNT_TESTS = $(sort $(filter tests/mount/%,$(SCRIPT_TESTS)))
.PHONY: mount-check mount-full kill-soak power-soak fleet-kills quota-soak
mount-check: all
	$(MAKE) check TESTS='$(MOUNT_TESTS)'
MOUNT_FULL = $(MOUNT_TESTS)
mount-full: all $(MOUNT_HELPERS) $(LINEARIZABILITY_HELPERS) tests/lossy/lossy-restore $(check_DATA)
	@SHELL='$(SHELL)' $(isolated) --network \
	  $(SHELL) $(srcdir)/tests/mount/full mount-full $(addprefix $(srcdir)/,$(MOUNT_FULL))
kill-soak: all $(check_PROGRAMS)
	$(soak) kill $(ROUNDS) '$(abs_top_builddir)/kill-soak.count'
fleet-kills: all $(MOUNT_HELPERS)
	$(unhurried) $(SHELL) $(srcdir)/tests/mount/fleet-kills $(ROUNDS) \
	  '$(abs_top_builddir)/fleet-kills.count'
quota-soak: MINUTES = 10
quota-soak: all
	$(unhurried) $(SHELL) $(srcdir)/tests/mount/quota-soak $(MINUTES)
power-soak: all tests/mount/ledger tests/lossy/lossy-restore $(check_DATA)
	$(soak) power $(ROUNDS) '$(abs_top_builddir)/power-soak.count'

# make upgrade-check: members and clients of this program in one cluster with those of 0.8, the oldest release that it
# serves, and of the previous release. The old programs are built from the history, once. RELEASES=COMMIT selects
# another; OLD_CONCORDFS=/path/to/concordfs names an existing one.
RELEASES = 9fc1aeb6 c5fe36db
OLD_CONCORDFS = $(RELEASES:%=released-%/concordfs)
upgrade_test = CI=true $(unhurried)
EXTRA_DIST += tests/released/build
.PHONY: upgrade-check upgrade-check-certificates
$(RELEASES:%=released-%/concordfs):
	+@CC='$(CC)' CFLAGS='$(CFLAGS)' $(srcdir)/tests/released/build $(@D:released-%=%) $@
upgrade-check-certificates: concordfs $(OLD_CONCORDFS)
	@for old in $(abspath $(OLD_CONCORDFS)); do \
	  echo "== upgrade with certificates from $$old"; \
	  $(upgrade_test) $(srcdir)/tests/script/upgrade-certificates $$old || exit 1; \
	done
upgrade-check: all tests/mount/ledger $(OLD_CONCORDFS) upgrade-check-certificates
	@for old in $(abspath $(OLD_CONCORDFS)); do \
	  echo "== upgrade from $$old"; \
	  $(upgrade_test) $(srcdir)/tests/script/upgrade $$old && \
	  $(upgrade_test) $(srcdir)/tests/script/downgrade $$old && \
	  $(upgrade_test) $(srcdir)/tests/script/upgrade-etcd-clients $$old && \
	  $(upgrade_test) $(SHELL) $(srcdir)/tests/mount/upgrade $$old && \
	  $(upgrade_test) $(SHELL) $(srcdir)/tests/mount/upgrade-clients $$old && \
	  $(upgrade_test) $(SHELL) $(srcdir)/tests/mount/upgrade-low-level $$old && \
	  $(upgrade_test) $(SHELL) $(srcdir)/tests/mount/upgrade-quota $$old && \
	  $(upgrade_test) $(SHELL) $(srcdir)/tests/mount/upgrade-rollout $$old && \
	  $(upgrade_test) $(SHELL) $(srcdir)/tests/mount/upgrade-sync $$old || exit 1; \
	done

# Tests of client mounts.
EXTRA_DIST += tests/mount/client.sh tests/mount/folder_events.py tests/mount/order.py tests/mount/requests.py \
	tests/mount/events.py \
	tests/mount/calls.py tests/mount/cut_listing.py tests/mount/sent.py

FUZZ += tests/fuzz/fuzz_client
tests_fuzz_fuzz_client_SOURCES = tests/fuzz/fuzz_client.c $(FUZZ_MAIN)
tests_fuzz_fuzz_client_LDADD = libfs.a libproto.a libbase.a
tests_fuzz_fuzz_client_LDFLAGS = $(FUZZ_LINK_FLAGS)

# Tests of mounts that outlive their daemon.
UNIT += tests/unit/fs/test_table
tests_unit_fs_test_table_LDADD = libfs.a libbase.a $(CMOCKA_LIBS)

FUZZ += tests/fuzz/fuzz_carry
tests_fuzz_fuzz_carry_SOURCES = tests/fuzz/fuzz_carry.c $(FUZZ_MAIN)
tests_fuzz_fuzz_carry_LDADD = libfs.a libproto.a libbase.a -lpthread
tests_fuzz_fuzz_carry_LDFLAGS = $(FUZZ_LINK_FLAGS)

EXTRA_DIST += tests/mount/outlive.py tests/mount/outlive_load.py tests/mount/outlive_readers.py \
	tests/mount/deleted.py tests/mount/outlive_writers.py tests/mount/restarts.sh

# 200 kills and 50 upgrades each, of a member's mount and of a client mount. It skips what has passed with this program.
.PHONY: outlive-check
outlive-check:
	$(MAKE) mount-full MOUNT_FULL='$(filter $(addprefix tests/mount/,95-% 96-% 97-% 98-%),$(MOUNT_TESTS))'
