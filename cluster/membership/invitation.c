#include "cluster/membership/invitation.h"

#include <string.h>

#include "proto/base/check.h"

static bool is_over(const struct invitation *invitation, uint64_t time_ns)
{
    return time_ns > invitation->made_ns && time_ns - invitation->made_ns > INVITATION_MAX_NS;
}

static struct invitation *find(const struct invitations *invitations,
                               const uint8_t hash[INVITATION_HASH_SIZE])
{
    for (size_t i = 0; i < invitations->count; i++)
        if (memcmp(invitations->items[i].hash, hash, INVITATION_HASH_SIZE) == 0)
            return (struct invitation *)&invitations->items[i];
    return NULL;
}

static enum err_code check_make(const struct invitations *invitations,
                                const struct invitation_change *change, struct err *err)
{
    size_t open = 0;
    for (size_t i = 0; i < invitations->count; i++)
        open += !is_over(&invitations->items[i], change->time_ns);
    return open < INVITATIONS_MAX
               ? ERR_OK
               : err_set(err, ERR_READ_ONLY,
                         "%d invitations were made within the last hour: wait until one expires",
                         INVITATIONS_MAX);
}

static enum err_code check_use(const struct invitations *invitations,
                               const struct invitation_change *change, struct err *err)
{
    static const char again[] = "make another one with \"concordfs member invite\"";
    const struct invitation *invitation = find(invitations, change->hash);
    if (!invitation)
        return err_set(err, ERR_DENIED, "this invitation is unknown or has expired: %s", again);
    if (invitation->is_used)
        return err_set(err, ERR_DENIED, "this invitation was used already: %s", again);
    if (is_over(invitation, change->time_ns))
        return err_set(err, ERR_DENIED, "this invitation was made more than an hour ago: %s",
                       again);
    if (invitation->name[0] && strcmp(invitation->name, change->name) != 0)
        return err_set(err, ERR_DENIED,
                       "this invitation is not for a member named \"%s\": use the name that was "
                       "given to \"concordfs member invite\"",
                       change->name);
    return ERR_OK;
}

enum err_code invitations_check(const struct invitations *invitations,
                                const struct invitation_change *change, struct err *err)
{
    switch (change->act) {
    case INVITATION_MAKE:
        return check_make(invitations, change, err);
    case INVITATION_USE:
        return check_use(invitations, change, err);
    case INVITATION_NONE:
    case INVITATION_ACT_COUNT:
        break;
    }
    return ERR_OK;
}

bool invitations_have_unused(const struct invitations *invitations,
                             const uint8_t hash[INVITATION_HASH_SIZE])
{
    const struct invitation *invitation = find(invitations, hash);
    return invitation && !invitation->is_used;
}

static void drop_those_over(struct invitations *invitations, uint64_t time_ns)
{
    size_t kept = 0;
    for (size_t i = 0; i < invitations->count; i++)
        if (!is_over(&invitations->items[i], time_ns))
            invitations->items[kept++] = invitations->items[i];
    invitations->count = kept;
}

void invitations_apply(struct invitations *invitations, const struct invitation_change *change)
{
    if (change->act == INVITATION_USE) {
        find(invitations, change->hash)->is_used = true;
    } else if (change->act == INVITATION_MAKE) {
        drop_those_over(invitations, change->time_ns);
        CHECK(invitations->count < INVITATIONS_MAX);
        struct invitation *made = &invitations->items[invitations->count++];
        *made = (struct invitation){.made_ns = change->time_ns};
        memcpy(made->hash, change->hash, sizeof made->hash);
        memcpy(made->name, change->name, sizeof made->name);
    }
}

/* ---- the wire form ---- */

/* Encodes an invitation or a change of one, which share a form. state is is_used for the first,
 * and act for the second. */
static void put(struct buf *ret, uint32_t number, const uint8_t *hash, const char *name,
                uint64_t time_ns, uint64_t state)
{
    struct buf inner = {0};
    wire_put_bytes(&inner, 1, bytes_of(hash, INVITATION_HASH_SIZE));
    wire_put_some_bytes(&inner, 2, bytes_of_text(name));
    wire_put_u64(&inner, 3, time_ns);
    wire_put_some_u64(&inner, 4, state);
    wire_put_bytes(ret, number, buf_bytes(&inner));
    buf_release(&inner);
}

void invitations_encode(const struct invitations *invitations, uint32_t number, struct buf *ret)
{
    for (size_t i = 0; i < invitations->count; i++) {
        const struct invitation *one = &invitations->items[i];
        put(ret, number, one->hash, one->name, one->made_ns, one->is_used);
    }
}

void invitation_change_encode(const struct invitation_change *change, uint32_t number,
                              struct buf *ret)
{
    if (change->act != INVITATION_NONE)
        put(ret, number, change->hash, change->name, change->time_ns, change->act);
}

static void take(struct cursor *outer, const struct wire_field *from,
                 uint8_t hash[INVITATION_HASH_SIZE], char name[MEMBER_NAME_SIZE], uint64_t *time_ns,
                 uint64_t *state)
{
    struct cursor cursor = cursor_of(wire_bytes(outer, from));
    struct wire_field field;
    struct bytes found = BYTES_EMPTY, word = BYTES_EMPTY;
    while (wire_next(&cursor, &field))
        switch (field.number) {
        case 1:
            found = wire_bytes(&cursor, &field);
            break;
        case 2:
            word = wire_bytes(&cursor, &field);
            break;
        case 3:
            *time_ns = wire_u64(&cursor, &field);
            break;
        case 4:
            *state = wire_u64(&cursor, &field);
            break;
        }
    bool is_sound = !cursor.failed && found.size == INVITATION_HASH_SIZE &&
                    word.size < MEMBER_NAME_SIZE && !(word.size && memchr(word.data, 0, word.size));
    outer->failed |= !is_sound;
    if (!is_sound)
        return;
    memcpy(hash, found.data, found.size);
    memset(name, 0, MEMBER_NAME_SIZE);
    if (word.size)
        memcpy(name, word.data, word.size);
}

void invitations_take(struct cursor *cursor, const struct wire_field *field,
                      struct invitations *ret)
{
    struct invitation one = {0};
    uint64_t state = 0;
    take(cursor, field, one.hash, one.name, &one.made_ns, &state);
    one.is_used = state != 0;
    cursor->failed |= ret->count == INVITATIONS_MAX;
    if (!cursor->failed)
        ret->items[ret->count++] = one;
}

void invitation_change_take(struct cursor *cursor, const struct wire_field *field,
                            struct invitation_change *ret)
{
    uint64_t act = 0;
    take(cursor, field, ret->hash, ret->name, &ret->time_ns, &act);
    cursor->failed |= act >= INVITATION_ACT_COUNT;
    ret->act = cursor->failed ? INVITATION_NONE : (enum invitation_act)act;
}
