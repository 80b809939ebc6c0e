/* concordfs verify: has every member check its store, and waits for the repairs. */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "cluster/client/client.h"
#include "cluster/client/remote.h"
#include "cluster/command/options.h"
#include "cluster/command/output/pack.h"
#include "cluster/command/output/progress.h"
#include "cluster/command/output/style.h"
#include "cluster/command/output/terminal.h"
#include "cluster/platform/clock.h"
#include "proto/base/limits.h"
#include "proto/base/rand.h"
#include "proto/verify.h"

#define POLL_NS (50 * NS_PER_MS)
#define PROGRESS_NS NS_PER_S

static const char help[] =
    "usage: concordfs verify [--quiet] [--json] [DIR]\n"
    "\n"
    "Has every member read its whole store and compare all checksums, and waits until the damage "
    "that\n"
    "they find is repaired from the other members. Prints the progress on standard error, and then "
    "one\n"
    "line for each member. The members keep serving, and go on if this command is interrupted.\n"
    "Without this command, they do the same slowly, once a week (setting \"verify\").\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs verify ~/cfg || concordfs status ~/cfg\n"
    "\n"
    "Exit status: 0 all members are intact or were repaired, 1 damage remains or a member was not\n"
    "checked, 2 usage.\n";

struct choices {
    struct remote_options local; /* only data is set */
    bool is_quiet, is_json;
};

static const struct option_row options[] = {
    {"quiet", 'q', NULL, "do not print the progress", OPTION_FLAG(struct choices, is_quiet),
     .since = 4},
    {OPTION_JSON(struct choices, is_json)},
    {.group = option_data_rows, .offset = offsetof(struct choices, local.data)},
    {0},
};

static const char *const words[VERIFY_STATE_COUNT] = {
    [VERIFY_CHECKING] = "checking",  [VERIFY_REPAIRING] = "repairing",
    [VERIFY_INTACT] = "intact",      [VERIFY_DAMAGED] = "damaged",
    [VERIFY_FAILED] = "not checked", [VERIFY_ABSENT] = "not checked: it is not reachable",
};

/* Lists the members that have not finished in ret. */
static enum err_code list_running(struct bytes lines, struct buf *ret, struct err *err)
{
    struct cursor cursor = cursor_of(lines);
    struct verify_line line;
    buf_clear(ret);
    while (verify_line_next(&cursor, &line)) {
        if (!verify_is_running(line.state))
            continue;
        buf_append_format(ret, "%s%.*s: %s", ret->size ? "; " : "", (int)line.name.size,
                          (const char *)line.name.data, words[line.state]);
        if (line.percent)
            buf_append_format(ret, ", %u %%", line.percent);
    }
    return cursor.failed || !lines.size
               ? err_set(err, ERR_CORRUPT, "the member's response is malformed")
               : ERR_OK;
}

static enum err_code wait_for_members(struct client *client, bool is_quiet,
                                      struct socket_response *ret, struct err *err)
{
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_VERIFY};
    struct buf running = {0}, shown = {0};
    int64_t show_ns = 0;
    enum err_code code;
    /* A random token, the same in each poll, identifies this verification. "| 1" avoids 0, which
     * the member refuses. */
    snprintf(request.member.target, sizeof request.member.target, "%" PRIx64,
             rand_system_seed() | 1);
    while (!(code = client_call(client, &request, ret, err)) &&
           !(code = list_running(ret->status, &running, err)) && running.size) {
        int64_t now = clock_monotonic_ns(clock_system());
        if (!is_quiet && progress_is_shown()) {
            progress_show(buf_bytes(&running));
        } else if (!is_quiet && now >= show_ns &&
                   !bytes_equal(buf_bytes(&shown), buf_bytes(&running))) {
            terminal_print_line(stderr, "%.*s", (int)running.size, (const char *)running.data);
            buf_assign(&shown, buf_bytes(&running));
            show_ns = now + PROGRESS_NS;
        }
        nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    }
    progress_clear();
    buf_release(&running);
    buf_release(&shown);
    return code;
}

static void print_result(const struct verify_line *line)
{
    struct buf state = {0};
    style_append(line->state == VERIFY_INTACT ? COLOR_GREEN : COLOR_RED,
                 bytes_of_text(words[line->state]), &state);
    terminal_write(stdout, line->name, TERMINAL_NAME);
    printf(": %.*s%s", (int)state.size, (const char *)state.data, line->text.size ? ": " : "");
    terminal_write(stdout, line->text, TERMINAL_NAME);
    putchar('\n');
    buf_release(&state);
}

static int print_results(struct bytes lines)
{
    struct cursor cursor = cursor_of(lines);
    struct verify_line line;
    int status = CMD_OK;
    while (verify_line_next(&cursor, &line)) {
        print_result(&line);
        if (line.state != VERIFY_INTACT)
            status = CMD_FAILED;
    }
    return cmd_finish("verify", status);
}

static int print_json(struct bytes lines)
{
    static const char *const states[VERIFY_STATE_COUNT] = {[VERIFY_INTACT] = "intact",
                                                           [VERIFY_DAMAGED] = "damaged",
                                                           [VERIFY_FAILED] = "failed",
                                                           [VERIFY_ABSENT] = "unreachable"};
    struct cursor cursor = cursor_of(lines);
    struct verify_line line;
    struct json_t *members = pack("[]");
    bool is_intact = true;
    while (verify_line_next(&cursor, &line)) {
        pack_element(members, pack("{so ss so?}", "name", pack_bytes(line.name), "state",
                                   states[line.state], "message", pack_nonempty(line.text)));
        is_intact &= line.state == VERIFY_INTACT;
    }
    pack_print(pack("{sb so}", "intact", is_intact, "members", members), PACK_LINE);
    return cmd_finish("verify", is_intact ? CMD_OK : CMD_FAILED);
}

static int run(void *state, struct command_line *line)
{
    struct choices *choices = state;
    struct client client = {0};
    struct socket_response response;
    struct err err = {0};
    (void)line;
    enum err_code code = client_open_at(&client, &choices->local, &err);
    if (!code)
        code = wait_for_members(&client, choices->is_quiet, &response, &err);
    if (code)
        (void)cmd_fail_reading("verify", code, &err);
    int status =
        code ? CMD_FAILED : (choices->is_json ? print_json : print_results)(response.status);
    client_close(&client);
    return status;
}

COMMAND(verify, CMD_GROUP_DIAGNOSIS, "[DIR]", "check the stores of all members, and repair them",
        help, options, run, CMD_STATE(struct choices), CMD_PLACE);
