# Metrics and alert rules.
libproto_a_SOURCES += proto/mount_metrics.h
libcluster_a_SOURCES += \
	cluster/api/metrics_peers.c cluster/api/metrics_peers.h \
	cluster/api/metrics_process.c cluster/api/metrics_process.h \
	cluster/member/history/history_warning.c cluster/member/history/history_warning.h \
	cluster/member/node_metrics.c cluster/member/node_metrics.h \
	cluster/rpc/metrics_text.c cluster/rpc/metrics_text.h

dist_pkgdata_DATA = contrib/monitoring/alerts.yml
EXTRA_DIST += contrib/monitoring/alerts_test.yml

# make alerts-check [PROMTOOL=/path/to/promtool]. "make check" skips this test without promtool.
dist_check_SCRIPTS += contrib/monitoring/test_alerts.sh
TESTS += contrib/monitoring/test_alerts.sh
.PHONY: alerts-check
alerts-check:
	@$(SHELL) $(srcdir)/contrib/monitoring/test_alerts.sh
