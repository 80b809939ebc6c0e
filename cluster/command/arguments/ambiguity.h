/* Refuses words that may have been meant differently, where the mistake would destroy or expose
 * something. Each function returns INVALID for those, with a text that says what to write instead.
 *
 * Ask no question in such a case: a script under "ssh -t" has a terminal too, and would hang.
 */
#ifndef CLUSTER_COMMAND_AMBIGUITY_H
#define CLUSTER_COMMAND_AMBIGUITY_H

#include "proto/base/err.h"
#include "proto/kv.h"

/* Refuses a time such as "6m", which backup programs read as months. */
enum err_code ambiguity_check_minutes(const char *time, struct err *err) MUST_USE;
/* Refuses put, as it was typed, if it sets the history to such a time, a limit to 0, which for the
 * timeouts of this program means no limit, or a size to so few bytes that a unit must be missing.
 */
enum err_code ambiguity_check_setting(const struct kv_put *put, struct err *err) MUST_USE;
/* Refuses an address in the list endpoints that is followed by a path, as for ZooKeeper. The text
 * ends with advice. */
enum err_code ambiguity_check_endpoints(const char *endpoints, const char *advice,
                                        struct err *err) MUST_USE;

#endif
