# libbase.a: the words of every part. libproto.a: messages and contracts.
noinst_LIBRARIES += libbase.a

libbase_a_SOURCES = \
	proto/base/anchor.c proto/base/anchor.h \
	proto/base/arena.c proto/base/arena.h \
	proto/base/backoff.h \
	proto/base/block_pool.c proto/base/block_pool.h \
	proto/base/base64.c proto/base/base64.h \
	proto/base/bytes.c proto/base/bytes.h \
	proto/base/check.c proto/base/check.h \
	proto/base/crash.c proto/base/crash.h \
	proto/base/crc32c.c proto/base/crc32c.h \
	proto/base/entry.h \
	proto/base/err.c proto/base/err.h \
	proto/base/file_io.c proto/base/file_io.h \
	proto/base/hash.c proto/base/hash.h \
	proto/base/hash_table.h \
	proto/base/heap.c proto/base/heap.h \
	proto/base/histogram.h \
	proto/base/libc.h proto/base/limits.h \
	proto/base/list.h \
	proto/base/log.c proto/base/log.h \
	proto/base/mem.c proto/base/mem.h \
	proto/base/link_target.c proto/base/link_target.h proto/base/mount_table.c proto/base/mount_table.h \
	proto/base/mutant.c proto/base/mutant.h \
	proto/base/note.c proto/base/note.h \
	proto/base/proc.c proto/base/proc.h proto/base/proc_self.c proto/base/proc_self.h \
	proto/base/watcher.c proto/base/watcher.h \
	proto/base/rand.c proto/base/rand.h \
	proto/base/thread.c proto/base/thread.h \
	proto/base/trace.c proto/base/trace.h \
	proto/base/suggestion.c proto/base/suggestion.h \
	proto/base/text.c proto/base/text.h \
	proto/base/readable.c proto/base/readable.h \
	proto/base/units.c proto/base/units.h \
	proto/base/varint.h \
	proto/base/wire.h

noinst_LIBRARIES += libproto.a

libproto_a_SOURCES = \
	proto/acl.c proto/acl.h \
	proto/auth.c proto/auth.h \
	proto/author.c proto/author.h \
	proto/client_folders.c proto/client_folders.h \
	proto/path_pattern.c proto/path_pattern.h proto/sync_rules.c proto/sync_rules.h \
	proto/undone_keys.c proto/undone_keys.h \
	proto/job.c proto/job.h \
	proto/entry_put.c proto/entry_put.h \
	proto/entry_width.c \
	proto/feed.c proto/feed.h proto/flat_pb.c proto/flat_pb.h proto/fleet_range.h \
	proto/hook_output.c proto/hook_output.h \
	proto/host_report.h proto/host_report_pb.c \
	proto/host_warning.c proto/host_warning.h \
	proto/history.c proto/history.h proto/history_pb.c proto/temp_name.c proto/temp_name.h \
	proto/erasure.c proto/erasure.h \
	proto/history_edit.c proto/history_edit.h proto/revision_set.c proto/revision_set.h \
	proto/json_text.h proto/json_text_jansson.c \
	proto/kv.c proto/kv.h \
	proto/kv_pb.c proto/kv_pb.h \
	proto/layout.c proto/layout.h \
	proto/level.h \
	proto/message_pb.c proto/message_pb.h \
	proto/meta.c proto/meta.h proto/pieces.c proto/pieces.h \
	proto/quota_room.c proto/quota_room.h \
	proto/piece_edit.c proto/piece_edit.h \
	proto/mount_metrics.h \
	proto/request.h proto/request_pb.h \
	proto/rollout.c proto/rollout.h proto/rollout_pb.c \
	proto/rollout_actions.c proto/rollout_actions.h \
	proto/rollout_pause.c proto/rollout_pause.h \
	proto/socket_pb.c \
	proto/status.c proto/status.h proto/status_table.h \
	proto/status_report.c proto/status_report.h proto/verify.h \
	proto/companion.h proto/when.c proto/when.h \
	proto/xattr.c proto/xattr.h
nodist_libproto_a_SOURCES = $(SCHEMA_C) $(SCHEMA_H)
proto/%.o: override CPPFLAGS += $(JANSSON_CFLAGS) $(PROTOBUF_C_CFLAGS)

# What protoc-c makes of the schema: built, never committed. One run writes the .c and the .h.
SCHEMA = proto/schema/api.proto proto/schema/feed.proto proto/schema/fleet.proto \
	proto/schema/history.proto proto/schema/hosts.proto proto/schema/kv.proto \
	proto/schema/raft.proto proto/schema/record.proto proto/schema/report.proto \
	proto/schema/rollout.proto
SCHEMA_C = $(SCHEMA:.proto=.pb-c.c)
SCHEMA_H = $(SCHEMA:.proto=.pb-c.h)
EXTRA_DIST += $(SCHEMA)
BUILT_SOURCES += $(SCHEMA_C) $(SCHEMA_H)
CLEANFILES += $(SCHEMA_C) $(SCHEMA_H)

proto/schema/%.pb-c.c proto/schema/%.pb-c.h: $(srcdir)/proto/schema/%.proto
	$(AM_V_GEN)$(MKDIR_P) proto/schema && \
	$(PROTOC_C) --proto_path=$(srcdir)/proto/schema --c_out=proto/schema $<
# For those who make one target without "make all" before.
$(libproto_a_OBJECTS): | $(SCHEMA_H)

EXTRA_DIST += proto/README.md proto/base/README.md
