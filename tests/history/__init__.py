"""A scripted day on three hosts, and benchmarks of history."""
