/* concordfs erase: drops the content of the old versions of some files, and scrubs the disks. The
 * member chooses the versions, by their files (mvcc/history/erasure_plan.h) or by their content
 * (mvcc/history/erasure_search.h). */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/command/arguments/flags.h"
#include "cluster/command/arguments/location.h"
#include "cluster/command/history/commands.h"
#include "cluster/command/history/operands.h"
#include "cluster/command/history/path_slips.h"
#include "cluster/command/output/progress.h"
#include "cluster/command/output/terminal.h"
#include "cluster/command/scrub/scrub.h"
#include "cluster/command/scrub/scrub_hosts.h"
#include "proto/base/mem.h"
#include "proto/base/readable.h"
#include "proto/base/text.h"
#include "proto/erasure.h"
#include "proto/history_edit.h"
#include "proto/level.h"

/* ---- the report ---- */

/* Gathers the plans of one erase command (proto/erasure.h), and prints which files they erase, and
 * which files and pins keep the content. */

/* Zeroed memory with a location is empty. */
struct erase_report {
    const struct location *location; /* for the paths of keys */
    kv_rev revision;                 /* the highest revision of the plans */
    kv_rev floor;                    /* the highest revision or floor of the plans */
    struct buf items, pins, keys;
    struct arena arena;
};

#define ERASE_IT_TOO "if it has the secret, correct it, and erase that path too"

/* Returns the item at index, or NULL behind the last one. */
static const struct erasure_item *item_at(const struct erase_report *report, size_t index)
{
    const struct erasure_item *items = (const void *)report->items.data;
    return index < report->items.size / sizeof *items ? &items[index] : NULL;
}

static void erase_report_release(struct erase_report *report)
{
    buf_release(&report->items);
    buf_release(&report->pins);
    buf_release(&report->keys);
    arena_release(&report->arena);
}

static void add_pin(struct erase_report *report, const struct history_pin *pin)
{
    const struct history_pin *known = (const void *)report->pins.data;
    for (size_t i = 0; i < report->pins.size / sizeof *pin; i++)
        if (known[i].revision == pin->revision)
            return;
    buf_append(&report->pins, bytes_of(history_pins_copy(pin, 1, &report->arena), sizeof *pin));
}

/* plan must live in report->arena. result is the response that contained plan, and supplies the
 * pins. Pass NULL if plan only continues the previous plan, whose items already count all its
 * versions. */
static void erase_report_add(struct erase_report *report, const struct erasure_plan *plan,
                             const struct history_result *result)
{
    kv_rev floor = plan->floor > plan->revision ? plan->floor : plan->revision;
    report->revision = plan->revision > report->revision ? plan->revision : report->revision;
    report->floor = floor > report->floor ? floor : report->floor;
    if (!result)
        return;
    buf_append(&report->items, bytes_of(plan->items, plan->item_count * sizeof *plan->items));
    for (size_t i = 0; i < result->count; i++)
        add_pin(report, &result->pins[i]);
}

/* Returns the keys of the erased files, sorted for scrub->keys. They are valid until the next
 * call. */
static const struct bytes *erase_report_keys(struct erase_report *report, size_t *ret_count)
{
    const struct erasure_item *item;
    buf_clear(&report->keys);
    for (size_t i = 0; (item = item_at(report, i)); i++)
        if (item->kind == ERASURE_FILE)
            buf_append(&report->keys, bytes_of(&item->key, sizeof item->key));
    *ret_count = report->keys.size / sizeof(struct bytes);
    if (*ret_count)
        qsort(report->keys.data, *ret_count, sizeof(struct bytes), bytes_compare_items);
    return (const void *)report->keys.data;
}

/* ---- output ---- */

static const char *path_of(struct erase_report *report, struct bytes key)
{
    struct buf path = {0};
    location_append_path(report->location, key, &path);
    const char *text = arena_text(&report->arena, buf_bytes(&path));
    buf_release(&path);
    return text;
}

