/* What an SSL reads from and writes to, without a copy in between: it reads bytes where they lie,
 * and writes to the end of a buffer.
 *
 * Loop thread only.
 */
#ifndef CLUSTER_TLS_PIPE_H
#define CLUSTER_TLS_PIPE_H

#include <openssl/ssl.h>

#include "proto/base/bytes.h"

struct tls_pipe {
    struct bytes in; /* what has come and was not read yet; borrowed */
    struct buf out;  /* what is to be sent */
};

/* Connects ssl to the pipe, which stays where it is as long as ssl lives. */
void tls_pipe_connect(struct tls_pipe *pipe, SSL *ssl);

#endif
