# Tests of limits, outages, HTTP and TLS of the client port.
UNIT += tests/unit/rpc/test_budget
tests_unit_rpc_test_budget_CFLAGS = $(UNIT_CFLAGS)
tests_unit_rpc_test_budget_LDADD = $(RPC_LDADD)

dist_check_SCRIPTS += tests/script/client-port tests/script/outage
TESTS += tests/script/client-port tests/script/outage
EXTRA_DIST += tests/script/overload tests/script/overload.py tests/script/outage.py

# Clients that do not read, under a memory cap; then 5,000 TLS clients at once. Needs root.
.PHONY: overload
overload: concordfs
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(srcdir)/tests/script/overload
