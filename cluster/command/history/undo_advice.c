#include "cluster/command/history/undo_advice.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/history/command_rule.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/erased.h"
#include "cluster/command/history/undo.h"
#include "cluster/command/history/undo_notices.h"
#include "cluster/command/output/terminal.h"
#include "proto/base/mem.h"
#include "proto/job.h"
#include "proto/rollout.h"
#include "proto/status_report.h"

/* ---- the search for a job ---- */

/* Finds the job (proto/job.h) around the command of an undo, in the log of its scopes.
 *
 * An undo, restore or publish in the same session ends the search, because it may have reverted
 * what is before it. A pause within one command does not.
 *
 * The search crosses a large earlier command in strides, so that a small undo after it stays cheap.
 * It does not see what else the session did during a stride, which is then part of the job. A
 * folder without a record may have been renamed at any time, and so gets no strides.
 */

/* The log can only be read backwards. So the search begins some way after the command, starts a new
 * extent at each pause until it reaches the command, and ends at the first pause before it. */

struct job_extent {
    struct revision_run revisions; /* the first and last; those of other jobs may be in between */
    bool has_other_commands;       /* than that of the undo */
};

#define JOB_LARGE_REVISIONS 1000
#define JOB_LARGE_MAX 5

/* A command with at least JOB_LARGE_REVISIONS, and as far as the search has read, no
 * other step of the session in between. */
struct large_command {
    struct revision_run revisions;
    struct author author;
};

struct found_job {
    struct job_extent whole;
    /* The part around the command that has no pause above 5 s. At a prompt, it tells a loop from
     * what the user typed shortly before. */
    struct job_extent series;
    struct large_command large[JOB_LARGE_MAX]; /* newest first; some may lie outside whole */
    size_t large_count;
};

#define SERIES_PAUSE_NS (5 * (kv_time)NS_PER_S)
#define STRIDE_MIN 256 /* revisions; fewer are cheaper to read */

struct search {
    const struct undo *undo;
    struct found_job found;
    /* The step of the session that was read last, and so follows the current one in time. Its
     * revision is 0 before the first. */
    struct command_step later;
    struct note later_note;
    /* The steps of the command of later that were read in a row: the newest, and their number. */
    kv_rev run_last;
    size_t run_size;
    size_t stride_at; /* the run_size from which a stride is worth trying */
};

struct job_source {
    struct change_log *log;
    const struct log_step *step; /* NULL at the end */
};

/* Adds step to extent. is_joined says that no pause lies between step and the later one. After the
 * command, a pause discards the extent and begins a new one. Before the command, a pause ends the
 * extent for good. */
static void extend(const struct search *search, const struct log_step *step, bool is_joined,
                   struct job_extent *extent)
{
    const struct undo *undo = search->undo;
    bool is_before = step->revision<undo->first, is_after = step->revision> undo->last;
    if (is_before && (!is_joined || extent->revisions.first != search->later.revision))
        return;
    bool has_command = search->later.revision && search->later.revision <= undo->last;
    if (!is_joined && !has_command)
        *extent = (struct job_extent){.revisions.last = step->revision};
    extent->revisions.first = step->revision;
    extent->has_other_commands |=
        is_before || is_after || step->note.author.process != undo->note.author.process;
}

static void note_large(struct search *search, const struct log_step *step, bool is_one_command)
{
    struct found_job *found = &search->found;
    if (!is_one_command) {
        search->run_last = step->revision;
        search->run_size = 0;
        search->stride_at = JOB_LARGE_REVISIONS;
    }
    if (++search->run_size == JOB_LARGE_REVISIONS && found->large_count < JOB_LARGE_MAX)
        found->large[found->large_count++] =
            (struct large_command){.revisions.last = search->run_last, .author = step->note.author};
    struct large_command *last = found->large_count ? &found->large[found->large_count - 1] : NULL;
    if (last && last->revisions.last == search->run_last)
        last->revisions.first = step->revision;
}

/* Returns false if no earlier step can belong to the job. */
static bool take_step(struct search *search, const struct log_step *step)
{
    const struct command_step *later = &search->later;
    struct command_step earlier = {step->revision, step->time, &step->note};
    bool is_near = later->revision && later->revision - step->revision <= COMMAND_GAP_MAX;
    kv_time pause_ns = later->time - step->time;
    /* Steps of other sessions are skipped. Before the command, they end the search once they are
     * too far back for any earlier step to join the job. */
    if (!job_has_same_session(&search->undo->note, &step->note))
        return step->revision >= search->undo->first ||
               (is_near && (pause_ns <= JOB_PAUSE_NS || command_may_reach(later, &earlier)));

    bool is_one_command = is_near && command_includes(later, &earlier);
    bool is_one_job = is_near && job_continues(&step->note, later->note, pause_ns);
    extend(search, step, is_one_command || is_one_job, &search->found.whole);
    extend(search, step, is_one_command || (is_one_job && pause_ns <= SERIES_PAUSE_NS),
           &search->found.series);
    note_large(search, step, is_one_command);
    search->later_note.author = step->note.author;
    search->later_note.action = step->note.action;
    search->later = (struct command_step){step->revision, step->time, &search->later_note};
    return search->found.whole.revisions.first == step->revision;
}

