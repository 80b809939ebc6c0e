#include "cluster/net/tls_pipe.h"

#include <openssl/bio.h>
#include <pthread.h>

#include "proto/base/check.h"

static int read_some(BIO *bio, char *to, size_t room, size_t *ret_size)
{
    struct tls_pipe *pipe = BIO_get_data(bio);
    size_t size = room < pipe->in.size ? room : pipe->in.size;
    BIO_clear_retry_flags(bio);
    *ret_size = size;
    if (!size) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(to, pipe->in.data, size);
    pipe->in = bytes_skip(pipe->in, size);
    return 1;
}

static int write_all(BIO *bio, const char *from, size_t size, size_t *ret_size)
{
    struct tls_pipe *pipe = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    buf_append(&pipe->out, bytes_of(from, size));
    *ret_size = size;
    return 1;
}

static long control(BIO *bio, int command, long number, void *argument)
{
    (void)bio;
    (void)number;
    (void)argument;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *method; /* one for the process, and as long as it lives */

static void make_method(void)
{
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "pipe");
    CHECK(method && BIO_meth_set_read_ex(method, read_some) &&
          BIO_meth_set_write_ex(method, write_all) && BIO_meth_set_ctrl(method, control));
}

void tls_pipe_connect(struct tls_pipe *pipe, SSL *ssl)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_method);
    BIO *bio = BIO_new(method);
    CHECK(bio);
    BIO_set_data(bio, pipe);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
}
