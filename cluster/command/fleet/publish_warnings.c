#include "cluster/command/fleet/publish_warnings.h"

#include <stdio.h>

#include "cluster/command/history/undo_notices.h"

#define NAMED_MAX 20 /* of each kind; the others are counted */

static void warn_of_hard_links(const struct invocation *invocation,
                               const struct change_list *changes)
{
    for (size_t i = 0; i < changes->count; i++) {
        const struct history_difference *difference = &changes->items[i].difference;
        if (!difference->is_directory && difference->before.meta.links > 1)
            invocation_warn(invocation, difference->key,
                            "is separated from its other hard links; a rollback or restore joins "
                            "only those within the folder again");
    }
}

static void print_warning(const struct invocation *invocation,
                          const struct publish_warning *warning)
{
    char text[128] = "is a link that leads out of the folder, so hosts may lack its target; -L "
                     "publishes the target";
    if (warning->kind == PUBLISH_MORE_READABLE)
        snprintf(text, sizeof text,
                 "keeps the mode %04o, which is more readable than its source (%04o); use chmod "
                 "in a member's mount%s",
                 warning->mode, warning->source_mode, invocation->join ? "" : ", or --preserve");
    invocation_warn(invocation, warning->key, text);
}

void publish_warnings_print(const struct invocation *invocation, const struct publish_plan *plan)
{
    static const char *const kinds[PUBLISH_WARNING_KIND_COUNT] = {
        [PUBLISH_LINK_LEADS_OUT] = "links that lead out of the folder",
        [PUBLISH_MORE_READABLE] = "files that stay more readable than their source"};
    size_t counts[PUBLISH_WARNING_KIND_COUNT] = {0};
    notice_obstacles(invocation, &plan->leased);
    warn_of_hard_links(invocation, &plan->changes);
    for (size_t i = 0; i < plan->warning_count; i++)
        if (++counts[plan->warnings[i].kind] <= NAMED_MAX)
            print_warning(invocation, &plan->warnings[i]);
    for (size_t kind = 0; kind < PUBLISH_WARNING_KIND_COUNT; kind++)
        if (counts[kind] > NAMED_MAX)
            fprintf(stderr, "concordfs publish: there are %zu %s; only the first %d are named\n",
                    counts[kind], kinds[kind], NAMED_MAX);
}