/* Returns NULL if all sources have ended. */
static struct job_source *newest_source(struct job_source *sources, size_t count)
{
    struct job_source *newest = NULL;
    for (size_t i = 0; i < count; i++)
        if (sources[i].step && (!newest || sources[i].step->revision > newest->step->revision))
            newest = &sources[i];
    return newest;
}

/* Makes source begin at until, where scope has this name. scope may borrow from source. */
static enum err_code begin_at(const struct undo *undo, struct history_scope scope, kv_rev until,
                              struct job_source *source, struct err *err)
{
    struct change_log *log = change_log_new(undo->client, scope, 0, until);
    change_log_free(source->log);
    source->log = log;
    change_log_skim(log);
    change_log_name_is_of(log, until);
    return change_log_next_step(log, &source->step, err);
}

/* Finds a distant step of the command of search->later, not before bound, that is so close in time
 * that no pause can lie between the two. Without one, *ret is 0. */
static enum err_code find_stride(const struct search *search, struct history_scope scope,
                                 kv_rev bound, kv_rev *ret, struct err *err)
{
    const struct command_step *later = &search->later;
    struct job_source probe = {0};
    enum err_code code = ERR_OK;
    *ret = 0;
    for (kv_rev stride = COMMAND_GAP_MAX; !code && !*ret && stride >= STRIDE_MIN; stride /= 2) {
        if (later->revision - stride < bound)
            continue;
        code = begin_at(search->undo, scope, later->revision - stride, &probe, err);
        const struct log_step *step = code ? NULL : probe.step;
        if (step && step->revision >= bound && later->time - step->time <= SERIES_PAUSE_NS &&
            command_includes(later,
                             &(struct command_step){step->revision, step->time, &step->note}))
            *ret = step->revision;
    }
    change_log_free(probe.log);
    return code;
}

/* Moves all sources to the end of a stride in scope, if there is one. */
static enum err_code take_stride(struct search *search, struct history_scope scope,
                                 struct job_source *sources, struct err *err)
{
    size_t count = search->undo->scope_count;
    kv_rev bound = 1, end = 0;
    enum err_code code = ERR_OK;
    for (size_t i = 0; !code && i < count; i++) {
        kv_rev unrenamed = 0;
        if (sources[i].step)
            code = change_log_find_unrenamed(sources[i].log, &unrenamed, err);
        bound = unrenamed > bound ? unrenamed : bound;
    }
    if (!code)
        code = find_stride(search, scope, bound, &end, err);
    if (!end)
        search->stride_at = search->run_size + JOB_LARGE_REVISIONS;
    for (size_t i = 0; !code && end && i < count; i++)
        if (sources[i].step && sources[i].step->revision > end)
            code = begin_at(search->undo, sources[i].step->scope, end, &sources[i], err);
    return code;
}

static enum err_code search_from(const struct undo *undo, kv_rev until, struct found_job *ret,
                                 struct err *err)
{
    struct job_extent command = {.revisions = {undo->first, undo->last}};
    struct search search = {.undo = undo,
                            .found = {.whole = command, .series = command},
                            .later_note = undo->note,
                            .stride_at = JOB_LARGE_REVISIONS};
    struct arena arena = {0};
    struct job_source *sources = ARENA_NEW_ARRAY(&arena, struct job_source, undo->scope_count),
                      *source;
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < undo->scope_count; i++) {
        sources[i].log = change_log_new(undo->client, undo->scopes[i], 0, until);
        change_log_skim(sources[i].log);
        if (!code)
            code = change_log_next_step(sources[i].log, &sources[i].step, err);
    }
    while (!code && (source = newest_source(sources, undo->scope_count))) {
        bool is_repeated = source->step->revision == search.later.revision; /* by another scope */
        if (!is_repeated && !take_step(&search, source->step))
            break;
        code = change_log_next_step(source->log, &source->step, err);
        if (!code && source->step && search.later.revision < undo->first &&
            search.run_size >= search.stride_at)
            code = take_stride(&search, source->step->scope, sources, err);
    }
    for (size_t i = 0; i < undo->scope_count; i++)
        change_log_free(sources[i].log);
    arena_release(&arena);
    *ret = search.found;
    return code;
}

/* Searches for the job of the one command that undo has prepared or applied. Errors: those of
 * client_call.
 * The job may continue long after the command. The search is repeated from further ahead until it
 * begins at the newest revision, or at least COMMAND_GAP_MAX revisions after the end of the job. */
static enum err_code job_search(const struct undo *undo, struct found_job *ret, struct err *err)
{
    CHECK(undo->command_count == 1);
    CHECK(undo->last <= undo->planned_at);
    for (kv_rev distance = 2 * (kv_rev)COMMAND_GAP_MAX;; distance *= 4) {
        bool is_all = undo->planned_at - undo->last <= distance;
        kv_rev until = is_all ? undo->planned_at : undo->last + distance;
        enum err_code code = search_from(undo, until, ret, err);
        if (code || is_all || until - ret->whole.revisions.last >= COMMAND_GAP_MAX)
            return code;
    }
}

/* ---- advice ---- */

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
