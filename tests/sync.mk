# concordfs sync

# sets and their storage

# installation

# the engine

# the command
dist_check_SCRIPTS += tests/script/sync-command
TESTS += tests/script/sync-command

# real programs

# the benchmark
