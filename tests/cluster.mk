# Tests of cluster.

# the member: each links what its folder may use
CLUSTER_LIBS = libcluster.a libraft.a libmvcc.a libwal.a libproto.a libbase.a
CLUSTER_LDADD = libsimhome.a libstoretest.a $(CLUSTER_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(NET_LIBS) $(CMOCKA_LIBS) -lpthread
EXTRA_DIST += tests/sim/door/sim_worker.h

# a net without a kernel
check_LIBRARIES += libsimnet.a
libsimnet_a_SOURCES = \
	tests/sim/door/sim_net.c tests/sim/door/sim_net.h \
	tests/sim/door/sim_net_faults.c tests/sim/door/sim_net_rates.c tests/sim/door/sim_net_internal.h

UNIT += tests/unit/cluster/test_pending
tests_unit_cluster_test_pending_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_raftlog
tests_unit_cluster_test_raftlog_LDADD = libcluster.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/peer/test_raft_pb
tests_unit_peer_test_raft_pb_LDADD = libcluster.a libraft.a libproto.a libbase.a $(CMOCKA_LIBS) \
	$(PROTOBUF_C_LIBS)

UNIT += tests/unit/peer/test_sim_net
tests_unit_peer_test_sim_net_LDADD = libsimnet.a libcluster.a libraft.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/peer/test_net_tls
EXTRA_DIST += tests/unit/peer/certificates.h
tests_unit_peer_test_net_tls_LDADD = libsimnet.a libcluster.a libraft.a libbase.a $(NET_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/peer/test_frame
tests_unit_peer_test_frame_LDADD = libcluster.a libraft.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/peer/test_peer tests/unit/peer/test_peer_queue tests/unit/peer/test_peer_faults
PEER_LDADD = libsimnet.a libcluster.a libraft.a libbase.a $(CMOCKA_LIBS)
EXTRA_DIST += tests/unit/peer/peer_fixture.h tests/unit/peer/stranger.h tests/unit/peer/trust_fixture.h
tests_unit_peer_test_peer_LDADD = $(PEER_LDADD)
UNIT += tests/unit/peer/test_renewal
tests_unit_peer_test_renewal_LDADD = $(PEER_LDADD) $(NET_LIBS)
UNIT += tests/unit/peer/test_peer_trust
tests_unit_peer_test_peer_trust_LDADD = $(PEER_LDADD) $(NET_LIBS)
tests_unit_peer_test_peer_queue_LDADD = $(PEER_LDADD)
tests_unit_peer_test_peer_faults_LDADD = $(PEER_LDADD)
UNIT += tests/unit/peer/test_pacer tests/unit/peer/test_peer_pacing
tests_unit_peer_test_pacer_LDADD = $(PEER_LDADD)
tests_unit_peer_test_peer_pacing_LDADD = $(PEER_LDADD)
# clients
UNIT += tests/unit/rpc/test_rpc tests/unit/rpc/test_rpc_client
EXTRA_DIST += tests/unit/rpc/rpc_fixture.h
UNIT += tests/unit/rpc/test_rpc_limits tests/unit/rpc/test_rpc_http1 tests/unit/rpc/test_server
tests_unit_rpc_test_server_LDADD = libsimnet.a $(RPC_LDADD)
tests_unit_rpc_test_rpc_limits_LDADD = $(RPC_LDADD)
tests_unit_rpc_test_rpc_http1_LDADD = $(RPC_LDADD)
RPC_LDADD = libcluster.a libbase.a $(NET_LIBS) $(CMOCKA_LIBS)
tests_unit_rpc_test_rpc_LDADD = $(RPC_LDADD)
tests_unit_rpc_test_rpc_client_LDADD = $(RPC_LDADD)

UNIT += tests/unit/cluster/test_token
tests_unit_cluster_test_token_LDADD = libbase.a $(CMOCKA_LIBS)
UNIT += tests/unit/cluster/test_membership
tests_unit_cluster_test_membership_LDADD = libcluster.a libraft.a libbase.a $(CMOCKA_LIBS)
UNIT += tests/unit/cluster/test_divergence
tests_unit_cluster_test_divergence_LDADD = libcluster.a libraft.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/cluster/test_configured
tests_unit_cluster_test_configured_LDADD = libcluster.a libwal.a libbase.a $(CMOCKA_LIBS)

UNIT += tests/unit/cluster/test_datadir
tests_unit_cluster_test_datadir_LDADD = libcluster.a libwal.a libbase.a $(CMOCKA_LIBS)

# a cluster that begins, and who joins it
UNIT += tests/unit/cluster/test_first_members tests/unit/cluster/test_generations tests/unit/peer/test_join_frame \
	tests/unit/cluster/test_change_check tests/unit/cluster/test_start
BEGINNING_LDADD = libcluster.a libraft.a libwal.a libbase.a $(CMOCKA_LIBS)
tests_unit_cluster_test_first_members_LDADD = $(BEGINNING_LDADD)
tests_unit_cluster_test_generations_LDADD = $(BEGINNING_LDADD)
tests_unit_peer_test_join_frame_LDADD = $(BEGINNING_LDADD)
UNIT += tests/unit/cluster/test_invitation
tests_unit_cluster_test_invitation_LDADD = $(BEGINNING_LDADD)
tests_unit_cluster_test_change_check_LDADD = $(BEGINNING_LDADD)
tests_unit_cluster_test_start_LDADD = libsimdisk.a $(BEGINNING_LDADD)
EXTRA_DIST += tests/script/upgrade-certificates tests/script/upgrade-etcd-clients
EXTRA_DIST += tests/script/renewal.sh
EXTRA_DIST += tests/script/lib.sh tests/script/upgrade tests/script/downgrade
check_PROGRAMS += tests/script/many
tests_script_many_SOURCES = tests/script/many.c
tests_script_many_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_reads
tests_unit_cluster_test_reads_SOURCES = tests/unit/cluster/test_reads.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_reads_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_node
tests_unit_cluster_test_node_SOURCES = tests/unit/cluster/test_node.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_node_LDADD = $(CLUSTER_LDADD)
noinst_HEADERS += tests/unit/cluster/node_fixture.h

# history, and how it is shortened
UNIT += tests/unit/cluster/test_retainer tests/unit/cluster/test_retention
tests_unit_cluster_test_retainer_SOURCES = tests/unit/cluster/test_retainer.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_retainer_LDADD = $(CLUSTER_LDADD)
tests_unit_cluster_test_retention_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/cluster/test_held_level
tests_unit_cluster_test_held_level_LDADD = $(DIRECTED_LDADD)

UNIT += tests/unit/cluster/test_space
tests_unit_cluster_test_space_SOURCES = tests/unit/cluster/test_space.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_space_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_node_company
tests_unit_cluster_test_node_company_SOURCES = tests/unit/cluster/test_node_company.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_node_company_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_mount_requests
tests_unit_cluster_test_mount_requests_SOURCES = tests/unit/cluster/test_mount_requests.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_mount_requests_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_deletes
tests_unit_cluster_test_deletes_SOURCES = tests/unit/cluster/test_deletes.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_deletes_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_upgrade
tests_unit_cluster_test_upgrade_SOURCES = tests/unit/cluster/test_upgrade.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_upgrade_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_logwriter
tests_unit_cluster_test_logwriter_SOURCES = tests/unit/cluster/test_logwriter.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_logwriter_LDADD = libsimdisk.a $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_apply
tests_unit_cluster_test_apply_SOURCES = tests/unit/cluster/test_apply.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_apply_LDADD = librafttest.a $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_worker
tests_unit_cluster_test_worker_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_transfer
tests_unit_cluster_test_transfer_SOURCES = tests/unit/cluster/test_transfer.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_transfer_LDADD = $(CLUSTER_LDADD)

# leases: who may let them run out
UNIT += tests/unit/cluster/test_leases
tests_unit_cluster_test_leases_SOURCES = tests/unit/cluster/test_leases.c tests/sim/door/sim_worker.c
tests_unit_cluster_test_leases_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_member
tests_unit_cluster_test_member_LDADD = $(CLUSTER_LDADD)

# the net on libuv; its resolver of names is the test's own
UNIT += tests/unit/peer/test_net_uv tests/unit/peer/test_net_uv_addresses tests/unit/peer/test_peer_uv
NET_UV_LDADD = libcluster.a libraft.a libbase.a $(NET_LIBS) $(CMOCKA_LIBS) -lpthread
tests_unit_peer_test_net_uv_LDADD = $(NET_UV_LDADD)
tests_unit_peer_test_net_uv_addresses_LDADD = $(NET_UV_LDADD)
tests_unit_peer_test_peer_uv_LDADD = $(NET_UV_LDADD)
EXTRA_DIST += tests/unit/peer/net_fixture.h

# the local socket and the commands
UNIT += tests/unit/cluster/test_socket
tests_unit_cluster_test_socket_LDADD = $(CLUSTER_LDADD)
EXTRA_DIST += tests/unit/cluster/fake_member.h

UNIT += tests/unit/cluster/test_audit
tests_unit_cluster_test_audit_LDADD = $(CLUSTER_LDADD)

UNIT += tests/unit/cluster/test_commands
tests_unit_cluster_test_commands_LDADD = $(CLUSTER_LDADD)

# The commands of README.md and of the guides in contrib/doc
EXTRA_DIST += tests/script/guide.sh tests/script/page.sh tests/script/guide-values.sed tests/script/check_links.py

# etcd's API, over a kv without raft; rpc.h is played by the fixture
noinst_HEADERS += tests/unit/api/api_fixture.h tests/unit/api/fake_rpc.h
UNIT += tests/unit/api/test_kv_service
tests_unit_api_test_kv_service_SOURCES = tests/unit/api/test_kv_service.c tests/sim/door/kv_direct.c
tests_unit_api_test_kv_service_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_range_cache
tests_unit_api_test_range_cache_SOURCES = tests/unit/api/test_range_cache.c tests/sim/door/kv_direct.c
tests_unit_api_test_range_cache_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_range_stream
tests_unit_api_test_range_stream_SOURCES = tests/unit/api/test_range_stream.c tests/sim/door/kv_direct.c
tests_unit_api_test_range_stream_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_settle
tests_unit_api_test_settle_SOURCES = tests/unit/api/test_settle.c tests/sim/door/kv_direct.c
tests_unit_api_test_settle_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_maintenance
tests_unit_api_test_maintenance_SOURCES = tests/unit/api/test_maintenance.c tests/sim/door/kv_direct.c
tests_unit_api_test_maintenance_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_cluster_service
tests_unit_api_test_cluster_service_SOURCES = tests/unit/api/test_cluster_service.c tests/sim/door/sim_worker.c
tests_unit_api_test_cluster_service_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_lease_service
tests_unit_api_test_lease_service_SOURCES = tests/unit/api/test_lease_service.c tests/sim/door/kv_direct.c
tests_unit_api_test_lease_service_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_watch_service
tests_unit_api_test_watch_service_SOURCES = tests/unit/api/test_watch_service.c tests/sim/door/kv_direct.c
tests_unit_api_test_watch_service_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_http_api
tests_unit_api_test_http_api_SOURCES = tests/unit/api/test_http_api.c tests/sim/door/kv_direct.c
tests_unit_api_test_http_api_LDADD = $(CLUSTER_LDADD)
UNIT += tests/unit/api/test_lock_contender
tests_unit_api_test_lock_contender_SOURCES = tests/unit/api/test_lock_contender.c tests/sim/door/kv_direct.c
tests_unit_api_test_lock_contender_LDADD = $(CLUSTER_LDADD)

# Passwords and tokens.
UNIT += tests/unit/access/test_access
tests_unit_access_test_access_LDADD = $(CLUSTER_LDADD)

# The gateway's JSON.
UNIT += tests/unit/gateway/test_json
tests_unit_gateway_test_json_LDADD = libcluster.a libproto.a libbase.a $(NET_LIBS) $(PROTOBUF_C_LIBS) $(CMOCKA_LIBS)

UNIT += tests/unit/cluster/test_lineage
tests_unit_cluster_test_lineage_LDADD = $(BEGINNING_LDADD)

# Tests of limits, outages, HTTP and TLS of the client port.
UNIT += tests/unit/rpc/test_budget
tests_unit_rpc_test_budget_LDADD = $(RPC_LDADD)

EXTRA_DIST += tests/script/overload tests/script/overload.py tests/script/outage.py

# Clients that do not read, under a memory cap; then 5,000 TLS clients at once. Needs root.
.PHONY: overload
overload: concordfs
	@$(isolated) --network $(srcdir)/tests/script/overload

# Tests of credentials, watches, locks and elections.
EXTRA_DIST += tests/script/credentials.py
