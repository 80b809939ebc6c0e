#include "cluster/fleet/records.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster/fleet/fields.h"

bool fleet_name_is_valid(struct bytes name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    for (size_t i = 0; i < name.size; i++)
        if (!memchr(allowed, name.data[i], sizeof allowed - 1))
            return false;
    return name.size > 0 && name.size < FLEET_NAME_SIZE && name.data[0] != '-';
}

static bool is_name(const char *text)
{
    return fleet_name_is_valid(bytes_of_text(text));
}

/* ---- hosts ---- */

enum host_field {
    HOST_NAME = 1,
    HOST_GROUP,
    HOST_MOUNTPOINT,
    HOST_PREFIX,
    HOST_MACHINE,
    HOST_INVITATION,
    HOST_RIGHTS,
    HOST_ENROLLED,
    HOST_SEEN,
};

struct bytes fleet_host_key(const char *prefix, const struct member_key *id,
                            char space[FLEET_RECORD_KEY_SIZE])
{
    char text[MEMBER_KEY_TEXT_SIZE];
    member_key_format(id, text);
    (void)snprintf(space, FLEET_RECORD_KEY_SIZE, "%s%s", prefix, text);
    return bytes_of_text(space);
}

bool fleet_host_id(struct bytes key, struct member_key *ret)
{
    struct bytes prefix = BYTES_LITERAL(FLEET_HOST_PREFIX);
    char text[MEMBER_KEY_TEXT_SIZE] = "";
    if (!bytes_starts_with(key, prefix) || key.size != prefix.size + sizeof text - 1)
        return false;
    memcpy(text, key.data + prefix.size, sizeof text - 1);
    *ret = (struct member_key){0};
    return member_key_parse(text, ret);
}

void fleet_host_encode(const struct fleet_host *host, struct buf *ret)
{
    wire_put_bytes(ret, HOST_NAME, bytes_of_text(host->name));
    wire_put_bytes(ret, HOST_GROUP, bytes_of_text(host->group));
    wire_put_some_bytes(ret, HOST_MOUNTPOINT, bytes_of_text(host->mountpoint));
    wire_put_bytes(ret, HOST_PREFIX, host->prefix);
    wire_put_bytes(ret, HOST_MACHINE, bytes_of(host->machine, sizeof host->machine));
    wire_put_some_u64(ret, HOST_INVITATION, host->invitation);
    wire_put_some_u64(ret, HOST_RIGHTS, host->rights);
    wire_put_some_u64(ret, HOST_ENROLLED, (uint64_t)host->enrolled);
    wire_put_some_u64(ret, HOST_SEEN, (uint64_t)host->seen);
}

bool fleet_host_decode(const struct kv_item *item, struct fleet_host *ret)
{
    struct cursor cursor = cursor_of(item->value);
    struct wire_field field;
    *ret = (struct fleet_host){0};
    while (wire_next(&cursor, &field)) {
        if (field.number == HOST_NAME)
            field_text(&cursor, &field, ret->name, sizeof ret->name);
        else if (field.number == HOST_GROUP)
            field_text(&cursor, &field, ret->group, sizeof ret->group);
        else if (field.number == HOST_MOUNTPOINT)
            field_text(&cursor, &field, ret->mountpoint, sizeof ret->mountpoint);
        else if (field.number == HOST_PREFIX)
            ret->prefix = wire_bytes(&cursor, &field);
        else if (field.number == HOST_MACHINE)
            field_array(&cursor, &field, ret->machine, sizeof ret->machine);
        else if (field.number == HOST_INVITATION)
            ret->invitation = wire_u64(&cursor, &field);
        else if (field.number == HOST_RIGHTS)
            ret->rights = wire_u64(&cursor, &field);
        else if (field.number == HOST_ENROLLED)
            ret->enrolled = field_number(&cursor, &field);
        else if (field.number == HOST_SEEN)
            ret->seen = field_number(&cursor, &field);
    }
    /* A missing prefix must not mean all keys. */
    return !cursor.failed && wire_count(item->value, HOST_PREFIX) == 1 &&
           feed_prefix_is_valid(ret->prefix) && is_name(ret->name) && is_name(ret->group) &&
           fleet_host_id(item->key, &ret->id);
}

/* ---- invitations ---- */

enum invitation_field {
    INVITED_HASH = 1,
    INVITED_GROUP,
    INVITED_PREFIX,
    INVITED_USES,
    INVITED_END
};

uint64_t fleet_invitation_id(const uint8_t hash[INVITATION_HASH_SIZE])
{
    return get_be64(hash);
}

struct bytes fleet_numbered_key(const char *prefix, uint64_t id, char space[FLEET_RECORD_KEY_SIZE])
{
    (void)snprintf(space, FLEET_RECORD_KEY_SIZE, "%s%016" PRIx64, prefix, id);
    return bytes_of_text(space);
}

void fleet_invitation_encode(const struct fleet_invitation *invitation, struct buf *ret)
{
    wire_put_bytes(ret, INVITED_HASH, bytes_of(invitation->hash, sizeof invitation->hash));
    wire_put_bytes(ret, INVITED_GROUP, bytes_of_text(invitation->group));
    wire_put_bytes(ret, INVITED_PREFIX, invitation->prefix);
    wire_put_u64(ret, INVITED_USES, (uint64_t)invitation->uses);
    wire_put_u64(ret, INVITED_END, (uint64_t)invitation->expires);
}

