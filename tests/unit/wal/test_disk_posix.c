/* The real disk on a system whose calls fail or are not supported. */
#include "tests/test.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include "wal/disk.h"

#define FILE_SIZE 4096

static struct fixture {
    char *folder;
    struct disk *disk;
    struct disk_file *file;
    int reserve_errno, write_errno, sync_errno; /* for the next call only */
    unsigned sync_count;
} fixture;

static bool takes_error(int *errnum)
{
    errno = *errnum;
    *errnum = 0;
    return errno != 0;
}

/* These three replace the C library's. Unlike --wrap, that follows its names for large files. */

int fallocate(int fd, int mode, off_t offset, off_t len)
{
    (void)mode;
    return takes_error(&fixture.reserve_errno) ? -1 : ftruncate(fd, offset + len);
}

ssize_t pwritev2(int fd, const struct iovec *iodev, int count, off_t offset, int flags)
{
    assert_int_equal(flags, RWF_DSYNC);
    return takes_error(&fixture.write_errno) ? -1 : pwritev(fd, iodev, count, offset);
}

int fdatasync(int fildes)
{
    (void)fildes;
    fixture.sync_count++;
    return takes_error(&fixture.sync_errno) ? -1 : 0;
}

static enum err_code create(const char *name)
{
    return disk_open(fixture.disk, name, DISK_CREATE, FILE_SIZE, &fixture.file, NULL, NULL);
}

static enum err_code write_durably(char byte)
{
    return disk_write(fixture.disk, fixture.file, FILE_SIZE - 1, &byte, 1, true, NULL);
}

static void assert_last_byte(char expected)
{
    char bytes[2];
    size_t size;
    assert_ok(disk_read(fixture.disk, fixture.file, FILE_SIZE - 1, bytes, sizeof bytes, DISK_CACHED,
                        &size, NULL));
    assert_int_equal(size, 1);
    assert_int_equal(bytes[0], expected);
}

static int setup(void **state)
{
    (void)state;
    fixture = (struct fixture){.folder = test_folder_new()};
    assert_ok(disk_posix_new(fixture.folder, &fixture.disk, NULL));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    disk_close(fixture.disk, fixture.file);
    disk_posix_free(fixture.disk);
    test_folder_remove(fixture.folder);
    return 0;
}

static void a_failed_reservation_leaves_no_file(void **state)
{
    (void)state;
    fixture.reserve_errno = ENOSPC;
    assert_err(create("file"), NO_SPACE);
    assert_ok(create("file"));
}

static void a_file_has_its_size_without_reservations(void **state)
{
    (void)state;
    fixture.reserve_errno = EOPNOTSUPP;
    assert_ok(create("file"));
    assert_last_byte(0);
}

static void only_an_interrupted_write_is_repeated(void **state)
{
    (void)state;
    assert_ok(create("file"));
    fixture.write_errno = EINTR;
    assert_ok(write_durably('a'));
    fixture.write_errno = EIO;
    assert_err(write_durably('b'), IO);
    assert_last_byte('a');
}

static void a_sync_replaces_an_unsupported_durable_write(void **state)
{
    (void)state;
    assert_ok(create("file"));
    fixture.write_errno = ENOSYS;
    assert_ok(write_durably('a'));
    assert_int_equal(fixture.sync_count, 1);
    assert_last_byte('a');
    fixture.sync_errno = EIO;
    assert_err(write_durably('b'), IO);
}

static void a_failed_sync_names_its_file(void **state)
{
    (void)state;
    struct err err;
    assert_ok(create("segment"));
    fixture.sync_errno = EIO;
    assert_err(disk_sync(fixture.disk, fixture.file, &err), IO);
    assert_non_null(strstr(err.text, "segment"));
}

static void a_failed_read_is_not_the_end_of_the_file(void **state)
{
    (void)state;
    char byte;
    size_t size;
    assert_ok(disk_make_folder(fixture.disk, "folder", NULL));
    assert_ok(disk_open(fixture.disk, "folder", DISK_READ, 0, &fixture.file, NULL, NULL));
    assert_err(disk_read(fixture.disk, fixture.file, 0, &byte, 1, DISK_CACHED, &size, NULL), IO);
    assert_err(disk_read(fixture.disk, fixture.file, 0, &byte, 1, DISK_DIRECT, &size, NULL), IO);
}

static void nothing_is_created_in_a_missing_folder(void **state)
{
    (void)state;
    assert_err(create("missing/file"), NOT_FOUND);
    assert_err(disk_make_folder(fixture.disk, "missing/folder", NULL), NOT_FOUND);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_failed_reservation_leaves_no_file),
        TEST(a_file_has_its_size_without_reservations),
        TEST(only_an_interrupted_write_is_repeated),
        TEST(a_sync_replaces_an_unsupported_durable_write),
        TEST(a_failed_sync_names_its_file),
        TEST(a_failed_read_is_not_the_end_of_the_file),
        TEST(nothing_is_created_in_a_missing_folder),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
