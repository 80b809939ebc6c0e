# libfs.a: files over the kv contract.
noinst_LIBRARIES += libfs.a
fs/%.o: override CPPFLAGS += $(FUSE_CFLAGS) $(UV_CFLAGS) $(OPENSSL_CFLAGS)
libfs_a_SOURCES =

# tree: names and keys, one request, txns on the tree
libfs_a_SOURCES += \
	fs/tree/access.c fs/tree/access.h fs/tree/cache.c fs/tree/cache.h fs/tree/look.c \
	fs/tree/lookup_cache.c fs/tree/lookup_cache.h fs/tree/task.c fs/tree/task.h \
	fs/tree/fs.c fs/tree/fs.h fs/tree/intent.c fs/tree/intent.h fs/tree/interrupt.c \
	fs/tree/interrupt.h fs/tree/kernel.h \
	fs/tree/nodes.c fs/tree/nodes.h fs/tree/op.c fs/tree/op.h fs/tree/state_internal.h \
	fs/tree/process.c fs/tree/process.h fs/tree/tree.c fs/tree/tree.h \
	fs/tree/capability.c fs/tree/capability.h \
	fs/tree/ids.c fs/tree/ids.h fs/tree/record.c fs/tree/record.h \
	fs/tree/mount_lease.c fs/tree/mount_lease.h \
	fs/tree/descriptors.c fs/tree/descriptors.h fs/tree/killed.c fs/tree/killed.h \
	fs/tree/unfinished.c fs/tree/unfinished.h \
	fs/tree/walks.c fs/tree/walks.h fs/tree/barrier.c fs/tree/barrier.h

# kernel: the FUSE descriptor, invalidation, inotify
libfs_a_SOURCES += \
	fs/kernel/beneath.c fs/kernel/beneath.h fs/kernel/invalidate.c fs/kernel/invalidate.h \
	fs/kernel/device.c fs/kernel/device.h fs/kernel/invisible.c fs/kernel/invisible.h \
	fs/kernel/follow.c fs/kernel/follow.h fs/kernel/kernel_fuse.c \
	fs/kernel/journal.c fs/kernel/journal.h fs/kernel/mount_error.c fs/kernel/mount_error.h \
	fs/kernel/option_text.c fs/kernel/option_text.h fs/kernel/selinux.c fs/kernel/selinux.h \
	fs/kernel/state_internal.h fs/kernel/pager.c fs/kernel/pager.h fs/kernel/separate.c fs/kernel/separate.h \
	fs/kernel/notify.c fs/kernel/notify.h fs/kernel/remount.c fs/kernel/remount.h \
	fs/kernel/aside.c fs/kernel/aside.h fs/kernel/local_events.c fs/kernel/local_events.h \
	fs/kernel/notifier.c fs/kernel/notifier.h fs/kernel/replay_internal.h fs/kernel/replay_response.c \
	fs/kernel/replay.c fs/kernel/replay.h fs/kernel/watchers.c fs/kernel/watchers.h

# staging: unsaved content
libfs_a_SOURCES += \
	fs/staging/draft.c fs/staging/draft.h fs/staging/share.c fs/staging/share.h \
	fs/staging/fetch.c fs/staging/fetch.h fs/staging/flat.c fs/staging/flat.h fs/staging/piece.c fs/staging/piece.h \
	fs/staging/ahead.c fs/staging/ahead.h \
	fs/staging/edit.c fs/staging/edit.h \
	fs/staging/rope.c fs/staging/rope.h fs/staging/upload.c fs/staging/upload.h \
	fs/staging/spill.c fs/staging/spill.h fs/staging/staging.c fs/staging/staging.h

# open: open files, saving
libfs_a_SOURCES += \
	fs/open/attempt.c fs/open/attempt.h fs/open/catch_up.c fs/open/conflict.c fs/open/conflict.h \
	fs/open/conflict_settle.c fs/open/conflict_store.c fs/open/conflict_store.h fs/open/content.c \
	fs/open/crossing.c fs/open/crossing.h \
	fs/open/handle.c fs/open/handle.h fs/open/handle_attr.c fs/open/handles.h \
	fs/open/estale.c fs/open/image.c fs/open/image.h fs/open/pending.c \
	fs/open/coherence.c fs/open/coherence.h fs/open/inode.c fs/open/inode.h \
	fs/open/order.c fs/open/order.h fs/open/refusal.c fs/open/refusal.h \
	fs/open/closing.c fs/open/closing.h fs/open/verdict.h \
	fs/open/orphans.c fs/open/orphans.h fs/open/user_search.c fs/open/user_search.h \
	fs/open/mark.c fs/open/mark.h \
	fs/open/moves.c fs/open/moves.h \
	fs/open/callers.c fs/open/callers.h fs/open/holders.c fs/open/holders.h fs/open/users.c fs/open/users.h \
	fs/open/bypass.c fs/open/bypass.h \
	fs/open/catch_up.h fs/open/rewrite.c fs/open/rewrite.h fs/open/shown.c fs/open/shown.h fs/open/steps.h \
	fs/open/revalidate.c fs/open/revalidate.h \
	fs/open/save_merge.c fs/open/states.c fs/open/states.h fs/open/write_check.c fs/open/write_check.h \
	fs/open/rescue.c fs/open/rescue.h fs/open/save_times.c fs/open/save_times.h \
	fs/open/readers.c fs/open/readers.h \
	fs/open/recreate.c fs/open/recreate.h fs/open/save_rebase.c fs/open/save_rebase.h \
	fs/open/permits.c fs/open/permits.h fs/open/save.c fs/open/save.h fs/open/save_content.c fs/open/save_txn.c \
	fs/open/turns.c fs/open/turns.h

