/* Stores whether this member's own mount has --on-change (records.h), so that a wait still expects
 * that mount while the member is down. Every member runs this once after its start, and also
 * deletes the records of removed members. It writes only what differs.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_FLEET_MOUNT_RECORD_H
#define CLUSTER_FLEET_MOUNT_RECORD_H

#include "proto/kv.h"

struct mount_record;

/* prefix is copied; NULL: the member has no such mount. */
struct mount_record *mount_record_new(struct kv *kv, const char *prefix);
/* Begins an attempt unless one is running. Repeat it until it returns true: the record is right. */
bool mount_record_store(struct mount_record *record);
/* After the kv has ended its requests. Accepts NULL. */
void mount_record_free(struct mount_record *record);

#endif
