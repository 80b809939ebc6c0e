#include "cluster/command/arguments/wrong_clock.h"

#include <inttypes.h>
#include <time.h>

#include "cluster/command/cmd.h"
#include "proto/base/limits.h"

#define SKEW_NS (600 * NS_PER_S) /* the clocks of two leaders may differ that much */

struct search {
    kv_time time;
    kv_time latest; /* revisions with a later time are ignored */
    struct history_point safe;
    kv_rev younger; /* the oldest revision so far that is later than time; 0: none */
    struct history_result log;
};

/* Examines the page of the log that begins at search->log.next. */
static enum err_code read_page(struct client *client, struct search *search, struct err *err)
{
    struct history_result *log = &search->log;
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope.kind = HISTORY_EVERYTHING,
                                  .serializable = true,
                                  .revision = log->next};
    enum err_code code = client_query_history(client, &query, log, err);
    struct history_point floor = {.revision = log->floor, .time = log->floor_time};
    for (size_t i = 0; !code && i < log->count + !log->next; i++) {
        struct history_point older = i < log->count ? log->points[i] : floor;
        if (older.time > search->latest)
            continue;
        if (older.time > search->time) {
            search->younger = older.revision;
            search->safe = (struct history_point){0};
        } else if (!search->safe.revision || older.time > search->safe.time + SKEW_NS) {
            search->safe = (struct history_point){.revision = older.revision, .time = older.time};
        }
    }
    return code;
}

enum err_code wrong_clock_spare_younger(struct client *client, kv_time time,
                                        struct history_point *point, struct err *err)
{
    struct search search = {
        .time = time, .latest = INT64_MAX, .safe = *point, .log.next = point->revision};
    enum err_code code = ERR_OK;
    while (!code && search.log.next)
        code = read_page(client, &search, err);
    *point = search.safe;
    return code == ERR_COMPACTED ? ERR_OK : code; /* the rest has expired meanwhile */
}

void wrong_clock_warn(struct client *client, const char *command, kv_time asked, kv_rev selected)
{
    struct search search = {
        .time = asked, .latest = (time(NULL) + 1) * NS_PER_S, .log.next = selected};
    if (asked && read_page(client, &search, &(struct err){0}) == ERR_OK && search.younger)
        cmd_warn(command,
                 "a clock was wrong: revision %" PRId64 " follows %" PRId64 ", whose time is later "
                 "than the given one; check \"concordfs log\", and give the number of a revision",
                 selected, search.younger);
}
