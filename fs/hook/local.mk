# hook: --on-change
libfs_a_CFLAGS += $(UV_CFLAGS)
libfs_a_SOURCES += \
	fs/hook/hook.h fs/hook/hook_uv.c fs/hook/launch.c fs/hook/launch.h \
	fs/hook/ledger.c fs/hook/ledger.h fs/hook/runner.h fs/hook/runner_uv.c \
	fs/hook/state_file.c fs/hook/state_file.h fs/hook/tracker.c fs/hook/tracker.h \
	fs/hook/transcript.c fs/hook/transcript.h
EXTRA_DIST += fs/hook/README.md
