/* Encodes a login to an etcd API server, and decodes the token in its response (login.h). */
#include "cluster/client/login.h"

#include "proto/base/check.h"
#include "proto/message_pb.h"
#include "proto/schema/api.pb-c.h"

void login_encode_request(struct bytes user, struct bytes password, struct buf *ret)
{
    Api__AuthenticateRequest request = API__AUTHENTICATE_REQUEST__INIT;
    request.name = message_field(user);
    request.password = message_field(password);
    message_append(&request.base, ret);
}

bool login_decode_token(struct bytes response, struct buf *ret)
{
    struct arena arena = {0};
    const Api__AuthenticateResponse *message =
        message_unpack(&api__authenticate_response__descriptor, response, &arena);
    bool is_valid = message != NULL;
    if (is_valid)
        buf_append(ret, message_bytes(message->token));
    arena_release(&arena);
    return is_valid;
}

/* Only the end is compared: the reason of a canceled watch has a prefix, and other errors may quote
 * a key. */
bool login_is_needed(struct bytes error_text)
{
    static const char *const endings[] = {"etcdserver: invalid auth token",
                                          "etcdserver: revision of auth store is old",
                                          "etcdserver: user name is empty"};
    for (size_t i = 0; i < ARRAY_COUNT(endings); i++) {
        struct bytes ending = bytes_of_text(endings[i]);
        if (error_text.size >= ending.size &&
            bytes_equal(bytes_skip(error_text, error_text.size - ending.size), ending))
            return true;
    }
    return false;
}
