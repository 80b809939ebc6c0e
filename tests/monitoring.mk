# Alert rules.
dist_pkgdata_DATA = contrib/monitoring/alerts.yml
EXTRA_DIST += contrib/monitoring/alerts_test.yml

# make alerts-check [PROMTOOL=/path/to/promtool]. "make check" skips this test without promtool.
dist_check_SCRIPTS += contrib/monitoring/test_alerts.sh
TESTS += contrib/monitoring/test_alerts.sh
.PHONY: alerts-check
alerts-check:
	@$(SHELL) $(srcdir)/contrib/monitoring/test_alerts.sh
