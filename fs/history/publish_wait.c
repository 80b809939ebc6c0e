#include "fs/history/publish_wait.h"

#include <inttypes.h>

#include "cluster/command/signals.h"
#include "cluster/command/terminal.h"
#include "fs/history/output.h"

static void print_result(const struct invocation *invocation, const char *name,
                         struct bytes heading, const struct rollout_result *result)
{
    struct buf text = {0};
    if (invocation->is_json) {
        buf_append_format(&text, ",\"%s\":", name);
        rollout_format_json(result, &text);
        text.size--; /* the line end */
        output_json(&text);
        return;
    }
    buf_append(&text, heading);
    buf_append(&text, BYTES_LITERAL("; "));
    rollout_format_summary(result, &text);
    buf_append_u8(&text, '\n');
    rollout_format_details(result, &text);
    terminal_write(stdout, buf_bytes(&text), TERMINAL_TEXT);
    fflush(stdout);
    buf_release(&text);
}

/* Waits, and prints the result or the error. An error counts as late. */
static enum rollout_outcome wait_and_print(struct invocation *invocation,
                                           struct rollout_options options, const char *name,
                                           struct bytes heading)
{
    struct rollout_result result = {0};
    struct err err = {0};
    options.shows_progress = options.is_interruptible = true;
    enum err_code code = rollout_wait(&invocation->client, &options, &result, &err);
    if (!code)
        print_result(invocation, name, heading, &result);
    else if (!invocation->is_json)
        printf("%.*s\n", (int)heading.size, (const char *)heading.data);
    fflush(stdout);
    if (code)
        terminal_print_line(stderr,
                            "concordfs publish: %s; revision %" PRId64
                            " stays in effect, and \"concordfs wait %" PRId64 "\" waits for it",
                            err.text, options.revision, options.revision);
    enum rollout_outcome outcome = code ? ROLLOUT_LATE : result.outcome;
    rollout_result_release(&result);
    return outcome;
}

/* The store restores only if the folder is still as the publish has left it. */
static void roll_back(struct invocation *invocation, struct rollout_options options)
{
    struct socket_response response;
    struct buf text = {0};
    struct err err = {0};
    kv_rev published = options.revision;
    buf_append_format(&text, "rollback of revision %" PRId64, published);
    struct history_change change = {.action = HISTORY_RESTORE,
                                    .scope = invocation->location.scope,
                                    .revision = published - 1,
                                    .may_be_empty = true,
                                    .unchanged_since = published,
                                    .message = buf_bytes(&text)};
    enum err_code code = invocation_change(invocation, &change, &response, &err);
    if (code) {
        terminal_print_line(stderr, "concordfs publish: %s: %s",
                            code == ERR_TIMEOUT ? "rollback" : "not rolled back", err.text);
    } else {
        options.revision = response.revision;
        options.stops_at_failure = false;
        buf_clear(&text);
        buf_append_format(&text, "revision %" PRId64 ": rolled back to revision %" PRId64,
                          options.revision, published - 1);
        wait_and_print(invocation, options, "rollback", buf_bytes(&text));
    }
    buf_release(&text);
}

int publish_wait(struct invocation *invocation, const struct publish_wait *wait, kv_rev revision,
                 bool is_new, struct bytes heading)
{
    struct rollout_options options = wait->options;
    options.target = is_new ? ROLLOUT_CHANGE : ROLLOUT_STATE;
    options.revision = revision;
    options.folder = &invocation->location.scope;
    options.stops_at_failure = wait->rolls_back && is_new;
    signals_catch();
    signal(SIGPIPE, SIG_IGN); /* a closed pipe must not prevent the rollback */
    enum rollout_outcome outcome = wait_and_print(invocation, options, "hosts", heading);
    if (outcome == ROLLOUT_FAILED && options.stops_at_failure)
        roll_back(invocation, options);
    return outcome == ROLLOUT_APPLIED ? CMD_OK : CMD_FAILED;
}
