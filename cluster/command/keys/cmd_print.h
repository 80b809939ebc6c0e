/* How commands print keys and values: plain as etcdctl does, or JSON in the shape of etcd's gateway
 * (keys and values in base64, fields that are zero left out). On stdout; cmd_finish tells whether all
 * of it arrived. */
#ifndef CLUSTER_CMD_PRINT_H
#define CLUSTER_CMD_PRINT_H

#include "cluster/client/client.h"
#include "cluster/command/options.h"

struct ProtobufCMessageDescriptor;

/* These escape control characters on a terminal (terminal.h). */
void print_bytes(struct bytes bytes);                   /* text, which may have several lines */
void print_line(struct bytes bytes);                    /* and a newline */
void print_name(struct bytes name);                     /* a key or a name */
void print_name_line(struct bytes name);                /* and a newline */
void print_json_text(struct bytes json);

void print_json_header(const struct client_header *header);     /* "header":{...} */
void print_json_item(const struct kv_item *item);       /* {"key":...} */

/* The same in lines of a name and a value, as etcdctl's -w fields. prefix: "" or "Prev". */
void print_fields_header(const struct client_header *header);
void print_fields_item(const char *prefix, const struct kv_item *item);

/* What an answer's header says. */
struct client_header print_header_of(const struct socket_response *response);

/* One message of etcd's API in JSON or as fields, with the newline. */
void answer_print(const struct ProtobufCMessageDescriptor *schema, struct bytes message, enum cmd_format format);
/* Appends a quoted string, as Go's %q has it. */
void answer_quote(struct bytes from, struct buf *to);
/* A KeyValue, as its key and its value in lines of their own. */
void answer_print_pair(struct bytes key_value);

#endif
