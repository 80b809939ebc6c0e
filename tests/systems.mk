# The program as it is installed on whole systems.

# The Debian package under a real systemd. Not part of "make check": it needs root, and downloads a Debian system once.
EXTRA_DIST += tests/systemd
CLEANFILES += systemd-root.tar* systemd-services.tar* systemd-selinux.tar*
.PHONY: systemd-check selinux-check
systemd-check: concordfs$(EXEEXT)
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/systemd/run $(PARTS)
selinux-check: concordfs$(EXEEXT)
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/systemd/selinux

# The suite on the kernel of a Debian release, under qemu. tests/kernel/README.md has the variables.
EXTRA_DIST += tests/kernel
KERNEL = bookworm
.PHONY: kernel-check
kernel-check: all $(check_PROGRAMS) $(check_DATA)
	@echo $(TESTS) | BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/kernel/check $(KERNEL) $(PARTS)

# The program on other systems. Not part of "make check": it needs root, and downloads Debian's packages once.
EXTRA_DIST += tests/portable tests/run-parts
.PHONY: portable-check
portable-check: all
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' MAKE='$(MAKE)' $(srcdir)/tests/run-parts portable portable concordfs $(PARTS)
