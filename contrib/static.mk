# One program without shared libraries, from the objects of the ordinary one. It is always linked anew, because the system's
# libraries may have been updated.
EXTRA_DIST += contrib/static contrib/release contrib/kubernetes tests/image tests/kubernetes tests/release
EXTRA_LIBRARIES = libstatic_link.a
libstatic_link_a_SOURCES = fs/program/static_link.c
CLEANFILES += libstatic_link.a concordfs-static concordfs-static.inputs concordfs-*-linux-*.tar.gz* concordfs-*-linux-*.oci.tar

.PHONY: static dist-static image image-check kubernetes-check release release-check
static: all libstatic_link.a
	$(AM_V_at)$(srcdir)/contrib/static/link concordfs-static $(CCLD) $(AM_CFLAGS) $(CFLAGS) $(AM_LDFLAGS) $(LDFLAGS) \
	  $(concordfs_OBJECTS) libstatic_link.a $(concordfs_LDADD) $(LIBS) `$(PKG_CONFIG) --static --libs libcrypto`
dist-static: static
	@$(srcdir)/contrib/static/pack $(VERSION)
image: static
	@$(srcdir)/contrib/static/image $(VERSION)
# Not part of "make check": these two need root, and install podman or Kubernetes.
kubernetes-check: image
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' $(abs_top_srcdir)/tests/kubernetes/check \
	  '$(abs_top_builddir)'/concordfs-$(VERSION)-linux-`uname -m`.oci.tar
image-check: image
	@$(srcdir)/tests/image/run concordfs-$(VERSION)-linux-`uname -m`.oci.tar

# The files of a release, in release/. They are built from the current commit, in release-build/, and not from this folder's objects.
release:
	@$(srcdir)/contrib/release/build .
# Not part of "make check": it needs root, and downloads Debian's packages once.
release-check: all release
	@SRCDIR='$(abs_top_srcdir)' BUILDDIR='$(abs_top_builddir)' VERSION=$(VERSION) \
	  $(srcdir)/tests/run-parts release release-check release/SHA256SUMS $(PARTS)
