"""Measures how costs grow with the size of the data. See README.md."""
