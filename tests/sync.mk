# concordfs sync

# sets and their storage

# installation

# the engine

# the command

# real programs

# the benchmark
