/* Conversion between protobuf messages and the JSON formats that etcd clients use. */
#ifndef CLUSTER_GATEWAY_JSON_H
#define CLUSTER_GATEWAY_JSON_H

#include "cluster/api/gateway/schema.h"
#include "proto/base/err.h"

#define JSON_DEPTH_MAX 32 /* txns may be nested, and each level is four of JSON */
/* of one message: a txn of 128 comparisons and twice 128 operations has some thousand */
#define JSON_VALUES_MAX 20000

enum json_style {
    JSON_GATEWAY, /* protobuf's: numbers of 64 bits as text, names of enums */
    JSON_ETCDCTL, /* etcdctl's -w json: all numbers as numbers, choices in Go's form */
};

/* Appends the message as an object, without fields that are zero. What the schema does not know is
 * left out; what does not decode ends the object. */
void json_write(const struct ProtobufCMessageDescriptor *schema, struct bytes message,
                enum json_style style, struct buf *to);
/* Reads the message that text begins with, takes it off, and appends its protobuf form. What the
 * schema does not know is passed over. INVALID: it is no JSON, is beyond the bounds above, or a
 * field has another type; err says which. */
enum err_code json_read(const struct ProtobufCMessageDescriptor *schema, struct bytes *text,
                        struct buf *ret, struct err *err) MUST_USE;

#endif
