#include "cluster/command/history/undo_notices.h"

#include <inttypes.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/undo.h"
#include "cluster/command/terminal.h"

#define LEASES_NAMED_MAX 20

void notice_obstacles(const struct invocation *invocation, const struct change_list *obstacles)
{
    size_t leased = 0;
    for (size_t i = 0; i < obstacles->count; i++) {
        const struct history_difference *found = &obstacles->items[i].difference;
        if (found->obstacle != HISTORY_HAS_LEASE || ++leased <= LEASES_NAMED_MAX)
            invocation_warn(invocation, found->key, undo_obstacle_text(found->obstacle));
    }
    if (leased > LEASES_NAMED_MAX)
        terminal_print_line(stderr, "concordfs %s: %zu more keys with a lease stay as they are",
                            invocation->command, leased - LEASES_NAMED_MAX);
}

void notice_obstacles_json(const struct invocation *invocation, const struct change_list *obstacles,
                           struct buf *ret)
{
    struct buf path = {0};
    for (size_t i = 0; i < obstacles->count; i++) {
        const struct history_difference *found = &obstacles->items[i].difference;
        buf_append_format(ret, "%s{\"reason\":\"%s\"", i ? "," : ",\"obstacles\":[",
                          undo_obstacle_name(found->obstacle));
        buf_clear(&path);
        location_append_path(&invocation->location, found->key, &path);
        describe_json_text("path", buf_bytes(&path), ret);
        buf_append_format(ret, "}%s", i + 1 == obstacles->count ? "]" : "");
    }
    buf_release(&path);
}

void notice_undo_command(const struct invocation *invocation, kv_rev revision, const char *path,
                         struct buf *ret)
{
    buf_append(ret, BYTES_LITERAL("concordfs undo"));
    if (invocation->data) {
        terminal_shell_word("--data", ret);
        terminal_shell_word(invocation->data, ret);
    }
    buf_append_format(ret, " %" PRId64 "%s", revision, path && path[0] == '-' ? " --" : "");
    if (path)
        terminal_shell_word(path, ret);
}

static void print_middle(struct invocation *invocation, kv_rev revision,
                         const struct command_entry *entry)
{
    struct buf author = {0}, undo = {0};
    describe_author(&entry->net.note, &author);
    notice_undo_command(invocation, entry->net.revision, invocation_path(invocation), &undo);
    terminal_print_line(stderr,
                        "concordfs %s: revision %" PRId64 " is in the middle of a command (%.*s), "
                        "which had already made a part of its changes; the state before that "
                        "command is revision %" PRId64,
                        invocation->command, revision, (int)author.size, (const char *)author.data,
                        entry->revisions[0] - 1);
    terminal_print_line(stderr, "to undo all of that command: %.*s", (int)undo.size,
                        (const char *)undo.data);
    buf_release(&author);
    buf_release(&undo);
}

/* This is only advice, so errors are left to the requests that follow. */
void notice_middle_of_command(struct invocation *invocation, kv_rev revision)
{
    const struct history_scope *scope = &invocation->location.scope;
    const struct command_entry *entry = NULL;
    struct history_result result;
    struct err ignored;
    struct history_query last = {
        .kind = HISTORY_LOG, .scope = *scope, .revision = revision, .limit = 1, .want_notes = true};
    if (kv_is_pin(revision) ||
        client_query_history(&invocation->client, &last, &result, &ignored) != ERR_OK ||
        !result.count || !result.points[0].note.size)
        return;
    struct command_query query = {
        .scopes = scope, .scope_count = 1, .containing = result.points[0].revision};
    struct command_log *log = command_log_new(&invocation->client, &query);
    if (command_log_next(log, &entry, &ignored) == ERR_OK && entry &&
        entry->net.revision > revision)
        print_middle(invocation, revision, entry);
    command_log_free(log);
}
