#include "cluster/net/keyring.h"

/* ---- changes ---- */

/* Gives the entry with this key the highest rank. Returns true if that is a change. */
static bool promote(struct keyring *ring, const struct member_key *key)
{
    struct keyring_entry *recorded = NULL;
    uint32_t others_rank = 0;
    for (size_t i = 0; i < ring->count; i++) {
        struct keyring_entry *entry = &ring->entries[i];
        if (member_key_equal(&entry->fingerprint, key) ||
            member_key_equal(&entry->certificate, key))
            recorded = entry;
        else if (entry->rank > others_rank)
            others_rank = entry->rank;
    }
    if (!recorded || recorded->rank > others_rank)
        return false;
    recorded->rank = others_rank + 1;
    return true;
}

static const struct keyring_entry *find(const struct keyring *ring,
                                        const struct member_key *certificate)
{
    for (size_t i = 0; i < ring->count; i++)
        if (member_key_equal(&ring->entries[i].certificate, certificate))
            return &ring->entries[i];
    return NULL;
}

/* Drops the entry with the lowest rank, the oldest among equals, but never the newest entry. */
static void drop_one(struct keyring *ring)
{
    size_t dropped = 0, newest = ring->count - 1;
    for (size_t i = 1; i < newest; i++)
        if (ring->entries[i].rank < ring->entries[dropped].rank)
            dropped = i;
    for (size_t i = dropped; i < newest; i++)
        ring->entries[i] = ring->entries[i + 1];
    ring->count--;
}

static enum err_code add(struct keyring *ring, const struct member_key *certificate,
                         struct err *err)
{
    struct keyring_entry entry = {.certificate = *certificate};
    key_draw(entry.secret.bytes, KEY_SECRET_SIZE);
    struct lasting_key *key = lasting_key_new(&entry.secret);
    if (!key)
        return err_set(err, ERR_NOT_CAPABLE, "OpenSSL does not allow ECDSA with P-256");
    entry.fingerprint = lasting_key_fingerprint(key);
    lasting_key_free(key);
    if (ring->count == NET_LASTING_KEYS_MAX)
        drop_one(ring);
    ring->entries[ring->count++] = entry;
    return ERR_OK;
}

enum err_code keyring_update(struct keyring *ring, const struct member_key *certificate,
                             const struct member_key *recorded, struct err *err)
{
    const struct keyring before = *ring;
    bool is_promoted = promote(ring, recorded), is_new = !find(ring, certificate);
    enum err_code code = is_new ? add(ring, certificate, err) : ERR_OK;
    if (code == ERR_OK && (is_promoted || is_new))
        code = ring->save(ring, err);
    if (code != ERR_OK)
        *ring = before;
    return code;
}

/* ---- proofs ---- */

struct net_keys keyring_keys(const struct keyring *ring, const struct member_key *certificate)
{
    struct net_keys keys = {.handshake = *certificate};
    const struct keyring_entry *present = find(ring, certificate);
    if (present)
        keys.lasting = present->fingerprint;
    for (size_t i = 0; i < ring->count; i++)
        keys.ring[i] = ring->entries[i].fingerprint;
    return keys;
}

void keyring_prove(const struct keyring *ring, const struct member_key *certificate,
                   struct bytes challenge, struct keyring_proofs *ret)
{
    const struct keyring_entry *present = find(ring, certificate);
    *ret = (struct keyring_proofs){.present = present ? (uint8_t)(present - ring->entries)
                                                      : NET_LASTING_KEYS_MAX};
    for (size_t i = 0; i < ring->count; i++) {
        struct lasting_key *key = lasting_key_new(&ring->entries[i].secret);
        if (key)
            lasting_key_prove(key, challenge, &ret->of[i]);
        lasting_key_free(key);
    }
}

bool keyring_verify(const struct keyring_proofs *proofs, struct bytes challenge,
                    struct net_keys *ret)
{
    for (size_t i = 0; i < NET_LASTING_KEYS_MAX; i++) {
        if (!proofs->of[i].signature_size)
            continue;
        if (!lasting_proof_verify(&proofs->of[i], challenge, &ret->ring[i]))
            return false;
        if (i == proofs->present)
            ret->lasting = ret->ring[i];
    }
    return true;
}
