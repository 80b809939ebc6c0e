/* Compares the content of a source's files and links with that in the cluster's folder.
 *
 * Each request is a round trip, so small files are read in pages: ranges of keys at the revision of
 * the plan.
 */
#ifndef CLUSTER_COMMAND_FLEET_PUBLISH_CONTENT_H
#define CLUSTER_COMMAND_FLEET_PUBLISH_CONTENT_H

#include "cluster/command/fleet/publish_plan.h"

/* counterparts has an item for each of plan->current: the source's file or link with that key, type
 * and size, or NULL. ret_is_equal has one for each entry of the source, also the skipped ones, and is set for those of the
 * counterparts that have the same content. Errors: those of source_tree_read and client_call. */
enum err_code publish_content_compare(const struct publish_plan *plan,
                                      const struct source_entry *const *counterparts,
                                      bool *ret_is_equal, struct err *err) MUST_USE;

#endif
