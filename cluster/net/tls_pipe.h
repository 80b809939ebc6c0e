/* The input and output of an SSL object, without an intermediate copy. It reads received bytes in
 * place and appends its output to a buffer.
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
