#include "cluster/start/own_key.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/net/algorithm.h"
#include "cluster/platform/textfile.h"

#define FORMAT "concordfs key\nsecret %64[0-9a-f]\n%7s"
#define ENTRY_START "\nlasting "

static void format_entry(const struct keyring_entry *entry, struct buf *ret)
{
    char secret[2 * KEY_SECRET_SIZE + 1];
    char fingerprint[MEMBER_KEY_TEXT_SIZE], certificate[MEMBER_KEY_TEXT_SIZE];
    hex_format(bytes_of(entry->secret.bytes, KEY_SECRET_SIZE), secret);
    member_key_format(&entry->fingerprint, fingerprint);
    member_key_format(&entry->certificate, certificate);
    buf_append_format(ret, "lasting %s %s %s %" PRIu32 "\n", secret, fingerprint, certificate,
                      entry->rank);
}

static bool parse_entry(const char *line, struct keyring_entry *ret)
{
    char secret[2 * KEY_SECRET_SIZE + 1], rank[10];
    char fingerprint[MEMBER_KEY_TEXT_SIZE], certificate[MEMBER_KEY_TEXT_SIZE];
    if (sscanf(line, ENTRY_START "%64s %32s %32s %9[0-9]", secret, fingerprint, certificate,
               rank) != 4)
        return false;
    ret->rank = (uint32_t)strtoul(rank, NULL, 10);
    return hex_parse(secret, ret->secret.bytes, KEY_SECRET_SIZE) &&
           member_key_parse(fingerprint, &ret->fingerprint) &&
           member_key_parse(certificate, &ret->certificate);
}

static bool parse_ring(const char *text, struct keyring *ret)
{
    for (const char *at = strstr(text, ENTRY_START); at; at = strstr(at + 1, ENTRY_START))
        if (ret->count == NET_LASTING_KEYS_MAX || !parse_entry(at, &ret->entries[ret->count++]))
            return false;
    return true;
}

static enum err_code write_key(const struct own_key *key, struct err *err)
{
    char digits[2 * KEY_SECRET_SIZE + 1];
    struct buf text = {0};
    hex_format(bytes_of(key->secret.bytes, KEY_SECRET_SIZE), digits);
    buf_append_format(&text, "concordfs key\nsecret %s\n%s", digits,
                      key->is_founder ? "founder\n" : "");
    for (size_t i = 0; i < key->ring.count; i++)
        format_entry(&key->ring.entries[i], &text);
    enum err_code code = textfile_write(key->folder->disk, "key", buf_bytes(&text), err);
    explicit_bzero(text.data, text.size);
    buf_release(&text);
    return code;
}

static enum err_code save_ring(struct keyring *ring, struct err *err)
{
    return write_key(container_of(ring, struct own_key, ring), err);
}

static enum err_code read_key(struct own_key *ret, const struct datadir *folder, struct err *err)
{
    struct buf text = {0};
    char digits[2 * KEY_SECRET_SIZE + 1] = "", word[8] = "";
    enum err_code code = textfile_read(folder->disk, "key", &text, err);
    buf_append_u8(&text, '\0');
    bool is_read = code == ERR_OK && sscanf((const char *)text.data, FORMAT, digits, word) >= 1 &&
                   hex_parse(digits, ret->secret.bytes, KEY_SECRET_SIZE) &&
                   parse_ring((const char *)text.data, &ret->ring);
    ret->is_founder = strcmp(word, "founder") == 0;
    explicit_bzero(text.data, text.size);
    buf_release(&text);
    if (is_read || code == ERR_NOT_FOUND || code == ERR_IO)
        return code;
    return err_set(
        err, ERR_CORRUPT,
        "\"%s/key\" is damaged: remove it, and this member generates a new key, which the others "
        "accept after \"concordfs member key\"",
        folder->path);
}

enum err_code own_key_require_algorithms(const struct start *start, struct err *err)
{
    bool serves_hosts = start->listen_hosts[0];
    enum err_code code = algorithm_require_basics(err);
    if (code != ERR_OK || !(serves_hosts || (start->listen[0] && !start->peer_certificate[0])))
        return code;
    code = tls_require_own_keys(err);
    return code == ERR_OK
               ? ERR_OK
               : err_wrap(err, code, "%s",
                          serves_hosts ? "--listen-hosts" : "--listen without --peer-cert");
}

enum err_code own_key_open(struct own_key *ret, const struct start *start,
                           const struct datadir *folder, struct err *err)
{
    bool is_first = start->kind != START_AGAIN,
         is_founder = start->kind == START_ALONE || start->kind == START_FORM;
    *ret = (struct own_key){.ring.save = save_ring, .folder = folder};
    enum err_code code = own_key_require_algorithms(start, err);
    if (code == ERR_OK)
        code = read_key(ret, folder, err);
    /* A failed first start may have left a key with the wrong "founder" line. Its secret is then
     * kept, and the file is written again. */
    if (code == ERR_OK && (!is_first || ret->is_founder == is_founder))
        return code;
    if (code != ERR_OK && code != ERR_NOT_FOUND)
        return code;
    if (code == ERR_NOT_FOUND)
        key_draw(ret->secret.bytes, KEY_SECRET_SIZE);
    ret->is_founder = is_founder;
    return write_key(ret, err);
}

struct tls_files start_client_files(const struct start *start)
{
    return (struct tls_files){start->certificate, start->key,
                              start->client_authority[0] ? start->client_authority : NULL};
}

static const char *given_path(const char *link, const char *resolved)
{
    const char *path = link[0] ? link : resolved;
    return path[0] ? path : NULL;
}

struct tls_member own_key_shown(struct own_key *key, const struct start *start)
{
    struct tls_member shown = {.secret = key ? &key->secret : NULL,
                               .ring = key ? &key->ring : NULL};
    if (!start->peer_certificate[0])
        return shown;
    shown.files =
        (struct tls_files){given_path(start->peer_certificate_link, start->peer_certificate),
                           given_path(start->peer_key_link, start->peer_key),
                           given_path(start->peer_authority_link, start->peer_authority)};
    if (start->peer_certificate_link[0] || start->peer_key_link[0])
        shown.resolved = (struct tls_files){start->peer_certificate, start->peer_key,
                                            given_path("", start->peer_authority)};
    return shown;
}
