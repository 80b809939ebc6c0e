/* A watch on all keys of the source, which hands out its changes in order and in whole revisions.
 * After a broken connection it continues where it stopped.
 *
 * Errors: those of source.h and of the consumer; COMPACTED (the source has dropped changes that the
 * feed had not received); TIMEOUT (the watch does not deliver). Single-threaded.
 */
#ifndef CLUSTER_IMPORT_FEED_H
#define CLUSTER_IMPORT_FEED_H

#include "cluster/import/source.h"

struct feed;

struct feed_consumer {
    /* Receives one change. item is borrowed for the call. */
    enum err_code (*on_change)(void *context, const struct kv_item *item, bool is_deleted,
                               struct err *err);
    void *context;
};

/* Begins at the present revision of source, which is borrowed. */
enum err_code feed_open(struct feed **ret, struct source *source, struct feed_consumer consumer,
                        struct err *err) MUST_USE;
/* Accepts NULL. */
void feed_close(struct feed *feed);

/* Returns the revision up to which the consumer has all changes. It has no later one. */
kv_rev feed_revision(const struct feed *feed);
/* Hands out the changes that have arrived. */
enum err_code feed_poll(struct feed *feed, struct err *err) MUST_USE;
/* Hands out the changes up to revision, which the source has reached, and waits for them.
 * CONFLICT: the feed is beyond it. */
enum err_code feed_advance(struct feed *feed, kv_rev revision, struct err *err) MUST_USE;

#endif