static void erase_report_print_files(struct erase_report *report, FILE *to)
{
    const struct erasure_item *item;
    size_t count = 0;
    for (size_t i = 0; (item = item_at(report, i)); i++) {
        if (!item->version_count && !item->bytes)
            continue;
        if (!count++)
            fprintf(to, "%10s  %8s  %s\n", "FREES", "VERSIONS", "FILE");
        const char *name =
            item->kind == ERASURE_UNSAVED  ? "(data of no version, such as refused writes)"
            : item->kind == ERASURE_OUTPUT ? "(the output of failed commands of hosts)"
            : item->key.size               ? path_of(report, item->key)
                                           : "(further files)";
        terminal_print_line(to, "%10s  %8" PRIu64 "  %s", readable_size(item->bytes).text,
                            item->version_count, name);
    }
}

/* Returns a sentence with the totals, without a line end. */
static const char *erase_report_sum_up(struct erase_report *report, bool is_done)
{
    const struct erasure_item *item;
    uint64_t versions = 0, bytes = 0;
    for (size_t i = 0; (item = item_at(report, i)); i++) {
        versions += item->version_count;
        bytes += item->bytes;
    }
    char *text = mem_xformat("%s %" PRIu64 " old version%s%s %s",
                             is_done ? "erased" : "would erase", versions, versions == 1 ? "" : "s",
                             is_done ? " on every member, and freed" : ", and free",
                             readable_size(bytes).text);
    const char *kept = arena_text(&report->arena, bytes_of_text(text));
    free(text);
    return kept;
}

static void print_remark(struct erase_report *report, const struct erasure_item *item)
{
    const char *path = path_of(report, item->key);
    if (item->kind == ERASURE_CURRENT)
        terminal_print_line(stderr,
                            "concordfs erase: \"%s\" still contains the text, which is NOT erased; "
                            "correct or remove that file, and erase again",
                            path);
    else if (item->kind == ERASURE_SIMILAR)
        terminal_print_line(stderr,
                            "concordfs erase: the deleted file \"%s\" may be unrelated, and keeps "
                            "its history; if it had the secret, erase that path too",
                            path);
    else if (item->kind == ERASURE_COPY)
        terminal_print_line(
            stderr,
            "concordfs erase: \"%s\" still exists, and is NOT erased; remove it and "
            "erase again, or if it lacks the secret, give that path too",
            path);
    else if (item->kind == ERASURE_SHARED)
        terminal_print_line(stderr,
                            "concordfs erase: old versions of \"%s\" have some of the same data, "
                            "which is NOT erased; " ERASE_IT_TOO,
                            path);
    else
        terminal_print_line(
            stderr, "concordfs erase: \"%s\" %s \"%s\", which is NOT erased; " ERASE_IT_TOO, path,
            item->kind == ERASURE_MOVED ? "was moved or linked to" : "has the hard link",
            path_of(report, item->other));
}

/* Returns true for a remark that does not affect the exit status. It names an independent file,
 * comparable to a copy made with cp, and an erasure by name does not promise to find those. */
static bool is_only_named(const struct erasure_item *item)
{
    return item->kind == ERASURE_SIMILAR || item->kind == ERASURE_SHARED;
}

/* Names the files and pins that are not erased, on standard error. Returns true if one of them
 * still has content that the user wanted to erase.
 * The remarks that make the command fail are printed last. */
static bool erase_report_print_remarks(struct erase_report *report)
{
    size_t pin_count = report->pins.size / sizeof(struct history_pin), file_count = 0;
    const struct erasure_item *item;
    (void)fflush(stdout);
    for (size_t i = 0; (item = item_at(report, i)); i++)
        if (is_only_named(item))
            print_remark(report, item);
    for (size_t i = 0; (item = item_at(report, i)); i++)
        if (item->kind >= ERASURE_MOVED && !is_only_named(item)) {
            print_remark(report, item);
            file_count++;
        }
    scrub_print_pins("concordfs erase: these pins keep such a version, which is NOT erased:",
                     (const void *)report->pins.data, pin_count);
    if (pin_count)
        fputs("Delete them with \"concordfs pin --delete\", and erase again. A rollout policy "
              "releases its own pin when the next change is confirmed.\n",
              stderr);
    return file_count || pin_count;
}

