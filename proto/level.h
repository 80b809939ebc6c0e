/* Levels: the rules that the members of a cluster use in their log and store. This is the one list
 * of them.
 *
 * Members of several versions serve in one cluster. All of them must read each log entry alike. So
 * a new kind of entry, a new field of an entry, or a new rule of applying gets a level, and is used
 * only from that level on:
 *
 *     each member     tells the highest level that its program knows when it connects
 *                     (cluster/peer/frame.h)
 *     the leader      raises the cluster's level when every member, learners too, has told a higher
 *                     one (cluster/member/upgrade.h)
 *     the entry       that raises it is a change of the membership, in which the level is kept
 *                     (cluster/membership/membership.h, M7)
 *
 * Invariants
 *   - Applying an entry depends on the replicated level alone, never on what the program knows.
 *   - A level never falls.
 *   - A program that does not know the cluster's level is refused: when it joins, when it connects
 *     to a member, and when it opens its store.
 *   - Below LEVEL_TIMES log and store are those of the first release: its program may be installed
 *     again.
 *
 * To add a rule: add a level, unless LEVEL_KNOWN was never released. Ask store->level where the
 * rule is applied, and common->membership.level, or proposer->level, where an entry is made.
 */
#ifndef PROTO_LEVEL_H
#define PROTO_LEVEL_H

#include "proto/base/err.h"

enum level {
    LEVEL_FIRST = 0, /* the first release, which knows no levels */
    LEVEL_TIMES = 1, /* entries have a time beside the stamp (proto/kv_pb.h) */
    /* entries name the client that asked; users, roles and the members' keys are replicated */
    LEVEL_ACCESS = 2,
    /* values in pieces, hard links, locks; every mount enforces ACLs; a default quota; swapped
     * addresses; all members hear each other */
    LEVEL_FILES = 3,

    LEVEL_KNOWN = LEVEL_FILES /* the highest one that this program knows */
};

/* The field of an encoded membership that has the level (schema/member.proto). The store reads it
 * there. */
#define LEVEL_FIELD 5

/* Compares the level that a cluster uses with the highest one that a member knows. OUTDATED: it is
 * too low. */
static inline enum err_code level_check(unsigned used, unsigned known, struct err *err)
{
    if (used <= known)
        return ERR_OK;
    return err_set(err, ERR_OUTDATED,
                   "the cluster uses level %u, and this program knows levels up to %u: start this "
                   "member with the "
                   "newer version of concordfs that the other members have",
                   used, known);
}

#endif
