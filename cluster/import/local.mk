# import: a new cluster from a running etcd
