# Every way to connect, under conditions of names and networks: see tests/networks/README.md.
EXTRA_DIST += tests/networks/README.md tests/networks/__init__.py tests/networks/__main__.py tests/networks/cell.py \
	tests/networks/conditions.py tests/networks/hosts.py tests/networks/names.py tests/networks/network.py \
	tests/networks/rows.py tests/networks/situations.py tests/networks/world.py

# A cell counts as passed only for the same program and test. Cells that ONLY selects are always played.
.PHONY: network-check
network-check: $(if $(CONCORDFS),,all) tests/slow/router
	@export SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)'; \
	passed=$$BUILDDIR/networks/$$(cat "$${CONCORDFS:-concordfs}" "$$SRCDIR"/tests/networks/*.py | cksum | cut -d ' ' -f 1); \
	mkdir -p "$$passed" && "$$SRCDIR/tests/networks/check.sh" $(or $(ONLY),--passed "$$passed" all)
