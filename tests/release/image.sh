#!/bin/bash
# The image for both processors works under podman, which must choose the right one.
exec "$SRCDIR/tests/image/run" "$BUILDDIR/release/concordfs-$VERSION-linux.oci.tar"
