# Tests of credentials, watches, locks and elections.
