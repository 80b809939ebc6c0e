# Erasures beside a model that keeps every version: see tests/erasure/README.md.
EXTRA_DIST += tests/erasure/README.md tests/erasure/check.sh tests/erasure/__init__.py tests/erasure/__main__.py \
	tests/erasure/by_name.py tests/erasure/by_text.py tests/erasure/changes.py tests/erasure/cluster.py \
	tests/erasure/content.py tests/erasure/disk.py tests/erasure/erasure.py tests/erasure/judge.py tests/erasure/model.py \
	tests/erasure/play.py tests/erasure/report.py tests/erasure/tally.py tests/erasure/world.py

# A seed counts as passed only for the same program and test.
.PHONY: erasure-check
erasure-check: $(if $(CONCORDFS),,concordfs)
	@export SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)'; \
	passed=$$BUILDDIR/erasure/$$(cat "$${CONCORDFS:-concordfs}" "$$SRCDIR"/tests/erasure/*.py | cksum | cut -d ' ' -f 1); \
	mkdir -p "$$passed" && "$$SRCDIR/tests/erasure/check.sh" --passed "$$passed" $$(seq $(SEEDS))
