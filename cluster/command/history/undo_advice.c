#include "cluster/command/history/undo_advice.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/history/command_rule.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/history/job_search.h"
#include "cluster/command/history/undo_notices.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"
#include "proto/job.h"
#include "proto/status_report.h"
#include "proto/rollout.h"

#define NEAR_COMMANDS_MAX 20
#define COPIES_NAMED_MAX 5
#define DISTANT_NAMED_MAX 5
#define DISTANT_READ_MAX 100 /* commands, including those of other sessions */

/* Returns true if the undo of selection would fail for erased content. Its plan may be large, so it
 * is made only if the selection is old enough. */
static bool needs_erased(const struct undo *undo, struct undo_selection selection)
{
    const struct status_report *status;
    struct err err = {0};
    if (client_read_status(undo->client, &status, &err) != ERR_OK ||
        status_report_number(status, STATUS_ERASED) < (uint64_t)selection.revisions.first)
        return false;
    struct revision_run wanted[] = {selection.revisions, {selection.also, selection.also}};
    struct undo offered = {.client = undo->client,
                           .scopes = undo->scopes,
                           .scope_count = undo->scope_count,
                           .wanted = wanted,
                           .wanted_count = selection.also ? 2 : 1,
                           .is_of_session = selection.is_of_session};
    enum err_code code = undo_prepare(&offered, &err);
    undo_release(&offered);
    return erased_is_cause(code, &err);
}

static void print_selection(const struct undo_advice *advice, const char *purpose,
                            struct undo_selection selection)
{
    struct buf line = {0};
    if (advice->undo && needs_erased(advice->undo, selection))
        buf_append(&line, BYTES_LITERAL("not possible, because old content was erased"));
    else
        notice_undo_selection(advice->invocation, selection, advice->paths, advice->path_count,
                              &line);
    terminal_print_line(stderr, "%s: %.*s", purpose, (int)line.size, (const char *)line.data);
    buf_release(&line);
}

static void print_command(const struct undo_advice *advice, const char *purpose,
                          struct revision_run revisions)
{
    print_selection(advice, purpose, (struct undo_selection){.revisions = revisions});
}

/* ---- symbolic links ---- */

static kv_rev last_change(struct client *client, struct history_scope scope)
{
    struct history_result result;
    struct history_query query = {.kind = HISTORY_LOG, .scope = scope, .limit = 1};
    return client_query_history(client, &query, &result, &(struct err){0}) == ERR_OK && result.count
               ? result.points[0].revision
               : 0;
}

/* Only a mount can follow the link, so for a key the target counts as changed. */
static bool has_later_target(struct invocation *invocation, kv_rev revision)
{
    const struct location *link = &invocation->location;
    struct location target = {0};
    if (!link->path)
        return true;
    char *followed = mem_xformat("%s/", link->path);
    bool is_later = location_of_path(followed, &target, &(struct err){0}) == ERR_OK &&
                    last_change(&invocation->client, target.scope) > revision;
    location_release(&target);
    free(followed);
    return is_later;
}

bool advise_of_link(struct invocation *invocation)
{
    struct history_scope scope = invocation->location.scope;
    struct history_state state;
    if (!scope.key.size ||
        reader_find_file(&invocation->client, scope.key, 0, &state, &(struct err){0}) != ERR_OK ||
        !state.exists || state.meta.type != META_SYMLINK)
        return false;
    kv_rev revision = last_change(&invocation->client, scope);
    if (!revision || !has_later_target(invocation, revision))
        return false;
    invocation_warn_of_link(invocation);
    const char *path = invocation_path(invocation);
    print_command(&(struct undo_advice){.invocation = invocation, .paths = &path, .path_count = 1},
                  "nothing was changed; to undo the last change of the link itself",
                  (struct revision_run){revision, revision});
    return true;
}

/* ---- colleagues ---- */

/* Appends the name that the member puts into notes. */
static void read_host(struct client *client, struct buf *ret)
{
    struct socket_response response;
    struct socket_request request = {.kind = SOCKET_MEMBER, .member.action = SOCKET_MEMBER_LIST};
    if (client_call(client, &request, &response, &(struct err){0}) != ERR_OK || !response.report)
        return;
    for (const struct status_member *member = response.report->members; member;
         member = member->next)
        if (member->is_self)
            buf_append(ret, member->name);
}

/* Returns the note that a change by this process would get. It borrows from ret_host. */
static struct note read_caller(struct client *client, struct buf *ret_host)
{
    read_host(client, ret_host);
    return (struct note){.host = buf_bytes(ret_host),
                         .author = author_of_process(getpid(), geteuid())};
}

