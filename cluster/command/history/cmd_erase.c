/* concordfs erase: drops the content of the old versions of some files, and scrubs the disks. The
 * member chooses the versions (mvcc/history/erasure_plan.h). */
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/command/history/commands.h"
#include "cluster/command/history/operands.h"
#include "cluster/command/history/path_slips.h"
#include "cluster/command/scrub.h"
#include "cluster/command/scrub_hosts.h"
#include "cluster/command/terminal.h"
#include "proto/base/mem.h"
#include "proto/base/readable.h"
#include "proto/erasure.h"
#include "proto/history_edit.h"
#include "proto/level.h"

#define ASKED_ITEMS_MAX 10 /* shown before the question */
#define ERASE_IT_TOO "if it has the secret, correct it, and erase that path too"

static const char help[] =
    "usage: concordfs erase [--dry-run] [--yes] [OPTION..] PATH..\n"
    "\n"
    "Erases the content of all old versions of these files, or of the files below these folders,\n"
    "from the disks of members and hosts. That includes their earlier names, and their deleted\n"
    "temporary, backup and swap files. It cannot be undone.\n"
    "\n"
    "Current files, open files and pins keep their content. Names, attributes, authors and times\n"
    "stay in the history, and so do all versions of other files. For etcd's clients and for "
    "hosts,\n"
    "an erasure is a compaction.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs erase /mnt/cfg/app/db.conf\n"
    "  concordfs erase --dry-run /mnt/cfg | head     what fills the history?\n"
    "\n"
    "Exit status: 0 done, 1 failed (a member has not finished; repeat the command), 2 usage, 3 a\n"
    "PATH has no history.\n";

struct erase_command {
    struct invocation invocation;
    bool is_dry_run, is_sure;
    struct history_scope *scopes; /* sorted; none contains another */
    size_t scope_count;
    struct buf paths; /* the same, as edits */
    kv_rev needed;    /* by hosts, as of scrub_hosts_find_needed */
    struct err need;
    struct arena arena;
};

static const struct option_row options[] = {
    {"dry-run", 'n', NULL, "only list the files, with the space that each frees, largest first",
     OPTION_FLAG(struct erase_command, is_dry_run)},
    {"yes", 'y', NULL, "do not ask", OPTION_FLAG(struct erase_command, is_sure)},
    OPTION_DATA(struct erase_command, invocation.data, INVOCATION_DATA_HELP),
    {0},
};

/* ---- the plan ---- */

static int by_key(const void *left, const void *right)
{
    return bytes_compare(((const struct history_scope *)left)->key,
                         ((const struct history_scope *)right)->key);
}

static int open_paths(struct erase_command *command)
{
    struct invocation *invocation = &command->invocation;
    int count = invocation->word_count;
    for (int i = 0; i < count; i++)
        if (!invocation->words[i][0]) /* as from a variable that is not set */
            return cmd_usage("erase", "a PATH is empty");
    int status = path_slips_check(invocation, invocation->words, count);
    if (status == CMD_OK)
        status = operands_reduce_paths(invocation, invocation->words, &count, "nothing was erased");
    command->scopes = ARENA_NEW_ARRAY(&command->arena, struct history_scope, (size_t)count);
    for (int i = 0; i < count && status == CMD_OK; i++) {
        status = invocation_open(invocation, invocation->words[i]);
        if (status != CMD_OK)
            return status;
        invocation_warn_of_link(invocation);
        struct history_scope *scope = &command->scopes[command->scope_count++];
        *scope = invocation->location.scope;
        scope->key = arena_copy(&command->arena, scope->key);
    }
    qsort(command->scopes, command->scope_count, sizeof *command->scopes, by_key);
    for (size_t i = 0; i < command->scope_count && command->scope_count > 1; i++)
        history_edit_append(&(struct history_edit){.key = command->scopes[i].key}, &command->paths);
    return status;
}

/* A plan that outlasts the next request. */
struct plan {
    struct erasure_plan erasure;
    struct history_pin *pins;
    size_t pin_count;
    bool has_more;
};