/* ---- the command ---- */

static const char help[] =
    "usage: concordfs erase [--containing FILE] [--dry-run] [--yes] [OPTION..] PATH..\n"
    "\n"
    "Erases the content of old versions from the disks of members and hosts. It cannot be undone.\n"
    "With --containing, it takes those at or below the PATHs that contain a text. Otherwise\n"
    "it takes all, with their earlier names and their deleted temporary, backup and swap files.\n"
    "\n"
    "Current files, open files and pins keep their content. Names, attributes, authors and times\n"
    "stay in the history, and so do all other versions. For etcd's clients and for hosts, an\n"
    "erasure is a compaction.\n"
    "\n" OPTIONS_HELP "\n"
    "Examples:\n"
    "  concordfs erase --containing - /mnt/cfg       asks for the leaked password\n"
    "  concordfs erase /mnt/cfg/app/db.conf\n"
    "  concordfs erase --dry-run /mnt/cfg | head     what fills the history?\n"
    "\n"
    "Exit status: 0 the content is gone, 1 failed, or a member, host, pin or file still has it,\n"
    "2 usage, 3 a PATH has no history.\n";

struct erase_command {
    struct invocation invocation;
    bool is_dry_run, is_sure, ignores_absent;
    const char *text_file;
    struct history_scope *scopes; /* sorted; none contains another */
    size_t scope_count;
    struct buf paths; /* the scopes, encoded as edits; empty if there is only one */
    kv_rev needed;    /* the oldest revision that hosts need, or 0 (scrub_hosts_find_needed) */
    struct err need;  /* why they need it */
    struct arena arena;

    /* With --containing: */
    struct buf text;
    struct buf versions, unpacked; /* as in erasure_page */
    kv_rev searched;               /* the search has covered all versions up to this revision */
    /* No history was compacted, so no host can have a version that the search has not seen. */
    bool has_searched_all;
};

static const struct option_row options[] = {
    {"containing", 0, "FILE",
     "erase only the versions that contain the text in FILE; \"-\" is standard input",
     OPTION_TEXT(struct erase_command, text_file)},
    {"dry-run", 'n', NULL, "only list the files, with the space that each frees, largest first",
     OPTION_FLAG(struct erase_command, is_dry_run)},
    {"yes", 'y', NULL, "do not ask", OPTION_FLAG(struct erase_command, is_sure)},
    {"ignore-absent", 0, NULL, SCRUB_IGNORE_ABSENT_HELP,
     OPTION_FLAG(struct erase_command, ignores_absent)},
    OPTION_DATA(struct erase_command, invocation.data, INVOCATION_DATA_HELP),
    {0},
};

/* ---- the paths ---- */

static bool has_line(const struct buf *lines, struct bytes line)
{
    return lines->size && memmem(lines->data, lines->size, line.data, line.size);
}

/* Appends a line with the target that the link at key had at revision, unless lines has it already.
 * A relative target is joined to the folder of the link, so that the user can give it as a PATH. */
static void add_target(struct invocation *invocation, struct bytes key, kv_rev revision,
                       struct buf *lines)
{
    struct history_state state;
    struct buf target = {0}, path = {0}, line = {0};
    struct err ignored;
    if (reader_find_file(&invocation->client, key, revision, &state, &ignored) == ERR_OK &&
        state.exists && state.meta.type == META_SYMLINK &&
        reader_content(&invocation->client, key, revision, &target, &ignored) == ERR_OK) {
        if (!bytes_starts_with(buf_bytes(&target), BYTES_LITERAL("/")))
            location_append_path(&invocation->location, key, &path);
        path.size = kv_lookup_of(buf_bytes(&path)).directory.size;
        buf_append(&path, buf_bytes(&target));
        buf_append(&line, BYTES_LITERAL("  - "));
        terminal_escape(buf_bytes(&path), TERMINAL_NAME, &line);
        buf_append_u8(&line, '\n');
    }
    if (line.size && !has_line(lines, buf_bytes(&line)))
        buf_append(lines, buf_bytes(&line));
    buf_release(&target);
    buf_release(&path);
    buf_release(&line);
}

