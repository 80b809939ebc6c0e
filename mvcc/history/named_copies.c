#include "mvcc/history/named_copies.h"

#include <stdlib.h>

#include "proto/temp_name.h"

struct search {
    struct lives *lives;
    const struct original *originals; /* sorted */
    size_t count;
    struct copy_visitor visitor;
};

bool named_copy_is_certain(struct bytes key)
{
    struct bytes name = kv_lookup_of(key).name;
    return bytes_starts_with(name, temp_name_original(name)) || temp_name_is_swap(name) ||
           temp_name_is_backup(name);
}

/* Returns true if name is that of a copy of file. The swap or temporary file of a hidden file gets
 * no second dot: ".env" has ".env.swp" and ".env.XXXXXX". ".env.production" has neither form, and
 * so is no copy of ".env". */
static bool is_named_after(struct bytes name, struct bytes file)
{
    struct bytes original = temp_name_original(name);
    bool is_hidden = file.size && file.data[0] == '.' && bytes_starts_with(name, file) &&
                     (temp_name_is_swap(name) || name.size == file.size + strlen(".XXXXXX"));
    return original.size && (bytes_equal(original, file) ||
                             (is_hidden && bytes_equal(original, bytes_skip(file, 1))));
}

static enum err_code visit_prefix(const struct search *search, struct key_cursor *cursor,
                                  const struct kv_lookup *file, struct bytes prefix, kv_rev until)
{
    struct buf next = {0};
    enum err_code code = ERR_OK;
    while (!code && bytes_starts_with(buf_bytes(&cursor->key), prefix)) {
        struct bytes key = buf_bytes(&cursor->key), name = bytes_skip(key, file->directory.size);
        const uint8_t *slash = memchr(name.data, '/', name.size);
        struct loaded_key *copy;
        if (slash || !is_named_after(name, file->name)) {
            buf_assign(&next, slash ? bytes_of(key.data, (size_t)(slash - key.data)) : key);
            buf_append_u8(&next, slash ? '/' + 1 : 0);
            code = key_cursor_seek(cursor, buf_bytes(&next));
        } else if (!(code = key_cursor_load(cursor, &copy))) {
            code = search->visitor.visit(search->visitor.context, copy, until);
        }
    }
    buf_release(&next);
    return code;
}

/* Visits the copies whose names begin with before, the name of an original, and after.
 *
 * A seek has to step over all adjacent rows that a compaction has just deleted, such as the
 * temporary names of a whole folder. One seek for each original would step over the same rows again
 * and again. So the sorted originals share one cursor, which seeks only if it is before the next
 * prefix, or may have passed a key with that prefix.
 */
static enum err_code visit_form(const struct search *search, const char *before, const char *after)
{
    struct key_cursor cursor = {.lives = search->lives};
    struct buf prefix = {0}, empty_from = {0}; /* no key lies between empty_from and the cursor */
    enum err_code code = ERR_OK;
    for (size_t i = 0; i < search->count && !code; i++) {
        struct kv_lookup file = kv_lookup_of(search->originals[i].key);
        buf_assign(&prefix, file.directory);
        buf_append(&prefix, bytes_of_text(before));
        buf_append(&prefix, file.name);
        buf_append(&prefix, bytes_of_text(after));
        struct bytes from = buf_bytes(&prefix);
        if (!empty_from.size || bytes_compare(from, buf_bytes(&empty_from)) < 0 ||
            key_cursor_is_before(&cursor, from)) {
            code = key_cursor_seek_anywhere(&cursor, from);
            buf_assign(&empty_from, from);
        }
        if (!code && bytes_starts_with(buf_bytes(&cursor.key), from)) {
            code = visit_prefix(search, &cursor, &file, from, search->originals[i].until);
            buf_clear(&empty_from);
        }
    }
    key_cursor_release(&cursor);
    buf_release(&prefix);
    buf_release(&empty_from);
    return code;
}

static int by_key(const void *left, const void *right)
{
    return bytes_compare(((const struct original *)left)->key,
                         ((const struct original *)right)->key);
}

/* forms has the texts before and after the original's name with which a copy's name can begin:
 * "NAME~", "NAME.", "NAME-", ".NAME." and "#NAME#". They cover all names that temp_name_original
 * recognizes. */
enum err_code named_copies_visit(struct lives *lives, struct original *originals, size_t count,
                                 struct copy_visitor visitor)
{
    static const char *const forms[][2] = {{"", "~"}, {"", "."}, {"", "-"}, {".", "."}, {"#", "#"}};
    const struct search search = {lives, originals, count, visitor};
    enum err_code code = ERR_OK;
    if (count)
        qsort(originals, count, sizeof *originals, by_key);
    for (size_t i = 0; i < ARRAY_COUNT(forms) && !code; i++)
        code = visit_form(&search, forms[i][0], forms[i][1]);
    return code;
}
