#include "fs/lock/shared.h"

#include "proto/base/check.h"

/* Each row is a family: the name suffixes of one kind of database, with that of its shared memory
 * first. */
static const char *const families[][3] = {
    {"-shm", "-wal", ""},
    {"lock.mdb", "data.mdb"},
    {".mdb-lock", ".mdb"},
    {"-lock", ""}, /* only if its content is that of LMDB; shared_by_name expects this row last */
};

/* Returns the family of node, with what is before the end in ret_stem; NULL: it is no shared
 * memory. */
static const char *const *family_of(const struct node *node, struct bytes *ret_stem)
{
    struct bytes name = node_name(node);
    for (size_t i = 0; i < ARRAY_COUNT(families); i++) {
        struct bytes end = bytes_of_text(families[i][0]);
        if (name.size < end.size || !bytes_equal(bytes_skip(name, name.size - end.size), end))
            continue;
        *ret_stem = bytes_of(name.data, name.size - end.size);
        return families[i];
    }
    return NULL;
}

enum shared_name shared_by_name(const struct node *node)
{
    struct bytes stem;
    const char *const *family = node->kind == NODE_LIVE ? family_of(node, &stem) : NULL;
    return !family                                         ? SHARED_NO
           : family == families[ARRAY_COUNT(families) - 1] ? SHARED_MAYBE
                                                           : SHARED_YES;
}

bool shared_by_content(struct bytes start)
{
    const uint32_t magic = 0xBEEFC0DE; /* LMDB's, in the host's byte order */
    return bytes_starts_with(start, bytes_of(&magic, sizeof magic));
}

bool shared_covers(const struct node *memory, const struct node *folder, struct bytes name)
{
    struct bytes stem;
    const char *const *family = folder == memory->parent ? family_of(memory, &stem) : NULL;
    for (size_t i = 0; family && i < ARRAY_COUNT(families[0]) && family[i]; i++)
        if (bytes_starts_with(name, stem) &&
            bytes_equal(bytes_skip(name, stem.size), bytes_of_text(family[i])))
            return true;
    return false;
}
