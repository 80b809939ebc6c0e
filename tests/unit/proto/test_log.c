/* Log lines as they arrive on standard error: a file here, which JOURNAL_STREAM names or does
 * not. */
#include "tests/test.h"

#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/log.h"

static char got[16384];

/* Returns what log_write writes, which lives until the next call. JOURNAL_STREAM has the device
 * and inode of the journal; without is_journal, it names another inode. */
static const char *written(enum log_level level, bool with_time, const char *text, bool is_journal)
{
    FILE *file = tmpfile();
    int stderr_before = dup(STDERR_FILENO);
    struct stat found;
    char stream[64];
    assert_non_null(file);
    assert_int_equal(fstat(fileno(file), &found), 0);
    snprintf(stream, sizeof stream, "%llu:%llu", (unsigned long long)found.st_dev,
             (unsigned long long)found.st_ino + !is_journal);
    setenv("JOURNAL_STREAM", stream, 1);
    dup2(fileno(file), STDERR_FILENO);
    log_write(level, with_time, text);
    dup2(stderr_before, STDERR_FILENO);
    close(stderr_before);
    rewind(file);
    got[fread(got, 1, sizeof got - 1, file)] = '\0';
    fclose(file);
    return got;
}

static void a_file_has_no_level(void **state)
{
    (void)state;
    assert_string_equal(written(LOG_LEVEL_ERROR, false, "the disk is full", false),
                        "concordfs: the disk is full\n");
    const char *line = written(LOG_LEVEL_INFO, true, "serving", false);
    assert_int_equal(strlen(line), strlen("2026-01-01T00:00:00Z concordfs: serving\n"));
    assert_string_equal(line + 19, "Z concordfs: serving\n");
}

static void the_journal_has_levels(void **state)
{
    (void)state;
    assert_string_equal(written(LOG_LEVEL_ERROR, false, "a", true), "<3>concordfs: a\n");
    assert_string_equal(written(LOG_LEVEL_WARNING, true, "a", true), "<4>concordfs: a\n");
    assert_string_equal(written(LOG_LEVEL_DEBUG, false, "a", true), "<7>concordfs: a\n");
    setenv("JOURNAL_STREAM", "nonsense", 1);
    log_write(LOG_LEVEL_INFO, false, "this line has no level");
}

static void text_stays_text(void **state)
{
    (void)state;
    const struct {
        const char *text, *line;
    } cases[] = {
        {"a\n<0>b", "a\\x0a<0>b"},
        {"\x1b[2J\r\t\x7f", "\\x1b[2J\\x0d\\x09\\x7f"},
        {"caf\xc3\xa9 \xe2\x82\xac", "caf\xc3\xa9 \xe2\x82\xac"},
        {"\xc2\x9b"
         "2J",
         "\\xc2\\x9b2J"}, /* a control character of two bytes */
        {"caf\xe9", "caf\\xe9"},
        {"100%s \\n", "100%s \\n"},
        {"", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char wanted[64];
        snprintf(wanted, sizeof wanted, "concordfs: %s\n", cases[i].line);
        assert_string_equal(written(LOG_LEVEL_INFO, false, cases[i].text, false), wanted);
    }
}

static void long_lines_are_whole(void **state)
{
    (void)state;
    char text[9001];
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    const char *line = written(LOG_LEVEL_INFO, false, text, false);
    /* The prefix "concordfs: ", the text, and a newline. */
    assert_int_equal(strlen(line), 11 + 9000 + 1);
    assert_memory_equal(line + 11, text, 9000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_has_no_level),
        cmocka_unit_test(the_journal_has_levels),
        cmocka_unit_test(text_stays_text),
        cmocka_unit_test(long_lines_are_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
