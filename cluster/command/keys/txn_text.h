/* Parses a transaction in etcdctl's text format: the comparisons, an empty line, the operations on
 * success, an empty line, and the operations on failure.
 *
 *     mod("/app/port") > "0"
 *
 *     put /app/port 8080
 *
 *     get /app/port
 */
#ifndef CLUSTER_TXN_TEXT_H
#define CLUSTER_TXN_TEXT_H

#include "proto/base/bytes.h"
#include "proto/base/err.h"

/* Appends the comparison in line to a TxnRequest (proto/schema/kv.proto). Errors: INVALID the line
 * is malformed; the message quotes it. */
enum err_code txn_text_compare(const char *line, struct buf *request, struct err *err) MUST_USE;
/* field: TXN_SUCCESS or TXN_FAILURE. Settings are converted to decimal numbers. Errors:
 * INVALID as above; DENIED the line is valid, but puts a setting that cannot be read, or may not
 * mean what was intended. */
enum err_code txn_text_operation(const char *line, uint32_t field, struct buf *request,
                                 struct err *err) MUST_USE;

#endif
