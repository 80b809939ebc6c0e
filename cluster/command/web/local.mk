# web: the command web, and its page
WEB_PAGE = cluster/command/web/page/index.html cluster/command/web/page/style.css cluster/command/web/page/icon.svg \
	cluster/command/web/page/api.js cluster/command/web/page/cluster.js cluster/command/web/page/diff.js cluster/command/web/page/dom.js cluster/command/web/page/files.js \
	cluster/command/web/page/format.js cluster/command/web/page/health.js cluster/command/web/page/history.js cluster/command/web/page/hosts.js cluster/command/web/page/main.js cluster/command/web/page/metrics.js \
	cluster/command/web/page/parts.js cluster/command/web/page/plot.js cluster/command/web/page/problems.js cluster/command/web/page/route.js
libcluster_a_SOURCES += \
	cluster/command/web/api.h cluster/command/web/api_jansson.c cluster/command/web/call_jansson.c cluster/command/web/call_jansson.h cluster/command/web/cluster_jansson.c \
	cluster/command/web/cmd_web.c cluster/command/web/cmd_web.h cluster/command/web/files_jansson.c cluster/command/web/history_jansson.c cluster/command/web/page_files.h \
	cluster/command/web/commands_jansson.c cluster/command/web/entry_jansson.c cluster/command/web/entry_jansson.h \
	cluster/command/web/privacy.c cluster/command/web/privacy.h cluster/command/web/request.c cluster/command/web/request.h
nodist_libcluster_a_SOURCES = cluster/command/web/page_files.c
CLEANFILES += cluster/command/web/page_files.c
EXTRA_DIST += $(WEB_PAGE) cluster/command/web/README.md cluster/command/web/embed cluster/command/web/page/.eslintrc.json cluster/command/web/page/tsconfig.json \
	cluster/command/web/page/types.d.ts

cluster/command/web/page_files.c: cluster/command/web/embed $(WEB_PAGE)
	@$(MKDIR_P) cluster/command/web
	$(AM_V_GEN)$(SHELL) $(srcdir)/cluster/command/web/embed $(addprefix $(srcdir)/,$(WEB_PAGE)) >$@.new && mv $@.new $@
