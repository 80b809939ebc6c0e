/* The steps of a rewrite of the file "f", which replaces its content after an open with O_TRUNC.
 *
 * The kernel sends FLUSH at each close(2), and RELEASE after the last one without waiting for
 * it. At a FLUSH, the mount consults /proc to decide whether to save (fs/open/closing.h). A test
 * describes the processes in sim_process(): .descriptors = 1 means that one still has the file
 * after that close, and .number = 1 that this is its standard output. */
#ifndef TESTS_UNIT_FILES_REWRITE_FIXTURE_H
#define TESTS_UNIT_FILES_REWRITE_FIXTURE_H

#include "fs/open/handles.h"
#include "tests/unit/fs/files/fixture.h"

/* Stores "old" in the file, and lets pid truncate it and write text, which may be empty. */
static inline struct sim_file begin_rewrite(struct sim_mount *mount, pid_t pid, const char *text)
{
    kv_direct_other_put(&mount->direct, "/f", "old");
    struct sim_file file = open_as(mount, "f", O_WRONLY | O_TRUNC, pid);
    if (*text)
        assert_int_equal(sim_write(mount, &file, 0, text), 0);
    return file;
}

/* Lets pid close a descriptor of file, and checks the stored content. "old" means that the close
 * has not saved the rewrite. */
static inline void assert_after_flush(struct sim_mount *mount, const struct sim_file *file,
                                      pid_t pid, const char *expected)
{
    assert_int_equal(sim_flush(mount, file, pid), 0);
    assert_value(mount, "/f", expected);
}

/* Writes to a new file that has existed for NEW_PAUSE_MS without a pause of its writer. Such a
 * write saves the name of the file, but not its content (fs/open/mark.h). */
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

/* Sends the FLUSH with which the exit of pid closes file. */
static inline void exit_process(struct sim_mount *mount, const struct sim_file *file, pid_t pid)
{
    sim_process(mount, pid)->descriptors = 0;
    sim_process(mount, pid)->scan = SCAN_EXITING;
    assert_int_equal(sim_flush(mount, file, pid), 0);
}

#endif
