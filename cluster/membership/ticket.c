#include "cluster/membership/ticket.h"

#include <stdio.h>

#include "cluster/membership/first_members.h"

/* The longest word between two slashes is HOST:PORT=KEY. */
#define WORD_MAX (MEMBER_ADDRESS_SIZE + MEMBER_KEY_TEXT_SIZE)

/* ---- writing ---- */

static void add_door(struct ticket *ticket, const struct membership_member *member)
{
    if (ticket->count == TICKET_DOORS_MAX || !member->address[0] ||
        !member_key_is_set(&member->key))
        return;
    struct ticket_door *door = &ticket->doors[ticket->count++];
    memcpy(door->address, member->address, sizeof door->address);
    door->key = member->key;
}

void ticket_add_doors(struct ticket *ticket, const struct membership *membership, raft_id self)
{
    for (size_t i = 0; i < membership->count; i++)
        if (membership->members[i].id == self)
            add_door(ticket, &membership->members[i]);
    for (size_t i = 0; i < membership->count; i++)
        if (membership->members[i].id != self)
            add_door(ticket, &membership->members[i]);
}

void ticket_format(const struct ticket *ticket, struct buf *ret)
{
    char secret[2 * TICKET_SECRET_SIZE + 1], key[MEMBER_KEY_TEXT_SIZE];
    hex_format(bytes_of(ticket->secret, sizeof ticket->secret), secret);
    buf_append_format(ret, TICKET_WORD "/1/%s/%s", ticket->name[0] ? ticket->name : "-", secret);
    for (size_t i = 0; i < ticket->count; i++) {
        member_key_format(&ticket->doors[i].key, key);
        buf_append_format(ret, "/%s=%s", ticket->doors[i].address, key);
    }
}

/* ---- reading ---- */

/* Takes the next candidate for an invitation from text: from TICKET_WORD up to a blank or control
 * character. Returns false if there is none. */
static bool next_candidate(struct bytes *text, struct bytes *ret)
{
    static const char start[] = TICKET_WORD "/";
    const uint8_t *at = text->size ? memmem(text->data, text->size, start, sizeof start - 1) : NULL;
    if (!at)
        return false;
    *text = bytes_skip(*text, (size_t)(at - text->data));
    size_t size = 0;
    while (size < text->size && at[size] > ' ')
        size++;
    *ret = bytes_of(at, size);
    *text = bytes_skip(*text, size);
    return true;
}

/* Takes the next word, up to a slash or the end. Returns false if there is none, or it is too
 * long. */
static bool next_word(struct bytes *text, char ret[WORD_MAX])
{
    const uint8_t *slash = text->size ? memchr(text->data, '/', text->size) : NULL;
    size_t size = slash ? (size_t)(slash - text->data) : text->size;
    if (!size || size >= WORD_MAX || memchr(text->data, '\0', size))
        return false;
    memcpy(ret, text->data, size);
    ret[size] = '\0';
    *text = bytes_skip(*text, size + 1);
    return true;
}

static bool take_name(const char *word, char ret[MEMBER_NAME_SIZE])
{
    if (strcmp(word, "-") == 0)
        return true;
    if (member_name_check(word, NULL) != ERR_OK)
        return false;
    snprintf(ret, MEMBER_NAME_SIZE, "%.*s", MEMBER_NAME_SIZE - 1, word);
    return true;
}

/* Adds the member that word, HOST:PORT=KEY, describes. Overwrites the "=" in word. */
static bool take_door(char *word, struct ticket *ret)
{
    char *key = strchr(word, '=');
    if (!key || ret->count == TICKET_DOORS_MAX)
        return false;
    *key++ = '\0';
    struct ticket_door *door = &ret->doors[ret->count++];
    if (strlen(word) >= sizeof door->address || member_address_check(word, NULL) != ERR_OK)
        return false;
    memcpy(door->address, word, strlen(word) + 1);
    return member_key_parse(key, &door->key);
}

static enum err_code parse_candidate(struct bytes candidate, struct ticket *ret, struct err *err)
{
    char word[WORD_MAX];
    struct ticket ticket = {0};
    struct bytes rest = bytes_skip(candidate, strlen(TICKET_WORD "/"));
    if (!next_word(&rest, word) || strcmp(word, "1") != 0)
        return err_set(err, ERR_INVALID,
                       "this invitation is for another version of concordfs: install the version "
                       "that the members have");
    bool is_whole = next_word(&rest, word) && take_name(word, ticket.name) &&
                    next_word(&rest, word) && hex_parse(word, ticket.secret, sizeof ticket.secret);
    while (is_whole && rest.size)
        is_whole = next_word(&rest, word) && take_door(word, &ticket);
    if (!is_whole || !ticket.count)
        return err_set(err, ERR_INVALID, "this invitation is damaged: copy the whole line");
    *ret = ticket;
    return ERR_OK;
}

enum err_code ticket_parse(struct bytes text, struct ticket *ret, struct err *err)
{
    struct bytes candidate, other;
    if (!next_candidate(&text, &candidate))
        return err_set(err, ERR_INVALID,
                       "this is not an invitation: \"concordfs member invite\" prints one");
    while (next_candidate(&text, &other))
        if (!bytes_equal(other, candidate))
            return err_set(err, ERR_INVALID, "there are several invitations: keep only one");
    return parse_candidate(candidate, ret, err);
}

bool ticket_is_meant(const char *text)
{
    return strncmp(text, TICKET_WORD, strlen(TICKET_WORD)) == 0;
}
