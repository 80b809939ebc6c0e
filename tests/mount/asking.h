/* A synchronous etcd API client for a port on the local host; it makes one call at a time. The
 * header is self-contained: the including file needs no further definitions. A connection or
 * protocol error exits the program with status 2. */
#ifndef TESTS_MOUNT_ASKING_H
#define TESTS_MOUNT_ASKING_H

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/rpc/rpc_client.h"

static struct asking {
    int server;
    struct rpc_client *client;
    bool is_answered;
    /* Set it for a streaming call, which does not end by itself. Its first message is the answer.
     */
    bool wants_one;
    enum grpc_status status;
    struct buf text, message; /* of the last answer */
} asking;

static void asking_on_message(struct rpc_ask *ask, struct bytes message)
{
    buf_assign(&asking.message, message);
    if (asking.wants_one)
        rpc_client_cancel(ask->client, ask);
}

static void asking_on_ended(struct rpc_ask *ask, enum grpc_status status, struct bytes text)
{
    (void)ask;
    bool is_enough = asking.wants_one && asking.message.size;
    asking.status = is_enough ? GRPC_OK : status;
    buf_assign(&asking.text, is_enough ? BYTES_EMPTY : text);
    asking.is_answered = true;
}

static void asking_open(const char *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t)strtoul(port, NULL, 10)),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    asking.server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (asking.server < 0 ||
        connect(asking.server, (struct sockaddr *)&address, sizeof(address)) != 0) {
        perror("connect");
        exit(2);
    }
    asking.client = rpc_client_new("127.0.0.1");
}

static void asking_close(void)
{
    rpc_client_free(asking.client);
    close(asking.server);
    buf_release(&asking.text);
    buf_release(&asking.message);
}

/* Calls the method at path, and waits. The answer is then in asking.status, text and message. */
static void asking_ask(const char *path, struct bytes request)
{
    struct rpc_ask ask = {.message = asking_on_message, .ended = asking_on_ended};
    uint8_t room[4096];
    asking.is_answered = false;
    buf_clear(&asking.message);
    rpc_client_call(asking.client, &ask, path);
    rpc_client_send(asking.client, &ask, request, true);
    while (!asking.is_answered) {
        struct buf out = {0};
        while (rpc_client_take(asking.client, &out)) {
        }
        if (out.size && write(asking.server, out.data, out.size) != (ssize_t)out.size)
            exit(2);
        buf_release(&out);
        if (asking.is_answered)
            break;
        ssize_t size = read(asking.server, room, sizeof(room));
        if (size <= 0 ||
            rpc_client_receive(asking.client, bytes_of(room, (size_t)size), NULL) != ERR_OK)
            exit(2);
    }
}

#endif
