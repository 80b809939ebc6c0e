/* Encodes bytes as a JSON string, for output that is not built from jansson's values. */
#ifndef PROTO_JSON_TEXT_H
#define PROTO_JSON_TEXT_H

#include "proto/base/bytes.h"

/* Appends text in quotes, with U+0000 to U+001F as "\u00hh". Each byte that is not valid UTF-8
 * becomes "\ufffd"; returns false if there was one. DEL and C1 controls are not escaped. */
bool json_text_append(struct bytes text, struct buf *ret);

#endif
