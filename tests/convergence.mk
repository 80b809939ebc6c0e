# Whether sync clients with different histories end equal: see tests/convergence/README.md.
dist_check_SCRIPTS += tests/convergence/check.sh
TESTS += tests/convergence/check.sh
EXTRA_DIST += tests/convergence/README.md tests/convergence/__init__.py tests/convergence/__main__.py \
	tests/convergence/author.py tests/convergence/commit.py tests/convergence/daemons.py tests/convergence/judge.py \
	tests/convergence/play.py tests/convergence/preview.py tests/convergence/tree.py

# A seed counts as passed only for the same program and test. Seeds mostly wait, so four run at once.
.PHONY: convergence-check
convergence-check: $(if $(CONCORDFS),,concordfs)
	@export SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)'; \
	passed=$$BUILDDIR/convergence/$$(cat "$${CONCORDFS:-concordfs}" "$$SRCDIR"/tests/convergence/*.py | cksum | cut -d ' ' -f 1); \
	mkdir -p "$$passed" && seq $(SEEDS) | xargs -P 4 -n 25 "$$SRCDIR/tests/convergence/check.sh" --passed "$$passed"
