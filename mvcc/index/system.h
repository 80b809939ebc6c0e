/* The system range: what passes over it, who may write inside, and metadata that dies with its key. */
#ifndef MVCC_SYSTEM_H
#define MVCC_SYSTEM_H

#include "proto/kv.h"

bool system_is_inside(struct bytes key);
/* Whether a range that starts at range_key shows key: not when key is inside and range_key is not. The same holds
 * for the fleet's part of it (proto/fleet_range.h). */
bool system_is_visible(struct bytes range_key, struct bytes key);

/* Whether a request may write key. DENIED: inside, without privilege. INVALID: a setting's value
 * (config_validate), a name in the range that nothing defines. value NULL: a delete. Pure. */
enum err_code system_check_write(unsigned level, bool privileged, struct bytes key, const struct bytes *value,
                                 struct err *err) MUST_USE;

/* Tells config that a key was put (value) or deleted (NULL), if it is a setting's. */
struct config;
void system_key_changed(struct config *config, struct bytes key, const struct bytes *value);
/* Returns true for the keys of pins and notes, which no request puts or deletes. */
bool system_is_protected(unsigned level, struct bytes key);

#endif
