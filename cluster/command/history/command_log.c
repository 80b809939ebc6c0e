/* Reads the steps of all scopes, newest first, and gives each to a command. The first command in
 * the queue becomes an entry once no further step can belong to it.
 *
 * To begin in the middle (ended_by, containing), it starts COMMAND_GAP_MAX revisions later: a
 * command that continues after that place has a step there. */
#include "cluster/command/history/command_log.h"

#include <stdlib.h>

#include "cluster/client/patience.h"
#include "cluster/command/history/command_rule.h"
#include "cluster/command/history/describe.h"
#include "cluster/command/history/finishing.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/temp_name.h"

#define BUCKET_COUNT 1024

/* A command whose steps are being collected, from its last revision backwards. */
struct gathered {
    struct list link;        /* in queue or unwanted */
    struct list bucket_link; /* in its bucket, as long as it may get more steps */
    struct arena arena;
    struct log_entry last;        /* without changes */
    struct note earliest_note;    /* of earliest */
    struct command_step earliest; /* the earliest step that was found so far */
    size_t start;                 /* the log's step_count at its last revision */
    bool is_partial, may_delete;
    struct buf revisions; /* of kv_rev, descending */
    struct command_effect effect;
};

/* The log of one scope, and its newest step that no command has got yet. */
struct step_source {
    struct change_log *log;
    const struct log_step *step; /* NULL at the end */
};

struct command_log {
    struct client *client;
    struct command_query query;
    struct arena arena; /* of query */
    int64_t deadline_ms;

    enum { LOG_NEW, LOG_READING, LOG_ENDED } state;
    struct step_source *sources;
    size_t step_count;
    kv_rev position;
    struct list queue; /* by last revision, descending */
    /* Commands that the query excludes. They still take their steps, which would otherwise begin
     * commands of their own. */
    struct list unwanted;
    struct list buckets[BUCKET_COUNT]; /* by process */

    struct read_ahead ahead;  /* of the commands in the queue */
    struct gathered *current; /* of entry */
    struct command_entry entry;
    struct change_list changes;
};

static struct gathered *gathered_of(struct list *link)
{
    return container_of(link, struct gathered, link);
}

static void gathered_free(struct gathered *command)
{
    if (!command)
        return;
    list_remove(&command->link);
    list_remove(&command->bucket_link);
    command_effect_release(&command->effect);
    buf_release(&command->revisions);
    arena_release(&command->arena);
    free(command);
}

/* ---- life ---- */

static void forget(struct command_log *log)
{
    list_splice_back(&log->queue, &log->unwanted);
    for (struct list *link; (link = list_pop_front(&log->queue)) != NULL;)
        gathered_free(gathered_of(link));
    for (size_t i = 0; i < log->query.scope_count && log->sources[i].log; i++)
        change_log_free(log->sources[i].log);
}

/* Prepares to read up to until. */
static void reset(struct command_log *log, kv_rev until)
{
    const struct command_query *query = &log->query;
    forget(log);
    for (size_t i = 0; i < query->scope_count; i++) {
        log->sources[i] = (struct step_source){
            .log = change_log_new(log->client, query->scopes[i], query->since, until)};
        change_log_filter(log->sources[i].log,
                          (struct log_filter){.only_deletions = query->only_deletions});
    }
}

struct command_log *command_log_new(struct client *client, const struct command_query *query)
{
    CHECK(query->scope_count > 0);
    CHECK(!query->is_local || query->until);
    CHECK(!query->ended_by || !query->containing);
    struct command_log *log = mem_xalloc(sizeof(*log));
    *log = (struct command_log){.client = client, .query = *query, .deadline_ms = DEADLINE_NONE};
    struct history_scope *scopes =
        ARENA_NEW_ARRAY(&log->arena, struct history_scope, query->scope_count);
    for (size_t i = 0; i < query->scope_count; i++)
        scopes[i] = (struct history_scope){query->scopes[i].kind,
                                           arena_copy(&log->arena, query->scopes[i].key)};
    log->query.scopes = scopes;
    log->query.until = query->until ? query->until : INT64_MAX;
    if (query->author)
        log->query.author = arena_text(&log->arena, bytes_of_text(query->author));
    log->position = query->ended_by ? query->ended_by : log->query.until;
    log->sources = ARENA_NEW_ARRAY(&log->arena, struct step_source, query->scope_count);
    list_init(&log->queue);
    list_init(&log->unwanted);
    for (size_t i = 0; i < BUCKET_COUNT; i++)
        list_init(&log->buckets[i]);
    reset(log, log->query.until);
    return log;
}

