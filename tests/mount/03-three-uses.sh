#!/bin/sh
# The trial that the packages of a release get, with the program that is built here. It is part of "contrib/check --quick".
exec "$(dirname "$0")/../release/three-uses" "${CONCORDFS:-$BUILDDIR/concordfs}"
