#include "cluster/command/fleet/publish_successors.h"

#include <inttypes.h>

/* Adds the changes that revision has made in the folder, except those of excluded paths. */
static enum err_code add_revision(struct publish_successors *self, kv_rev revision, struct err *err)
{
    struct publish_plan *plan = self->plan;
    struct change_list found = {0};
    enum err_code code =
        reader_compare(plan->client, plan->location->scope, revision - 1, revision, &found, err);
    for (size_t i = 0; i < found.count; i++)
        if (!publish_plan_excludes(plan, &found.items[i].difference))
            change_list_add(&self->changes, &found.items[i].difference, revision - 1, revision);
    change_list_release(&found);
    return code;
}

/* Reads the folder's log backwards, one revision for each query, from the newest down to
 * self->known. Only the first query can need a quorum: the later ones are about older revisions,
 * which the member then has. */
enum err_code publish_successors_update(struct publish_successors *self, bool is_strict,
                                        struct err *err)
{
    struct history_query query = {.kind = HISTORY_LOG,
                                  .scope = self->plan->location->scope,
                                  .limit = 1,
                                  .serializable = !is_strict};
    kv_rev newest = 0;
    do {
        struct history_result found;
        enum err_code code = client_query_history(self->plan->client, &query, &found, err);
        if (code)
            return code;
        if (found.floor > self->known)
            return err_set(err, ERR_COMPACTED,
                           "after a compaction, it is unknown whether the folder has changed since "
                           "revision %" PRId64,
                           self->known);
        newest = newest ? newest : found.newest;
        query.revision = found.next;
        query.serializable = true;
        if (found.count && found.points[0].revision > self->known)
            code = add_revision(self, found.points[0].revision, err);
        if (code)
            return code;
    } while (query.revision > self->known);
    self->known = newest > self->known ? newest : self->known;
    return ERR_OK;
}

kv_rev publish_successors_find(const struct publish_successors *self, struct bytes prefix)
{
    const struct change_list *changes = &self->changes;
    struct history_scope mounted = history_scope_of_directory(prefix);
    kv_rev first = 0;
    for (size_t i = 0; i < changes->count; i++) {
        const struct file_change *change = &changes->items[i];
        if ((!first || change->after_revision < first) &&
            history_scope_contains(&mounted, change->difference.key))
            first = change->after_revision;
    }
    return first;
}

void publish_successors_init(struct publish_successors *successors, struct publish_plan *plan,
                             kv_rev revision)
{
    *successors = (struct publish_successors){.plan = plan, .known = revision};
}

void publish_successors_release(struct publish_successors *successors)
{
    change_list_release(&successors->changes);
}
