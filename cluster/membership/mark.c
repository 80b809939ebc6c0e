#include "cluster/membership/mark.h"

#include <stdlib.h>

#include "proto/base/mem.h"
/* The wire form is protobuf's (schema/member.proto), through proto/base/wire.h. */
#include "proto/base/wire.h"
#include "wal/wal.h"

#define MEMBERSHIP_FIELD 100

void membership_mark_encode(const struct membership *membership, struct buf *ret)
{
    struct buf encoded = {0};
    membership_encode(membership, &encoded);
    raft_conf_state_encode(&membership->configuration, ret);
    wire_put_bytes(ret, MEMBERSHIP_FIELD, buf_bytes(&encoded));
    buf_release(&encoded);
}

static bool decode(const struct snapshot_mark *mark, struct membership *ret)
{
    struct cursor cursor = cursor_of(blob_bytes(mark->configuration));
    struct wire_field field;
    while (wire_next(&cursor, &field))
        if (field.number == MEMBERSHIP_FIELD)
            return membership_decode(wire_bytes(&cursor, &field), ret, NULL) == ERR_OK;
    return false;
}

/* Skips other entries, and the changes that every member refuses. */
static void replay(struct membership *membership, const struct entry *entry)
{
    struct raft_conf_change change;
    struct membership_context context;
    if (raft_conf_change_decode(entry, &change) != ERR_OK ||
        membership_context_decode(change.context, &context) != ERR_OK ||
        membership_check(membership, &change, &context, NULL) != ERR_OK)
        return;
    struct raft_conf_state configuration = membership->configuration;
    if (raft_conf_state_apply(&configuration, &change) != ERR_OK)
        return;
    membership_update(membership, &change, &context);
    membership_apply(membership, entry->index, &context, &configuration);
}

void membership_mark_replay(const struct wal_recovery *log, struct membership *ret)
{
    membership_release(ret);
    if (!decode(&log->mark, ret))
        return;
    for (size_t i = 0; i < log->entry_count && log->entries[i].index <= log->state.commit; i++)
        replay(ret, &log->entries[i]);
}

bool membership_mark_configuration(const struct wal_recovery *log, struct raft_conf_state *ret)
{
    struct membership *logged = mem_xzalloc(sizeof *logged);
    membership_mark_replay(log, logged);
    *ret = logged->configuration;
    /* There are three cases: the mark has a membership; there is no mark, and the configuration is
     * empty; or an earlier release wrote the mark, with only a configuration. */
    bool is_known = logged->count || !log->mark.index ||
                    raft_conf_state_decode(blob_bytes(log->mark.configuration), ret) == ERR_OK;
    membership_release(logged);
    free(logged);
    return is_known;
}

bool membership_mark_has_peers(const struct wal_recovery *log, raft_id self)
{
    struct raft_conf_state configuration;
    if (!membership_mark_configuration(log, &configuration))
        return false;
    bool is_member = raft_id_set_contains(&configuration.voters, self) ||
                     raft_id_set_contains(&configuration.learners, self);
    return !log->mark.index ||
           configuration.voters.count + configuration.learners.count > (size_t)is_member;
}
