#include "cluster/fleet/host_invitation.h"

#include <stdio.h>

#include "cluster/membership/first_members.h"
#include "proto/base/crc32c.h"

#define START HOST_INVITATION_WORD "/"
#define VERSION_START START "1/"
#define PUBLISHER_START START "publish1/"
#define CHECKSUM_SIZE 9 /* with its '/' */

/* Takes text up to the separator or the end. */
static struct bytes next_word(struct bytes *text, char separator)
{
    const uint8_t *end = text->size ? memchr(text->data, separator, text->size) : NULL;
    struct bytes word = bytes_of(text->data, end ? (size_t)(end - text->data) : text->size);
    *text = bytes_skip(*text, word.size + 1);
    return word;
}

static bool is_graphic(uint8_t byte)
{
    return byte > ' ' && byte <= '~';
}

/* Copies word as a string. Returns false if it is empty or too long, or cannot be part of a
 * line. */
static bool copy_word(struct bytes word, char *to, size_t size)
{
    if (word.size == 0 || word.size >= size)
        return false;
    for (size_t i = 0; i < word.size; i++)
        if (!is_graphic(word.data[i]) || word.data[i] == '/')
            return false;
    memcpy(to, word.data, word.size);
    to[word.size] = '\0';
    return true;
}

/* ---- the directory ---- */

bool fleet_directory_add(struct fleet_directory *directory, struct bytes list)
{
    while (list.size) {
        char address[MEMBER_ADDRESS_SIZE] = "";
        size_t i = 0;
        if (!copy_word(next_word(&list, ','), address, sizeof address) ||
            member_address_check(address, NULL) != ERR_OK)
            return false;
        while (i < directory->address_count && strcmp(directory->addresses[i], address) != 0)
            i++;
        if (i == directory->address_count && i < FLEET_ADDRESSES_MAX)
            memcpy(directory->addresses[directory->address_count++], address, sizeof address);
    }
    return true;
}

void fleet_directory_set_keys(struct fleet_directory *directory, const struct fleet_key *key)
{
    directory->key_count = 0;
    key_of_secret(&key->current, &directory->keys[directory->key_count++]);
    if (key->has_next)
        key_of_secret(&key->next, &directory->keys[directory->key_count++]);
}

bool fleet_directory_has_key(const struct fleet_directory *directory, const struct member_key *key)
{
    for (size_t i = 0; i < directory->key_count; i++)
        if (member_key_equal(&directory->keys[i], key))
            return true;
    return false;
}

void fleet_directory_format(const struct fleet_directory *directory, struct buf *ret)
{
    char key[MEMBER_KEY_TEXT_SIZE];
    for (size_t i = 0; i < directory->key_count; i++) {
        member_key_format(&directory->keys[i], key);
        buf_append_format(ret, "%s%s", i ? "," : "", key);
    }
    buf_append_u8(ret, '/');
    for (size_t i = 0; i < directory->address_count; i++)
        buf_append_format(ret, "%s%s", i ? "," : "", directory->addresses[i]);
}

bool fleet_directory_parse(struct bytes text, struct fleet_directory *ret)
{
    struct bytes keys = next_word(&text, '/');
    memset(ret, 0, sizeof *ret);
    while (keys.size) {
        char key[MEMBER_KEY_TEXT_SIZE];
        if (ret->key_count == FLEET_KEYS_MAX ||
            !copy_word(next_word(&keys, ','), key, sizeof key) ||
            !member_key_parse(key, &ret->keys[ret->key_count++]))
            return false;
    }
    return ret->key_count > 0 && fleet_directory_add(ret, text);
}

/* ---- the invitation ---- */

static void format_checksum(struct bytes text, char ret[CHECKSUM_SIZE + 1])
{
    (void)snprintf(ret, CHECKSUM_SIZE + 1, "/%08x", (unsigned)crc32c(0, text));
}

void host_invitation_format(const struct host_invitation *invitation, struct buf *ret)
{
    char secret[2 * HOST_INVITATION_SECRET_SIZE + 1], checksum[CHECKSUM_SIZE + 1];
    size_t start = ret->size;
    hex_format(bytes_of(invitation->secret, sizeof invitation->secret), secret);
    buf_append_format(ret, "%s%s/%s/",
                      invitation->is_for_publisher ? PUBLISHER_START : VERSION_START,
                      invitation->group, secret);
    fleet_directory_format(&invitation->directory, ret);
    format_checksum(bytes_skip(buf_bytes(ret), start), checksum);
    buf_append(ret, bytes_of_text(checksum));
}

