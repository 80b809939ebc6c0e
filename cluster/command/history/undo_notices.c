#include "cluster/command/history/undo_notices.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "cluster/command/history/describe.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/output/terminal.h"

#define LEASES_NAMED_MAX 20

void notice_obstacles(const struct invocation *invocation, const struct change_list *obstacles)
{
    size_t leased = 0;
    for (size_t i = 0; i < obstacles->count; i++) {
        const struct history_difference *found = &obstacles->items[i].difference;
        if (found->obstacle == HISTORY_HAS_LEASE && ++leased <= LEASES_NAMED_MAX)
            invocation_warn(invocation, found->key, undo_obstacle_text(found->obstacle));
    }
    if (leased > LEASES_NAMED_MAX)
        terminal_print_line(stderr, "concordfs %s: %zu more keys with a lease stay as they are",
                            invocation->command, leased - LEASES_NAMED_MAX);
}

/* Appends the revision and author of the change that overlaps, if that is known. */
static void append_cause(const struct undo *undo, const struct history_difference *found,
                         struct buf *ret)
{
    struct history_point cause = {0};
    struct arena arena = {0};
    struct note note;
    undo_find_cause(undo, found, &cause);
    bool has_note = cause.note.size && note_decode(cause.note, &arena, &note);
    if (cause.revision) {
        buf_append_format(ret, ": revision %" PRId64 " (", cause.revision);
        describe_author(has_note ? &note : NULL, ret);
        buf_append_u8(ret, ')');
    }
    arena_release(&arena);
}

void notice_overlaps(const struct invocation *invocation, const struct undo *undo)
{
    struct buf text = {0};
    for (size_t i = 0; i < undo->obstacles.count; i++) {
        const struct history_difference *found = &undo->obstacles.items[i].difference;
        if (!history_is_overlap(found->obstacle))
            continue;
        buf_assign(&text, bytes_of_text(undo_obstacle_text(found->obstacle)));
        append_cause(undo, found, &text);
        buf_append_u8(&text, '\0');
        invocation_warn(invocation, found->key, (const char *)text.data);
    }
    buf_release(&text);
}

/* Returns the mount point if a command without a path would not find it; otherwise NULL. */
static const char *foreign_mountpoint(const struct location *location)
{
    if (!location->mountpoint)
        return NULL;
    struct history_scope mount = {HISTORY_TREE, bytes_of_text(location->mountpoint)};
    return location->directory && history_scope_contains(&mount, bytes_of_text(location->directory))
               ? NULL
               : location->mountpoint;
}

/* Returns true if the word that it appends is also the name of a file. */
static bool append_revisions(struct revision_run revisions, struct buf *ret)
{
    struct buf word = {0};
    struct stat ignored;
    if (revisions.first < revisions.last)
        buf_append_format(&word, "%" PRId64 "..", revisions.first);
    buf_append_format(&word, "%" PRId64 "%c", revisions.last, '\0');
    buf_append_format(ret, " %s", (const char *)word.data);
    bool is_file = lstat((const char *)word.data, &ignored) == 0;
    buf_release(&word);
    return is_file;
}

void notice_undo_selection(const struct invocation *invocation, struct undo_selection selection,
                           const char *const *paths, int path_count, struct buf *ret)
{
    const char *mountpoint = foreign_mountpoint(&invocation->location);
    if (!path_count && mountpoint) {
        paths = &mountpoint;
        path_count = 1;
    }
    buf_append(ret, BYTES_LITERAL("concordfs undo"));
    if (invocation->data) {
        terminal_shell_word("--data", ret);
        terminal_shell_word(invocation->data, ret);
    }
    if (selection.is_of_session)
        terminal_shell_word("--session", ret);
    /* "--" is needed if a revision could be read as a file, or a path as an option or as a part of
     * the revisions. */
    bool needs_dashes = append_revisions(selection.revisions, ret);
    if (selection.also)
        needs_dashes |=
            append_revisions((struct revision_run){selection.also, selection.also}, ret);
    for (int i = 0; i < path_count; i++)
        needs_dashes |= paths[i][0] == '-' || (paths[i][0] >= '0' && paths[i][0] <= '9') ||
                        strcmp(paths[i], "to") == 0;
    if (needs_dashes)
        buf_append(ret, BYTES_LITERAL(" --"));
    for (int i = 0; i < path_count; i++)
        terminal_shell_word(paths[i], ret);
}

void notice_undo_command(const struct invocation *invocation, struct revision_run revisions,
                         const char *const *paths, int path_count, struct buf *ret)
{
    notice_undo_selection(invocation, (struct undo_selection){.revisions = revisions}, paths,
                          path_count, ret);
}

static void print_middle(struct invocation *invocation, kv_rev revision,
                         const struct command_entry *entry)
{
    struct buf author = {0}, undo = {0};
    describe_author(&entry->net.note, &author);
    const char *path = invocation_path(invocation);
    notice_undo_command(invocation, (struct revision_run){entry->net.revision, entry->net.revision},
                        &path, 1, &undo);
    terminal_print_line(stderr,
                        "concordfs %s: revision %" PRId64 " is in the middle of a command (%.*s), "
                        "which had already made a part of its changes; the state before that "
                        "command is revision %" PRId64,
                        invocation->command, revision, (int)author.size, (const char *)author.data,
                        entry->revisions[0] - 1);
    if (!erased_prevents_undo(entry->net.changes, entry->net.change_count))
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
