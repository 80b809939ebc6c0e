/* The keys and the encoding of what a cluster stores about its client hosts and their invitations.
 * records.h lists the keys, and proto/schema/fleet.proto has the values. */
#include "cluster/fleet/records.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/flat_pb.h"
#include "proto/schema/fleet.pb-c.h"

#define REFUNDS_SUFFIX "/refunds"

bool fleet_name_is_valid(struct bytes name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    for (size_t i = 0; i < name.size; i++)
        if (!memchr(allowed, name.data[i], sizeof allowed - 1))
            return false;
    return name.size > 0 && name.size < FLEET_NAME_SIZE && name.data[0] != '-';
}

bool fleet_name_copy(struct bytes name, char ret[FLEET_NAME_SIZE])
{
    return fleet_name_is_valid(name) && flat_copy_text(message_field(name), ret, FLEET_NAME_SIZE);
}

/* ---- hosts ---- */

struct bytes fleet_host_key(const char *prefix, const struct member_key *id,
                            char space[FLEET_RECORD_KEY_SIZE])
{
    char text[MEMBER_KEY_TEXT_SIZE];
    member_key_format(id, text);
    (void)snprintf(space, FLEET_RECORD_KEY_SIZE, "%s%s", prefix, text);
    return bytes_of_text(space);
}

static bool parse_id(struct bytes prefix, struct bytes key, struct member_key *ret)
{
    char text[MEMBER_KEY_TEXT_SIZE] = "";
    if (!bytes_starts_with(key, prefix) || key.size != prefix.size + sizeof text - 1)
        return false;
    memcpy(text, key.data + prefix.size, sizeof text - 1);
    *ret = (struct member_key){0};
    return member_key_parse(text, ret);
}

bool fleet_host_id(struct bytes key, struct member_key *ret)
{
    return parse_id(BYTES_LITERAL(FLEET_HOST_PREFIX), key, ret);
}

bool fleet_role_decode(uint64_t kind, struct bytes source, struct fleet_role *ret)
{
    ret->kind = kind <= FLEET_KIND_SYNC ? (enum fleet_kind)kind : FLEET_KIND_UNKNOWN;
    return flat_copy_text(message_field(source), ret->source, sizeof ret->source);
}

struct bytes fleet_host_source(const struct fleet_host *host)
{
    struct bytes source = bytes_of_text(host->role.source);
    bool is_whole = strcmp(host->role.source, FLEET_SOURCE_WHOLE) == 0;
    return !is_whole && bytes_starts_with(source, host->prefix) ? source : host->prefix;
}

void fleet_host_encode(const struct fleet_host *host, struct buf *ret)
{
    Fleet__Host message = FLEET__HOST__INIT;
    message.name = flat_text(host->name);
    message.group = flat_text(host->group);
    message.mountpoint = flat_text(host->mountpoint);
    message.prefix = message_field(host->prefix);
    message.machine = flat_array(host->machine, sizeof host->machine);
    message.invitation = host->invitation;
    message.rights = host->rights;
    message.enrolled = host->enrolled;
    message.seen = host->seen;
    message.address = flat_text(host->address);
    message.is_ephemeral = host->is_ephemeral;
    message.is_one_shot = host->is_one_shot;
    message.stop = host->stop;
    if (host->stop) {
        message.stop_time = host->last_run.ended;
        message.stop_cluster_id = host->last_run.cluster_id;
        message.stop_applied = host->last_run.applied;
    }
    message.kind = host->role.kind;
    message.source = flat_text(host->role.source);
    flat_encode(&message.base, ret);
}

bool fleet_host_decode(const struct kv_item *item, struct fleet_host *ret)
{
    return fleet_host_decode_below(FLEET_HOST_PREFIX, item, ret);
}

bool fleet_host_decode_below(const char *prefix, const struct kv_item *item, struct fleet_host *ret)
{
    Fleet__Host message = FLEET__HOST__INIT;
    bool is_valid = flat_decode(item->value, &message.base);
    *ret = (struct fleet_host){.prefix = message_bytes(message.prefix),
                               .invitation = message.invitation,
                               .rights = message.rights,
                               .enrolled = message.enrolled,
                               .seen = message.seen,
                               .is_ephemeral = message.is_ephemeral,
                               .is_one_shot = message.is_one_shot};
    if (message.stop <= FLEET_STOP_GOODBYE)
        ret->stop = (enum fleet_stop)message.stop;
    if (ret->stop)
        ret->last_run = (struct fleet_last_run){message.stop_time, message.stop_cluster_id,
                                                message.stop_applied};
    return is_valid && ret->enrolled >= 0 && ret->seen >= 0 && feed_prefix_is_valid(ret->prefix) &&
           fleet_name_copy(message_bytes(message.name), ret->name) &&
           fleet_name_copy(message_bytes(message.group), ret->group) &&
           flat_copy_text(message.mountpoint, ret->mountpoint, sizeof ret->mountpoint) &&
           flat_copy_text(message.address, ret->address, sizeof ret->address) &&
           flat_copy_array(message.machine, ret->machine, sizeof ret->machine) &&
           fleet_role_decode(message.kind, message_bytes(message.source), &ret->role) &&
           parse_id(bytes_of_text(prefix), item->key, &ret->id);
}

