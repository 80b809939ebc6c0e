#include "cluster/api/auth/password.h"

#include <crypt.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"

#define SALT_SIZE 22

static const char alphabet[] = "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

/* The hash of password by the method and salt of setting; NULL: there is none. Lives in data. */
static const char *hash(struct bytes password, const char *setting, struct crypt_data *data)
{
    char text[PASSWORD_SIZE_MAX + 1] = {0};
    if (password.size > PASSWORD_SIZE_MAX ||
        (password.size && memchr(password.data, 0, password.size)))
        return NULL;
    if (password.size)
        memcpy(text, password.data, password.size);
    const char *ret = crypt_r(text, setting, data);
    explicit_bzero(text, sizeof(text));
    return ret && ret[0] == '$' ? ret : NULL;
}

static void data_free(struct crypt_data *data)
{
    explicit_bzero(data, sizeof(*data));
    free(data);
}

/* Generates the setting for crypt(3): method, cost and a random salt; musl has no crypt_gensalt(3).
 * The salt has 128 bits in 22 characters of 6 bits, so only the upper two bits of the last
 * character are used. */
static bool setting_draw(unsigned cost, char ret[PASSWORD_HASH_SIZE])
{
    uint8_t salt[SALT_SIZE];
    if (getrandom(salt, sizeof(salt), 0) != sizeof(salt))
        return false;
    salt[SALT_SIZE - 1] &= 0x30;
    for (size_t i = 0; i < SALT_SIZE; i++)
        salt[i] = (uint8_t)alphabet[salt[i] % 64];
    (void)snprintf(ret, PASSWORD_HASH_SIZE, "$2b$%02u$%.*s", cost, SALT_SIZE, (const char *)salt);
    return true;
}

enum err_code password_hash(struct bytes password, unsigned cost, struct buf *ret, struct err *err)
{
    char setting[PASSWORD_HASH_SIZE];
    if (password.size > PASSWORD_SIZE_MAX)
        return err_set(err, ERR_TOO_BIG, "bcrypt: password length exceeds %d bytes",
                       PASSWORD_SIZE_MAX);
    if (password.size && memchr(password.data, 0, password.size))
        return err_set(err, ERR_INVALID, "the password has a NUL byte");
    if (!setting_draw(cost, setting))
        return err_set_errno(err, errno, "cannot generate a random salt");
    struct crypt_data *data = mem_xzalloc(sizeof(*data));
    const char *text = hash(password, setting, data);
    if (text)
        buf_assign(ret, bytes_of_text(text));
    data_free(data);
    return text ? ERR_OK : err_set(err, ERR_INVALID, "crypt(3) of this system has no bcrypt");
}

enum err_code password_require_bcrypt(struct err *err)
{
    struct buf unused = {0};
    enum err_code code = password_hash(BYTES_EMPTY, PASSWORD_COST_MIN, &unused, err);
    buf_release(&unused);
    return code;
}

/* The comparison takes the same time wherever the hashes differ. */
static bool fits_exactly(struct bytes password, struct bytes with)
{
    struct crypt_data *data = mem_xzalloc(sizeof(*data));
    char *setting = bytes_to_text(with);
    const char *text = hash(password, setting, data);
    size_t size = text ? strlen(text) : 0;
    uint8_t difference = size != with.size || !size;
    for (size_t i = 0; i < size && i < with.size; i++)
        difference |= (uint8_t)text[i] ^ with.data[i];
    free(setting);
    data_free(data);
    return difference == 0;
}

bool password_fits(struct bytes password, struct bytes with)
{
    struct bytes line = text_strip_line(password);
    uint8_t with_cr[PASSWORD_SIZE_MAX];
    if (fits_exactly(password, with) ||
        (line.size && line.size < password.size && fits_exactly(line, with)))
        return true;
    if (!line.size || line.size >= sizeof(with_cr))
        return false;
    memcpy(with_cr, line.data, line.size);
    with_cr[line.size] = '\r';
    bool fits = fits_exactly(bytes_of(with_cr, line.size + 1), with);
    explicit_bzero(with_cr, sizeof(with_cr));
    return fits;
}

/* "$2b$", the cost in two digits, "$", then salt and digest. */
bool password_is_hash(struct bytes text)
{
    char copy[PASSWORD_HASH_SIZE + 1] = {0};
    if (text.size != PASSWORD_HASH_SIZE)
        return false;
    memcpy(copy, text.data, text.size);
    long cost = strtol(copy + 4, NULL, 10);
    return !strncmp(copy, "$2", 2) && strspn(copy + 2, "aby") == 1 && copy[3] == '$' &&
           strspn(copy + 4, "0123456789") == 2 && copy[6] == '$' &&
           strspn(copy + 7, alphabet) == PASSWORD_HASH_SIZE - 7 && cost >= PASSWORD_COST_MIN &&
           cost <= PASSWORD_COST_MAX;
}

/* This is a valid setting without a digest. crypt(3) does all its work for it, but the result is
 * longer, and so never equal. */
void password_lock(unsigned cost, struct buf *ret)
{
    buf_append_format(ret, "$2b$%02u$CCCCCCCCCCCCCCCCCCCCC.", cost);
}
