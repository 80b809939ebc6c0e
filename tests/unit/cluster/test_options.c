/* The parser of options.h, with tables of its own. */
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/command/options.h"
#include "tests/test.h"

struct sample {
    bool waits, is_json;
    const char *data, *text, *color;
    long long limit;
    int age_ms, timeout_ms;
};

static const struct option_row options[] = {
    {"wait", 'W', NULL, "a flag", OPTION_FLAG(struct sample, waits)},
    {"text", 't', "TEXT",
     "a text whose help is so long that it does not fit on the line of its option, but goes on",
     OPTION_TEXT(struct sample, text), .is_once = true},
    {"color", 0, "MODE", "optional", OPTION_TEXT(struct sample, color), .is_value_optional = true},
    {.help = "Heading:"},
    {"limit", 0, "N", OPTION_NUMBER(struct sample, limit, 1, 9), .actions = "list show"},
    {"time", 0, "TIME", OPTION_TIME(struct sample, age_ms)},
    {"timeout", 0, "TIME", OPTION_TIMEOUT(struct sample, timeout_ms)},
    {OPTION_JSON(struct sample, is_json), .is_hidden = true},
    OPTION_DATA(struct sample, data, "the folder"),
    {0},
};

static const char *const actions[] = {"list", "show", "drop"};

/* The results of the last run. */
static struct sample sample;
/* operands has the index of the action (-1: none), and then the other operands. output has both
 * stdout and stderr. */
static char operands[64], output[1024];

static int keep(void *state, struct command_line *line)
{
    sample = *(struct sample *)state;
    int size = snprintf(operands, sizeof operands, "%d", line->action);
    for (int i = 0; i < line->count; i++)
        size += snprintf(operands + size, sizeof operands - (size_t)size, " %s", line->words[i]);
    return CMD_OK;
}

static COMMAND(sample, CMD_GROUP_KEYS, "", "", "before\n" OPTIONS_HELP "after\n", options, keep,
               CMD_DEFAULTS(struct sample, .limit = 7), CMD_ACTIONS(actions), .operands_max = 2);
static COMMAND(place, CMD_GROUP_KEYS, "", "", OPTIONS_HELP, options, keep, CMD_STATE(struct sample),
               CMD_PLACE);

/* Runs command with the words of line, captures its output, and returns its exit status. */
static int run(const struct command *command, const char *line)
{
    static char text[256];
    char *argv[16] = {text};
    int argc = 0;
    (void)snprintf(text, sizeof text, "name %s", line);
    for (char *rest = text; rest && *rest;)
        argv[argc++] = strsep(&rest, " ");
    (void)fflush(NULL);
    int file = memfd_create("output", 0), out = dup(STDOUT_FILENO), err = dup(STDERR_FILENO);
    dup2(file, STDOUT_FILENO);
    dup2(file, STDERR_FILENO);
    int status = cmd_execute(command, argc, argv);
    (void)fflush(NULL);
    dup2(out, STDOUT_FILENO);
    dup2(err, STDERR_FILENO);
    memset(output, 0, sizeof output);
    assert_true(pread(file, output, sizeof output - 1, 0) >= 0);
    close(file);
    close(out);
    close(err);
    return status;
}

static void accepts(const char *line, const char *expected_operands)
{
    assert_int_equal(run(&cmd_sample, line), CMD_OK);
    assert_string_equal(output, "");
    assert_string_equal(operands, expected_operands);
}

static void refuses(const char *line, const char *message)
{
    assert_int_equal(run(&cmd_sample, line), CMD_USAGE);
    if (!strstr(output, message))
        fail_msg("%s: %s", line, output);
}

static void rows_store_their_values(void **state)
{
    (void)state;
    accepts("", "-1");
    assert_int_equal(sample.limit, 7);
    accepts("-Wtone --limit=9 --time 0 --timeout 0 -d a -d b --json --color=never", "-1");
    assert_true(sample.waits && sample.is_json);
    assert_string_equal(sample.text, "one");
    assert_string_equal(sample.data, "b");
    assert_string_equal(sample.color, "never");
    assert_int_equal(sample.limit, 9);
    assert_int_equal(sample.age_ms, 0);
    assert_int_equal(sample.timeout_ms, -1);
    accepts("--time 2 --timeout 1d --json -w plain", "-1");
    assert_int_equal(sample.age_ms, 2000);
    assert_int_equal(sample.timeout_ms, 86400000);
    assert_false(sample.is_json);
}

static void options_and_operands_mix(void **state)
{
    (void)state;
    accepts("-W show a --limit 1 b", "1 a b");
    accepts("--color drop -- -5 --wait", "2 -5 --wait");
    assert_null(sample.color);
    accepts("-t -- list -", "0 -");
    assert_string_equal(sample.text, "--");
}

