"""Compares programs that lock correctly on a local disk and on mounts. See README.md."""