# lock: file locks
libfs_a_SOURCES += \
	fs/lock/op_lock.c fs/lock/op_lock.h fs/lock/round.c fs/lock/set.c fs/lock/set.h \
	fs/lock/lock_file.c fs/lock/lock_file.h \
	fs/lock/fence.c fs/lock/fence.h fs/lock/release.c fs/lock/release.h \
	fs/lock/shared.c fs/lock/shared.h fs/lock/table.c fs/lock/table.h

# special: .fs and .snapshot
libfs_a_SOURCES += \
	fs/special/control.c fs/special/control.h fs/special/partial.c fs/special/partial.h \
	fs/special/past_access.c fs/special/past_access.h fs/special/snapshot.c fs/special/snapshot.h fs/special/stream.c fs/special/stream.h fs/special/state_internal.h \
	fs/special/stream_lines.c \
	fs/special/past_list.c fs/special/past_list.h \
	fs/special/versions.c fs/special/versions.h

# request: one family of requests a file
libfs_a_SOURCES += \
	fs/request/dir.c fs/request/dir.h fs/request/state_internal.h \
	fs/request/dispatch.c fs/request/filesystem.c fs/request/filesystem.h \
	fs/request/requests.h fs/request/make.c fs/request/make.h fs/request/op_attr.c fs/request/op_dir.c \
	fs/request/op_file.c fs/request/op_link.c fs/request/op_open.c fs/request/op_lookup.c fs/request/op_rename.c

# restart: the state that the next daemon goes on with
libfs_a_SOURCES += \
	fs/restart/carry.c fs/restart/carry.h \
	fs/restart/encode.c fs/restart/format.h fs/restart/gap.c fs/restart/load.c fs/restart/load.h \
	fs/restart/lost.c fs/restart/lost.h fs/restart/pause.c fs/restart/restart.c fs/restart/restart.h \
	fs/restart/state.h fs/restart/table.c fs/restart/table.h

# program: mount and main
libfs_a_SOURCES += \
	fs/program/commands_text.c fs/program/commands_text.h fs/program/inner_mounts.c fs/program/inner_mounts.h \
	fs/program/mount_note.c fs/program/mount_note.h \
	fs/program/mount_options.c fs/program/mount_options.h \
	fs/program/shown_owner.c fs/program/shown_owner.h fs/program/mountpoint.c fs/program/mountpoint.h

EXTRA_DIST += fs/README.md fs/tree/README.md fs/kernel/README.md fs/staging/README.md fs/open/README.md fs/lock/README.md fs/special/README.md \
	fs/request/README.md fs/restart/README.md fs/program/README.md

dist_man_MANS += fs/concordfs.7 fs/concordfs-sync.8

# the program
bin_PROGRAMS += concordfs
concordfs_SOURCES = fs/program/main.c fs/program/cmd_mount.c fs/program/cmd_mount.h \
	fs/program/client_mount.c fs/program/client_mount.h fs/program/client_status.c fs/program/client_status.h \
	fs/program/cmd_umount.c fs/program/member_mount.c fs/program/member_mount.h \
	fs/program/mount.c fs/program/mount.h fs/program/mount_arguments.c fs/program/mount_arguments.h \
	fs/program/cmd_conflicts.c fs/program/cmd_upgrade.c fs/program/handover.c fs/program/handover.h \
	fs/program/cmd_snapshot.c fs/program/backup_mount.c fs/program/backup_mount.h \
	fs/program/candidate.c fs/program/candidate.h \
	fs/program/client_core.c fs/program/client_core.h \
	fs/program/receiver.c fs/program/receiver.h \
	fs/program/dry_run.c fs/program/dry_run.h \
	fs/program/sync_client.c fs/program/sync_client.h \
	fs/program/sync_target.c fs/program/sync_target.h \
	fs/program/cmd_sync.c fs/program/covered.c fs/program/covered.h \
	fs/program/request_timeout.c fs/program/request_timeout.h \
	fs/program/remembered.c fs/program/remembered.h \
	fs/program/cmd_remount.c fs/program/mount_remount.c fs/program/mount_remount.h \
	fs/program/keeper.c fs/program/keeper.h fs/program/keeper_link.c fs/program/keeper_link.h \
	fs/program/mount_status.c fs/program/successor.c fs/program/successor.h \
	fs/program/mount_upgrade.c fs/program/mount_upgrade.h
concordfs_LDADD = \
	libfs.a libcluster.a libraft.a libmvcc.a libwal.a libproto.a libbase.a \
	$(FUSE_LIBS) $(PROTOBUF_C_LIBS) $(LEVELDB_LIBS) $(NET_LIBS) -lpthread

# hook: the commands of --check, --on-change and --probe
libfs_a_SOURCES += \
	fs/hook/cause.c fs/hook/cause.h fs/hook/state_frame.h \
	fs/hook/hook.h fs/hook/hook_uv.c fs/hook/launch.c fs/hook/launch.h \
	fs/hook/ledger.c fs/hook/ledger.h fs/hook/overlay.c fs/hook/overlay.h \
	fs/hook/runner.h fs/hook/runner_uv.c \
	fs/hook/probe_schedule.c fs/hook/probe_schedule.h \
	fs/hook/repeat_schedule.c fs/hook/repeat_schedule.h \
	fs/hook/state_file.c fs/hook/state_file.h fs/hook/tracker.c fs/hook/tracker.h \
	fs/hook/transcript.c fs/hook/transcript.h
EXTRA_DIST += fs/hook/README.md

# host: the loop of client mounts and sync clients
EXTRA_DIST += fs/host/README.md

libfs_a_SOURCES += \
	fs/host/host.c fs/host/host.h fs/host/output.h fs/host/report.c fs/host/report.h \
	fs/host/sync_output.c fs/host/sync_output.h
