#include "cluster/fleet/rollout/extent.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/hash.h"

static bool has_ends(struct bytes name, const char *first, const char *last)
{
    struct bytes end = bytes_of_text(last);
    return name.size > strlen(first) + end.size && bytes_starts_with(name, bytes_of_text(first)) &&
           bytes_equal(bytes_skip(name, name.size - end.size), end);
}

/* Swap and lock files of vim, nano and Emacs, which exist long before the first save. */
static bool is_scratch(const struct history_difference *difference)
{
    struct bytes name = kv_lookup_of(difference->key).name;
    return !difference->is_directory &&
           (has_ends(name, ".", ".swp") || has_ends(name, ".", ".swo") ||
            has_ends(name, ".#", "") || has_ends(name, "#", "#"));
}

static void add_prefix(struct extent *extent, struct bytes prefix)
{
    uint64_t hash = hash_bytes(0, prefix);
    buf_append(&extent->prefixes, bytes_of(&hash, sizeof hash));
}

static void add_difference(struct extent *extent, struct bytes folder,
                           const struct history_difference *difference)
{
    struct bytes key = difference->key;
    struct bytes known = extent->kind == EXTENT_NOTHING ? BYTES_EMPTY : buf_bytes(&extent->last);
    if (!difference->is_directory && key.size < folder.size) {
        buf_assign(&extent->last, key); /* it only has the name of the folder */
        return;
    }
    if (extent->kind != EXTENT_FILES)
        extent->kind = is_scratch(difference) ? EXTENT_SCRATCH : EXTENT_FILES;
    for (size_t size = 1; size <= key.size; size++)
        if (key.data[size - 1] == '/' && !bytes_starts_with(known, bytes_of(key.data, size)))
            add_prefix(extent, bytes_of(key.data, size));
    buf_assign(&extent->last, key);
    if (!difference->is_directory)
        return;
    buf_append_u8(&extent->last, '/');
    add_prefix(extent, buf_bytes(&extent->last));
    extent->last.size--;
}

static int hash_compare(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

void extent_add(struct extent *extent, struct bytes folder, const struct history_result *page)
{
    CHECK(!extent->is_complete);
    for (size_t i = 0; page && i < page->count; i++)
        add_difference(extent, folder, &page->differences[i]);
    if (!page)
        extent->kind = EXTENT_UNKNOWN;
    extent->is_complete = !page || !page->more;
    if (extent->is_complete && extent->prefixes.size)
        qsort(extent->prefixes.data, extent->prefixes.size / sizeof(uint64_t), sizeof(uint64_t),
              hash_compare);
}

bool extent_touches(const struct extent *extent, struct bytes prefix)
{
    uint64_t hash = hash_bytes(0, prefix);
    CHECK(extent->is_complete);
    if (extent->kind == EXTENT_UNKNOWN || prefix.size == 0)
        return extent->kind != EXTENT_NOTHING;
    return extent->prefixes.size &&
           bsearch(&hash, extent->prefixes.data, extent->prefixes.size / sizeof hash, sizeof hash,
                   hash_compare);
}

void extent_release(struct extent *extent)
{
    buf_release(&extent->last);
    buf_release(&extent->prefixes);
    *extent = (struct extent){0};
}
