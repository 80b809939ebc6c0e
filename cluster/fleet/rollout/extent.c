/* Condenses the differences between two states of a folder into an extent (extent.h). It keeps
 * hashes instead of names and contents: of each changed file, and of each folder above one.
 * Rollouts use it to find the hosts that a change concerns, and to recognize a change that is
 * repeated or taken back. */
#include "cluster/fleet/rollout/extent.h"

#include <stdlib.h>

#include "proto/base/check.h"
#include "proto/base/hash.h"
#include "proto/history_edit.h"
#include "proto/temp_name.h"

#define CONTENT_ASPECTS (HISTORY_EXISTENCE | HISTORY_TYPE | HISTORY_CONTENT)

struct file {
    struct rollout_sample sample; /* first, for hash_compare */
    unsigned aspects;             /* enum history_aspect */
    bool is_backup;
};

static const struct file *files_of(const struct buf *list)
{
    return (const struct file *)list->data;
}

static size_t count_of(const struct buf *list)
{
    return list->size / sizeof(struct file);
}

/* ---- building ---- */

/* Returns a hash of the content and attributes in the later state, or 0 if the file is gone. */
static uint64_t hash_of_result(const struct history_difference *difference)
{
    const struct meta *meta = &difference->after.meta;
    const uint64_t numbers[] = {meta->type, meta->rdev, meta->mode, meta->uid, meta->gid};
    uint64_t hash = difference->digest;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        hash = hash_u64(hash + numbers[i] + 1);
    for (size_t i = 0; i < meta->xattr_count; i++)
        hash = hash_bytes(hash_bytes(hash, meta->xattrs[i].name), meta->xattrs[i].value);
    return difference->after.exists ? hash : 0;
}

enum extent_fragment extent_fragment_of(const struct history_difference *difference)
{
    const struct history_state *before = &difference->before, *after = &difference->after;
    if (!after->meta.is_unfinished || before->meta.is_unfinished)
        return EXTENT_FRAGMENT_NONE;
    return before->size ? EXTENT_FRAGMENT_REPLACEMENT : EXTENT_FRAGMENT_NEW;
}

static enum extent_kind add_file(struct change_extent *extent,
                                 const struct history_difference *difference)
{
    const struct history_state *before = &difference->before, *after = &difference->after;
    if (!difference->is_directory && temp_name_is_swap(difference->key)) {
        history_edit_append(&(struct history_edit){.key = difference->key}, &extent->swap_files);
        return EXTENT_SCRATCH;
    }
    struct file file = {.sample = {hash_bytes(difference->is_directory, difference->key),
                                   hash_of_result(difference)},
                        .aspects = difference->aspects & ~(unsigned)HISTORY_MTIME,
                        .is_backup = temp_name_is_backup(difference->key)};
    bool has_lease = before->has_lease || after->has_lease;
    if (file.aspects)
        buf_append(has_lease ? &extent->leased : &extent->edited, bytes_of(&file, sizeof file));
    if (before->size && !after->exists && !has_lease)
        extent->removals += file.sample.path;
    enum extent_fragment fragment = extent_fragment_of(difference);
    if (fragment > extent->fragment) {
        extent->fragment = fragment;
        buf_assign(&extent->fragment_key, difference->key);
    }
    return after->meta.is_unfinished ? EXTENT_SCRATCH : EXTENT_FILES;
}

static void add_prefix(struct buf *prefixes, struct bytes prefix)
{
    uint64_t hash = hash_bytes(0, prefix);
    buf_append(prefixes, bytes_of(&hash, sizeof hash));
}

/* Adds the folders that contain difference to prefixes, and stores its key in last. Differences
 * arrive in order, so the folders above the previous key in last are known already. */
static void add_prefixes(struct buf *prefixes, struct buf *last,
                         const struct history_difference *difference)
{
    struct bytes key = difference->key, known = prefixes->size ? buf_bytes(last) : BYTES_EMPTY;
    for (size_t size = 1; size <= key.size; size++)
        if (key.data[size - 1] == '/' && !bytes_starts_with(known, bytes_of(key.data, size)))
            add_prefix(prefixes, bytes_of(key.data, size));
    buf_assign(last, key);
    if (!difference->is_directory)
        return;
    buf_append_u8(last, '/');
    add_prefix(prefixes, buf_bytes(last));
    last->size--;
}

static void add_difference(struct change_extent *extent, struct bytes folder,
                           const struct history_difference *difference)
{
    size_t files_size = extent->edited.size + extent->leased.size;
    if (!difference->is_directory && difference->key.size < folder.size) {
        buf_assign(&extent->last, difference->key); /* a file with the folder's name, not in it */
        return;
    }
    enum extent_kind kind = add_file(extent, difference);
    if (kind > extent->kind)
        extent->kind = kind;
    add_prefixes(&extent->prefixes, &extent->last, difference);
    /* A changed link count alone is not a change that the folder shows: the count also changes when
     * a hard link is made in another folder. */
    bool is_shown = difference->aspects & ~(unsigned)(HISTORY_MTIME | HISTORY_LINKS);
    if (is_shown && extent->edited.size + extent->leased.size > files_size)
        add_prefixes(&extent->file_prefixes, &extent->last_file, difference);
}

