# web: the command web, and its page
WEB_PAGE = fs/web/page/index.html fs/web/page/style.css fs/web/page/icon.svg \
	fs/web/page/api.js fs/web/page/cluster.js fs/web/page/diff.js fs/web/page/dom.js fs/web/page/files.js \
	fs/web/page/format.js fs/web/page/history.js fs/web/page/hosts.js fs/web/page/main.js fs/web/page/metrics.js \
	fs/web/page/parts.js fs/web/page/plot.js fs/web/page/problems.js fs/web/page/route.js
concordfs_SOURCES += \
	fs/web/api.h fs/web/api_jansson.c fs/web/call_jansson.c fs/web/call_jansson.h fs/web/cluster_jansson.c \
	fs/web/cmd_web.c fs/web/cmd_web.h fs/web/files_jansson.c fs/web/history_jansson.c fs/web/page_files.h \
	fs/web/privacy.c fs/web/privacy.h fs/web/request.c fs/web/request.h fs/web/server.c fs/web/server.h
nodist_concordfs_SOURCES = fs/web/page_files.c
CLEANFILES += fs/web/page_files.c
EXTRA_DIST += $(WEB_PAGE) fs/web/README.md fs/web/embed fs/web/page/.eslintrc.json fs/web/page/tsconfig.json \
	fs/web/page/types.d.ts

fs/web/page_files.c: fs/web/embed $(WEB_PAGE)
	@$(MKDIR_P) fs/web
	$(AM_V_GEN)$(SHELL) $(srcdir)/fs/web/embed $(addprefix $(srcdir)/,$(WEB_PAGE)) >$@.new && mv $@.new $@
