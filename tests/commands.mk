# Tests of the command line and its client library.
