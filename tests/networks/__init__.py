"""Tests every way to connect under conditions of names and networks. See README.md."""
