/* The checks of the filesystem and of LevelDB at a start. This file replaces link and
 * leveldb_options_create, to imitate a filesystem without hard links and a LevelDB that does not
 * compress. */
#include "tests/test.h"

#include <dlfcn.h>
#include <errno.h>
#include <leveldb/c.h>
#include <unistd.h>

#include "mvcc/backend/backend.h"
#include "mvcc/home/preflight.h"

static int link_error, compression = leveldb_snappy_compression;

int link(const char *from, const char *to)
{
    (void)from, (void)to;
    errno = link_error;
    return -1;
}

leveldb_options_t *leveldb_options_create(void)
{
    leveldb_options_t *(*real)(void);
    *(void **)&real = dlsym(RTLD_NEXT, "leveldb_options_create");
    leveldb_options_t *options = real();
    leveldb_options_set_compression(options, compression);
    return options;
}

/* Adds 1 for the warning about hard links, and 100 for any unexpected line. */
static void count_line(void *context, const char *line)
{
    *(int *)context += strstr(line, "no hard links") ? 1 : 100;
}

static void what_is_missing_is_found(void **state)
{
    char *folder = test_folder_new(), trial[512];
    int said = 0;
    (void)state;
    snprintf(trial, sizeof trial, "%s/trial", folder);
    link_error = ENOSPC; /* a full disk says nothing about hard links */
    preflight_check(folder, count_line, &said);
    assert_int_equal(said, 0);
    link_error = EPERM;
    preflight_check(folder, count_line, &said);
    assert_int_equal(said, 1);
    assert_false(backend_leveldb_lacks_snappy(trial));
    compression = leveldb_no_compression;
    assert_true(backend_leveldb_lacks_snappy(trial));
    assert_int_equal(access(trial, F_OK), -1);
    test_folder_remove(folder);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_is_missing_is_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
