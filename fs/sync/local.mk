# sync: ordinary files in a folder that belongs to others
EXTRA_DIST += fs/sync/README.md

# sets and their storage
libfs_a_SOURCES += fs/sync/file_set.h fs/sync/objects.h fs/sync/scope.h

# installation
libfs_a_SOURCES += fs/sync/installer.h

# what --render and --check see
libfs_a_SOURCES += fs/sync/preview.c fs/sync/preview.h fs/sync/work_folder.c fs/sync/work_folder.h

# the engine