/* ---- invitations ---- */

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
    Fleet__Invitation message = FLEET__INVITATION__INIT;
    message.hash = flat_array(invitation->hash, sizeof invitation->hash);
    message.group = flat_text(invitation->group);
    message.prefix = message_field(invitation->prefix);
    message.uses = invitation->uses;
    message.expires = invitation->expires;
    message.is_ephemeral = invitation->is_ephemeral;
    flat_encode(&message.base, ret);
}

bool fleet_invitation_decode(const struct kv_item *item, struct fleet_invitation *ret)
{
    Fleet__Invitation message = FLEET__INVITATION__INIT;
    bool is_valid = flat_decode(item->value, &message.base);
    *ret = (struct fleet_invitation){.prefix = message_bytes(message.prefix),
                                     .uses = message.uses,
                                     .used = item->version - 1,
                                     .is_ephemeral = message.is_ephemeral,
                                     .expires = message.expires};
    return is_valid && ret->uses >= 0 && ret->uses <= INT32_MAX && ret->expires >= 0 &&
           feed_prefix_is_valid(ret->prefix) &&
           flat_copy_array(message.hash, ret->hash, sizeof ret->hash) &&
           fleet_name_copy(message_bytes(message.group), ret->group);
}

struct bytes fleet_refunds_key(uint64_t invitation, char space[FLEET_RECORD_KEY_SIZE])
{
    (void)snprintf(space, FLEET_RECORD_KEY_SIZE,
                   FLEET_INVITATION_PREFIX "%016" PRIx64 REFUNDS_SUFFIX, invitation);
    return bytes_of_text(space);
}

void fleet_refunds_encode(kv_time expires, struct buf *ret)
{
    Fleet__Refunds message = FLEET__REFUNDS__INIT;
    message.expires = expires;
    flat_encode(&message.base, ret);
}

bool fleet_refunds_decode(const struct kv_item *item, kv_time *ret_expires)
{
    Fleet__Refunds message = FLEET__REFUNDS__INIT;
    size_t suffix_at = strlen(FLEET_INVITATION_PREFIX) + 2 * sizeof(uint64_t);
    bool is_valid = item->key.size > suffix_at &&
                    bytes_starts_with(item->key, BYTES_LITERAL(FLEET_INVITATION_PREFIX)) &&
                    bytes_equal(bytes_skip(item->key, suffix_at), BYTES_LITERAL(REFUNDS_SUFFIX)) &&
                    flat_decode(item->value, &message.base);
    *ret_expires = message.expires;
    return is_valid && message.expires >= 0;
}

/* ---- erasures ---- */

void fleet_erasure_encode(kv_rev superseding, struct buf *ret)
{
    Fleet__Erasure message = FLEET__ERASURE__INIT;
    message.superseding = superseding;
    flat_encode(&message.base, ret);
}

bool fleet_erasure_decode(const struct kv_item *item, struct fleet_erasure *ret)
{
    Fleet__Erasure message = FLEET__ERASURE__INIT;
    if (!bytes_starts_with(item->key, BYTES_LITERAL(FLEET_ERASED_PREFIX)) ||
        !flat_decode(item->value, &message.base))
        return false;
    *ret = (struct fleet_erasure){bytes_skip(item->key, strlen(FLEET_ERASED_PREFIX)),
                                  item->mod_revision, message.superseding};
    return ret->superseding >= 0 && ret->superseding <= ret->announced;
}

static int by_prefix(const void *left, const void *right)
{
    return bytes_compare(((const struct fleet_erasure *)left)->prefix,
                         ((const struct fleet_erasure *)right)->prefix);
}

struct fleet_erasure fleet_erasure_find(struct bytes erasures, struct bytes prefix)
{
    const struct fleet_erasure wanted = {.prefix = prefix};
    const struct fleet_erasure *found =
        erasures.size ? bsearch(&wanted, erasures.data, erasures.size / sizeof wanted,
                                sizeof wanted, by_prefix)
                      : NULL;
    return found ? *found : (struct fleet_erasure){0};
}