static enum err_code read_plan(struct erase_command *command, struct plan *ret, struct err *err)
{
    struct arena *arena = &command->arena;
    struct history_query query = {.kind = HISTORY_ERASE_PLAN,
                                  .scope = command->scopes[0],
                                  .edits = buf_bytes(&command->paths)};
    struct history_result result;
    enum err_code code = client_query_history(&command->invocation.client, &query, &result, err);
    if (code == ERR_NOT_FOUND)
        return err_set(err, code,
                       "%s, so nothing was erased; check its spelling. If its history was "
                       "compacted, \"concordfs compact --scrub 1\" removes that from the disks",
                       arena_text(arena, bytes_of_text(err->text)));
    if (code == ERR_INVALID && strstr(err->text, "unknown kind"))
        return err_set(err, ERR_NOT_CAPABLE,
                       "the member runs an older program: upgrade it, or delete the history of all "
                       "files with \"concordfs compact --scrub\"");
    if (code)
        return code;
    *ret = (struct plan){.pins = ARENA_NEW_ARRAY(arena, struct history_pin, result.count),
                         .pin_count = result.count,
                         .has_more = result.more};
    for (size_t i = 0; i < result.count; i++) {
        ret->pins[i] = result.pins[i];
        ret->pins[i].name = arena_copy(arena, result.pins[i].name);
        ret->pins[i].scope.key = arena_copy(arena, result.pins[i].scope.key);
    }
    return erasure_plan_decode(arena_copy(arena, result.erasure), arena, &ret->erasure)
               ? ERR_OK
               : err_set(err, ERR_IO, "the member's response is malformed");
}

/* ---- output ---- */

struct totals {
    uint64_t versions, bytes;
};

static bool is_remark(const struct erasure_item *item)
{
    return item->kind >= ERASURE_MOVED;
}

static const char *path_of(struct erase_command *command, struct bytes key)
{
    struct buf path = {0};
    location_append_path(&command->invocation.location, key, &path);
    const char *text = arena_text(&command->arena, buf_bytes(&path));
    buf_release(&path);
    return text;
}

static const char *plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

static void print_item(struct erase_command *command, FILE *to, const struct erasure_item *item)
{
    const char *name = item->kind == ERASURE_UNSAVED
                           ? "(data of no version, such as refused writes)"
                       : item->kind == ERASURE_OUTPUT ? "(the output of failed commands of hosts)"
                       : item->key.size               ? path_of(command, item->key)
                                                      : "(further files)";
    terminal_print_line(to, "%10s  %8" PRIu64 "  %s", readable_size(item->bytes).text,
                        item->version_count, name);
}

/* Prints at most limit files. */
static void print_items(struct erase_command *command, FILE *to, const struct erasure_plan *plan,
                        size_t limit)
{
    size_t count = 0;
    for (size_t i = 0; i < plan->item_count; i++) {
        if (is_remark(&plan->items[i]))
            continue;
        if (!count)
            fprintf(to, "%10s  %8s  %s\n", "FREES", "VERSIONS", "FILE");
        if (count++ < limit)
            print_item(command, to, &plan->items[i]);
    }
    if (count > limit)
        fprintf(to, "and %zu more, which --dry-run lists\n", count - limit);
}

static struct totals add_up(const struct erasure_plan *plan)
{
    struct totals totals = {0};
    for (size_t i = 0; i < plan->item_count; i++) {
        totals.versions += plan->items[i].version_count;
        totals.bytes += plan->items[i].bytes;
    }
    return totals;
}

/* Names what keeps content of the files. */
static void print_remarks(struct erase_command *command, const struct plan *plan)
{
    (void)fflush(stdout);
    for (size_t i = 0; i < plan->erasure.item_count && is_remark(&plan->erasure.items[i]); i++) {
        const struct erasure_item *item = &plan->erasure.items[i];
        const char *path = path_of(command, item->key);
        if (item->kind == ERASURE_COPY)
            terminal_print_line(
                stderr,
                "concordfs erase: \"%s\" still exists, and is NOT erased; if it has "
                "the secret, remove it, and erase again",
                path);
        else if (item->kind == ERASURE_SHARED)
            terminal_print_line(stderr,
                                "concordfs erase: old versions of \"%s\" have some of the same "
                                "data, which is NOT erased; " ERASE_IT_TOO,
                                path);
        else
            terminal_print_line(
                stderr, "concordfs erase: \"%s\" %s \"%s\", which is NOT erased; " ERASE_IT_TOO,
                path, item->kind == ERASURE_MOVED ? "was moved or linked to" : "has the hard link",
                path_of(command, item->other));
    }
    scrub_print_pins("concordfs erase: these pins keep older content, which is NOT erased:",
                     plan->pins, plan->pin_count);
    if (plan->pin_count)
        fputs("If one has the secret, erase again after its release. A rollout policy releases its "
              "pin when the next change is confirmed.\n",
              stderr);
}

static void print_dry_run(struct erase_command *command, const struct plan *plan)
{
    struct totals totals = add_up(&plan->erasure);
    print_items(command, stdout, &plan->erasure, SIZE_MAX);
    printf("would erase %" PRIu64 " old version%s, and free %s\n", totals.versions,
           plural(totals.versions), readable_size(totals.bytes).text);
    print_remarks(command, plan);
}

