# Tests of wait and host list.
