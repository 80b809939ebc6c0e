# Slow links and disks, beside etcd: see tests/slow/README.md.
SLOW_TOOLS = tests/slow/router tests/slow/slow_disk
check_PROGRAMS += $(SLOW_TOOLS)
tests_slow_slow_disk_LDADD = -lpthread
dist_check_SCRIPTS += tests/slow/distance
TESTS += tests/slow/distance
EXTRA_DIST += tests/slow/README.md tests/slow/lib.sh tests/slow/run

.PHONY: slow-programs slow-check
slow-programs: $(SLOW_TOOLS)
slow-check: all slow-programs
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/slow/run || test $$? = 77
