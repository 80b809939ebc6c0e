/* What the reopening of a store tells its member, besides the calls of store.h. */
#ifndef MVCC_STORE_REPLACE_H
#define MVCC_STORE_REPLACE_H

#include "mvcc/store/store.h"

/* As store_reattach. A failure closes the backend with its findings (mvcc/backend/findings.h), so
 * *ret_is_damage says whether they explain the error. */
enum err_code store_reattach_or_explain(struct store *store, const struct store_options *options,
                                        const struct store_replay *replay, bool *ret_is_damage,
                                        struct err *err) MUST_USE;

#endif
