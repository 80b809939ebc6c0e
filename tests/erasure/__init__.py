"""Tests "concordfs erase" against a model that keeps every version. See README.md."""
