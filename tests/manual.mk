# The manual pages against the help of the program.
dist_check_SCRIPTS += tests/script/manual
TESTS += tests/script/manual
