/* What the tests of file sets share. */
#ifndef TESTS_UNIT_FS_SYNC_SETS_FIXTURE_H
#define TESTS_UNIT_FS_SYNC_SETS_FIXTURE_H

#include "tests/test.h"

#include <inttypes.h>

#include "fs/sync/file_set.h"
#include "proto/base/check.h"
#include "proto/base/mem.h"
#include "proto/base/rand.h"

/* SEED=N repeats a run. */
static inline struct rand seeded_rand(void)
{
    const char *given = getenv("SEED");
    uint64_t seed = given ? strtoull(given, NULL, 0) : rand_system_seed();
    struct rand rand;
    print_message("SEED=%" PRIu64 "\n", seed);
    rand_init(&rand, seed);
    return rand;
}

/* expected has each path and a space; a folder ends in '/', and a link in '@'. */
static inline void assert_paths(const struct file_set *set, const char *expected)
{
    static const char *const marks[] = {
        [FILE_REGULAR] = "", [FILE_LINK] = "@", [FILE_FOLDER] = "/"};
    struct buf text = {0};
    for (struct file_set_diff all = {.to = set}; file_set_diff_next(&all);)
        buf_append_format(&text, "%s%s ", all.after->path, marks[all.after->kind]);
    buf_append_u8(&text, '\0');
    assert_string_equal((const char *)text.data, expected);
    buf_release(&text);
}

#endif
