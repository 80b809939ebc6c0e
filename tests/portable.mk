# The program on other systems. Not part of "make check": it needs root, and downloads Debian's packages once.
EXTRA_DIST += tests/portable
TESTS += tests/portable/static
.PHONY: portable-check
portable-check: all
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' MAKE='$(MAKE)' $(srcdir)/tests/portable/run $(PARTS)
