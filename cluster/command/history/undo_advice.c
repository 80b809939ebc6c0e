#include "cluster/command/history/undo_advice.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/command/history/command_rule.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/undo_notices.h"
#include "cluster/command/terminal.h"
#include "proto/base/limits.h"
#include "proto/base/mem.h"
#include "proto/status_report.h"
#include "proto/rollout.h"

#define NEAR_COMMANDS_MAX 20
#define SERIES_PAUSE_NS (5 * (kv_time)NS_PER_S)
#define COPIES_NAMED_MAX 5

static void print_command(const struct undo_advice *advice, const char *purpose,
                          struct revision_run revisions)
{
    struct buf line = {0};
    notice_undo_command(advice->invocation, revisions, advice->paths, advice->path_count, &line);
    terminal_print_line(stderr, "%s: %.*s", purpose, (int)line.size, (const char *)line.data);
    buf_release(&line);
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

static void print_own_command(const struct undo_advice *advice, const struct note *caller)
{
    const struct undo *undo = advice->undo;
    const struct command_entry *entry = NULL;
    struct command_query query = undo_query(undo);
    struct command_log *log = command_log_new(undo->client, &query);
    for (size_t i = 0; i < NEAR_COMMANDS_MAX &&
                       command_log_next(log, &entry, &(struct err){0}) == ERR_OK && entry;
         i++) {
        if (!command_has_same_user(caller, &entry->net.note))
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
    read_host(undo->client, &host);
    struct note caller = {.host = buf_bytes(&host),
                          .author = author_of_process(getpid(), geteuid())};
    bool is_colleague = !undo->has_note || !command_has_same_user(&caller, &undo->note);
    if (is_colleague) {
        describe_author(undo->has_note ? &undo->note : NULL, &author);
        terminal_print_line(stderr,
                            "concordfs undo: the last command, revision %" PRId64
                            " (%.*s), is of another user or host; nothing was changed",
                            undo->last, (int)author.size, (const char *)author.data);
        print_own_command(advice, &caller);
        print_command(advice, "to undo that command",
                      (struct revision_run){undo->last, undo->last});
    }
    buf_release(&host);
    buf_release(&author);
    return is_colleague;
}

/* ---- loops ---- */

/* Extends series by the earlier revisions of the program in scope, up to a pause. */
static void find_series(const struct undo *undo, struct history_scope scope,
                        struct revision_run *series)
{
    struct change_log *log = change_log_new(undo->client, scope, 0, undo->first - 1);
    const struct log_step *step;
    struct command_step later = {undo->first, undo->first_time, &undo->note};
    uint32_t process = 0; /* of later */
    change_log_skim(log);
    while (change_log_next_step(log, &step, &(struct err){0}) == ERR_OK && step &&
           step->time >= later.time - SERIES_PAUSE_NS &&
           later.revision - step->revision <= COMMAND_GAP_MAX) {
        const struct author *author = &step->note.author;
        if (!command_has_same_user(&undo->note, &step->note))
            continue;
        if (step->note.action)
            break; /* what is before it may be undone already */
        if (author->role == AUTHOR_OPENING && author->process == process) {
            later.revision = step->revision;
        } else if (strcmp(author->program, undo->note.author.program) == 0) {
            later = (struct command_step){step->revision, step->time, &undo->note};
            process = author->process;
            series->last = series->last > step->revision ? series->last : step->revision;
        }
    }
    series->first = series->first < later.revision ? series->first : later.revision;
    change_log_free(log);
}

void advise_of_series(const struct undo_advice *advice)
{
    const struct undo *undo = advice->undo;
    const struct note *note = &undo->note;
    struct command_query query = undo_query(undo);
    struct revision_run series = {undo->first, 0};
    if (!note->author.program[0] || note->action || command_is_editor(note))
        return;
    for (size_t i = 0; i < query.scope_count; i++)
        find_series(undo, query.scopes[i], &series);
    if (!series.last)
        return;
    terminal_print_line(stderr,
                        "concordfs undo: the same user ran %s immediately before too, as in a loop",
                        note->author.program);
    series.last = undo->revision ? series.last : undo->last;
    print_command(advice, undo->revision ? "to undo the rest of the series" : "to undo the series",
                  series);
}

/* ---- moves that are no renames ---- */

static int by_id(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* Such a file leaves one name in the plan, and has had its id under another. */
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
        terminal_print_line(stderr, "concordfs undo: so do %zu more", found - COPIES_NAMED_MAX);
    free(returning);
}