/* ---- retries ---- */

bool fleet_retry_selects(const struct fleet_retry *retry, const struct member_key *id,
                         const char *group)
{
    return (!member_key_is_set(&retry->host) || member_key_equal(&retry->host, id)) &&
           (!retry->group[0] || strcmp(retry->group, group) == 0);
}

void fleet_retry_encode(const struct fleet_retry *retry, struct buf *ret)
{
    Fleet__Retry message = FLEET__RETRY__INIT;
    message.host = flat_array(retry->host.bytes, sizeof retry->host.bytes);
    message.group = flat_text(retry->group);
    flat_encode(&message.base, ret);
}

bool fleet_retry_decode(struct bytes from, struct fleet_retry *ret)
{
    Fleet__Retry message = FLEET__RETRY__INIT;
    return flat_decode(from, &message.base) &&
           flat_copy_array(message.host, ret->host.bytes, sizeof ret->host.bytes) &&
           flat_copy_text(message.group, ret->group, sizeof ret->group);
}

/* ---- revocations and the adoption ---- */

void fleet_revocation_encode(const struct fleet_revocation *revocation, struct buf *ret)
{
    Fleet__Revocation message = FLEET__REVOCATION__INIT;
    message.invitation = revocation->invitation;
    message.expires = revocation->expires;
    flat_encode(&message.base, ret);
}

bool fleet_revocation_decode(struct bytes from, struct fleet_revocation *ret)
{
    Fleet__Revocation message = FLEET__REVOCATION__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct fleet_revocation){.invitation = message.invitation, .expires = message.expires};
    return is_valid && ret->expires >= 0;
}

void fleet_adoption_encode(const struct fleet_adoption *adoption, struct buf *ret)
{
    Fleet__Adoption message = FLEET__ADOPTION__INIT;
    message.cluster_id = adoption->cluster_id;
    message.time = adoption->time;
    flat_encode(&message.base, ret);
}

bool fleet_adoption_decode(struct bytes from, struct fleet_adoption *ret)
{
    Fleet__Adoption message = FLEET__ADOPTION__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct fleet_adoption){.cluster_id = message.cluster_id, .time = message.time};
    return is_valid && ret->time >= 0;
}

/* ---- the fleet key ---- */

void fleet_key_encode(const struct fleet_key *key, struct buf *ret)
{
    Fleet__Key message = FLEET__KEY__INIT;
    message.current = flat_array(key->current.bytes, KEY_SECRET_SIZE);
    if (key->has_next)
        message.next = flat_array(key->next.bytes, KEY_SECRET_SIZE);
    flat_encode(&message.base, ret);
}

bool fleet_key_decode(struct bytes from, struct fleet_key *ret)
{
    Fleet__Key message = FLEET__KEY__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct fleet_key){.has_next = message.has_next};
    return is_valid && flat_copy_array(message.current, ret->current.bytes, KEY_SECRET_SIZE) &&
           (!ret->has_next || flat_copy_array(message.next, ret->next.bytes, KEY_SECRET_SIZE));
}

/* ---- members ---- */

void fleet_member_encode(const struct fleet_member *member, struct buf *ret)
{
    Fleet__Member message = FLEET__MEMBER__INIT;
    message.id = member->id;
    message.addresses = message_field(member->addresses);
    message.has_open_clients = member->has_open_clients;
    flat_encode(&message.base, ret);
}

bool fleet_member_decode(struct bytes from, struct fleet_member *ret)
{
    Fleet__Member message = FLEET__MEMBER__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct fleet_member){.id = message.id,
                                 .addresses = message_bytes(message.addresses),
                                 .has_open_clients = message.has_open_clients};
    return is_valid;
}

bool fleet_has_member(const struct kv_status *status, uint64_t id)
{
    for (size_t i = 0; i < status->member_count; i++)
        if (status->members[i].id == id)
            return true;
    return false;
}

/* ---- members' mounts ---- */

void fleet_mount_encode(const struct fleet_mount *mount, struct buf *ret)
{
    Fleet__Mount message = FLEET__MOUNT__INIT;
    message.member_id = mount->member_id;
    message.prefix = message_field(mount->prefix);
    flat_encode(&message.base, ret);
}

bool fleet_mount_decode(struct bytes from, struct fleet_mount *ret)
{
    Fleet__Mount message = FLEET__MOUNT__INIT;
    bool is_valid = flat_decode(from, &message.base);
    *ret = (struct fleet_mount){message.member_id, message_bytes(message.prefix)};
    return is_valid && ret->member_id &&
           (!ret->prefix.size || ret->prefix.data[ret->prefix.size - 1] == '/');
}