static enum err_code confirm(struct erase_command *command, const struct plan *plan,
                             struct err *err)
{
    if (!command->is_sure) {
        print_items(command, stderr, &plan->erasure, ASKED_ITEMS_MAX);
        print_remarks(command, plan);
    }
    fputs(
        "Change the secret first: others may have read it. It is erased only if the current files\n"
        "no longer have it.\n",
        stderr);
    return scrub_confirm("Erase these old versions?", command->is_sure, err);
}

/* ---- erasing ---- */

static enum err_code check_hosts(const struct erase_command *command,
                                 const struct erasure_plan *plan, struct err *err)
{
    if (!command->needed || plan->revision <= command->needed)
        return ERR_OK;
    *err = command->need;
    return ERR_BUSY;
}

static enum err_code send_versions(struct erase_command *command, const struct erasure_plan *plan,
                                   struct err *err)
{
    struct erasure_cursor cursor = {.list = cursor_of(plan->versions)};
    struct buf versions = {0};
    enum err_code code = check_hosts(command, plan, err);
    while (!code && erasure_cursor_take(&cursor, &versions)) {
        struct socket_request request = {.kind = SOCKET_HISTORY_CHANGE,
                                         .change = {.action = HISTORY_ERASE,
                                                    .revision = plan->revision,
                                                    .edits = buf_bytes(&versions)}};
        struct socket_response response;
        code = client_call(&command->invocation.client, &request, &response, err);
    }
    buf_release(&versions);
    return code;
}

/* The versions are chosen again, because scrub_prepare and others may have saved meanwhile. */
static int erase(struct erase_command *command)
{
    struct scrub scrub = {.client = &command->invocation.client,
                          .command = "erase",
                          .retry = "repeat this command",
                          .scopes = command->scopes,
                          .scope_count = command->scope_count};
    struct plan plan = {.has_more = true};
    struct totals totals = {0};
    struct err err = {0};
    kv_rev revision = 0;
    enum err_code code = scrub_prepare(&scrub, true, &revision, &err);
    for (bool is_first = true; !code && plan.has_more; is_first = false) {
        if (!(code = read_plan(command, &plan, &err)))
            code = send_versions(command, &plan.erasure, &err);
        totals = is_first ? add_up(&plan.erasure) : totals;
    }
    if (!code)
        code = scrub_request(&scrub, 0, &err);
    if (code && code != ERR_NOT_CAPABLE)
        err_wrap(&err, code, "not finished, so repeat this command");
    if (code)
        return cmd_fail_reading("erase", code, &err);
    char *done =
        mem_xformat("erased %" PRIu64 " old version%s on every member, and freed %s",
                    totals.versions, plural(totals.versions), readable_size(totals.bytes).text);
    int status = scrub_finish(&scrub,
                              plan.erasure.floor > plan.erasure.revision ? plan.erasure.floor
                                                                         : plan.erasure.revision,
                              done);
    free(done);
    print_remarks(command, &plan);
    return status;
}

/* Refuses before scrub_prepare has saved anything. */
static enum err_code check(struct erase_command *command, const struct plan *plan, struct err *err)
{
    struct client *client = &command->invocation.client;
    enum err_code code = client_require_level(client, LEVEL_ERASURES, "an erasure", err);
    if (!code)
        code = scrub_hosts_find_needed(client, &command->needed, &command->need, err);
    return code ? code : check_hosts(command, &plan->erasure, err);
}

static int run(struct erase_command *command)
{
    struct plan plan = {0};
    struct err err = {0};
    if (!command->invocation.word_count)
        return cmd_usage("erase", "PATH is missing");
    int status = open_paths(command);
    if (status != CMD_OK)
        return status;
    enum err_code code = read_plan(command, &plan, &err);
    if (!code && !command->is_dry_run)
        code = check(command, &plan, &err);
    if (!code && !command->is_dry_run)
        code = confirm(command, &plan, &err);
    if (code)
        return cmd_fail_reading("erase", code, &err);
    if (!command->is_dry_run)
        return erase(command);
    print_dry_run(command, &plan);
    return CMD_OK;
}

static int erase_main(void *state, struct command_line *line)
{
    struct erase_command *command = state;
    (void)line;
    int status = run(command);
    buf_release(&command->paths);
    arena_release(&command->arena);
    return invocation_finish(&command->invocation, status);
}

COMMAND(erase, CMD_GROUP_HISTORY, "[--dry-run] PATH..",
        "erase the old versions of files from all disks", help, options, erase_main,
        CMD_STATE(struct erase_command), CMD_OPERANDS("PATH", INT_MAX), .parse = invocation_parse);
