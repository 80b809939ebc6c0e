# One program without shared libraries, from the objects of the ordinary one. It is always linked anew, because the system's
# libraries may have been updated.
EXTRA_DIST += contrib/static
EXTRA_LIBRARIES = libstatic_link.a
libstatic_link_a_SOURCES = fs/program/static_link.c
CLEANFILES += libstatic_link.a concordfs-static concordfs-static.inputs concordfs-*-linux-*.tar.gz*

.PHONY: static dist-static
static: all libstatic_link.a
	$(AM_V_at)$(srcdir)/contrib/static/link concordfs-static $(CCLD) $(AM_CFLAGS) $(CFLAGS) $(AM_LDFLAGS) $(LDFLAGS) \
	  $(concordfs_OBJECTS) libstatic_link.a $(concordfs_LDADD) $(LIBS) `$(PKG_CONFIG) --static --libs libcrypto`
dist-static: static
	@$(srcdir)/contrib/static/pack $(VERSION)
