/* The form of a MANIFEST, from LevelDB's description of it (doc/log_format.md, db/version_edit.cc):
 *
 *     a record (log_reader.h) is an edit, fields in any number:
 *         1 comparator   2, 3, 4, 9 numbers   5 compact pointer: level, key
 *         6 a table goes: level, number       7 a table comes: level, number, size, least and greatest key
 *
 * The first edit holds a whole version, those after it what changed. A table that moves to another level
 * goes and comes in one edit.
 */
#include "mvcc/backend/manifest.h"

#include <fcntl.h>
#include <stdlib.h>

#include "mvcc/backend/log_reader.h"
#include "proto/base/mem.h"

#define NAME_PREFIX "MANIFEST-"
#define KEY_TRAILER 8                   /* LevelDB appends a sequence number and a kind to each key */

enum field {
    FIELD_COMPARATOR = 1,
    FIELD_LOG = 2,
    FIELD_NEXT_FILE = 3,
    FIELD_LAST_SEQUENCE = 4,
    FIELD_COMPACT_POINTER = 5,
    FIELD_TABLE_GOES = 6,
    FIELD_TABLE_COMES = 7,
    FIELD_PREVIOUS_LOG = 9,
};

struct reader {
    struct log_reader file;
    size_t edits, end;                  /* whole ones, and where the last of them ends */
    size_t last_edit_offset;
    uint64_t log, next_file, last_sequence;
    struct manifest_table *tables;      /* in order of number, then level */
    struct arena arena;
    size_t count, capacity, tables_max;
};

static enum err_code damaged(const struct reader *reader, const char *what, struct err *err)
{
    enum err_cause cause = reader->file.has_wrong_size ? ERR_CAUSE_WRONG_RECORD_SIZE : ERR_CAUSE_NONE;
    return err_set_cause(err, ERR_CORRUPT, cause, "the store's MANIFEST is damaged near offset %zu: %s",
                         reader->file.at, what);
}

/* ---- the tables ---- */

/* Where the table stands, or would. */
static size_t place_of(const struct reader *reader, uint64_t number, uint64_t level, bool *ret_found)
{
    size_t low = 0, high = reader->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct manifest_table *table = &reader->tables[middle];
        if (table->number < number || (table->number == number && table->level < level))
            low = middle + 1;
        else
            high = middle;
    }
    *ret_found = low < reader->count && reader->tables[low].number == number &&
                 reader->tables[low].level == level;
    return low;
}

static enum err_code table_comes(struct reader *reader, struct manifest_table table, struct err *err)
{
    bool found;
    size_t place = place_of(reader, table.number, table.level, &found);
    if (found)
        return damaged(reader, "a table is added twice", err);
    if (reader->count == reader->tables_max)
        return err_set(err, ERR_TOO_BIG, "the store has more than %zu tables", reader->tables_max);
    if (reader->count == reader->capacity) {
        reader->capacity = reader->capacity ? reader->capacity * 2 : 64;
        reader->tables =
            mem_xrealloc(reader->tables, reader->capacity * sizeof(*reader->tables));
    }
    memmove(&reader->tables[place + 1], &reader->tables[place],
            (reader->count - place) * sizeof(*reader->tables));
    reader->tables[place] = table;
    reader->count++;
    return ERR_OK;
}

static enum err_code table_goes(struct reader *reader, uint64_t number, uint64_t level,
                                struct err *err)
{
    bool found;
    size_t place = place_of(reader, number, level, &found);
    if (!found)
        return damaged(reader, "an unknown table is deleted", err);
    reader->count--;
    memmove(&reader->tables[place], &reader->tables[place + 1],
            (reader->count - place) * sizeof(*reader->tables));
    return ERR_OK;
}

/* ---- edits ---- */

static struct bytes skip_sized(struct cursor *cursor)
{
    uint64_t size = cursor_varint(cursor);
    /* More than there is makes the cursor fail. */
    return cursor_take(cursor, size < SIZE_MAX ? (size_t)size : SIZE_MAX);
}