static void print_own_command(const struct undo_advice *advice, const struct note *caller)
{
    const struct undo *undo = advice->undo;
    const struct command_entry *entry = NULL;
    struct command_query query = undo_query(undo);
    struct command_log *log = command_log_new(undo->client, &query);
    for (size_t i = 0; i < NEAR_COMMANDS_MAX &&
                       command_log_next(log, &entry, &(struct err){0}) == ERR_OK && entry;
         i++) {
        if (!job_has_same_user(caller, &entry->net.note))
            continue;
        char *purpose =
            mem_xformat("to undo your last command (%s)", entry->net.note.author.program);
        print_command(advice, purpose,
                      (struct revision_run){entry->net.revision, entry->net.revision});
        free(purpose);
        break;
    }
    command_log_free(log);
}

bool advise_of_rollback(const struct undo_advice *advice)
{
    const struct undo *undo = advice->undo;
    if (!undo->has_note || !rollout_is_author(&undo->note.author))
        return false;
    terminal_print_line(stderr,
                        "concordfs undo: the cluster has already rolled the last change back, in "
                        "revision %" PRId64 "; nothing was changed",
                        undo->last);
    print_command(advice, "to bring that change back",
                  (struct revision_run){undo->last, undo->last});
    return true;
}

bool advise_of_colleague(const struct undo_advice *advice)
{
    const struct undo *undo = advice->undo;
    struct buf host = {0}, author = {0};
    struct note caller = read_caller(undo->client, &host);
    bool is_colleague = !undo->has_note || !job_has_same_user(&caller, &undo->note);
    if (is_colleague) {
        describe_author(undo->has_note ? &undo->note : NULL, &author);
        terminal_print_line(stderr,
                            "concordfs undo: the last command, revision %" PRId64
                            " (%.*s), came from another user or host; nothing was changed",
                            undo->last, (int)author.size, (const char *)author.data);
        print_own_command(advice, &caller);
        print_command(advice, "to undo that command",
                      (struct revision_run){undo->last, undo->last});
    }
    buf_release(&host);
    buf_release(&author);
    return is_colleague;
}

bool advise_of_mixed_range(const struct undo_advice *advice)
{
    const struct undo *undo = advice->undo;
    struct buf host = {0};
    if (!undo->has_mixed_ends)
        return false;
    struct note caller = read_caller(undo->client, &host);
    bool is_in_doubt = !job_has_same_user(&caller, &undo->note);
    if (is_in_doubt)
        terminal_print_line(stderr,
                            "concordfs undo: the range begins and ends with different users or "
                            "hosts; nothing was changed. Take both ends from the commands of one "
                            "user in \"concordfs log\"");
    buf_release(&host);
    return is_in_doubt;
}

/* ---- jobs ---- */

/* The undo that was just made is selected too, or it would overlap with the job. */
static void print_extent(const struct undo_advice *advice, const char *name,
                         const struct job_extent *extent)
{
    kv_rev made = advice->undo->revision;
    char *purpose = mem_xformat("to undo the %s%s", made ? "rest of the " : "", name);
    print_selection(advice, purpose,
                    (struct undo_selection){
                        .revisions = extent->revisions, .is_of_session = true, .also = made});
    free(purpose);
}

/* The commands of a job that a pause separates from the series. They may be intended edits. */
struct distant_commands {
    struct buf lines;
    size_t named_count, read_count;
    bool is_incomplete, has_large;
};

/* The line is escaped also for a pipe, where a part of a file's name could pass for an offer. */
static void name_command(const struct undo_advice *advice, const struct log_entry *net,
                         struct buf *ret)
{
    struct buf line = {0};
    buf_append_format(&line, "    revision %" PRId64 " (", net->revision);
    buf_append(&line, describe_program(&net->note.author));
    buf_append_format(&line, ") %s ", describe_kind(net->changes[0].kind));
    describe_change(&advice->invocation->location, &net->changes[0], &line);
    if (net->change_count > 1)
        buf_append_format(&line, ", and made %zu more change%s", net->change_count - 1,
                          net->change_count > 2 ? "s" : "");
    terminal_escape(buf_bytes(&line), TERMINAL_NAME, ret);
    buf_append_u8(ret, '\n');
    buf_release(&line);
}

/* Returns false if the list has no room for another line. */
static bool take_line(struct distant_commands *distant)
{
    distant->is_incomplete |= ++distant->named_count > DISTANT_NAMED_MAX;
    return !distant->is_incomplete;
}

