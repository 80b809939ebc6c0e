/* Members of JSON objects. Nothing is escaped for a terminal. */
#ifndef CLUSTER_COMMAND_DESCRIBE_JSON_H
#define CLUSTER_COMMAND_DESCRIBE_JSON_H

#include "proto/kv.h"

/* Appends ,"name":"text". If text is not UTF-8, its invalid bytes become U+FFFD, and the member
 * NAME_base64 follows with the exact bytes. */
void describe_json_text(const char *name, struct bytes text, struct buf *ret);
/* Appends ,"name":number, or null unless is_known. */
void describe_json_number(const char *name, bool is_known, int64_t number, struct buf *ret);
/* Appends ,"name":"2026-12-24T09:00:30.250000000Z", or null for 0. */
void describe_json_time(const char *name, kv_time time, struct buf *ret);
/* As describe_json_time, but 0 is a time too. */
void describe_json_instant(const char *name, kv_time time, struct buf *ret);

#endif
