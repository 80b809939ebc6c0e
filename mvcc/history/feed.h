/* Reads the feed of a prefix (proto/feed.h) from a store, one message at a time. A cursor is all
 * its state, so each page may come from another snapshot. */
#ifndef MVCC_HISTORY_FEED_H
#define MVCC_HISTORY_FEED_H

#include "mvcc/history/source.h"
#include "proto/feed.h"

/* ret lives in the source's arena. ret->next differs from the query's cursor, unless the query only
 * checks, or the host may have nothing newer. Errors: those of struct feed_query, IO, CORRUPT. */
enum err_code feed_read(const struct history_source *source, const struct feed_query *query,
                        struct feed_page *ret) MUST_USE;

#endif
