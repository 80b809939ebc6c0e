# etcd's own tools and libraries, on our members and on etcd's. Needs Go, or programs named by ETCD and ETCDCTL.
EXTRA_DIST += tests/etcd/README.md tests/etcd/lib.sh tests/etcd/compare tests/etcd/commands tests/etcd/normalise \
	tests/etcd/differ-rounds tests/etcd/leader-kills tests/etcd/python tests/etcd/python_client.py \
	tests/etcd/go.mod tests/etcd/go.sum tests/etcd/etcd/main.go tests/etcd/etcdctl/main.go \
	tests/etcd/differ/main.go tests/etcd/differ/gateway.go tests/etcd/differ/draw.go tests/etcd/differ/same.go tests/etcd/differ/server.go \
	tests/etcd/differ/shift.go tests/etcd/differ/stream.go tests/etcd/differ/watch.go tests/etcd/survive/main.go tests/etcd/survive/tasks.go \
	tests/etcd/many-watchers tests/etcd/watchers/main.go tests/etcd/flooded \
	tests/etcd/floods/main.go tests/etcd/differ/keys_only.go tests/etcd/outage tests/etcd/follow/main.go

REQUESTS = 200000
.PHONY: etcd-compare etcd-differ etcd-kills etcd-python etcd-watchers etcd-floods etcd-outage
etcd-compare: all
	@$(isolated) $(srcdir)/tests/etcd/compare || test $$? = 77

# A fresh start is after "rm etcd-differ.state".
etcd-differ: all
	@REQUESTS='$(REQUESTS)' SEED='$(SEED)' \
	  AUTH='$(AUTH)' GATEWAY='$(GATEWAY)' \
	  $(isolated) $(srcdir)/tests/etcd/differ-rounds || test $$? = 77

etcd-python: all
	@$(isolated) $(srcdir)/tests/etcd/python || test $$? = 77

KILL_SECONDS = 30
etcd-kills: all
	@KILL_SECONDS='$(KILL_SECONDS)' $(isolated) $(srcdir)/tests/etcd/leader-kills || test $$? = 77

etcd-watchers: all
	@$(isolated) $(srcdir)/tests/etcd/many-watchers || test $$? = 77

etcd-floods: all
	@$(isolated) $(srcdir)/tests/etcd/flooded || test $$? = 77

CUTS = 35 240 720
etcd-outage: concordfs
	@$(isolated) $(srcdir)/tests/etcd/outage $(CUTS) || test $$? = 77
