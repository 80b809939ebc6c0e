# libcluster.a
noinst_LIBRARIES += libcluster.a

libcluster_a_SOURCES =

# host: clock, threads, addresses, the files of a data folder
libcluster_a_SOURCES += \
	cluster/host/clock.c cluster/host/clock.h cluster/host/datadir.c cluster/host/datadir.h cluster/host/histogram.h \
	cluster/host/net_address.c cluster/host/net_address.h \
	cluster/host/settler.h cluster/host/settler_uv.c \
	cluster/host/textfile.c cluster/host/textfile.h cluster/host/worker.h \
	cluster/host/worker_threads.c

# membership: the members of the cluster
libcluster_a_SOURCES += \
	cluster/membership/change_check.c cluster/membership/change_check.h \
	cluster/membership/first_members.c cluster/membership/first_members.h \
	cluster/membership/generations.c cluster/membership/generations.h \
	cluster/membership/invitation.c cluster/membership/invitation.h cluster/membership/member_key.h \
	cluster/membership/membership.c cluster/membership/membership.h \
	cluster/membership/ticket.c cluster/membership/ticket.h

# peer: connections between members
libcluster_a_SOURCES += \
	cluster/peer/frame.c cluster/peer/frame.h cluster/peer/join_frame.c cluster/peer/join_frame.h \
	cluster/peer/net.h cluster/peer/net_internal_uv.h cluster/peer/net_listen_uv.c \
	cluster/peer/net_lookup_uv.c cluster/peer/net_stream_uv.c cluster/peer/net_tls.c cluster/peer/net_tls.h \
	cluster/peer/key_tls.c cluster/peer/key_tls.h \
	cluster/peer/tls_context.c cluster/peer/tls_context.h cluster/peer/tls_pipe.c cluster/peer/tls_pipe.h \
	cluster/peer/net_uv.c cluster/peer/net_uv.h cluster/peer/peer.c cluster/peer/peer.h \
	cluster/peer/peer_connection.c cluster/peer/peer_hello.c cluster/peer/peer_internal.h \
	cluster/peer/peer_lane.c cluster/peer/peer_queue.c cluster/peer/peer_queue.h cluster/peer/peer_trust.c \
	cluster/peer/raft_pb.c cluster/peer/raft_pb.h

# access: passwords and tokens of clients
libcluster_a_SOURCES += \
	cluster/access/access.c cluster/access/access.h cluster/access/claims.c cluster/access/claims.h \
	cluster/access/jwt.c cluster/access/jwt.h cluster/access/password.c cluster/access/password.h \
	cluster/access/tokens.c cluster/access/tokens.h

# write: a write on its way: proposal, log, apply
libcluster_a_SOURCES += \
	cluster/write/apply.c cluster/write/apply.h \
	cluster/write/divergence.c cluster/write/divergence.h \
	cluster/write/logwriter.c cluster/write/logwriter.h \
	cluster/write/pending.c cluster/write/pending.h \
	cluster/write/propose.c cluster/write/propose.h \
	cluster/write/raftlog.c cluster/write/raftlog.h cluster/write/token.h \
	cluster/write/typed.c cluster/write/typed.h

# part: the form of a member's parts, and those that keep its store
libcluster_a_SOURCES += \
	cluster/part/common.c cluster/part/common.h cluster/part/compaction.c cluster/part/compaction.h \
	cluster/part/comparer.c cluster/part/comparer.h cluster/part/part.h \
	cluster/part/reclaimer.c cluster/part/reclaimer.h \
	cluster/part/reopen.c cluster/part/reopen.h cluster/part/retainer.c cluster/part/retainer.h \
	cluster/part/retention.c cluster/part/retention.h \
	cluster/part/snapshotter.c cluster/part/snapshotter.h cluster/part/space.c cluster/part/space.h \
	cluster/part/space_quota.c \
	cluster/part/transfer.c cluster/part/transfer.h cluster/part/transfer_in.c \
	cluster/part/transfer_install.c cluster/part/transfer_internal.h cluster/part/transfer_out.c \
	cluster/part/transfer_start.c cluster/part/transfer_want.c \
	cluster/part/upgrade.c cluster/part/upgrade.h

# backup: a whole store in one file
libcluster_a_SOURCES += \
	cluster/backup/archive.c cluster/backup/archive.h cluster/backup/backups.c cluster/backup/backups.h