static struct bytes key_read(struct reader *reader, struct cursor *cursor, uint64_t *ret_trailer)
{
    struct bytes key = skip_sized(cursor);
    *ret_trailer = key.size >= KEY_TRAILER ? get_le64(key.data + key.size - KEY_TRAILER) : 0;
    return key.size > KEY_TRAILER ? arena_copy(&reader->arena, bytes_of(key.data, key.size - KEY_TRAILER)) : BYTES_EMPTY;
}

static enum err_code field_read(struct reader *reader, uint64_t field, struct cursor *cursor,
                                struct err *err)
{
    struct manifest_table table;
    switch (field) {
    case FIELD_COMPARATOR:
        skip_sized(cursor);
        return ERR_OK;
    case FIELD_LOG:
        reader->log = cursor_varint(cursor);
        return ERR_OK;
    case FIELD_NEXT_FILE:
        reader->next_file = cursor_varint(cursor);
        return ERR_OK;
    case FIELD_LAST_SEQUENCE:
        reader->last_sequence = cursor_varint(cursor);
        return ERR_OK;
    case FIELD_PREVIOUS_LOG:
        cursor_varint(cursor);
        return ERR_OK;
    case FIELD_COMPACT_POINTER:
        cursor_varint(cursor);
        skip_sized(cursor);
        return ERR_OK;
    case FIELD_TABLE_GOES:
        table.level = cursor_varint(cursor);
        table.number = cursor_varint(cursor);
        return cursor->failed ? ERR_OK : table_goes(reader, table.number, table.level, err);
    case FIELD_TABLE_COMES:
        table.level = cursor_varint(cursor);
        table.number = cursor_varint(cursor);
        table.size = cursor_varint(cursor);
        table.first_key = key_read(reader, cursor, &table.first_trailer);
        table.last_key = key_read(reader, cursor, &table.last_trailer);
        return cursor->failed ? ERR_OK : table_comes(reader, table, err);
    }
    return damaged(reader, "an unknown field", err);
}

static enum err_code edit_read(struct reader *reader, struct bytes edit, struct err *err)
{
    struct cursor cursor = cursor_of(edit);
    enum err_code code = ERR_OK;
    while (!code && !cursor.failed && cursor.rest.size)
        code = field_read(reader, cursor_varint(&cursor), &cursor, err);
    if (!code && cursor.failed)
        code = damaged(reader, "an edit is malformed", err);
    reader->edits++;
    return code;
}

static enum err_code edits_read(struct reader *reader, struct err *err)
{
    struct bytes edit;
    while (log_reader_next(&reader->file, &edit)) {
        enum err_code code = edit_read(reader, edit, err);
        if (code)
            return code;
        reader->last_edit_offset = reader->end;
        reader->end = reader->file.end;
    }
    return reader->file.damage ? damaged(reader, reader->file.damage, err) : ERR_OK;
}

/* ---- the whole ---- */

/* A table stands at one level only, once every edit is read. */
static enum err_code tables_give(const struct reader *reader, struct manifest *ret, struct err *err)
{
    for (size_t i = 1; i < reader->count; i++)
        if (reader->tables[i - 1].number == reader->tables[i].number)
            return damaged(reader, "a table is listed at two levels", err);
    *ret = (struct manifest){.count = reader->count, .size = reader->end, .arena = reader->arena,
                             .last_edit_offset = reader->last_edit_offset, .log = reader->log,
                             .next_file = reader->next_file, .last_sequence = reader->last_sequence};
    ret->tables = mem_xalloc((reader->count + 1) * sizeof(*ret->tables));
    for (size_t i = 0; i < reader->count; i++)
        ret->tables[i] = reader->tables[i];
    return ERR_OK;
}