static void an_abbreviation_means_the_older_option(void **state)
{
    (void)state;
    accepts("--w", "-1");
    assert_true(sample.waits);
    accepts("--wr json --time 1 --timeo 2", "-1");
    assert_true(sample.is_json);
    assert_int_equal(sample.age_ms, 1000);
    assert_int_equal(sample.timeout_ms, 2000);
    refuses("--tim 1", "\"--tim\" (did you mean \"--time\" or \"--timeout\"?)");
}

static void errors_name_the_word(void **state)
{
    (void)state;
    refuses("--limit 0", "--limit is not a number from 1 to 9: \"0\"");
    refuses("--limit 10", "--limit is not a number from 1 to 9: \"10\"");
    refuses("--time 25h", "--time is not a time such as 5s, up to 1d: \"25h\"");
    refuses("--limit", "option needs a value: \"--limit\"");
    refuses("-Wt", "option needs a value: \"-Wt\"");
    refuses("--wait=1", "unknown option: \"--wait=...\" (the option takes no value);");
    refuses("--wiat=false", "unknown option: \"--wiat\";");
    refuses("--txet=secret", "unknown option: \"--txet\" (did you mean \"--text\"?);");
    refuses("-l", "unknown option: \"-l\";");
    refuses("-w jsno", "unknown format: \"jsno\" (valid formats: plain json)");
    refuses("-t secret -xy", "unknown option: \"-xy\";");
    refuses("list -Wx -W", "unknown option: \"-Wx\";");
    refuses("-\xff", "unknown option: \"-\xff\";");
    refuses("--jsno", "unknown option: \"--jsno\";");
    refuses("-t a --text b", "--text is given twice");
    refuses("--limit 1 drop", "--limit cannot be used with drop");
    refuses("lst", "unknown action: \"lst\" (did you mean \"list\"?)");
    refuses("list a b c", "too many arguments");
}

static void a_new_letter_is_a_word_of_its_own(void **state)
{
    (void)state;
    accepts("-wjson", "-1");
    assert_true(sample.is_json);
    refuses("-wait", "\"-wait\" (did you mean \"--wait\"?)");
    refuses("-data=/x", "\"-data\" (did you mean \"--data\"?)");
    refuses("-debug", "\"-debug\" (write -d and its value as separate words)");
    refuses("-w=json", "\"-w\" (write -w and its value as separate words)");
    refuses("-Wd a", "\"-Wd\" (write -d and its value as separate words)");
    refuses("-d --wait", "option needs a value: \"-d\"");
}

static void an_operand_can_be_the_data_folder(void **state)
{
    (void)state;
    assert_int_equal(run(&cmd_place, "a"), CMD_OK);
    assert_string_equal(sample.data, "a");
    assert_int_equal(run(&cmd_place, "a -d b"), CMD_USAGE);
    assert_int_equal(run(&cmd_place, "a b"), CMD_USAGE);
}

static void the_help_lists_the_table(void **state)
{
    (void)state;
    assert_int_equal(run(&cmd_sample, "nonsense --help --nonsense"), CMD_OK);
    assert_string_equal(output, "before\n"
                                "  -W, --wait          a flag\n"
                                "  -t, --text TEXT     a text whose help is so long that it does "
                                "not fit on the line of its option,\n"
                                "                      but goes on\n"
                                "  --color[=MODE]      optional\n"
                                "Heading:\n"
                                "  -d, --data DIR      the folder\n"
                                "after\n");
}

/* Returns true if row can be added to options. An invalid table aborts, hence the child process. */
static bool is_valid_beside_the_sample(struct option_row row)
{
    const struct option_row rows[] = {{.group = options}, row, {0}};
    int status;
    pid_t child = fork();
    if (child == 0) {
        struct option_list list;
        close(STDERR_FILENO);
        setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        option_list_init(&list, &(struct command){.options = rows});
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(status == 0 || WTERMSIG(status) == SIGABRT);
    return status == 0;
}

static void a_table_that_breaks_an_invariant_aborts(void **state)
{
    const struct option_row invalid[] = {
        {"wait", OPTION_IGNORED},
        {"help", OPTION_IGNORED},
        {"other", 'd', OPTION_IGNORED},
        {"other", 'h', OPTION_IGNORED},
        {"lim", OPTION_IGNORED, .since = 4},
        {"other", 0, "N", OPTION_FLAG(struct sample, waits)},
        {"other", OPTION_TEXT(struct sample, text)},
    };
    (void)state;
    assert_true(is_valid_beside_the_sample((struct option_row){"lim", 'l', OPTION_IGNORED}));
    for (size_t i = 0; i < ARRAY_COUNT(invalid); i++)
        assert_false(is_valid_beside_the_sample(invalid[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_store_their_values),
        cmocka_unit_test(options_and_operands_mix),
        cmocka_unit_test(an_abbreviation_means_the_older_option),
        cmocka_unit_test(errors_name_the_word),
        cmocka_unit_test(a_new_letter_is_a_word_of_its_own),
        cmocka_unit_test(an_operand_can_be_the_data_folder),
        cmocka_unit_test(the_help_lists_the_table),
        cmocka_unit_test(a_table_that_breaks_an_invariant_aborts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
