# Tests of compact --scrub.
