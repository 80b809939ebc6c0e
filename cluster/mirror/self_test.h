/* A host's response to the tests of a rollout (proto/host_report.h). The gate runs their check, and
 * fs/hook their probe.
 *
 * Pure.
 */
#ifndef CLUSTER_MIRROR_SELF_TEST_H
#define CLUSTER_MIRROR_SELF_TEST_H

#include "cluster/mirror/gate.h"

/* Completes report, which has the revisions, the status of the hook, and the previous value of
 * tested. Without --check, state has only its mirror. is_probing: the test still awaits the hook.
 */
void self_test_report(const struct gate_state *state, bool is_probing, struct host_report *report);

#endif
