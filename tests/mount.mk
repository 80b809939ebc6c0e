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
check_DATA = tests/lossy/liblossy.so
CLEANFILES += tests/lossy/liblossy.so

dist_check_SCRIPTS += tests/lossy/test_rig.sh
TESTS += tests/lossy/test_rig.sh

# A store that arrives from another member.
check_PROGRAMS += tests/lossy/home-subject
tests_lossy_home_subject_SOURCES = tests/lossy/home_subject.c
tests_lossy_home_subject_LDADD = libmvcc.a libproto.a libbase.a $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) -lpthread
dist_check_SCRIPTS += tests/lossy/test_home.sh
TESTS += tests/lossy/test_home.sh

# Value files.
check_PROGRAMS += tests/lossy/values-subject
tests_lossy_values_subject_SOURCES = tests/lossy/values_subject.c
tests_lossy_values_subject_LDADD = libmvcc.a libbase.a $(LEVELDB_LIBS) -lpthread
dist_check_SCRIPTS += tests/lossy/test_values.sh
TESTS += tests/lossy/test_values.sh

# Through the mount: one script per subject, and the programs they use.
MOUNT_HELPERS = tests/mount/asks tests/mount/elsewhere tests/mount/inotify tests/mount/ledger tests/mount/limits \
	tests/mount/listing tests/mount/once tests/mount/polled tests/mount/posix tests/mount/puts tests/mount/seen \
	tests/mount/threads tests/mount/torn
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
tests_mount_threads_LDADD = -lpthread

# Preloaded, too.
MOUNT_PRELOADED = tests/mount/older.so tests/mount/stall.so tests/mount/withhold.so
$(MOUNT_PRELOADED): tests/mount/%.so: tests/mount/%.c
	@$(MKDIR_P) tests/mount
	$(AM_V_CCLD)$(CC) -std=c11 -D_GNU_SOURCE -Wall -Wextra -O2 -g -fPIC -shared -o $@ $< -ldl $(PRELOADED_LIBS)
tests/mount/withhold.so: PRELOADED_LIBS = $(OPENSSL_CFLAGS) $(OPENSSL_LIBS)
check_DATA += $(MOUNT_PRELOADED)
CLEANFILES += $(MOUNT_PRELOADED)
EXTRA_DIST += tests/mount/older.c tests/mount/stall.c tests/mount/withhold.c

MOUNT_TESTS = \
	tests/mount/00-ledger.sh \
	tests/mount/01-mount.sh tests/mount/02-setup.sh tests/mount/03-three-uses.sh \
	tests/mount/10-cp.sh \
	tests/mount/11-rsync.sh \
	tests/mount/12-tar.sh \
	tests/mount/13-git.sh \
	tests/mount/14-editors.sh \
	tests/mount/15-rename-folder.sh \
	tests/mount/16-walk.sh \
	tests/mount/17-being-made.sh \
	tests/mount/20-snapshot.sh tests/mount/21-times.sh tests/mount/22-versions.sh tests/mount/23-pins.sh \
	tests/mount/24-authors.sh \
	tests/mount/30-torn.sh \
	tests/mount/31-inherited.sh \
	tests/mount/32-threads.sh \
	tests/mount/33-sqlite.sh tests/mount/33-sqlite-connections.sh \
	tests/mount/34-many-open.sh \
	tests/mount/40-permissions.sh \
	tests/mount/41-xattr.sh \
	tests/mount/42-special.sh \
	tests/mount/43-posix.sh \
	tests/mount/44-listing.sh \
	tests/mount/45-names.sh \
	tests/mount/46-snapshot-permissions.sh \
	tests/mount/47-later-permissions.sh tests/mount/47-permissions-elsewhere.sh \
	tests/mount/47-user-namespaces.sh \
	tests/mount/48-follow.sh \
	tests/mount/49-modes-elsewhere.sh tests/mount/49-moved-elsewhere.sh \
	tests/mount/50-commands.sh \
	tests/mount/51-inotify.sh \
	tests/mount/52-watch.sh \
	tests/mount/53-full-disk.sh \
	tests/mount/54-conflicts.sh \
	tests/mount/55-history.sh \
	tests/mount/56-algorithms.sh tests/mount/56-limits.sh \
	tests/mount/57-clients.sh \
	tests/mount/58-etcdctl.sh \
	tests/mount/59-users.sh \
	tests/mount/60-backup.sh \
	tests/mount/60-mounted-backup.sh \
	tests/mount/61-released.sh \
	tests/mount/62-segments.sh \
	tests/mount/63-like-ext4.sh \
	tests/mount/64-programs.sh \
	tests/mount/65-large.sh \
	tests/mount/66-locks.sh tests/mount/67-signals.sh \
	tests/mount/68-boot.sh tests/mount/69-disks.sh tests/mount/70-recover.sh \
	tests/mount/71-path-changes.sh tests/mount/72-founding.sh tests/mount/73-stops-by-itself.sh \
	tests/mount/73-request-timeout.sh tests/mount/74-metrics.sh \
	tests/mount/75-change-costs.sh \
	tests/mount/79-store.sh tests/mount/25-kept-times.sh tests/mount/26-copy.sh tests/mount/49-removed-folder.sh \
	tests/mount/76-coherence.sh tests/mount/77-rights.sh tests/mount/77-whole-files.sh \
	tests/mount/80-kill.sh \
	tests/mount/81-power.sh \
	tests/mount/82-fleet-kills.sh \
	tests/mount/83-exactly-once.sh \
	tests/mount/84-killed-busy.sh tests/mount/84-stuck.sh \
	tests/mount/85-remount.sh \
	tests/mount/86-no-quorum.sh \
	tests/mount/87-large-crashes.sh \
	tests/mount/88-lock-faults.sh \
	tests/mount/90-fleet-check.sh \
	tests/mount/94-read-leases.sh
