"""Compares programs that keep folders open across renames with a local disk. See README.md."""
