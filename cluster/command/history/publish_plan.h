/* Compares a local folder with a folder of the cluster, and decides what a publish changes.
 *
 *   - Content, type and the owner's execute bit are compared; with preserves, all attributes.
 *   - An existing file keeps its other attributes. A new one, or one of another type, gets the
 *     owner of the cluster's folder and the source's mode without set-id bits.
 *   - Excluded paths stay, and so do the folders that contain them.
 */
#ifndef CLUSTER_COMMAND_HISTORY_PUBLISH_PLAN_H
#define CLUSTER_COMMAND_HISTORY_PUBLISH_PLAN_H

#include "cluster/command/history/location.h"
#include "cluster/command/history/reader.h"
#include "cluster/command/history/source_tree.h"

/* Fill in the first four fields, and zero the others. */
struct publish_plan {
    struct client *client;
    const struct location *location;
    const struct source_tree *source;
    bool preserves;

    kv_rev revision;            /* with which the source was compared */
    struct change_list changes; /* in the order of keys; "after" is the state that is published */

    /* private */
    struct source_key *keys; /* one for each entry of the source, sorted */
    struct arena arena;
};

/* Compares with the newest revision; a second call replaces the result. Errors:
 *   INVALID    a name that no key has; the location is a file; a file would replace a folder with
 *              excluded paths
 *   and those of source_tree.h and client_call */
enum err_code publish_plan_make(struct publish_plan *plan, struct err *err) MUST_USE;
/* Returns the source of the file at key, which a change creates or modifies. */
const struct source_entry *publish_plan_source(const struct publish_plan *plan, struct bytes key);
/* Returns true if the exclusions match a file or folder of the cluster's folder. */
bool publish_plan_excludes(struct publish_plan *plan, const struct history_difference *found);
void publish_plan_release(struct publish_plan *plan);

#endif