dist_check_SCRIPTS += $(MOUNT_TESTS)
EXTRA_DIST += tests/released/7c238c9.tar.xz tests/released/b54eea7.tar.xz tests/released/1e8569d.tar.xz \
	tests/released/37763fe.tar.xz tests/released/f22810d.tar.xz tests/released/07ce177c.tar.xz \
	tests/released/13e14e7b.tar.xz \
	tests/released/9fc1aeb6.tar.xz \
	tests/released/README.md tests/README.md tests/mount/hold.py tests/mount/sqlite.py tests/mount/lib.sh tests/mount/three.sh tests/released/levels.sh tests/mount/tree.sh tests/mount/crash-loop \
	tests/mount/fleet-kills tests/mount/full tests/mount/upgrade tests/mount/upgrade-clients tests/mount/upgrade-sync \
	tests/mount/coherence.py tests/mount/large.py tests/mount/locker.py tests/mount/operations.py tests/mount/late_listing.py \
	tests/mount/namespaces.py tests/mount/claim.py tests/mount/connections.py tests/mount/kept.py \
	tests/mount/permissions.py
TESTS += $(MOUNT_TESTS)

# The cost of 1,000 small changes in log and quota, for files of each size.
EXTRA_DIST += tests/mount/change_costs.py
.PHONY: change-costs
change-costs: concordfs
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' FULL=1 $(SHELL) $(srcdir)/tests/mount/75-change-costs.sh

# make mount-check: these alone. make mount-full: in their long forms, but for those that have passed with
# this program before; a fresh start is after "rm -r mount-full". MOUNT_FULL=tests/mount/10-cp.sh runs one.
# kill-soak, power-soak and fleet-kills go on where they were stopped; a fresh start is after
# "rm kill-soak.count".
ROUNDS = 300
soak_environment = SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' MOUNT_TEST_SECONDS=86400
soak = $(soak_environment) $(SHELL) $(srcdir)/tests/mount/crash-loop
.PHONY: mount-check mount-full kill-soak power-soak fleet-kills
mount-check: all
	$(MAKE) check TESTS='$(MOUNT_TESTS)'
MOUNT_FULL = $(MOUNT_TESTS)
mount-full: all $(MOUNT_HELPERS) $(LINEARIZABILITY_HELPERS) tests/lossy/lossy-restore $(check_DATA)
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' SHELL='$(SHELL)' \
	  $(SHELL) $(srcdir)/tests/mount/full mount-full $(addprefix $(srcdir)/,$(MOUNT_FULL))
kill-soak: all $(check_PROGRAMS)
	$(soak) kill $(ROUNDS) '$(abs_top_builddir)/kill-soak.count'
fleet-kills: all $(MOUNT_HELPERS)
	$(soak_environment) $(SHELL) $(srcdir)/tests/mount/fleet-kills $(ROUNDS) \
	  '$(abs_top_builddir)/fleet-kills.count'
power-soak: all $(check_PROGRAMS) $(check_DATA)
	$(soak) power $(ROUNDS) '$(abs_top_builddir)/power-soak.count'

# make upgrade-check: members and clients of each release and of this program in one cluster. The old programs are
# built from the history, once. RELEASES=b54eea7 selects one; OLD_CONCORDFS=/path/to/concordfs names an existing one.
RELEASES = 7c238c9 b54eea7 1e8569d 37763fe f22810d 07ce177c 13e14e7b 9fc1aeb6
OLD_CONCORDFS = $(RELEASES:%=released-%/concordfs)
.PHONY: upgrade-check upgrade-check-certificates
$(RELEASES:%=released-%/concordfs):
	rm -rf $(@D) && $(MKDIR_P) $(@D)
	git -C $(srcdir) archive $(@D:released-%=%) | tar -x -C $(@D)
	cd $(@D) && autoreconf -i >build.out 2>&1 && ./configure -q CC='$(CC)' && $(MAKE) -s >>build.out
upgrade-check-certificates: concordfs $(OLD_CONCORDFS)
	@for old in $(abspath $(OLD_CONCORDFS)); do \
	  echo "== upgrade with certificates from $$old"; \
	  SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/script/upgrade-certificates $$old || exit 1; \
	done
upgrade-check: all tests/mount/ledger $(OLD_CONCORDFS) upgrade-check-certificates
	@for old in $(abspath $(OLD_CONCORDFS)); do \
	  echo "== upgrade from $$old"; \
	  SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/script/upgrade $$old && \
	  SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/script/downgrade $$old && \
	  $(soak_environment) CI=true $(SHELL) $(srcdir)/tests/mount/upgrade $$old && \
	  $(soak_environment) CI=true $(SHELL) $(srcdir)/tests/mount/upgrade-clients $$old && \
	  $(soak_environment) CI=true $(SHELL) $(srcdir)/tests/mount/upgrade-sync $$old || exit 1; \
	done