/* Refuses a PATH that is a symbolic link, and lists its targets. The old versions of a link hold
 * only the names of targets, so erasing them would remove no secret. Earlier targets are listed
 * too: after the renewal of a certificate, the link points to the new private key, and the leaked
 * one is an earlier target. */
static int refuse_link(struct erase_command *command)
{
    struct invocation *invocation = &command->invocation;
    struct bytes key = invocation->location.scope.key;
    struct history_query query = {.kind = HISTORY_LOG, .scope = {HISTORY_FILE, key}};
    struct history_state state = {0};
    struct history_result log;
    struct buf lines = {0};
    struct err err = {0};
    if (!key.size)
        return CMD_OK;
    enum err_code code = client_query_history(&invocation->client, &query, &log, &err);
    if (code)
        return cmd_fail_reading("erase", code, &err);
    kv_rev *revisions = ARENA_NEW_ARRAY(&command->arena, kv_rev, log.count + 1);
    for (size_t i = 0; i < log.count; i++)
        revisions[i] = log.points[i].revision;
    revisions[log.count] = log.floor;
    if ((code = reader_find_file(&invocation->client, key, 0, &state, &err)))
        return cmd_fail_reading("erase", code, &err);
    if (!state.exists || state.meta.type != META_SYMLINK)
        return CMD_OK;
    for (size_t i = 0; i <= log.count; i++)
        add_target(invocation, key, revisions[i], &lines);
    invocation_warn(invocation, key,
                    "is a symbolic link, so nothing was erased. Its targets, newest first:");
    fprintf(stderr,
            "%.*sName the file that had the secret, or use --containing with a folder above it.\n",
            (int)lines.size, lines.size ? (const char *)lines.data : "");
    buf_release(&lines);
    return CMD_FAILED;
}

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
        if (status != CMD_OK || (status = refuse_link(command)) != CMD_OK)
            return status;
        struct history_scope *scope = &command->scopes[command->scope_count++];
        *scope = invocation->location.scope;
        scope->key = arena_copy(&command->arena, scope->key);
    }
    qsort(command->scopes, command->scope_count, sizeof *command->scopes, by_key);
    for (size_t i = 0; i < command->scope_count && command->scope_count > 1; i++)
        history_edit_append(&(struct history_edit){.key = command->scopes[i].key}, &command->paths);
    return status;
}

/* Sends query for the paths. ret borrows from the client. */
static enum err_code ask(struct erase_command *command, struct history_query query,
                         struct history_result *ret, struct err *err)
{
    query.scope = command->scopes[0];
    query.edits = buf_bytes(&command->paths);
    enum err_code code = client_query_history(&command->invocation.client, &query, ret, err);
    if (code == ERR_NOT_FOUND)
        return err_set(err, code,
                       "%s, so nothing was erased; check its spelling. If its history was "
                       "compacted, \"concordfs compact --scrub 1\" removes that from the disks",
                       arena_text(&command->arena, bytes_of_text(err->text)));
    const struct status_report *status;
    if (code == ERR_INVALID && query.kind > HISTORY_ERASE_PLAN &&
        !client_read_status(&command->invocation.client, &status, &(struct err){0}) &&
        !status_report_has_text(status, STATUS_VERSION, PACKAGE_VERSION))
        return err_wrap(err, code, "the member runs another release; upgrade it first");
    return code;
}

/* ---- the search ---- */

/* Reads a little more than the longest text with a byte order mark and a line end. */
static enum err_code read_text_file(const char *name, struct buf *ret, struct err *err)
{
    const size_t size = HISTORY_TEXT_SIZE_MAX + 8;
    FILE *file = strcmp(name, "-") == 0 ? stdin : fopen(name, "re");
    /* No message shows the file name, because a user may have typed the secret in its place. */
    if (!file)
        return err_set_errno(err, errno, "--containing needs a file with the text, or \"-\"");
    ret->size = fread(buf_extend(ret, size), 1, size, file);
    int error = ferror(file) ? errno : 0;
    if (file != stdin)
        (void)fclose(file);
    return error ? err_set_errno(err, error, "cannot read the FILE of --containing") : ERR_OK;
}

