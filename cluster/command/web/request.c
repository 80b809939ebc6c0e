#include "cluster/command/web/request.h"

#include <openssl/crypto.h>
#include <strings.h>

#include "cluster/rpc/headers.h"
#include "cluster/rpc/percent.h"

/* Returns what precedes the first separator, and leaves what follows it in *text. */
static struct bytes take_until(struct bytes *text, char separator)
{
    const uint8_t *found = text->size ? memchr(text->data, separator, text->size) : NULL;
    struct bytes first = bytes_of(text->data, found ? (size_t)(found - text->data) : text->size);
    *text = bytes_skip(*text, first.size + (found != NULL));
    return first;
}

/* Returns true for what may follow the name in Host: nothing, or ':' and digits. */
static bool is_port(struct bytes text)
{
    for (size_t i = 1; i < text.size; i++)
        if (!isdigit(text.data[i]))
            return false;
    return text.size == 0 || text.data[0] == ':';
}

static bool is_loopback(struct bytes host)
{
    static const char *const names[] = {"localhost", "127.0.0.1", "[::1]"};
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        size_t size = strlen(names[i]);
        if (host.size >= size && strncasecmp((const char *)host.data, names[i], size) == 0)
            return is_port(bytes_skip(host, size));
    }
    return false;
}

static bool is_from_here(struct bytes headers)
{
    const struct bytes scheme = BYTES_LITERAL("http://"), host = headers_find(headers, "host");
    struct bytes name, value;
    bool is_own = is_loopback(host);
    while (is_own && headers_next(&headers, &name, &value)) {
        if (bytes_equal(name, BYTES_LITERAL("host")))
            is_own = bytes_equal(value, host);
        else if (bytes_equal(name, BYTES_LITERAL("origin")))
            is_own = bytes_starts_with(value, scheme) &&
                     bytes_equal(bytes_skip(value, scheme.size), host);
    }
    return is_own;
}

enum web_status web_admit(struct bytes headers, const char *token, struct web_request *ret)
{
    struct bytes method = headers_find(headers, ":method"), query = headers_find(headers, ":path");
    struct bytes path = take_until(&query, '?'), name = path;
    bool is_absolute = take_until(&name, '/').size == 0;
    struct bytes given = take_until(&name, '/');
    *ret = (struct web_request){name, query, bytes_equal(method, BYTES_LITERAL("HEAD"))};
    if (!is_from_here(headers) || !is_absolute || given.size != WEB_TOKEN_LENGTH ||
        CRYPTO_memcmp(given.data, token, WEB_TOKEN_LENGTH) != 0)
        return WEB_FORBIDDEN;
    if (!ret->is_head && !bytes_equal(method, BYTES_LITERAL("GET")))
        return WEB_WRONG_METHOD;
    return path.size == 1 + given.size ? WEB_REDIRECT : WEB_OK;
}

bool web_next_parameter(struct bytes *query, const char *name, struct buf *ret)
{
    buf_clear(ret);
    while (query->size) {
        struct bytes value = take_until(query, '&');
        if (!bytes_equal(take_until(&value, '='), bytes_of_text(name)))
            continue;
        buf_append(ret, value);
        ret->size = percent_decode(ret->data, ret->size);
        return true;
    }
    return false;
}

void web_encode(struct bytes value, struct buf *ret)
{
    for (size_t i = 0; i < value.size; i++) {
        uint8_t byte = value.data[i];
        if (byte > ' ' && byte <= '~' && (isalnum(byte) || strchr("/-._", byte)))
            buf_append_u8(ret, byte);
        else
            buf_append_format(ret, "%%%02X", byte);
    }
}
