#include "cluster/command/history/publish_rollback.h"

#include <inttypes.h>

#include "cluster/command/history/restore_risks.h"
#include "proto/history_edit.h"

#define ATTEMPTS_MAX 20 /* while others change further excluded paths */

/* Lists the excluded paths that have changed since the publish. Sets *ret_has_others if any other
 * path has. */
static enum err_code list_kept(struct publish_plan *plan, kv_rev published, struct buf *ret,
                               bool *ret_has_others, struct err *err)
{
    struct change_list since = {0};
    enum err_code code =
        reader_compare(plan->client, plan->location->scope, published, 0, &since, err);
    buf_clear(ret);
    for (size_t i = 0; i < since.count; i++) {
        const struct history_difference *found = &since.items[i].difference;
        struct history_edit path = {.key = found->key, .is_directory = found->is_directory};
        if (publish_plan_excludes(plan, found))
            history_edit_append(&path, ret);
        else
            *ret_has_others = true;
    }
    change_list_release(&since);
    return code;
}

/* The store restores only if all paths that are not kept are as the publish has left them. */
static enum err_code restore(struct invocation *invocation, struct publish_plan *plan,
                             kv_rev published, kv_rev *ret_revision, struct err *err)
{
    struct socket_response response;
    struct buf message = {0}, kept = {0};
    buf_append_format(&message, "rollback of revision %" PRId64, published);
    struct history_change change = {.action = HISTORY_RESTORE,
                                    .scope = plan->location->scope,
                                    .revision = published - 1,
                                    .may_be_empty = true,
                                    .unchanged_since = published,
                                    .message = buf_bytes(&message)};
    bool has_others = false;
    enum err_code code = ERR_CONFLICT;
    for (int i = 0; i < ATTEMPTS_MAX && code == ERR_CONFLICT && !has_others; i++) {
        code = list_kept(plan, published, &kept, &has_others, err);
        change.edits = buf_bytes(&kept);
        if (!code)
            code = invocation_change(invocation, &change, &response, err);
    }
    if (!code)
        *ret_revision = response.revision;
    buf_release(&message);
    buf_release(&kept);
    return code;
}

enum err_code publish_rollback(struct invocation *invocation, struct publish_plan *plan,
                               kv_rev published, kv_rev *ret_revision, struct err *err)
{
    struct change_list undone = {0}, locked = {0};
    enum err_code code =
        reader_compare(plan->client, plan->location->scope, published, published - 1, &undone, err);
    if (!code)
        code = restore_risks_find_locked(invocation, &undone, &locked, err);
    if (!code)
        code = restore(invocation, plan, published, ret_revision, err);
    for (size_t i = 0; i < locked.count && !code; i++)
        invocation_warn(invocation, locked.items[i].difference.key,
                        "was rolled back although it is protected by a lock; the program that "
                        "uses it may lose changes or write them back");
    change_list_release(&undone);
    change_list_release(&locked);
    if (code == ERR_COMPACTED)
        err_set(err, code, "a compaction has discarded the previous state; publish a good source");
    return code;
}
