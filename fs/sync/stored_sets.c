/* A frame has all slots:
 *
 *     slot = record size, record, base, { PUT entry | REMOVE entry }, END
 *
 * base is the set that the edits apply to, as an index into the empty set, the slots of the
 * previous frame, and the earlier slots of this one.
 *
 * Format 2 adds the words of entries, and the file of the rules. It is written only once such an
 * entry is stored, so that a release without rules can read the file until then.
 */
#include "fs/sync/stored_sets.h"

#include <stdlib.h>

#include "proto/base/check.h"

#define FORMAT 1
#define FORMAT_WITH_RULES 2

enum tag { TAG_END, TAG_PUT, TAG_REMOVE };

struct bases {
    struct file_set *sets[1 + 2 * STORED_SETS_MAX];
    uint8_t count;
};

/* previous is NULL for a frame that replaces the file. */
static struct bases bases_of(const struct stored_set *previous)
{
    struct bases bases = {.count = 1 + STORED_SETS_MAX};
    for (size_t i = 0; previous && i < STORED_SETS_MAX; i++)
        bases.sets[1 + i] = previous[i].files;
    return bases;
}

void stored_sets_release(struct stored_sets *sets)
{
    for (size_t i = 0; i < STORED_SETS_MAX; i++) {
        file_set_unref(sets->slots[i].files);
        free((void *)sets->slots[i].record.data);
        sets->slots[i] = (struct stored_set){0};
    }
}

static void assign(struct stored_sets *sets, const struct stored_set *slots)
{
    struct stored_sets old = *sets;
    for (size_t i = 0; i < STORED_SETS_MAX; i++) {
        struct bytes record = slots[i].record;
        sets->slots[i].files = file_set_ref(slots[i].files);
        sets->slots[i].record = bytes_of(record.size ? bytes_to_text(record) : NULL, record.size);
    }
    stored_sets_release(&old);
}

/* ---- loading ---- */

static bool decode_slot(struct cursor *from, const struct bases *bases, struct stored_set *ret)
{
    struct file_edits edits = {0};
    struct file_entry entry;
    ret->record = cursor_take(from, cursor_varint(from));
    uint8_t base = cursor_u8(from), tag = cursor_u8(from);
    while ((tag == TAG_PUT || tag == TAG_REMOVE) && file_entry_decode(from, &entry)) {
        if (tag == TAG_PUT)
            file_edits_put(&edits, &entry);
        else
            file_edits_remove(&edits, entry.path);
        tag = cursor_u8(from);
    }
    if (tag == TAG_END && !from->failed && base < bases->count)
        return file_set_edit(bases->sets[base], &edits, &ret->files, NULL) == ERR_OK;
    file_edits_release(&edits);
    return false;
}

bool stored_sets_decode(struct stored_sets *sets, struct bytes payload)
{
    struct stored_set slots[STORED_SETS_MAX] = {0};
    struct bases bases = bases_of(sets->slots);
    struct cursor from = cursor_of(payload);
    size_t count = 0;
    while (count < STORED_SETS_MAX && decode_slot(&from, &bases, &slots[count]))
        bases.sets[bases.count++] = slots[count++].files;
    bool is_valid = count == STORED_SETS_MAX && !from.rest.size;
    if (is_valid)
        assign(sets, slots);
    for (size_t i = 0; i < count; i++)
        file_set_unref(slots[i].files);
    return is_valid;
}

static bool visit_frame(void *context, struct bytes payload)
{
    return stored_sets_decode(context, payload);
}

enum err_code stored_sets_open(struct stored_sets *sets, const char *folder, struct err *err)
{
    *sets = (struct stored_sets){.log = {.folder = folder,
                                         .name = STORED_SETS_NAME,
                                         .format = FORMAT,
                                         .optional_format = FORMAT_WITH_RULES}};
    enum err_code code = frame_log_read(&sets->log, visit_frame, sets, err);
    if (code)
        stored_sets_release(sets);
    return code;
}

/* ---- saving ---- */

/* Returns the index of the base from which files differs in the fewest entries; 0 is the empty
 * set. */
static uint8_t closest_base(const struct bases *bases, const struct file_set *files)
{
    size_t fewest = file_set_count(files);
    uint8_t closest = 0;
    for (uint8_t i = 0; i < bases->count; i++)
        if (bases->sets[i] == files)
            return i;
    for (uint8_t i = 0; i < bases->count; i++) {
        struct file_set_diff diff = {.from = bases->sets[i], .to = files};
        size_t count = diff.from ? 0 : fewest;
        while (count < fewest && file_set_diff_next(&diff))
            count++;
        if (count < fewest) {
            fewest = count;
            closest = i;
        }
    }
    return closest;
}

static void encode_slot(struct frame_log *log, const struct stored_set *slot,
                        const struct bases *bases, struct buf *ret)
{
    uint8_t base = closest_base(bases, slot->files);
    struct file_set_diff diff = {.from = bases->sets[base], .to = slot->files};
    buf_append_varint(ret, slot->record.size);
    buf_append(ret, slot->record);
    buf_append_u8(ret, base);
    while (file_set_diff_next(&diff)) {
        if (diff.after && (file_entry_has_words(diff.after) || file_entry_is_rules(diff.after)))
            log->format = FORMAT_WITH_RULES;
        buf_append_u8(ret, diff.after ? TAG_PUT : TAG_REMOVE);
        file_entry_encode(diff.after ? diff.after : diff.before, ret);
    }
    buf_append_u8(ret, TAG_END);
}

static enum err_code write_frame(struct frame_log *log, const struct stored_set *previous,
                                 const struct stored_set *slots, struct err *err)
{
    struct bases bases = bases_of(previous);
    struct buf payload = {0};
    for (size_t i = 0; i < STORED_SETS_MAX; i++) {
        encode_slot(log, &slots[i], &bases, &payload);
        bases.sets[bases.count++] = slots[i].files;
    }
    enum err_code code = previous ? frame_log_append(log, buf_bytes(&payload), err)
                                  : frame_log_replace(log, buf_bytes(&payload), err);
    buf_release(&payload);
    return code;
}

/* After a failed write, the file may have other slots than the memory. */
static bool is_stored(const struct stored_sets *sets, const struct stored_set *slots)
{
    for (size_t i = 0; i < STORED_SETS_MAX; i++)
        if (!bytes_equal(sets->slots[i].record, slots[i].record) ||
            !file_set_equal(sets->slots[i].files, slots[i].files))
            return false;
    return sets->log.size && !sets->log.has_torn_tail;
}

enum err_code stored_sets_save(struct stored_sets *sets, const struct stored_set *slots,
                               size_t count, struct err *err)
{
    struct stored_set all[STORED_SETS_MAX] = {0};
    const struct stored_set *previous = frame_log_needs_replace(&sets->log) ? NULL : sets->slots;
    CHECK(count <= STORED_SETS_MAX);
    for (size_t i = 0; i < count; i++)
        all[i] = slots[i];
    enum err_code code =
        is_stored(sets, all) ? ERR_OK : write_frame(&sets->log, previous, all, err);
    if (!code)
        assign(sets, all);
    return code;
}

enum err_code stored_sets_compact(struct stored_sets *sets, struct err *err)
{
    return write_frame(&sets->log, NULL, sets->slots, err);
}
