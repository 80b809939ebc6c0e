# host: the loop of client mounts and sync clients
EXTRA_DIST += fs/host/README.md

libfs_a_SOURCES += \
	fs/host/host.c fs/host/host.h fs/host/output.h fs/host/report.c fs/host/report.h \
	fs/host/one_shot.c fs/host/one_shot.h fs/host/sync_output.c fs/host/sync_output.h
