#include "cluster/command/scrub.h"

#include <stdio.h>
#include <time.h>

#include "cluster/client/patience.h"
#include "cluster/command/flags.h"
#include "cluster/command/repack.h"
#include "cluster/command/revision_argument.h"
#include "cluster/command/scrub_hosts.h"
#include "cluster/command/terminal.h"
#include "proto/base/limits.h"
#include "proto/status.h"

#define POLL_NS (200 * NS_PER_MS)

static const char copies[] =
    "These copies are not cleaned:\n"
    "  - members and client mounts that are not reachable, until they return\n"
    "  - removed members, and hosts that were revoked, forgotten or have expired\n"
    "  - conflicts (\"concordfs conflicts\" on each host), and files that are still open\n"
    "  - data folders that rejoin or recover has set aside, and backups\n"
    "  - free blocks and snapshots of the disks, swap, and copies on clients\n"
    "Backups that are being saved will fail.\n";

/* ---- before ---- */

static void print_pin(const struct history_pin *pin)
{
    struct bytes folder = pin->scope.kind == HISTORY_EVERYTHING ? BYTES_LITERAL("all keys")
                          : pin->scope.key.size                 ? pin->scope.key
                                                                : BYTES_LITERAL("/");
    fputs("  - ", stderr);
    terminal_write(stderr, pin->name, TERMINAL_NAME);
    fputs(" of ", stderr);
    terminal_write(stderr, folder, TERMINAL_NAME);
    fprintf(stderr, ", from revision %lld\n", (long long)pin->source);
}

/* Sets *ret_revision to the oldest revision that will be readable, and *ret_newest. */
static enum err_code warn(struct client *client, kv_rev revision, kv_rev *ret_revision,
                          kv_rev *ret_newest, struct err *err)
{
    struct socket_request request = {
        .kind = SOCKET_HISTORY_QUERY,
        .query = {.kind = HISTORY_PINS, .scope.kind = HISTORY_EVERYTHING}};
    struct socket_response response;
    enum err_code code = client_call(client, &request, &response, err);
    if (code)
        return code;
    const struct history_result *found = &response.history;
    if (revision > found->newest)
        return err_set(err, ERR_FUTURE, "REVISION is in the future: the newest revision is %lld",
                       (long long)found->newest);
    revision = revision > found->floor ? revision : found->floor;
    *ret_revision = revision ? revision : 1;
    *ret_newest = found->newest;
    fprintf(
        stderr,
        "ALL history before revision %lld will be erased, for all files and keys, on every "
        "member.\n"
        "Change the secret first: others may have read it. It is erased only if it was deleted or\n"
        "overwritten by that revision, under each of its names.\n",
        (long long)*ret_revision);
    if (found->count)
        fputs("These pins keep their files (\"concordfs pin\" releases them):\n", stderr);
    for (size_t i = 0; i < found->count; i++)
        print_pin(&found->pins[i]);
    fputs(copies, stderr);
    return ERR_OK;
}

static enum err_code confirm(struct err *err)
{
    if (!flags_has_terminal())
        return err_set(err, ERR_INVALID, "nothing was changed; without a terminal, use --yes");
    fputs("Erase this history?", stderr);
    return flags_ask_yes(err);
}

/* ---- waiting ---- */

static bool ends_with(struct bytes text, struct bytes end)
{
    return text.size >= end.size && bytes_equal(bytes_skip(text, text.size - end.size), end);
}

/* Lists the members that have not finished in ret. Returns true if one of them makes progress. */
static bool list_pending(const struct status_report *report, struct buf *ret)
{
    bool is_working = false;
    buf_clear(ret);
    for (const struct status_field *field = report->fields; field; field = field->next) {
        if (!bytes_equal(field->name, BYTES_LITERAL("scrub")))
            continue;
        if (ret->size)
            buf_append(ret, BYTES_LITERAL("; "));
        buf_append(ret, field->text);
        is_working |= !ends_with(field->text, BYTES_LITERAL(STATUS_SCRUB_ABSENT)) &&
                      !ends_with(field->text, BYTES_LITERAL(STATUS_SCRUB_NO_SPACE));
    }
    return is_working;
}

/* Prints each change of the progress. ret_pending gets the members that cannot finish now. */
static enum err_code wait_for_members(struct client *client, struct buf *ret_pending,
                                      struct err *err)
{
    struct socket_request request = {.kind = SOCKET_STATUS};
    struct socket_response response;
    struct buf shown = {0};
    enum err_code code;
    while (!(code = client_call(client, &request, &response, err))) {
        if (!response.report) {
            code = err_set(err, ERR_CORRUPT, "the member does not report the progress");
            break;
        }
        if (!list_pending(response.report, ret_pending))
            break;
        if (!bytes_equal(buf_bytes(&shown), buf_bytes(ret_pending)))
            terminal_print_line(stderr, "scrubbing: %.*s", (int)ret_pending->size,
                                (const char *)ret_pending->data);
        buf_assign(&shown, buf_bytes(ret_pending));
        nanosleep(&(struct timespec){.tv_nsec = POLL_NS}, NULL);
    }
    buf_release(&shown);
    return code;
}

static int finish(struct client *client, kv_rev revision, size_t unpacked_count)
{
    struct buf pending = {0};
    struct err err = {0};
    int64_t begun_ms = deadline_now_ms();
    enum err_code code = wait_for_members(client, &pending, &err);
    bool is_done = !code && !pending.size;
    if (code)
        (void)cmd_fail_reading("compact", code, &err);
    else if (!is_done)
        terminal_print_line(stderr, "concordfs compact: not scrubbed yet: %.*s", (int)pending.size,
                            (const char *)pending.data);
    if (unpacked_count)
        fputs("concordfs compact: the overwritten bytes of the files named above were NOT erased. "
              "Stop the programs that use them, and scrub again without REVISION.\n",
              stderr);
    if (is_done)
        printf("scrubbed revision %lld on every member\n", (long long)revision);
    else
        fputs("Each member continues the scrub when it can. \"concordfs status\" shows it until "
              "all have finished.\n",
              stderr);
    buf_release(&pending);
    (void)fflush(stdout);
    if (!code)
        scrub_hosts_wait(client, revision, begun_ms);
    return is_done && !unpacked_count ? CMD_OK : CMD_FAILED;
}

int scrub_run(struct client *client, const char *when, bool is_sure)
{
    struct revision_argument found;
    struct socket_request request = {.kind = SOCKET_COMPACT, .compact.scrub = true};
    struct socket_response response;
    struct err err = {0};
    int status = revision_argument_resolve(client, "compact", when, NULL, REVISION_BOUND, &found);
    if (status != CMD_OK)
        return status;
    kv_rev *revision = &request.compact.revision, newest = 0;
    size_t unpacked_count = 0;
    enum err_code code = warn(client, found.revision, revision, &newest, &err);
    bool is_now = strcasecmp(when, "now") == 0 || *revision == newest;
    if (!code && !is_sure)
        code = confirm(&err);
    if (!code)
        code = repack_files(client, is_now, revision, &unpacked_count, &err);
    if (code)
        return cmd_fail_history("compact", code, &err);
    code = client_call(client, &request, &response, &err);
    return code ? cmd_fail("compact", code, &err) : finish(client, *revision, unpacked_count);
}
