# One Makefile; each folder says in its local.mk what it is made of.
ACLOCAL_AMFLAGS = -I m4
# A folder adds the flags of its libraries with a pattern rule. With NAME_CFLAGS, Automake would write two rules for each
# source file, and compile shared fixtures once for each test.
AM_CPPFLAGS = -I$(top_srcdir) -I$(top_builddir) -D_GNU_SOURCE
AM_CFLAGS = -std=c11 $(WARN_CFLAGS) $(HARDEN_CFLAGS) $(SAN_CFLAGS)
AM_LDFLAGS = $(HARDEN_LDFLAGS) $(SAN_CFLAGS)

bin_PROGRAMS =
noinst_LIBRARIES =
noinst_HEADERS =
noinst_PROGRAMS =
check_LIBRARIES =
check_PROGRAMS =
check_DATA =
EXTRA_PROGRAMS =
dist_man_MANS =
BUILT_SOURCES =
CLEANFILES =
TESTS =
EXTRA_DIST = LICENSE NEWS README.md .clang-format .clang-tidy .shellcheckrc .ci/run .ci/tests

# A test finds its data under SRCDIR and what was built under BUILDDIR, both absolute. One that
# hangs is ended. Each is a session, because Linux divides the CPU among sessions: a test in the
# session of make would starve beside the daemons of other tests.
AM_TESTS_ENVIRONMENT = \
	SRCDIR='$(abs_top_srcdir)'; BUILDDIR='$(abs_top_builddir)'; export SRCDIR BUILDDIR; \
	export CONCORDFS_TEST_SMALL_SEGMENTS=yes CONCORDFS_TEST_VALIDATE=yes;
TEST_EXTENSIONS = .sh
LOG_COMPILER = $(top_srcdir)/tests/timed setsid -w timeout -k 5 900 $(top_srcdir)/tests/isolate --network $(TEST_WRAPPER)
SH_LOG_COMPILER = $(LOG_COMPILER) $(SHELL)

# Compiles through ccache where it is installed and can write its cache. "make CCACHE=" turns it off. With another user's
# HOME, as under "sudo -E", it would leave folders on which that user's builds fail.
CCACHE := $(shell { test -O "$$HOME" && cache=`ccache -k cache_dir` && mkdir -p "$$cache" && test -w "$$cache" && \
	echo ccache; } 2>/dev/null)
%.o: override CC := $(CCACHE) $(CC)

# Cancels the built-in rule that would make the test NAME from its library NAME.sh.
%: %.sh

include proto/local.mk
include wal/local.mk
include mvcc/local.mk
include cluster/local.mk
include fs/local.mk
include fs/sync/local.mk
include tests/local.mk
include contrib/local.mk
include contrib/static.mk

# mount(8) looks for its helpers only in /sbin, so an installation in this host's /usr/local also links them there, unless a
# package has done so. Any other installation stays within its prefix.
HELPER_LINKS = mount.concordfs mount.fuse.concordfs
LINKS_IN_SBIN = test '$(DESTDIR)$(sbindir)' = /usr/local/sbin && test -w /sbin
install-exec-hook:
	$(MKDIR_P) '$(DESTDIR)$(sbindir)'
	for helper in $(HELPER_LINKS); do \
	  ln -sf '$(bindir)/concordfs' '$(DESTDIR)$(sbindir)'/$$helper || exit; \
	  if $(LINKS_IN_SBIN) && test ! -e /sbin/$$helper; then ln -sf '$(bindir)/concordfs' /sbin/$$helper || exit; fi; \
	done
	@test -n '$(DESTDIR)' || test -e /sbin/mount.concordfs || \
	  echo "To mount from fstab, run as root: ln -s '$(bindir)/concordfs' /sbin/mount.concordfs"
# This hook runs last, so that the warning stays on the screen. Only the packages have these folders.
install-data-hook:
	@if test -z '$(DESTDIR)' && { test -e /usr/lib/concordfs || test -e /usr/libexec/concordfs; }; then printf '%s\n' >&2 \
	  'warning: the package concordfs or concordfs-static is also installed, and its units and fstab run /usr/bin/concordfs.' \
	  'Once the newer of the two programs has run, the older one can refuse the data.' \
	  'Run "make uninstall", or remove the package and run "make install" again.'; \
	fi
uninstall-hook:
	for helper in $(HELPER_LINKS); do \
	  rm -f '$(DESTDIR)$(sbindir)'/$$helper || exit; \
	  if $(LINKS_IN_SBIN) && test "`readlink /sbin/$$helper`" = '$(bindir)/concordfs'; then rm /sbin/$$helper || exit; fi; \
	done
