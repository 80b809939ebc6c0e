/* The steps of a rewrite of the file "f". */
#ifndef TESTS_UNIT_FILES_REWRITE_FIXTURE_H
#define TESTS_UNIT_FILES_REWRITE_FIXTURE_H

#include "fs/open/handles.h"
#include "tests/unit/fs/files/fixture.h"

static inline struct sim_file begin_rewrite(struct sim_mount *mount, pid_t pid, const char *text)
{
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "f", O_WRONLY | O_TRUNC, pid);
    if (*text)
        assert_int_equal(sim_write(mount, &file, 0, text), 0);
    return file;
}

static inline void assert_after_flush(struct sim_mount *mount, const struct sim_file *file,
                                      pid_t pid, const char *expected)
{
    assert_int_equal(sim_flush(mount, file, pid), 0);
    assert_value(mount, "/f", expected);
}

/* Writes to a new file as a program does that has never paused. */
static inline void write_a_second_later(struct sim_mount *mount, const struct sim_file *file,
                                        off_t offset, const char *text)
{
    handle_by_id(mount->fs->handles, file->handle)->image->naming_ms -= NEW_PAUSE_MS;
    assert_int_equal(sim_write(mount, file, offset, text), 0);
    sim_mount_settle(mount);
}

static inline void release(struct sim_mount *mount, const struct sim_file *file)
{
    sim_release(mount, file);
    sim_mount_settle(mount);
}

static inline void exit_process(struct sim_mount *mount, const struct sim_file *file, pid_t pid)
{
    sim_process(mount, pid)->descriptors = 0;
    sim_process(mount, pid)->scan = SCAN_EXITING;
    assert_int_equal(sim_flush(mount, file, pid), 0);
}

#endif