/* Takes the next word that begins with START. A quote ends it like a space, so a quoted invitation
 * is found too. The word is empty if there is none. */
static struct bytes next_candidate(struct bytes *text)
{
    const uint8_t *start = text->size ? memmem(text->data, text->size, START, strlen(START)) : NULL;
    size_t size = 0;
    if (!start)
        return BYTES_EMPTY;
    *text = bytes_skip(*text, (size_t)(start - text->data));
    while (size < text->size && is_graphic(start[size]) && !strchr("\"'", start[size]))
        size++;
    *text = bytes_skip(*text, size);
    return bytes_of(start, size);
}

bool host_invitation_is_meant(struct bytes text)
{
    return next_candidate(&text).size > 0;
}

/* line begins with START, so it is longer than a checksum. Returns false if it is damaged. */
static bool parse_line(struct bytes line, bool is_for_publisher, struct host_invitation *ret)
{
    char secret[2 * HOST_INVITATION_SECRET_SIZE + 1], checksum[CHECKSUM_SIZE + 1];
    struct bytes rest = bytes_of(line.data, line.size - CHECKSUM_SIZE);
    format_checksum(rest, checksum);
    if (!bytes_equal(bytes_skip(line, rest.size), bytes_of_text(checksum)))
        return false;
    rest = bytes_skip(rest, strlen(is_for_publisher ? PUBLISHER_START : VERSION_START));
    memset(ret, 0, sizeof *ret);
    ret->is_for_publisher = is_for_publisher;
    return copy_word(next_word(&rest, '/'), ret->group, sizeof ret->group) &&
           fleet_name_is_valid(bytes_of_text(ret->group)) &&
           copy_word(next_word(&rest, '/'), secret, sizeof secret) &&
           hex_parse(secret, ret->secret, sizeof ret->secret) &&
           fleet_directory_parse(rest, &ret->directory) && ret->directory.address_count > 0;
}

static enum err_code parse(struct bytes text, bool is_for_publisher, struct host_invitation *ret,
                           struct err *err)
{
    struct bytes line = next_candidate(&text);
    struct bytes start = bytes_of_text(is_for_publisher ? PUBLISHER_START : VERSION_START);
    if (is_for_publisher && (!line.size || bytes_starts_with(line, BYTES_LITERAL(VERSION_START))))
        return err_set(err, ERR_INVALID,
                       "this is %s: \"concordfs host invite --publish\" prints a credential",
                       line.size ? "an invitation for a host, which cannot publish"
                                 : "not a publishing credential");
    if (line.size == 0)
        return err_set(
            err, ERR_INVALID,
            "this is not an invitation for a host: \"concordfs host invite\" prints one");
    for (struct bytes other; (other = next_candidate(&text)).size;)
        if (!bytes_equal(other, line))
            return err_set(err, ERR_INVALID, "there are several invitations: keep only one");
    if (!is_for_publisher && bytes_starts_with(line, BYTES_LITERAL(PUBLISHER_START)))
        return err_set(err, ERR_INVALID,
                       "this is a publishing credential, which cannot mount: \"concordfs host "
                       "invite\" without --publish prints an invitation");
    /* A line that is cut off within its version is damaged, and not of another version. */
    if (line.size >= start.size && !bytes_starts_with(line, start))
        return err_set(err, ERR_INVALID,
                       "this invitation is for another version of concordfs: install the version "
                       "that the members have");
    if (!parse_line(line, is_for_publisher, ret))
        return err_set(err, ERR_INVALID, "this invitation is damaged: copy the whole line");
    return ERR_OK;
}

enum err_code host_invitation_parse(struct bytes text, struct host_invitation *ret, struct err *err)
{
    return parse(text, false, ret, err);
}

enum err_code publish_credential_parse(struct bytes text, struct host_invitation *ret,
                                       struct err *err)
{
    return parse(text, true, ret, err);
}
