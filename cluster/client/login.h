/* The messages of a login (Auth.Authenticate), and the errors that call for another one. Pure. */
#ifndef CLUSTER_CLIENT_LOGIN_H
#define CLUSTER_CLIENT_LOGIN_H

#include "proto/base/bytes.h"

#define LOGIN_PATH "/etcdserverpb.Auth/Authenticate"
/* A token may be stale on arrival if users or roles change meanwhile, but not every time. */
#define LOGIN_RETRIES_MAX 4

/* Appends the request. */
void login_encode_request(struct bytes user, struct bytes password, struct buf *ret);
/* Appends the token of response. Returns false if response is malformed. */
bool login_decode_token(struct bytes response, struct buf *ret);
/* Returns true if a server's error text means that the token has expired, is stale, or is missing
 * because authentication was enabled after the login. The rejected request had no effect. */
bool login_is_needed(struct bytes error_text);

#endif
