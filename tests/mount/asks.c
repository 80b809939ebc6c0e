/* asks PORT TOKEN METHOD=HEX..: calls methods of etcd's API at 127.0.0.1:PORT, each with the
 * message that is given in hexadecimal digits, and with TOKEN ("": none). Prints a line for each:
 * METHOD, gRPC's status, and the text; of an answer the texts in it. "USER:PASSWORD" as TOKEN logs
 * in first. */
#include <ctype.h>

#include "proto/base/wire.h"
#include "tests/mount/asking.h"

/* Prints the texts in a protobuf message: each run of at least 12 printable bytes. */
static void answer_print(struct bytes message)
{
    for (size_t i = 0, start = 0; i <= message.size; i++) {
        if (i < message.size && isprint(message.data[i]))
            continue;
        if (i - start >= 12)
            printf(" %.*s", (int)(i - start), (const char *)message.data + start);
        start = i + 1;
    }
}

static void log_in(const char *user)
{
    const char *colon = strchr(user, ':');
    struct buf request = {0};
    wire_put_bytes(&request, 1, bytes_of(user, (size_t)(colon - user)));
    wire_put_bytes(&request, 2, bytes_of_text(colon + 1));
    asking_ask("/etcdserverpb.Auth/Authenticate", buf_bytes(&request));
    buf_release(&request);
    struct cursor cursor = cursor_of(buf_bytes(&asking.message));
    struct wire_field field;
    if (asking.status != GRPC_OK) {
        fprintf(stderr, "asks: %.*s\n", (int)asking.text.size, (const char *)asking.text.data);
        exit(1);
    }
    while (wire_next(&cursor, &field))
        if (field.number == 2)
            rpc_client_set_header(asking.client, "token", wire_bytes(&cursor, &field));
}

static void call(char *method)
{
    struct buf message = {0};
    char *sign = strchr(method, '=');
    for (const char *at = sign ? sign + 1 : ""; at[0] && at[1]; at += 2) {
        const char digits[] = {at[0], at[1], 0};
        buf_append_u8(&message, (uint8_t)strtoul(digits, NULL, 16));
    }
    if (sign)
        *sign = 0;
    char path[200];
    (void)snprintf(path, sizeof(path), "/%s", method);
    asking.wants_one = strstr(method, "Watch/Watch") || strstr(method, "Observe");
    asking_ask(path, buf_bytes(&message));
    printf("%s %d%s%.*s", method, asking.status, asking.text.size ? " " : "", (int)asking.text.size,
           asking.text.data ? (const char *)asking.text.data : "");
    if (asking.status == GRPC_OK)
        answer_print(buf_bytes(&asking.message));
    printf("\n");
    buf_release(&message);
}

int main(int argc, char **argv)
{
    if (argc < 4)
        return 2;
    asking_open(argv[1]);
    if (strchr(argv[2], ':'))
        log_in(argv[2]);
    else if (argv[2][0])
        rpc_client_set_header(asking.client, "token", bytes_of_text(argv[2]));
    for (int i = 3; i < argc; i++)
        call(argv[i]);
    asking_close();
    return 0;
}
