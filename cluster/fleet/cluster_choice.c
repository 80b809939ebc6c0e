#include "cluster/fleet/cluster_choice.h"

#include "proto/base/limits.h"

/* Each restore skips RESTORE_REVISION_GAP revisions, which is the only trace that the restores of
 * all releases leave. A billion writes look like a restore too. But they raise the rank of later
 * copies as well, so the original still has the lowest. */
uint64_t cluster_rank(kv_rev since, kv_rev revision)
{
    return 1 + (revision > since ? (uint64_t)(revision - since) / RESTORE_REVISION_GAP : 0);
}

bool cluster_is_issuer(const struct kv_request *read, uint64_t rank_max)
{
    const struct kv_range_result *found = &read->result.range;
    return found->count &&
           cluster_rank(found->items[0].create_revision, read->revision) <= rank_max;
}

bool cluster_choice_note(struct cluster_choice *choice, enum cluster_attempt attempt,
                         size_t address_count, size_t *address)
{
    struct cluster_round *round = &choice->round;
    round->reached += attempt == CLUSTER_REACHED;
    if (attempt == CLUSTER_DECLINED) {
        round->declined++;
        round->declined_address = *address;
    }
    if (++round->attempts < address_count)
        return false;
    bool falls_back = round->declined && !round->reached && !choice->is_final;
    choice->is_held_back = round->declined && round->reached;
    if (falls_back) {
        choice->restores++;
        *address = round->declined_address;
    }
    *round = (struct cluster_round){0};
    return falls_back;
}

void cluster_choice_explain(const struct cluster_choice *choice, struct err *failure)
{
    if (choice->is_held_back && !choice->is_final && failure->code != ERR_DENIED)
        (void)err_wrap(
            failure, failure->code,
            "the original cluster responds; only if the restored one replaces it, stop "
            "all members of the original (\"concordfs host adopt\" also works, but first "
            "gives all hosts the restored files)");
}
