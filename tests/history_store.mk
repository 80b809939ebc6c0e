# Tests of times, notes, restores and pins in the store and the member.