/* Adds the session's commands among revisions, newest first. */
static void read_commands(const struct undo_advice *advice, struct revision_run revisions,
                          struct distant_commands *distant)
{
    const struct undo *undo = advice->undo;
    if (revisions.first > revisions.last)
        return;
    struct command_query query = undo_query(undo);
    query.since = revisions.first - 1;
    query.until = revisions.last;
    struct command_log *log = command_log_new(undo->client, &query);
    while (!distant->is_incomplete) {
        const struct command_entry *entry = NULL;
        distant->is_incomplete = ++distant->read_count > DISTANT_READ_MAX ||
                                 command_log_next(log, &entry, &(struct err){0}) != ERR_OK;
        if (distant->is_incomplete || !entry)
            break;
        if (job_has_same_session(&undo->note, &entry->net.note) && take_line(distant))
            name_command(advice, &entry->net, &distant->lines);
    }
    command_log_free(log);
}

/* As read_commands, but a large command is only named: its effect would cost far more than the
 * undo of a small one. */
static void add_distant(const struct undo_advice *advice, const struct found_job *job,
                        struct revision_run revisions, struct distant_commands *distant)
{
    for (size_t i = 0; i < job->large_count; i++) {
        struct revision_run large = job->large[i].revisions;
        if (large.first < revisions.first || large.last > revisions.last)
            continue;
        read_commands(advice, (struct revision_run){large.last + 1, revisions.last}, distant);
        revisions.last = large.first - 1;
        if (!take_line(distant))
            break;
        distant->has_large = true;
        buf_append_format(&distant->lines, "    revisions %" PRId64 " to %" PRId64 " (",
                          large.first, large.last);
        terminal_escape(describe_program(&job->large[i].author), TERMINAL_NAME, &distant->lines);
        buf_append_format(&distant->lines, "), a large command\n");
    }
    read_commands(advice, revisions, distant);
}

static void print_distant(const struct undo_advice *advice, const struct found_job *job)
{
    struct revision_run whole = job->whole.revisions, series = job->series.revisions;
    struct distant_commands distant = {0};
    add_distant(advice, job, (struct revision_run){series.last + 1, whole.last}, &distant);
    add_distant(advice, job, (struct revision_run){whole.first, series.first - 1}, &distant);
    if (distant.is_incomplete || distant.has_large)
        buf_append_format(&distant.lines, "    this list is incomplete; -n shows every change\n");
    if (distant.lines.size) {
        fputs("  that also reverts these commands, which a pause separates from this one:\n",
              stderr);
        terminal_write(stderr, buf_bytes(&distant.lines), TERMINAL_TEXT);
    }
    buf_release(&distant.lines);
}

void advise_of_job(const struct undo_advice *advice)
{
    const struct note *note = &advice->undo->note;
    struct found_job job;
    /* A revision that would not even continue itself is a job of its own: a publish, undo or
     * restore, or one without a session (proto/job.h). */
    bool is_own_job = !job_continues(note, note, 0);
    if (is_own_job || command_is_editor(note) ||
        job_search(advice->undo, &job, &(struct err){0}) != ERR_OK || !job.whole.has_other_commands)
        return;
    terminal_print_line(stderr, "concordfs undo: the same session ran other commands around this "
                                "one, as in a loop or script; -n shows what these would change");
    if (job.whole.revisions.first < job.series.revisions.first ||
        job.whole.revisions.last > job.series.revisions.last) {
        print_extent(advice, "job, across its pauses", &job.whole);
        print_distant(advice, &job);
    }
    if (job.series.has_other_commands)
        print_extent(advice, "series", &job.series);
}

/* ---- moves that are no renames ---- */

static int by_id(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* Such a file is recognised by its file id: the plan removes that id from one name, and gives it to
 * another. returning has the ids that names get. */
void advise_of_copies(const struct undo_advice *advice)
{
    const struct change_list *plan = &advice->undo->changes;
    uint64_t *returning = mem_xalloc((plan->count + 1) * sizeof *returning);
    size_t count = 0, found = 0;
    for (size_t i = 0; i < plan->count; i++) {
        const struct history_difference *change = &plan->items[i].difference;
        if (change->after.exists && change->after.meta.links <= 1 &&
            change->after.meta.file_id != change->before.meta.file_id)
            returning[count++] = change->after.meta.file_id;
    }
    qsort(returning, count, sizeof *returning, by_id);
    for (size_t i = 0; i < plan->count; i++) {
        const struct history_difference *change = &plan->items[i].difference;
        const uint64_t *id = &change->before.meta.file_id;
        if (change->before.exists && *id && bsearch(id, returning, count, sizeof *id, by_id) &&
            ++found <= COPIES_NAMED_MAX)
            invocation_warn(
                advice->invocation, change->key,
                "returns to its old name as a copy; restart programs that have it open");
    }
    if (found > COPIES_NAMED_MAX)
        terminal_print_line(stderr, "concordfs undo: the same applies to %zu more",
                            found - COPIES_NAMED_MAX);
    free(returning);
}
