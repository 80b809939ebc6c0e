/* The claims of a JSON Web Token (RFC 7519): a flat JSON object, of which only a few members are
 * read. Any thread. */
#ifndef CLUSTER_CLAIMS_H
#define CLUSTER_CLAIMS_H

#include "proto/base/arena.h"

#define CLAIMS_DEPTH_MAX 16 /* of what is passed over */

/* Finds a member of the object that text is. Strings are decoded into arena. False: text is no such
 * object, or has no such member of that type. Of two with one name the last counts. */
bool claims_text(struct bytes text, const char *name, struct arena *arena, struct bytes *ret);
/* A number that is not negative, cut to an integer. */
bool claims_number(struct bytes text, const char *name, struct arena *arena, uint64_t *ret);

/* A string with its quotes. */
void claims_quote(struct bytes text, struct buf *ret);

/* Without padding (RFC 4648, 5). */
void claims_encode(struct bytes from, struct buf *ret);
bool claims_decode(struct bytes from, struct buf *ret);

#endif
