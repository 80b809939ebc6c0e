/* The part of source.h that takes generated messages. */
#ifndef CLUSTER_IMPORT_SOURCE_PB_H
#define CLUSTER_IMPORT_SOURCE_PB_H

#include "cluster/import/source.h"
#include "proto/schema/kv.pb-c.h"

/* Sends request (NULL: an empty one), and returns the response, which has the given type. Returns
 * NULL after an error, whose code is in err. */
void *source_call(struct source *source, const char *path, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *type, struct arena *arena, struct err *err);
enum err_code source_check_header(struct source *source, const Kv__ResponseHeader *header,
                                  struct err *err) MUST_USE;
/* Converts from, and borrows from it. CORRUPT: it has no key, or was changed after newest. */
enum err_code source_item(const Kv__KeyValue *from, kv_rev newest, struct kv_item *ret,
                          struct err *err) MUST_USE;

#endif
