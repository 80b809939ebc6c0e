# Tests of client mounts.
