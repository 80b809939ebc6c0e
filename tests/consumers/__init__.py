"""Tests whether a change reaches the programs that use it. See README.md."""
