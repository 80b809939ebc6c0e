/* Finds the keys whose changes fill the history, from a sample of the newest changes. */
#ifndef MVCC_STORE_BUSIEST_H
#define MVCC_STORE_BUSIEST_H

#include "mvcc/store/store.h"

/* Appends the longest prefix, up to a '/', that has more than half of the bytes written, or else
 * such a key. Appends nothing if there is neither. Any thread; takes a few milliseconds. */
void store_find_busiest(struct store *store, struct buf *ret);

#endif
