/* Base64 (RFC 4648). Each function appends to ret. Any thread. */
#ifndef PROTO_BASE_BASE64_H
#define PROTO_BASE_BASE64_H

#include "proto/base/bytes.h"

/* The standard alphabet, with padding. */
void base64_encode(struct bytes from, struct buf *ret);
/* Accepts both alphabets, with or without padding and line breaks. Returns false for other text. */
bool base64_decode(struct bytes from, struct buf *ret);

/* The alphabet for URLs, without padding. */
void base64_encode_url(struct bytes from, struct buf *ret);
/* Accepts only what base64_encode_url writes, so that a token has one spelling. */
bool base64_decode_url(struct bytes from, struct buf *ret);

#endif