void command_log_free(struct command_log *log)
{
    gathered_free(log->current);
    forget(log);
    change_list_release(&log->changes);
    read_ahead_release(&log->ahead);
    arena_release(&log->arena);
    free(log);
}

void command_log_set_deadline(struct command_log *log, int64_t deadline_ms)
{
    log->deadline_ms = deadline_ms;
}

kv_rev command_log_position(const struct command_log *log)
{
    return log->state == LOG_ENDED ? 0 : log->position;
}

struct bytes command_log_name(const struct command_log *log, size_t index)
{
    return change_log_name_at(command_log_source(log, index), log->position);
}

const struct change_log *command_log_source(const struct command_log *log, size_t index)
{
    CHECK(index < log->query.scope_count);
    return log->sources[index].log;
}

/* ---- steps ---- */

/* Returns the newest step that no command has got yet; NULL at the end. */
static const struct log_step *next_step(const struct command_log *log)
{
    const struct log_step *next = NULL;
    for (size_t i = 0; i < log->query.scope_count; i++) {
        const struct log_step *step = log->sources[i].step;
        if (step && (!next || step->revision > next->revision))
            next = step;
    }
    return next;
}

static struct command_step rule_step(const struct log_step *step)
{
    return (struct command_step){step->revision, step->time, &step->note};
}

static struct list *bucket_of(struct command_log *log, const struct log_step *step)
{
    return &log->buckets[step->note.author.process % BUCKET_COUNT];
}

/* Returns the command to which step belongs, or NULL. Commands that neither step nor any earlier
 * one can join are removed from the bucket on the way. */
static struct gathered *find_command(struct command_log *log, const struct log_step *step)
{
    struct command_step earlier = rule_step(step);
    LIST_FOR_EACH_SAFE(link, bucket_of(log, step)) {
        struct gathered *command = container_of(link, struct gathered, bucket_link);
        if (command_includes(&command->earliest, &earlier))
            return command;
        if (!command_may_reach(&command->earliest, &earlier))
            list_remove(link);
    }
    return NULL;
}

static struct note note_copy(const struct note *note, struct arena *arena)
{
    struct buf encoded = {0};
    struct note copy;
    note_encode(note, &encoded);
    bool is_decoded = note_decode(arena_copy(arena, buf_bytes(&encoded)), arena, &copy);
    CHECK(is_decoded);
    buf_release(&encoded);
    return copy;
}

static struct gathered *begin_command(struct command_log *log, const struct log_step *step)
{
    const struct command_query *query = &log->query;
    if (query->author &&
        !describe_author_matches(step->has_note ? &step->note : NULL, query->author))
        return NULL;
    struct gathered *command = mem_xalloc(sizeof(*command));
    *command = (struct gathered){
        .last = {.revision = step->revision, .time = step->time, .has_note = step->has_note},
        .start = log->step_count};
    command->earliest_note = command->last.note = note_copy(&step->note, &command->arena);
    bool is_wanted = !query->ended_by || step->revision <= query->ended_by;
    list_push_back(is_wanted ? &log->queue : &log->unwanted, &command->link);
    list_push_front(bucket_of(log, step), &command->bucket_link);
    return command;
}

/* Adds step to its command, or begins a new one, and returns that; NULL if step has another author
 * than the query. A command that spans too many steps is split, and both parts are marked as
 * partial. */
static struct gathered *assign(struct command_log *log, const struct log_step *step)
{
    struct gathered *command = find_command(log, step);
    bool is_full =
        command && log->step_count - command->start >= command_span_max(&command->last.note);
    if (is_full) {
        command->is_partial = true;
        list_remove(&command->bucket_link);
    }
    if (!command || is_full)
        command = begin_command(log, step);
    log->step_count++;
    if (!command)
        return NULL;
    command->is_partial |= is_full;
    command->earliest_note.author = step->note.author;
    command->earliest = (struct command_step){step->revision, step->time, &command->earliest_note};
    buf_append(&command->revisions, bytes_of(&step->revision, sizeof step->revision));
    return command;
}

/* Finds whether an editor's revision has changed only swap files that no scope names. */
static enum err_code find_only_swap_files(struct command_log *log, const struct log_step *next,
                                          bool *ret, struct err *err)
{
    struct change_list changes = {0};
    enum err_code code = ERR_OK;
    *ret = command_is_editor(&next->note);
    for (size_t i = 0; i < log->query.scope_count && *ret && code == ERR_OK; i++) {
        const struct log_step *step = log->sources[i].step;
        if (!step || step->revision != next->revision)
            continue;
        *ret = !step->earlier_name.size && !temp_name_is_swap(step->scope.key);
        code = reader_compare(log->client, step->scope, step->revision - 1, step->revision,
                              &changes, err);
    }
    for (size_t i = 0; i < changes.count; i++)
        *ret &= command_is_swap_file(&next->note, changes.items[i].difference.key);
    change_list_release(&changes);
    return code;
}

