# Tests of times, versions, pins and authors in a mount.
