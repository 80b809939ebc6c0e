# hook: --on-change
libfs_a_SOURCES += fs/hook/hook.h