# contact: who is there, and where
libcluster_a_SOURCES += cluster/contact/contact.c cluster/contact/contact.h

# witness: older disks, clones, replaced clusters
libcluster_a_SOURCES += cluster/witness/lineage.c cluster/witness/lineage.h cluster/witness/witness.c \
	cluster/witness/witness.h cluster/witness/witness_internal.h cluster/witness/witness_gate.c \
	cluster/witness/witness_texts.c cluster/witness/former.c cluster/witness/former.h cluster/witness/herald.c \
	cluster/witness/herald.h

# trust: keys, encrypted connections, who may join
libcluster_a_SOURCES += cluster/trust/trust.c cluster/trust/trust.h

# member: one member: its parts and its turn
libcluster_a_SOURCES += \
	cluster/member/ask.c cluster/member/ask.h cluster/member/ask_judge.c \
	cluster/member/change.c cluster/member/change.h cluster/member/deletion.c cluster/member/flow.c cluster/member/flow.h \
	cluster/member/forming.c cluster/member/forming.h cluster/member/leases.c cluster/member/leases.h \
	cluster/member/links.c cluster/member/links.h cluster/member/node.c cluster/member/node.h \
	cluster/member/node_internal.h cluster/member/node_kv.c cluster/member/node_open.c \
	cluster/member/node_turn.c cluster/member/reads.c cluster/member/reads.h \
	cluster/member/removal.c cluster/member/removal.h cluster/member/requests.c \
	cluster/member/requests.h cluster/member/ticks.c cluster/member/ticks.h \
	cluster/member/watches.c cluster/member/watches.h

# rpc: connections of clients
libcluster_a_SOURCES += \
	cluster/rpc/calls.c cluster/rpc/calls.h \
	cluster/rpc/rpc.c cluster/rpc/rpc.h cluster/rpc/rpc_call.c cluster/rpc/rpc_client.h \
	cluster/rpc/percent.h cluster/rpc/rpc_client_nghttp2.c cluster/rpc/rpc_frame.c \
	cluster/rpc/rpc_http1.c cluster/rpc/rpc_internal.h cluster/rpc/rpc_nghttp2.c \
	cluster/rpc/rpc_received_nghttp2.c cluster/rpc/server.c cluster/rpc/server.h

# answer: what clients are told, in etcd's wire form
libcluster_a_SOURCES += \
	cluster/answer/events.c cluster/answer/events.h cluster/answer/recent.c cluster/answer/recent.h \
	cluster/answer/result.c cluster/answer/result.h

# api: the services of etcd's API
libcluster_a_SOURCES += \
	cluster/api/api.h cluster/api/asked.c cluster/api/asked.h cluster/api/ask_call.c cluster/api/ask_call.h cluster/api/auth.c \
	cluster/api/cluster.c cluster/api/contest.c cluster/api/contest.h cluster/api/election.c \
	cluster/api/find.c \
	cluster/api/guard.c cluster/api/guard.h cluster/api/hash.c \
	cluster/api/health.c cluster/api/http.c cluster/api/http.h cluster/api/kv.c \
	cluster/api/lease.c cluster/api/lock.c cluster/api/maintenance.c cluster/api/metrics.c \
	cluster/api/reply.c cluster/api/reply.h cluster/api/snapshot.c \
	cluster/api/services.h cluster/api/unary.c cluster/api/unary.h cluster/api/watch.c

# gateway: etcd's API as JSON
libcluster_a_SOURCES += \
	cluster/gateway/gateway.c cluster/gateway/gateway.h cluster/gateway/gateway_internal.h \
	cluster/gateway/json_read_jansson.c cluster/gateway/methods.c \
	cluster/gateway/json.h cluster/gateway/json_write.c cluster/gateway/schema.c cluster/gateway/schema.h

# start: from a data folder to a member
libcluster_a_SOURCES += \
	cluster/start/arrival.c cluster/start/arrival.h cluster/start/join.c cluster/start/join.h \
	cluster/start/opening_internal.h cluster/start/recovery.c cluster/start/recovery.h \
	cluster/start/opening.c cluster/start/opening.h cluster/start/own_key.c cluster/start/own_key.h \
	cluster/start/start.c cluster/start/start.h