bool fleet_invitation_decode(const struct kv_item *item, struct fleet_invitation *ret)
{
    struct cursor cursor = cursor_of(item->value);
    struct wire_field field;
    *ret = (struct fleet_invitation){.used = item->version - 1};
    while (wire_next(&cursor, &field)) {
        if (field.number == INVITED_HASH)
            field_array(&cursor, &field, ret->hash, sizeof ret->hash);
        else if (field.number == INVITED_GROUP)
            field_text(&cursor, &field, ret->group, sizeof ret->group);
        else if (field.number == INVITED_PREFIX)
            ret->prefix = wire_bytes(&cursor, &field);
        else if (field.number == INVITED_USES)
            ret->uses = wire_below(&cursor, &field, INT32_MAX);
        else if (field.number == INVITED_END)
            ret->expires = field_number(&cursor, &field);
    }
    return !cursor.failed && wire_count(item->value, INVITED_PREFIX) == 1 &&
           feed_prefix_is_valid(ret->prefix) && is_name(ret->group);
}

/* ---- records of an id and a time ---- */

enum dated_field { DATED_ID = 1, DATED_TIME };

static void dated_encode(uint64_t id, kv_time time, struct buf *ret)
{
    wire_put_u64(ret, DATED_ID, id);
    wire_put_u64(ret, DATED_TIME, (uint64_t)time);
}

static bool dated_decode(struct bytes from, uint64_t *ret_id, kv_time *ret_time)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret_id = 0;
    *ret_time = 0;
    while (wire_next(&cursor, &field)) {
        if (field.number == DATED_ID)
            *ret_id = wire_u64(&cursor, &field);
        else if (field.number == DATED_TIME)
            *ret_time = field_number(&cursor, &field);
    }
    return !cursor.failed;
}

void fleet_revocation_encode(const struct fleet_revocation *revocation, struct buf *ret)
{
    dated_encode(revocation->invitation, revocation->expires, ret);
}

bool fleet_revocation_decode(struct bytes from, struct fleet_revocation *ret)
{
    return dated_decode(from, &ret->invitation, &ret->expires);
}

void fleet_adoption_encode(const struct fleet_adoption *adoption, struct buf *ret)
{
    dated_encode(adoption->cluster_id, adoption->time, ret);
}

bool fleet_adoption_decode(struct bytes from, struct fleet_adoption *ret)
{
    return dated_decode(from, &ret->cluster_id, &ret->time);
}

/* ---- the fleet key ---- */

enum key_field { KEY_CURRENT = 1, KEY_NEXT };

void fleet_key_encode(const struct fleet_key *key, struct buf *ret)
{
    wire_put_bytes(ret, KEY_CURRENT, bytes_of(key->current.bytes, KEY_SECRET_SIZE));
    if (key->has_next)
        wire_put_bytes(ret, KEY_NEXT, bytes_of(key->next.bytes, KEY_SECRET_SIZE));
}

bool fleet_key_decode(struct bytes from, struct fleet_key *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct fleet_key){.has_next = wire_count(from, KEY_NEXT) > 0};
    while (wire_next(&cursor, &field)) {
        if (field.number == KEY_CURRENT)
            field_array(&cursor, &field, ret->current.bytes, KEY_SECRET_SIZE);
        else if (field.number == KEY_NEXT)
            field_array(&cursor, &field, ret->next.bytes, KEY_SECRET_SIZE);
    }
    return !cursor.failed && wire_count(from, KEY_CURRENT) == 1;
}

/* ---- members ---- */

enum member_field { MEMBER_ID = 1, MEMBER_ADDRESSES, MEMBER_OPEN_CLIENTS };

void fleet_member_encode(const struct fleet_member *member, struct buf *ret)
{
    wire_put_u64(ret, MEMBER_ID, member->id);
    wire_put_bytes(ret, MEMBER_ADDRESSES, member->addresses);
    wire_put_some_u64(ret, MEMBER_OPEN_CLIENTS, member->has_open_clients);
}

bool fleet_member_decode(struct bytes from, struct fleet_member *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct fleet_member){0};
    while (wire_next(&cursor, &field)) {
        if (field.number == MEMBER_ID)
            ret->id = wire_u64(&cursor, &field);
        else if (field.number == MEMBER_ADDRESSES)
            ret->addresses = wire_bytes(&cursor, &field);
        else if (field.number == MEMBER_OPEN_CLIENTS)
            ret->has_open_clients = wire_bool(&cursor, &field);
    }
    return !cursor.failed;
}

bool fleet_has_member(const struct kv_status *status, uint64_t id)
{
    for (size_t i = 0; i < status->member_count; i++)
        if (status->members[i].id == id)
            return true;
    return false;
}

/* ---- members' mounts ---- */

enum mount_field { MOUNT_MEMBER = 1, MOUNT_PREFIX };

void fleet_mount_encode(const struct fleet_mount *mount, struct buf *ret)
{
    wire_put_u64(ret, MOUNT_MEMBER, mount->member_id);
    wire_put_bytes(ret, MOUNT_PREFIX, mount->prefix);
}

bool fleet_mount_decode(struct bytes from, struct fleet_mount *ret)
{
    struct cursor cursor = cursor_of(from);
    struct wire_field field;
    *ret = (struct fleet_mount){0};
    while (wire_next(&cursor, &field)) {
        if (field.number == MOUNT_MEMBER)
            ret->member_id = wire_u64(&cursor, &field);
        else if (field.number == MOUNT_PREFIX)
            ret->prefix = wire_bytes(&cursor, &field);
    }
    return !cursor.failed && ret->member_id &&
           (!ret->prefix.size || ret->prefix.data[ret->prefix.size - 1] == '/');
}
