# sync: ordinary files in a folder that belongs to others
EXTRA_DIST += fs/sync/README.md

# sets and their storage
libfs_a_CFLAGS += $(OPENSSL_CFLAGS)
libfs_a_SOURCES += \
	fs/sync/digest.c fs/sync/digest.h fs/sync/export.c fs/sync/export.h \
	fs/sync/content_batch.c fs/sync/content_batch.h \
	fs/sync/file_set.c fs/sync/file_set.h fs/sync/frame_log.c fs/sync/frame_log.h \
	fs/sync/objects.c fs/sync/objects.h fs/sync/scope.c fs/sync/scope.h \
	fs/sync/stored_sets.c fs/sync/stored_sets.h

# installation
libfs_a_SOURCES += fs/sync/installer.c fs/sync/installer.h fs/sync/install/state.h \
	fs/sync/install/attributes.c fs/sync/install/attributes.h \
	fs/sync/install/commit.c fs/sync/install/commit.h \
	fs/sync/install/copies.c fs/sync/install/copies.h \
	fs/sync/install/flusher.c fs/sync/install/flusher.h \
	fs/sync/install/manifest.c fs/sync/install/manifest.h \
	fs/sync/install/plan.c fs/sync/install/plan.h \
	fs/sync/install/recovery.c fs/sync/install/recovery.h \
	fs/sync/install/stage.c fs/sync/install/stage.h \
	fs/sync/install/target.c fs/sync/install/target.h

# what --render and --check see
libfs_a_SOURCES += fs/sync/preview.c fs/sync/preview.h fs/sync/work_folder.c fs/sync/work_folder.h

# the engine
libfs_a_SOURCES += \
	fs/sync/accepted.c fs/sync/accepted.h fs/sync/engine.h fs/sync/engine_uv.c \
	fs/sync/engine_disk.c fs/sync/engine_disk.h fs/sync/reload.c fs/sync/reload.h