/* Gives the next revision to its command, which is stored in *ret; NULL if it has none. */
static enum err_code take_step(struct command_log *log, struct gathered **ret, struct err *err)
{
    const struct log_step *next = next_step(log);
    kv_rev revision = next->revision;
    bool is_ignored;
    enum err_code code = find_only_swap_files(log, next, &is_ignored, err);
    *ret = is_ignored ? NULL : assign(log, next);
    for (size_t i = 0; i < log->query.scope_count && code == ERR_OK; i++) {
        struct step_source *source = &log->sources[i];
        if (!source->step || source->step->revision != revision)
            continue;
        if (*ret) {
            command_effect_add(&(*ret)->effect, source->step);
            (*ret)->may_delete |= source->step->may_delete;
        }
        code = change_log_next_step(source->log, &source->step, err);
    }
    return code;
}

/* Reads until no further step can belong to command. */
static enum err_code complete(struct command_log *log, struct gathered *command, struct err *err)
{
    enum err_code code = ERR_OK;
    const struct log_step *step;
    while (code == ERR_OK && !list_is_empty(&command->bucket_link) && (step = next_step(log))) {
        struct command_step earlier = rule_step(step);
        struct gathered *ignored;
        if (!command_may_reach(&command->earliest, &earlier))
            break;
        code = take_step(log, &ignored, err);
    }
    list_remove(&command->bucket_link);
    return code;
}

/* ---- beginning ---- */

/* Starts the logs of all scopes anew, and reads their first steps. If named_at is not 0, the scopes
 * have the names of that revision, and the logs begin directly at until, which the member must
 * have. */
static enum err_code start(struct command_log *log, kv_rev until, kv_rev named_at, struct err *err)
{
    enum err_code code = ERR_OK;
    reset(log, until);
    for (size_t i = 0; i < log->query.scope_count && code == ERR_OK; i++) {
        struct step_source *source = &log->sources[i];
        if (named_at) {
            change_log_skim(source->log);
            change_log_name_is_of(source->log, named_at);
        }
        code = change_log_next_step(source->log, &source->step, err);
    }
    return code;
}

/* Returns revision + distance, but at most limit. */
static kv_rev ahead(kv_rev revision, kv_rev distance, kv_rev limit)
{
    return revision < limit - distance ? revision + distance : limit;
}

/* Leaves only the command of the query's revision in the queue. It starts again further ahead for
 * as long as that command may have later steps. */
static enum err_code start_containing(struct command_log *log, kv_rev newest, struct err *err)
{
    kv_rev revision = log->query.containing;
    struct gathered *command = NULL;
    enum err_code code = ERR_OK;
    for (kv_rev distance = 2 * COMMAND_GAP_MAX; code == ERR_OK; distance *= 4) {
        kv_rev until = ahead(revision, distance, newest);
        const struct log_step *step;
        command = NULL;
        code = start(log, until, revision, err);
        while (code == ERR_OK && (step = next_step(log)) && step->revision >= revision)
            code = take_step(log, &command, err);
        if (code != ERR_OK || (command && command->earliest.revision != revision))
            command = NULL;
        /* The command cannot have a step after until if a whole pause of COMMAND_GAP_MAX revisions
         * follows its last one. */
        if (!command || command->is_partial || until == newest ||
            until - command->last.revision >= COMMAND_GAP_MAX)
            break;
    }
    if (command)
        code = complete(log, command, err);
    list_splice_back(&log->unwanted, &log->queue);
    for (size_t i = 0; i < log->query.scope_count; i++)
        log->sources[i].step = NULL;
    if (command) {
        list_remove(&command->link);
        list_push_back(&log->queue, &command->link);
    }
    return code;
}

static enum err_code begin(struct command_log *log, struct err *err)
{
    const struct command_query *query = &log->query;
    if (!query->ended_by && !query->containing)
        return start(log, query->until, query->is_local ? query->until : 0, err);
    /* The time is arbitrary: only the floor and the newest revision of the result are needed. */
    struct history_result range;
    struct history_query any = {.kind = HISTORY_TIMES,
                                .serializable = query->is_local,
                                .times = &(kv_time){1},
                                .time_count = 1};
    enum err_code code = client_query_history(log->client, &any, &range, err);
    if (code != ERR_OK)
        return code;
    kv_rev newest = range.newest < query->until ? range.newest : query->until;
    if (query->ended_by)
        return start(log, ahead(query->ended_by, COMMAND_GAP_MAX, newest),
                     query->ended_by < newest ? query->ended_by : newest, err);
    if (query->containing > range.newest)
        return err_set(err, ERR_FUTURE, "the revision is in the future");
    log->query.containing = finishing_find_save(log->client, query->containing);
    if (query->containing <= range.floor)
        return err_set_cause(err, ERR_COMPACTED, ERR_CAUSE_BELOW_FLOOR,
                             "the state before the revision has been compacted");
    return start_containing(log, newest, err);
}

