/* An intrusive hash table. Links are embedded in the elements and are looked up by a 64-bit hash
 * that the caller supplies (hash.h). Zeroed memory is an empty table. The table allocates only its
 * buckets; the caller owns the elements.
 *
 *     HASH_TABLE_FOR_HASH(link, &table, hash_u64(id)) {
 *         struct session *session = container_of(link, struct session, by_id);
 *         if (session->id == id)
 *             return session;
 *     }
 *
 * Different elements may have the same hash, and a table may contain equal elements, so the caller
 * compares them. The number of buckets doubles when the element count reaches it, which costs one
 * pass over all links.
 */
#ifndef PROTO_BASE_HASH_TABLE_H
#define PROTO_BASE_HASH_TABLE_H

#include <stdint.h>
#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/mem.h"

#define HASH_TABLE_SIZE_FIRST 64 /* a power of two */

struct hash_link {
    struct hash_link *next; /* in its bucket */
    uint64_t hash;
};

struct hash_table {
    struct hash_link **buckets;
    size_t size, count; /* of buckets, a power of two or 0; of elements */
};

/* Frees the buckets, but not the elements. The table is empty afterwards. */
static inline void hash_table_release(struct hash_table *table)
{
    free(table->buckets);
    *table = (struct hash_table){0};
}

static inline struct hash_link **hash_table_bucket(const struct hash_table *table, uint64_t hash)
{
    return &table->buckets[hash & (table->size - 1)];
}

static inline void hash_table_link(struct hash_table *table, struct hash_link *link)
{
    struct hash_link **bucket = hash_table_bucket(table, link->hash);
    link->next = *bucket;
    *bucket = link;
}

static inline void hash_table_grow(struct hash_table *table)
{
    struct hash_table old = *table;
    table->size = old.size ? 2 * old.size : HASH_TABLE_SIZE_FIRST;
    table->buckets = mem_xzalloc(table->size * sizeof(struct hash_link *));
    for (size_t i = 0; i < old.size; i++)
        for (struct hash_link *link = old.buckets[i], *next; link; link = next) {
            next = link->next;
            hash_table_link(table, link);
        }
    free(old.buckets);
}

/* Inserts link, which must not be in a table. Among elements with equal hashes, the last one
 * inserted is found first, until the table grows. */
static inline void hash_table_insert(struct hash_table *table, struct hash_link *link,
                                     uint64_t hash)
{
    if (table->count == table->size)
        hash_table_grow(table);
    link->hash = hash;
    hash_table_link(table, link);
    table->count++;
}

/* Removes link, which must be in this table. */
static inline void hash_table_remove(struct hash_table *table, struct hash_link *link)
{
    struct hash_link **place = hash_table_bucket(table, link->hash);
    while (*place != link) {
        CHECK(*place != NULL);
        place = &(*place)->next;
    }
    *place = link->next;
    link->next = NULL;
    table->count--;
}

/* Returns the first link with this hash in the chain that begins at link, or NULL. */
static inline struct hash_link *hash_link_match(struct hash_link *link, uint64_t hash)
{
    while (link && link->hash != hash)
        link = link->next;
    return link;
}

/* The first link with this hash; NULL when there is none. */
static inline struct hash_link *hash_table_find(const struct hash_table *table, uint64_t hash)
{
    return table->count ? hash_link_match(*hash_table_bucket(table, hash), hash) : NULL;
}

/* Returns the link after this one, over all buckets, or NULL at the end. If link is NULL, it
 * returns the first one. */
static inline struct hash_link *hash_table_next(const struct hash_table *table,
                                                const struct hash_link *link)
{
    if (link && link->next)
        return link->next;
    for (size_t i = link ? (link->hash & (table->size - 1)) + 1 : 0; i < table->size; i++)
        if (table->buckets[i])
            return table->buckets[i];
    return NULL;
}

#define HASH_TABLE_FOR_HASH(link, table, hash_)                                                    \
    for (struct hash_link *link = hash_table_find((table), (hash_)); link;                         \
         link = hash_link_match(link->next, link->hash))
/* Visits all elements, in no order. The current one may be removed and freed inside the loop; none
 * may be inserted. */
#define HASH_TABLE_FOR_EACH(link, table)                                                           \
    for (struct hash_link *link = hash_table_next((table), NULL),                                  \
                          *link##_next = link ? hash_table_next((table), link) : NULL;             \
         link; link = link##_next, link##_next = link ? hash_table_next((table), link) : NULL)

#endif
