/* Proofs of a lasting key. The input serves as a challenge, and as the bits to flip in its proof.
 */
#include "cluster/net/lasting_key.h"
#include "proto/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct lasting_key *key;
    const struct bytes challenge = bytes_of(data, size);
    struct lasting_proof proof;
    struct member_key signer;
    if (!key)
        key = lasting_key_new(&(struct key_secret){{1}});
    const struct member_key own = lasting_key_fingerprint(key);
    lasting_key_prove(key, challenge, &proof);
    CHECK(lasting_proof_verify(&proof, challenge, &signer));
    CHECK(member_key_equal(&signer, &own));

    struct lasting_proof changed = proof;
    for (size_t i = 0; i < size && i < sizeof changed; i++)
        ((uint8_t *)&changed)[i] ^= data[i];
    /* Bytes behind the signature are ignored. A change of any other must be noticed. */
    size_t used = offsetof(struct lasting_proof, signature) + proof.signature_size;
    bool is_accepted =
        lasting_proof_verify(&changed, challenge, &signer) && member_key_equal(&signer, &own);
    CHECK(is_accepted == (memcmp(&changed, &proof, used) == 0));
    return 0;
}