enum err_code manifest_decode(struct bytes from, size_t tables_max, struct manifest *ret,
                              struct err *err)
{
    struct reader reader = {.file.from = from, .tables_max = tables_max};
    enum err_code code = edits_read(&reader, err);
    if (!code && reader.edits == 0)
        code = damaged(&reader, "it contains no complete edit", err);
    if (!code)
        code = tables_give(&reader, ret, err);
    if (code)
        arena_release(&reader.arena);
    log_reader_release(&reader.file);
    free(reader.tables);
    return code;
}

void manifest_release(struct manifest *manifest)
{
    free(manifest->tables);
    arena_release(&manifest->arena);
    *manifest = (struct manifest){0};
}

size_t manifest_intact_size(struct bytes from)
{
    struct reader reader = {.file.from = from, .tables_max = SIZE_MAX};
    (void)edits_read(&reader, NULL);
    arena_release(&reader.arena);
    log_reader_release(&reader.file);
    free(reader.tables);
    return reader.end;
}

/* ---- encoding ---- */

static void field_append(struct buf *edit, enum field field, uint64_t number)
{
    buf_append_varint(edit, field);
    buf_append_varint(edit, number);
}

static void key_append(struct buf *edit, struct bytes key, uint64_t trailer)
{
    buf_append_varint(edit, key.size + KEY_TRAILER);
    buf_append(edit, key);
    buf_append_le64(edit, trailer);
}

/* The other fields are optional. */
static void version_append(struct buf *edit, const struct manifest *manifest)
{
    field_append(edit, FIELD_LOG, manifest->log);
    field_append(edit, FIELD_NEXT_FILE, manifest->next_file);
    field_append(edit, FIELD_LAST_SEQUENCE, manifest->last_sequence);
    for (size_t i = 0; i < manifest->count; i++) {
        const struct manifest_table *table = &manifest->tables[i];
        field_append(edit, FIELD_TABLE_COMES, table->level);
        buf_append_varint(edit, table->number);
        buf_append_varint(edit, table->size);
        key_append(edit, table->first_key, table->first_trailer);
        key_append(edit, table->last_key, table->last_trailer);
    }
}

void manifest_encode(const struct manifest *manifest, struct buf *ret)
{
    struct buf edit = {0};
    version_append(&edit, manifest);
    leveldb_log_encode(buf_bytes(&edit), ret);
    buf_release(&edit);
}

/* The padding consists of fields of two or three bytes, which the version's own field overrides. */
void manifest_encode_aligned(const struct manifest *manifest, struct buf *ret)
{
    struct buf version = {0}, edit = {0};
    version_append(&version, manifest);
    size_t padding = leveldb_log_align(version.size + 2, manifest->size) - version.size;
    while (edit.size < padding)
        field_append(&edit, FIELD_NEXT_FILE, padding - edit.size == 3 ? 128 : 0);
    buf_append(&edit, buf_bytes(&version));
    leveldb_log_encode(buf_bytes(&edit), ret);
    buf_release(&edit);
    buf_release(&version);
}

/* ---- names ---- */

bool leveldb_is_file_number(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
    return text.size > 0 && text.size < 20;
}

bool manifest_is_name(struct bytes name)
{
    struct bytes prefix = BYTES_LITERAL(NAME_PREFIX);
    return bytes_starts_with(name, prefix) && leveldb_is_file_number(bytes_skip(name, prefix.size));
}

struct bytes manifest_current_name(struct bytes current)
{
    struct bytes name = bytes_of(current.data, current.size ? current.size - 1 : 0);
    return manifest_is_name(name) && current.data[name.size] == '\n' ? name : BYTES_EMPTY;
}

char *manifest_find(const char *folder)
{
    struct buf current = {0};
    char *path = mem_xformat("%s/CURRENT", folder);
    struct bytes name = log_reader_load(AT_FDCWD, path, &current)
                            ? manifest_current_name(buf_bytes(&current))
                            : BYTES_EMPTY;
    free(path);
    path = name.size ? mem_xformat("%s/%.*s", folder, (int)name.size, name.data) : NULL;
    buf_release(&current);
    return path;
}
