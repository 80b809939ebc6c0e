#include "fs/lock/shared.h"

#include "proto/base/check.h"
#include "proto/companion.h"

/* The file names of one kind of database. */
static const struct family {
    const char *ends[3]; /* that of its shared memory is first */
    bool has_stem;       /* otherwise, the ends are whole names */
    enum shared_name certainty;
} families[] = {
    {{COMPANION_SHM, COMPANION_WAL, ""}, true, SHARED_YES},
    {{"lock.mdb", "data.mdb"}, false, SHARED_YES},
    {{".mdb-lock", ".mdb"}, true, SHARED_YES},
    {{"-lock", ""}, true, SHARED_MAYBE},
};

/* Returns the family of node, with what is before the end in ret_stem; NULL: it is no shared
 * memory. */
static const struct family *family_of(const struct node *node, struct bytes *ret_stem)
{
    struct bytes name = node_name(node);
    for (size_t i = 0; i < ARRAY_COUNT(families); i++) {
        struct bytes end = bytes_of_text(families[i].ends[0]);
        size_t stem_size = families[i].has_stem && name.size > end.size ? name.size - end.size : 0;
        if (!bytes_equal(bytes_skip(name, stem_size), end))
            continue;
        *ret_stem = bytes_of(name.data, stem_size);
        return &families[i];
    }
    return NULL;
}

enum shared_name shared_by_name(const struct node *node)
{
    struct bytes stem;
    const struct family *family = node->kind == NODE_LIVE ? family_of(node, &stem) : NULL;
    return family ? family->certainty : SHARED_NO;
}

bool shared_by_content(struct bytes start)
{
    const uint32_t magic = 0xBEEFC0DE; /* LMDB's, in the host's byte order */
    return bytes_starts_with(start, bytes_of(&magic, sizeof magic));
}

bool shared_covers(const struct node *memory, const struct node *folder, struct bytes name)
{
    struct bytes stem;
    const struct family *family = folder == memory->parent ? family_of(memory, &stem) : NULL;
    for (size_t i = 0; family && i < ARRAY_COUNT(family->ends) && family->ends[i]; i++)
        if (bytes_starts_with(name, stem) &&
            bytes_equal(bytes_skip(name, stem.size), bytes_of_text(family->ends[i])))
            return true;
    return false;
}