/* ---- entries ---- */

static bool is_needed(const struct command_log *log, const struct gathered *command)
{
    return command->may_delete || !log->query.only_deletions;
}

/* Compares command and the next ones of the queue, unless that was done before. One that gets
 * further steps afterwards is compared again. */
static enum err_code compare_ahead(struct command_log *log, const struct gathered *command,
                                   struct err *err)
{
    struct history_scope scope = {log->query.scopes[0].kind,
                                  change_log_name_at(log->sources[0].log, command->last.revision)};
    if (log->query.scope_count > 1 ||
        !read_ahead_is_due(&log->ahead, scope, command->last.revision))
        return ERR_OK;
    size_t room = read_ahead_begin(&log->ahead, scope);
    struct gathered *ignored;
    enum err_code code = ERR_OK;
    while (code == ERR_OK && log->query.is_read_to_end && next_step(log) &&
           log->step_count - command->start < room)
        code = take_step(log, &ignored, err);
    size_t added = command_effect_read_ahead(&command->effect, &log->ahead, room);
    for (struct list *link = log->queue.next; link != &log->queue && added; link = link->next) {
        if (!is_needed(log, gathered_of(link)))
            continue;
        room -= added;
        added = command_effect_read_ahead(&gathered_of(link)->effect, &log->ahead, room);
    }
    return code ? code : read_ahead_send(&log->ahead, log->client, false, err);
}

/* Makes an entry of command, which has left the queue. It may have no changes. */
static enum err_code read_entry(struct command_log *log, struct gathered *command, struct err *err)
{
    enum err_code code = complete(log, command, err);
    change_list_clear(&log->changes);
    if (code == ERR_OK && is_needed(log, command))
        code = compare_ahead(log, command, err);
    if (code == ERR_OK && is_needed(log, command))
        code = command_effect_read(&command->effect, log->client, &log->ahead, &command->last.note,
                                   &log->changes, err);
    if (code != ERR_OK)
        return code;
    size_t count = command->revisions.size / sizeof(kv_rev);
    log->entry = (struct command_entry){
        .net = command->last,
        .revisions = revisions_ascending(buf_bytes(&command->revisions), &log->changes.arena),
        .revision_count = count,
        .moves = command->effect.all_moves,
        .is_partial = command->is_partial};
    log->entry.net.expected = read_ahead_rest(&log->ahead, &log->entry.net.expected_count);
    log->entry.net.changes = log->changes.items;
    log->entry.net.change_count = log->changes.count;
    log->position = command->last.revision - 1;
    return ERR_OK;
}

/* Reads a step while the queue is empty. */
static enum err_code search(struct command_log *log, struct err *err)
{
    const struct log_step *step = next_step(log);
    if (!step) {
        log->state = LOG_ENDED;
        return ERR_OK;
    }
    kv_rev revision = step->revision;
    struct gathered *ignored;
    enum err_code code = take_step(log, &ignored, err);
    if (list_is_empty(&log->queue) && revision <= log->position)
        log->position = revision - 1;
    return code;
}

enum err_code command_log_next(struct command_log *log, const struct command_entry **ret,
                               struct err *err)
{
    enum err_code code = ERR_OK;
    kv_rev position = log->position;
    if (log->state == LOG_NEW) {
        log->state = LOG_READING;
        code = begin(log, err);
    }
    /* Continue until a command has visible changes. The deadline counts only once the position has
     * advanced, so that each call makes progress. */
    log->entry.net.change_count = 0;
    while (code == ERR_OK && log->state == LOG_READING && log->entry.net.change_count == 0 &&
           (log->position == position || deadline_left_ms(log->deadline_ms) != 0)) {
        gathered_free(log->current);
        struct list *first = list_pop_front(&log->queue);
        log->current = first ? gathered_of(first) : NULL;
        code = log->current ? read_entry(log, log->current, err) : search(log, err);
    }
    if (code == ERR_OK)
        *ret = log->entry.net.change_count ? &log->entry : NULL;
    return code;
}
