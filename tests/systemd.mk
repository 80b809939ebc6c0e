# The Debian package under a real systemd. Not part of "make check": it needs root, and downloads a Debian system once.
EXTRA_DIST += tests/systemd
CLEANFILES += systemd-root.tar* systemd-services.tar* systemd-selinux.tar*
.PHONY: systemd-check selinux-check
systemd-check: concordfs$(EXEEXT)
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/systemd/run $(PARTS)
selinux-check: concordfs$(EXEEXT)
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/systemd/selinux