static int hash_compare(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

static void sort(struct buf *list, size_t item_size)
{
    if (list->size)
        qsort(list->data, list->size / item_size, item_size, hash_compare);
}

void extent_add(struct change_extent *extent, struct bytes folder,
                const struct history_result *page)
{
    CHECK(!extent->is_complete);
    for (size_t i = 0; page && i < page->count; i++)
        add_difference(extent, folder, &page->differences[i]);
    if (!page) {
        extent_release(extent);
        extent->kind = EXTENT_UNKNOWN;
    }
    extent->is_complete = !page || !page->more;
    if (!extent->is_complete)
        return;
    sort(&extent->prefixes, sizeof(uint64_t));
    sort(&extent->file_prefixes, sizeof(uint64_t));
    sort(&extent->edited, sizeof(struct file));
    sort(&extent->leased, sizeof(struct file));
}

void extent_release(struct change_extent *extent)
{
    buf_release(&extent->fragment_key);
    buf_release(&extent->last);
    buf_release(&extent->swap_files);
    buf_release(&extent->prefixes);
    buf_release(&extent->file_prefixes);
    buf_release(&extent->last_file);
    buf_release(&extent->edited);
    buf_release(&extent->leased);
    *extent = (struct change_extent){0};
}

/* ---- queries ---- */

static bool has_prefix(const struct buf *prefixes, struct bytes prefix)
{
    uint64_t hash = hash_bytes(0, prefix);
    return prefixes->size &&
           bsearch(&hash, prefixes->data, prefixes->size / sizeof hash, sizeof hash, hash_compare);
}

bool extent_touches(const struct change_extent *extent, struct bytes prefix)
{
    CHECK(extent->is_complete);
    if (extent->kind == EXTENT_UNKNOWN || prefix.size == 0)
        return extent->kind != EXTENT_NOTHING;
    return has_prefix(&extent->prefixes, prefix);
}

bool extent_changes_files(const struct change_extent *extent, struct bytes prefix)
{
    CHECK(extent->is_complete);
    if (extent->kind == EXTENT_UNKNOWN || prefix.size == 0)
        return extent_has_edits(extent) || extent->leased.size;
    return has_prefix(&extent->file_prefixes, prefix);
}

bool extent_has_edits(const struct change_extent *extent)
{
    CHECK(extent->is_complete);
    return extent->kind == EXTENT_UNKNOWN || extent->edited.size;
}

bool extent_has_transients(const struct change_extent *extent)
{
    CHECK(extent->is_complete);
    return extent->kind == EXTENT_UNKNOWN || extent->leased.size || extent->swap_files.size;
}

static const struct file *find_file(const struct buf *list, uint64_t path)
{
    return list->size
               ? bsearch(&path, list->data, count_of(list), sizeof(struct file), hash_compare)
               : NULL;
}

/* Returns the files by which attempts are compared. Keys with a lease count only if there are no
 * edits. Otherwise a heartbeat key, which is rewritten all the time, would make each repeat of a
 * change look like a different change. */
static const struct buf *summarized_files(const struct change_extent *extent)
{
    return extent_has_edits(extent) ? &extent->edited : &extent->leased;
}

void extent_summarize(const struct change_extent *extent, struct rollout_change *ret)
{
    const struct buf *list = summarized_files(extent);
    *ret = (struct rollout_change){.count = count_of(list)};
    for (size_t i = 0; i < ret->count; i++) {
        struct rollout_sample sample = files_of(list)[i].sample;
        ret->digest += hash_u64(sample.path ^ sample.content);
        if (i < ROLLOUT_SAMPLES_MAX)
            ret->samples[ret->sample_count++] = sample;
    }
}

bool extent_has_sample(const struct change_extent *extent, struct rollout_sample sample)
{
    const struct file *file = find_file(summarized_files(extent), sample.path);
    return file ? file->sample.content == sample.content : extent->kind == EXTENT_UNKNOWN;
}

bool extent_contains(const struct change_extent *extent, const struct rollout_change *change)
{
    struct rollout_change own;
    extent_summarize(extent, &own);
    if (extent->kind != EXTENT_UNKNOWN && own.count <= change->count)
        return own.digest == change->digest;
    for (size_t i = 0; i < change->sample_count; i++)
        if (!extent_has_sample(extent, change->samples[i]))
            return false;
    return true;
}

/* file and now are differences from the same state. now is NULL if the file no longer differs. */
static bool is_taken_back(const struct file *file, const struct file *now)
{
    unsigned decisive =
        file->aspects & CONTENT_ASPECTS ? CONTENT_ASPECTS : file->aspects | HISTORY_EXISTENCE;
    return !now || !(now->aspects & decisive);
}

enum extent_fate extent_fate_in(const struct change_extent *extent,
                                const struct change_extent *later)
{
    size_t count = count_of(&extent->edited), withdrawn = 0, originals = 0, withdrawn_originals = 0;
    bool is_overwritten = false;
    CHECK(extent->is_complete && later->is_complete);
    if (extent->kind == EXTENT_UNKNOWN || later->kind == EXTENT_UNKNOWN)
        return EXTENT_PARTLY_WITHDRAWN;
    for (size_t i = 0; i < count; i++) {
        const struct file *file = &files_of(&extent->edited)[i];
        const struct file *now = find_file(&later->edited, file->sample.path);
        withdrawn += is_taken_back(file, now);
        originals += !file->is_backup;
        withdrawn_originals += !file->is_backup && is_taken_back(file, now);
        is_overwritten |= now && now->sample.content != file->sample.content;
    }
    bool is_whole = originals ? withdrawn_originals == originals : withdrawn == count;
    if (withdrawn)
        return is_whole ? EXTENT_WITHDRAWN : EXTENT_PARTLY_WITHDRAWN;
    return is_overwritten ? EXTENT_OVERWRITTEN : EXTENT_KEPT;
}

bool extent_shares_edits(const struct change_extent *extent, const struct change_extent *other)
{
    CHECK(extent->is_complete && other->is_complete);
    for (size_t i = 0; i < count_of(&extent->edited); i++)
        if (find_file(&other->edited, files_of(&extent->edited)[i].sample.path))
            return true;
    return extent->kind == EXTENT_UNKNOWN || other->kind == EXTENT_UNKNOWN;
}