static enum err_code read_text(struct erase_command *command, struct err *err)
{
    struct buf read = {0};
    char *typed = NULL;
    enum err_code code = strcmp(command->text_file, "-") == 0 && flags_has_terminal()
                             ? flags_ask_password("Text to erase: ", &typed, err)
                             : read_text_file(command->text_file, &read, err);
    struct bytes text = typed ? bytes_of_text(typed) : text_skip_bom(buf_bytes(&read));
    if (text.size && text.data[text.size - 1] == '\n')
        text.size -= 1 + (text.size > 1 && text.data[text.size - 2] == '\r');
    buf_assign(&command->text, text);
    if (!code && !text.size)
        code = err_set(err, ERR_INVALID, "the text is empty, so nothing was erased");
    else if (!code && text.size > HISTORY_TEXT_SIZE_MAX)
        code = err_set(err, ERR_TOO_BIG, "the text is longer than 64 KiB; give one line of it");
    else if (!code && (bytes_starts_with(text, BYTES_LITERAL("\xff\xfe")) ||
                       bytes_starts_with(text, BYTES_LITERAL("\xfe\xff"))))
        code = err_set(err, ERR_INVALID, "the text is UTF-16; save it as UTF-8");
    buf_release(&read);
    free(typed);
    return code;
}

/* Searches the versions that the previous call has not seen. It is called for the preview, and
 * again after scrub_prepare.
 *
 * The first call puts current versions that have the text only in overwritten bytes into
 * command->unpacked, and scrub_prepare tries to save these files again. The second call treats
 * these versions as ordinary matches: either the file was saved again, and the version is now old
 * and can be erased, or the file still has the text, and is reported.
 */
static enum err_code search(struct erase_command *command, struct err *err)
{
    struct history_query query = {.kind = HISTORY_ERASE_SEARCH,
                                  .text = buf_bytes(&command->text),
                                  .revision = command->searched};
    struct buf bookmark = {0};
    struct history_result result;
    struct erasure_page page;
    uint64_t searched_bytes = 0;
    enum err_code code;
    buf_append(&command->versions, buf_bytes(&command->unpacked));
    while (!(code = ask(command, query, &result, err))) {
        if (!erasure_page_decode(result.erasure, &page)) {
            code = err_set(err, ERR_IO, "the member's response is malformed");
            break;
        }
        if (!bookmark.size)
            command->searched = result.newest;
        command->has_searched_all = result.floor <= 1;
        buf_append(&command->versions, page.versions);
        buf_append(query.revision ? &command->versions : &command->unpacked, page.unpacked);
        if (!page.bookmark.size)
            break;
        buf_assign(&bookmark, page.bookmark);
        query.bookmark = buf_bytes(&bookmark);
        progress_show_bytes("searching", searched_bytes += page.searched_bytes, 0);
    }
    progress_clear();
    buf_release(&bookmark);
    return code;
}

/* ---- plans ---- */

static enum err_code check_hosts(const struct erase_command *command, kv_rev revision,
                                 struct err *err)
{
    if (!command->needed || revision <= command->needed)
        return ERR_OK;
    *err = command->need;
    return ERR_BUSY;
}

