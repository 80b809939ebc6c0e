#include "cluster/api/auth/tokens.h"

struct login_token {
    struct hash_link by_digest;
    struct list link;
    int64_t end_ns;
    uint64_t revision; /* of the users and roles, at the login */
    uint8_t digest[AUTH_DIGEST_SIZE];
    size_t user_size;
    uint8_t user[];
};

void tokens_init(struct tokens *tokens, int64_t ttl_ns)
{
    *tokens = (struct tokens){.ttl_ns = ttl_ns};
    list_init(&tokens->used);
}

static void token_end(struct tokens *tokens, struct login_token *token)
{
    hash_table_remove(&tokens->table, &token->by_digest);
    list_remove(&token->link);
    free(token);
}

/* Removes expired tokens from the front of the list. A token that was added with an age expires
 * before some that precede it, and may stay. So tokens_find checks the expiry again. */
static void end_old(struct tokens *tokens, int64_t now_ns)
{
    LIST_FOR_EACH_SAFE(link, &tokens->used) {
        struct login_token *token = container_of(link, struct login_token, link);
        if (token->end_ns > now_ns)
            break;
        token_end(tokens, token);
    }
}

void tokens_release(struct tokens *tokens)
{
    end_old(tokens, INT64_MAX);
    hash_table_release(&tokens->table);
}

/* Compares in constant time, so that the duration reveals nothing about a stored digest. */
static bool is_same(const uint8_t *left, const uint8_t *right)
{
    uint8_t difference = 0;
    for (size_t i = 0; i < AUTH_DIGEST_SIZE; i++)
        difference |= left[i] ^ right[i];
    return difference == 0;
}

/* A digest is random already, so its first 8 bytes serve as the hash. */
static struct login_token *find(const struct tokens *tokens, const uint8_t *digest)
{
    HASH_TABLE_FOR_HASH(link, &tokens->table, get_le64(digest)) {
        struct login_token *token = container_of(link, struct login_token, by_digest);
        if (is_same(token->digest, digest))
            return token;
    }
    return NULL;
}

static void use(struct tokens *tokens, struct login_token *token, int64_t now_ns)
{
    token->end_ns = now_ns + tokens->ttl_ns;
    list_push_back(&tokens->used, &token->link);
}

void tokens_add(struct tokens *tokens, const struct store_token *from, int64_t age_ns,
                int64_t now_ns)
{
    struct bytes user = from->client.user;
    end_old(tokens, now_ns);
    if (from->digest.size != AUTH_DIGEST_SIZE || age_ns >= tokens->ttl_ns)
        return;
    struct login_token *known = find(tokens, from->digest.data);
    if (known)
        token_end(tokens, known);
    if (tokens->table.count >= TOKENS_MAX)
        token_end(tokens, container_of(tokens->used.next, struct login_token, link));
    struct login_token *token = mem_xzalloc(sizeof(*token) + user.size);
    token->revision = from->client.revision;
    token->user_size = user.size;
    memcpy(token->digest, from->digest.data, AUTH_DIGEST_SIZE);
    memcpy(token->user, user.data, user.size);
    hash_table_insert(&tokens->table, &token->by_digest, get_le64(token->digest));
    use(tokens, token, now_ns - age_ns);
}

bool tokens_find(struct tokens *tokens, const uint8_t digest[AUTH_DIGEST_SIZE], int64_t now_ns,
                 struct auth_client *ret)
{
    end_old(tokens, now_ns);
    struct login_token *token = find(tokens, digest);
    if (!token || token->end_ns <= now_ns)
        return false;
    list_remove(&token->link);
    use(tokens, token, now_ns);
    *ret = (struct auth_client){bytes_of(token->user, token->user_size), token->revision};
    return true;
}
