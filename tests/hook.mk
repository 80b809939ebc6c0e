# Tests of --on-change and of mounts of a plain etcd.
