# Tests of metrics and alert rules.
