# Tests of credentials, watches, locks and elections.
dist_check_SCRIPTS += tests/script/credentials
TESTS += tests/script/credentials
EXTRA_DIST += tests/script/credentials.py
