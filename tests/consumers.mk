# Whether a change reaches the programs that use it: see tests/consumers/README.md.
TESTS += tests/consumers/check.sh tests/consumers/alone.sh
EXTRA_DIST += tests/consumers/README.md tests/consumers/check.sh tests/consumers/alone.sh tests/consumers/run \
	tests/consumers/__init__.py tests/consumers/__main__.py tests/consumers/changes.py tests/consumers/content.py \
	tests/consumers/hosts.py tests/consumers/judge.py tests/consumers/programs.py tests/consumers/signs.py \
	tests/consumers/world.py tests/consumers/open_file.sh tests/consumers/rsyslog.py tests/consumers/sqlcipher.py

.PHONY: consumers-check
consumers-check: $(if $(CONCORDFS),,all)
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/consumers/run || test $$? = 77
