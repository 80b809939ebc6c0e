# Tests of the commands log, diff, restore, revision and pin.
