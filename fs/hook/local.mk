# hook: the commands of --check, --on-change and --probe
libfs_a_CFLAGS += $(UV_CFLAGS)
libfs_a_SOURCES += \
	fs/hook/cause.c fs/hook/cause.h fs/hook/file_io.c fs/hook/file_io.h fs/hook/state_frame.h \
	fs/hook/hook.h fs/hook/hook_uv.c fs/hook/launch.c fs/hook/launch.h \
	fs/hook/ledger.c fs/hook/ledger.h fs/hook/overlay.c fs/hook/overlay.h \
	fs/hook/runner.h fs/hook/runner_uv.c \
	fs/hook/probe_schedule.c fs/hook/probe_schedule.h \
	fs/hook/repeat_schedule.c fs/hook/repeat_schedule.h \
	fs/hook/state_file.c fs/hook/state_file.h fs/hook/tracker.c fs/hook/tracker.h \
	fs/hook/transcript.c fs/hook/transcript.h
EXTRA_DIST += fs/hook/README.md