# serve: the loop thread and the local socket
libcluster_a_SOURCES += \
	cluster/serve/clients.h cluster/serve/clients_uv.c \
	cluster/serve/join_source.c cluster/serve/join_source.h \
	cluster/serve/loop_internal_uv.h cluster/serve/loop_uv.c cluster/serve/loop_uv.h \
	cluster/serve/member_call.c cluster/serve/member_call.h cluster/serve/open_uv.c \
	cluster/serve/restoring.c cluster/serve/restoring.h cluster/serve/socket.h cluster/serve/socket_uv.c

# client: the commands' side of a connection
libcluster_a_SOURCES += \
	cluster/client/child.c cluster/client/child.h cluster/client/session.c cluster/client/session.h \
	cluster/client/channel.c cluster/client/channel.h cluster/client/client.c cluster/client/client.h \
	cluster/client/client_find.c cluster/client/client_remote.c cluster/client/load.c cluster/client/load.h \
	cluster/client/remote.c cluster/client/remote.h cluster/client/signals.c cluster/client/signals.h \
	cluster/client/report.h cluster/client/report_jansson.c \
	cluster/client/download.c cluster/client/download.h cluster/client/txn_text.c cluster/client/txn_text.h

# command: the program's commands
libcluster_a_SOURCES += \
	cluster/command/cmd.c cluster/command/cmd.h cluster/command/cmd_bench.c \
	cluster/command/ask.c cluster/command/ask.h cluster/command/cmd_alarm.c \
	cluster/command/cmd_auth.c cluster/command/cmd_compact.c cluster/command/cmd_lease.c cluster/command/cmd_lock.c \
	cluster/command/cmd_role.c cluster/command/cmd_txn.c cluster/command/cmd_watch.c \
	cluster/command/flags.c cluster/command/flags.h \
	cluster/command/cmd_del.c cluster/command/cmd_get.c cluster/command/cmd_health.c cluster/command/cmd_ls.c \
	cluster/command/cmd_member.c cluster/command/cmd_print.c cluster/command/cmd_print.h \
	cluster/command/cmd_put.c cluster/command/cmd_serve.c \
	cluster/repair/cmd_rebuild.c cluster/repair/cmd_recover.c cluster/repair/cmd_rejoin.c \
	cluster/repair/probe_uv.c cluster/repair/repair.c cluster/repair/repair.h \
	cluster/command/cmd_snapshot.c cluster/command/cmd_status.c cluster/command/cmd_wal.c \
	cluster/command/daemon.c cluster/command/daemon.h
# What a membership looks like on the wire; written and read by membership.c.
EXTRA_DIST += proto/schema/member.proto
libcluster_a_CFLAGS = $(AM_CFLAGS) $(UV_CFLAGS) $(NGHTTP2_CFLAGS) $(JANSSON_CFLAGS)
dist_man_MANS += cluster/concordfs.8
EXTRA_DIST += cluster/README.md cluster/host/README.md cluster/membership/README.md cluster/peer/README.md cluster/rpc/README.md cluster/access/README.md cluster/answer/README.md cluster/api/README.md cluster/gateway/README.md \
	cluster/write/README.md cluster/part/README.md cluster/member/README.md cluster/start/README.md \
	cluster/backup/README.md cluster/trust/README.md cluster/contact/README.md cluster/witness/README.md \
	cluster/repair/README.md cluster/serve/README.md cluster/client/README.md cluster/command/README.md

# libraft.a: the pure core. It knows proto/base and nothing else.
noinst_LIBRARIES += libraft.a
libraft_a_SOURCES = \
	cluster/raft/conf_wire.c \
	cluster/raft/config.c \
	cluster/raft/election.c \
	cluster/raft/log.c \
	cluster/raft/message.c \
	cluster/raft/outbox.c \
	cluster/raft/print.c cluster/raft/print.h \
	cluster/raft/progress.c \
	cluster/raft/quorum.c \
	cluster/raft/raft.c cluster/raft/raft.h cluster/raft/raft_internal.h \
	cluster/raft/read.c \
	cluster/raft/ready.c \
	cluster/raft/replicate.c \
	cluster/raft/role.c \
	cluster/raft/snapshot.c \
	cluster/raft/status.c
EXTRA_DIST += cluster/raft/README.md
