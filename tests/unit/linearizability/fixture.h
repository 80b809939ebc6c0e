/* Runs the fleet's history checker on hand-written histories, for the checker's unit tests. */
#ifndef TESTS_UNIT_LINEARIZABILITY_FIXTURE_H
#define TESTS_UNIT_LINEARIZABILITY_FIXTURE_H

#include "tests/test.h"

#include "proto/base/mem.h"
#include "tests/linearizability/check.h"

static struct verdict verdict; /* of the last call of judge */

/* Checks the history in text, and returns its number of violations. */
static inline uint64_t judge(const char *text)
{
    struct history history = {0};
    struct err err;
    buf_release(&verdict.text);
    if (history_read(&history, bytes_of(text, strlen(text)), &err) != ERR_OK ||
        history_finish(&history, &err) != ERR_OK)
        fail_msg("%s", err.text);
    check_history(&history, &verdict);
    history_release(&history);
    assert_int_equal(verdict.undecided, 0);
    return verdict.violations;
}

/* Returns true if the checker's last report contains what. */
static inline bool says(const char *what)
{
    struct buf *text = &verdict.text;
    buf_append_u8(text, 0);
    text->size--;
    return strstr((const char *)text->data, what) != NULL;
}

static inline int tear_down(void **state)
{
    (void)state;
    buf_release(&verdict.text);
    verdict = (struct verdict){0};
    return 0;
}

struct ending {
    const char *text;
    uint64_t violations;
};

/* Checks start followed by each of the endings, which must have that number of violations. */
static inline void judge_endings(const char *start, const struct ending *endings, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *text = mem_xformat("%s%s", start, endings[i].text);
        uint64_t violations = judge(text);
        if (violations != endings[i].violations)
            fail_msg("%zu: %llu violations: %.*s", i, (unsigned long long)violations,
                     (int)verdict.text.size,
                     verdict.text.size ? (const char *)verdict.text.data : "");
        free(text);
    }
}
#define JUDGE_ENDINGS(start, endings)                                                              \
    judge_endings(start, endings, sizeof(endings) / sizeof *(endings))

#endif
