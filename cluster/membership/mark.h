/* The membership in the log. With it, a member whose store cannot be read still finds its peers,
 * knows their keys, and knows whether encryption is required.
 *
 * The configuration of a snapshot mark is a raftpb.ConfState with the whole membership as one more
 * field, 100. The core and all releases skip that field. Releases before 0.5 do not write it.
 */
#ifndef CLUSTER_MEMBERSHIP_MARK_H
#define CLUSTER_MEMBERSHIP_MARK_H

#include "cluster/membership/membership.h"

struct wal_recovery;

/* Appends the configuration for a mark at which membership holds. */
void membership_mark_encode(const struct membership *membership, struct buf *ret);
/* Computes the membership at the log's commit index, from its mark and the changes after that.
 * ret is released first, and stays empty if the mark has no membership. */
void membership_mark_replay(const struct wal_recovery *log, struct membership *ret);
/* Computes the voters and learners at the log's commit index, or at the mark if that has no
 * membership. Returns false if the mark cannot be decoded. */
bool membership_mark_configuration(const struct wal_recovery *log, struct raft_conf_state *ret);
/* Returns true if that configuration has a member other than self, or if the log has no mark yet,
 * as that of a joining member. */
bool membership_mark_has_peers(const struct wal_recovery *log, raft_id self);

#endif
