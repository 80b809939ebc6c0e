#include "cluster/command/history/merged_log.h"

#include <stdlib.h>

#include "cluster/command/history/command_effect.h"
#include "cluster/command/history/describe.h"
#include "proto/base/mem.h"

struct merged_source {
    struct change_log *log;
    const struct log_entry *entry; /* NULL at the end */
    bool is_used;                  /* entry was consumed, so the next one must be read */
};

struct merged_log {
    const struct command_query *query;
    struct command_log *commands; /* NULL for LOG_OF_REVISIONS, which uses the other fields */
    struct command_entry entry;
    struct buf changes; /* of struct file_change */
    struct merged_source sources[];
};

struct merged_log *merged_log_new(struct client *client, const struct command_query *query,
                                  enum log_unit unit)
{
    size_t count = unit == LOG_OF_REVISIONS ? query->scope_count : 0;
    struct merged_log *log = mem_xalloc(sizeof(*log) + count * sizeof(*log->sources));
    *log = (struct merged_log){.query = query,
                               .commands = count ? NULL : command_log_new(client, query)};
    for (size_t i = 0; i < count; i++) {
        log->sources[i] = (struct merged_source){
            .log = change_log_new(client, query->scopes[i], query->since, query->until),
            .is_used = true};
        change_log_filter(log->sources[i].log,
                          (struct log_filter){query->author, query->only_deletions});
    }
    return log;
}

void merged_log_free(struct merged_log *log)
{
    if (log->commands)
        command_log_free(log->commands);
    for (size_t i = 0; !log->commands && i < log->query->scope_count; i++)
        change_log_free(log->sources[i].log);
    buf_release(&log->changes);
    free(log);
}

const struct change_log *merged_log_source(const struct merged_log *log, size_t index)
{
    return log->commands ? command_log_source(log->commands, index) : log->sources[index].log;
}

static enum err_code refill(struct merged_source *source, const char *author, struct err *err)
{
    enum err_code code = ERR_OK;
    while (code == ERR_OK && source->is_used) {
        code = change_log_next(source->log, &source->entry, err);
        const struct log_entry *entry = code == ERR_OK ? source->entry : NULL;
        source->is_used = entry && author &&
                          !describe_author_matches(entry->has_note ? &entry->note : NULL, author);
    }
    return code;
}

/* Sorts the changes of several scopes, and keeps one of those that more than one has. */
static void remove_repetitions(struct log_entry *entry, struct file_change *changes, size_t count)
{
    qsort(changes, count, sizeof(*changes), file_change_compare);
    entry->changes = changes;
    entry->change_count = 1;
    for (size_t i = 1; i < count; i++)
        if (file_change_compare(&changes[entry->change_count - 1], &changes[i]) != 0)
            changes[entry->change_count++] = changes[i];
}

/* Makes the entry of the revision of newest from all sources that have one. */
static void merge(struct merged_log *log, const struct log_entry *newest)
{
    log->entry = (struct command_entry){
        .net = *newest, .revisions = &log->entry.net.revision, .revision_count = 1};
    buf_clear(&log->changes);
    for (size_t i = 0; i < log->query->scope_count; i++) {
        const struct log_entry *entry = log->sources[i].entry;
        log->sources[i].is_used = entry && entry->revision == newest->revision;
        if (log->sources[i].is_used)
            buf_append(&log->changes,
                       bytes_of(entry->changes, entry->change_count * sizeof(*entry->changes)));
    }
    size_t count = log->changes.size / sizeof(struct file_change);
    if (count > newest->change_count)
        remove_repetitions(&log->entry.net, (void *)log->changes.data, count);
}

enum err_code merged_log_next(struct merged_log *log, const struct command_entry **ret,
                              struct err *err)
{
    if (log->commands)
        return command_log_next(log->commands, ret, err);
    const struct log_entry *newest = NULL;
    for (size_t i = 0; i < log->query->scope_count; i++) {
        enum err_code code = refill(&log->sources[i], log->query->author, err);
        if (code != ERR_OK)
            return code;
        const struct log_entry *entry = log->sources[i].entry;
        if (entry && (!newest || entry->revision > newest->revision))
            newest = entry;
    }
    if (newest)
        merge(log, newest);
    *ret = newest ? &log->entry : NULL;
    return ERR_OK;
}
