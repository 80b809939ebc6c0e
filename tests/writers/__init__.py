"""Checks that programs that do not lock save and read whole files. See README.md."""
