/* The steps of opening.c that recovery.c also uses. All of them act as the member named by the
 * folder's in-memory identity. */
#ifndef CLUSTER_OPENING_INTERNAL_H
#define CLUSTER_OPENING_INTERNAL_H

#include "cluster/start/opening.h"

struct store_options opening_store_options(const struct opening *opening,
                                           const struct identity *identity);
/* Draws the ids of a new cluster's member. */
struct identity opening_draw_identity(struct opening *opening);
/* Opens options->wal, and options->store in options->home. */
enum err_code opening_log_and_store(struct opening *opening, struct wal_recovery *ret_recovery,
                                    struct node_options *options, struct err *err) MUST_USE;
/* Makes the log of a cluster of one, and gives the store that membership. */
enum err_code opening_first_alone(struct opening *opening, struct home *home,
                                  struct err *err) MUST_USE;

#endif
