"""Tests whether sync clients with different histories end equal. See README.md."""
