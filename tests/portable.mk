# The program on other systems. Not part of "make check": it needs root, and downloads Debian's packages once.
EXTRA_DIST += tests/portable tests/run-parts
TESTS += tests/portable/static tests/portable/overrides
.PHONY: portable-check
portable-check: all
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' MAKE='$(MAKE)' $(srcdir)/tests/run-parts portable portable concordfs $(PARTS)
