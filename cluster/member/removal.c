#include "cluster/member/removal.h"

#include <inttypes.h>

void removal_told(struct removal *removal, raft_id told_by)
{
    struct common *common = removal->common;
    bool was_known = common->is_removed;
    common->is_removed = true;
    if (told_by != RAFT_NOBODY && !raft_id_set_add(&removal->told_by, told_by))
        TRACE(common->trace, "removed, and more say so than can be members");
    if (was_known)
        return;
    TRACE(common->trace, "removed told-by=%" PRIu64, told_by);
    err_set(&removal->err, ERR_REMOVED,
            "member %016" PRIx64
            " was removed from its cluster permanently; to join as a new member: ssh MEMBER "
            "concordfs member invite | concordfs rejoin --data %s",
            common->identity.member_id, common_data_path(common));
}

/* Returns true if a majority of the other voters has told it. They have applied the removal, so
 * they need this member no more. */
static bool majority_told(const struct removal *removal)
{
    struct common *common = removal->common;
    const struct raft_id_set *voters = &common->membership.configuration.voters;
    size_t others = 0, told = 0;
    for (size_t i = 0; i < voters->count; i++) {
        others += voters->ids[i] != common->identity.member_id;
        told += raft_id_set_contains(&removal->told_by, voters->ids[i]);
    }
    return told > others / 2;
}

static void begin(void *part)
{
    struct removal *removal = part;
    struct common *common = removal->common;
    if (common->is_removed && majority_told(removal))
        common_fail(common, ERR_REMOVED, &removal->err);
}

static void on_membership(void *part, raft_index since)
{
    struct removal *removal = part;
    struct common *common = removal->common;
    (void)since;
    if (membership_was_removed(&common->membership, common->identity.member_id))
        removal_told(removal, RAFT_NOBODY);
}

const struct part_ops removal_part = {.begin = begin, .on_membership = on_membership};
