/* Notifies the members of a replaced cluster that they must stop, if the survivor has moved from
 * its old address. At the old address they would connect on their own and be rejected
 * (peers_options.former_ids).
 *
 * The notifier keeps connecting to each old member until a member of the new cluster has the same
 * name or address.
 */
#ifndef CLUSTER_RECOVERY_NOTIFIER_H
#define CLUSTER_RECOVERY_NOTIFIER_H

#include "cluster/member/part/common.h"
#include "cluster/member/part/part.h"
#include "cluster/member/rollback/former.h"
#include "cluster/member/rollback/lineage.h"

struct recovery_notifier {
    struct common *common;
    const struct former *former; /* NULL: there was no recovery */

    struct peers *peers; /* NULL: nobody is called */
    bool is_closing;
    struct peers_witness door;
    uint8_t report[LINEAGE_REPORT_SIZE];
};

extern const struct part_ops recovery_notifier_part;

/* Begins to call, if that is needed. net and address are the member's; NULL: it has no peers. */
void recovery_notifier_open(struct recovery_notifier *notifier, struct net *net,
                            const char *address);

#endif