static enum err_code send_versions(struct erase_command *command, const struct erasure_plan *plan,
                                   struct err *err)
{
    struct erasure_cursor cursor = {.list = cursor_of(plan->versions)};
    struct buf versions = {0};
    enum err_code code = ERR_OK;
    while (!code && erasure_cursor_take(&cursor, ERASURE_VERSIONS_MAX, &versions)) {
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

/* Announces the files of report to the hosts, and erases the versions of plan, which is the last
 * plan that was added to report. */
static enum err_code carry_out(struct erase_command *command, struct scrub *scrub,
                               struct erase_report *report, const struct erasure_plan *plan,
                               struct err *err)
{
    enum err_code code = check_hosts(command, plan->revision, err);
    scrub->keys = erase_report_keys(report, &scrub->key_count);
    if (!code)
        code = scrub_hosts_announce(scrub, report->floor, err);
    return code ? code : send_versions(command, plan, err);
}

/* Requests the plan for query, and adds it to report. If scrub is not NULL, also erases the
 * versions of the plan, and repeats the query as long as there are more versions than one plan
 * holds. */
static enum err_code take_plan(struct erase_command *command, struct history_query query,
                               struct scrub *scrub, struct erase_report *report, struct err *err)
{
    enum err_code code = ERR_OK;
    for (bool is_first = true, has_more = true; !code && has_more; is_first = false) {
        struct history_result result;
        struct erasure_plan plan;
        if ((code = ask(command, query, &result, err)))
            return code;
        if (!erasure_plan_decode(arena_copy(&report->arena, result.erasure), &report->arena, &plan))
            return err_set(err, ERR_IO, "the member's response is malformed");
        erase_report_add(report, &plan, is_first ? &result : NULL);
        has_more = scrub && result.more;
        if (scrub)
            code = carry_out(command, scrub, report, &plan, err);
    }
    return code;
}

/* As take_plan, for the whole command. The versions that a search has found are split over several
 * queries if necessary: about 100,000 fit into one. */
static enum err_code take_plans(struct erase_command *command, struct scrub *scrub,
                                struct erase_report *report, struct err *err)
{
    struct erasure_cursor found = {.list = cursor_of(buf_bytes(&command->versions))};
    struct buf part = {0};
    enum err_code code;
    do {
        (void)erasure_cursor_take(&found, SIZE_MAX, &part);
        struct history_query query = {.kind = command->text_file ? HISTORY_ERASE_FOUND_PLAN
                                                                 : HISTORY_ERASE_PLAN,
                                      .revision = command->searched,
                                      .versions = buf_bytes(&part)};
        code = take_plan(command, query, scrub, report, err);
    } while (!code && found.list.rest.size && !found.list.failed);
    buf_release(&part);
    return code;
}

/* Status 0 alone would hide a mistake in typing. */
static void warn_if_nothing_found(const struct erase_command *command)
{
    if (command->text_file && !command->versions.size && !command->unpacked.size)
        cmd_warn("erase", "no version has the text; unless it was erased before, check its "
                          "spelling and the PATHs");
}

/* ---- erasing ---- */

/* Returns the files that scrub_prepare checks for overwritten bytes: with --containing, those that
 * have the text in such bytes, and otherwise all paths. */
static const struct history_scope *list_large(struct erase_command *command, struct buf *memory,
                                              size_t *ret_count)
{
    struct erasure_cursor cursor = {.list = cursor_of(buf_bytes(&command->unpacked))};
    while (erasure_cursor_next(&cursor))
        buf_append(memory, bytes_of(&(struct history_scope){HISTORY_TREE, cursor.version.key},
                                    sizeof(struct history_scope)));
    *ret_count =
        command->text_file ? memory->size / sizeof(struct history_scope) : command->scope_count;
    return command->text_file ? (const void *)memory->data : command->scopes;
}

/* The versions are chosen again, because scrub_prepare and others may have saved meanwhile. */
static enum err_code erase_versions(struct erase_command *command, struct scrub *scrub,
                                    struct erase_report *report, struct err *err)
{
    struct buf memory = {0};
    kv_rev revision = 0;
    size_t count;
    const struct history_scope *large = list_large(command, &memory, &count);
    enum err_code code = scrub_prepare(scrub, large, count, true, &revision, err);
    buf_release(&memory);
    if (!code && command->text_file)
        code = search(command, err);
    if (!code)
        code = take_plans(command, scrub, report, err);
    if (command->is_sure)
        erase_report_print_files(report, stderr);
    return code ? code : scrub_request(scrub, 0, err);
}

static int erase(struct erase_command *command)
{
    struct scrub scrub = {.client = &command->invocation.client,
                          .command = "erase",
                          .retry = "repeat this command",
                          .scopes = command->scopes,
                          .scope_count = command->scope_count,
                          .takes_only_keys = command->has_searched_all,
                          .keeps_history = true,
                          .ignores_absent = command->ignores_absent};
    struct erase_report report = {.location = &command->invocation.location};
    struct err err = {0};
    int status;
    enum err_code code = erase_versions(command, &scrub, &report, &err);
    if (code && code != ERR_NOT_CAPABLE)
        err_wrap(&err, code, "not finished, so repeat this command");
    if (code) {
        status = cmd_fail_reading("erase", code, &err);
    } else {
        status = scrub_finish(&scrub, report.floor, erase_report_sum_up(&report, true));
        warn_if_nothing_found(command);
        status = erase_report_print_remarks(&report) ? CMD_FAILED : status;
    }
    erase_report_release(&report);
    return status;
}

/* ---- before ---- */

static void print_preview(struct erase_command *command, struct erase_report *report, FILE *to)
{
    struct erasure_cursor cursor = {.list = cursor_of(buf_bytes(&command->unpacked))};
    erase_report_print_files(report, to);
    fprintf(to, "%s\n", erase_report_sum_up(report, false));
    (void)fflush(to);
    warn_if_nothing_found(command);
    while (erasure_cursor_next(&cursor))
        invocation_warn(&command->invocation, cursor.version.key,
                        "has the text among bytes that were overwritten; it would be saved again "
                        "without them, and its present version erased");
    (void)erase_report_print_remarks(report);
}

/* Checks that the erasure is possible, and asks the user. This comes before scrub_prepare, so that
 * a refused command has saved nothing. */
static enum err_code confirm(struct erase_command *command, struct erase_report *report,
                             struct err *err)
{
    struct client *client = &command->invocation.client;
    enum err_code code = client_require_level(client, LEVEL_ERASURES, "an erasure", err);
    if (!code)
        code = scrub_hosts_find_needed(client, &command->needed, &command->need, err);
    if (code || (code = check_hosts(command, report->revision, err)))
        return code;
    if (!command->is_sure)
        print_preview(command, report, stderr);
    fputs(
        "Change the secret first: others may have read it. It is erased only if the current files\n"
        "no longer have it.\n",
        stderr);
    return scrub_confirm("Erase these old versions?", command->is_sure, err);
}

static int run(struct erase_command *command)
{
    struct erase_report report = {.location = &command->invocation.location};
    struct err err = {0};
    if (!command->invocation.word_count)
        return cmd_usage("erase", "PATH is missing");
    int status = open_paths(command);
    if (status != CMD_OK)
        return status;
    if (command->text_file && read_text(command, &err) != ERR_OK)
        return cmd_fail_reading("erase", ERR_INVALID, &err);
    enum err_code code = command->text_file ? search(command, &err) : ERR_OK;
    if (!code)
        code = take_plans(command, NULL, &report, &err);
    if (!code && command->is_dry_run)
        print_preview(command, &report, stdout);
    else if (!code)
        code = confirm(command, &report, &err);
    erase_report_release(&report);
    if (code)
        return cmd_fail_reading("erase", code, &err);
    return command->is_dry_run ? CMD_OK : erase(command);
}

static int erase_main(void *state, struct command_line *line)
{
    struct erase_command *command = state;
    (void)line;
    int status = run(command);
    buf_release(&command->paths);
    buf_release(&command->text);
    buf_release(&command->versions);
    buf_release(&command->unpacked);
    arena_release(&command->arena);
    return invocation_finish(&command->invocation, status);
}

COMMAND(erase, CMD_GROUP_HISTORY, "[OPTION..] PATH..",
        "erase the old versions of files from all disks", help, options, erase_main,
        CMD_STATE(struct erase_command), CMD_OPERANDS("PATH", INT_MAX), .parse = invocation_parse);
