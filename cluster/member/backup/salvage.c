/* The first half finds the rows of a damaged backup (archive.h), and adds each to a read-only
 * backend, with how far it can be trusted. Where a checksum fails, it searches byte by byte for
 * something that looks like a row.
 *
 * The second half reads each file as a mount would. The backend counts the reads whose result may
 * be wrong (archive_backend_doubts), so a file is verified if that count has not grown. */
#include "cluster/member/backup/salvage.h"

#include <stdlib.h>
#include <unistd.h>

#include "cluster/member/backup/archive.h"
#include "mvcc/index/large.h"
#include "mvcc/index/names.h"
#include "mvcc/index/system.h"
#include "proto/base/crc32c.h"

#define ROW_START_SIZE (ARCHIVE_SIZES_SIZE + 1) /* and the key's first byte, its column */
#define DOUBTFUL_KEY_SIZE_MAX (64 * KIB)

/* ---- finding rows ---- */

struct scan {
    int fd;
    struct backend *backend;
    struct buf bytes;
    bool follows_damage; /* rows may be lost just before the next verified one */
};

static bool read_at(struct scan *scan, uint64_t offset, size_t size)
{
    buf_clear(&scan->bytes);
    return pread(scan->fd, buf_extend(&scan->bytes, size), size, (off_t)offset) == (ssize_t)size;
}

static uint64_t row_size(const uint8_t *sizes)
{
    return ARCHIVE_SIZES_SIZE + (uint64_t)get_le32(sizes) + get_le32(sizes + 4);
}

/* Returns true if the key size is plausible, and the key begins with a lower-case letter, as the
 * columns of a backup do. */
static bool looks_like_row(const uint8_t start[ROW_START_SIZE])
{
    uint8_t column = start[ARCHIVE_SIZES_SIZE];
    return get_le32(start) > 0 && get_le32(start) <= DOUBTFUL_KEY_SIZE_MAX && column >= 'a' &&
           column <= 'z';
}

/* Reads the row at offset. Its sizes are believed if they lead to another row, or to the end. */
static bool read_doubtful_row(struct scan *scan, uint64_t offset, uint64_t end)
{
    if (!read_at(scan, offset, ROW_START_SIZE) || !looks_like_row(scan->bytes.data))
        return false;
    uint64_t next = offset + row_size(scan->bytes.data);
    /* No next row can confirm the sizes if there is no space for one, if it cannot be read, or if
     * the 8 zero bytes that end the rows follow. */
    bool is_last = next + ROW_START_SIZE > end || !read_at(scan, next, ROW_START_SIZE) ||
                   get_le64(scan->bytes.data) == 0;
    return next <= end && (is_last || looks_like_row(scan->bytes.data)) &&
           read_at(scan, offset, next - offset);
}

/* Returns the next offset after this one at which a row may begin. Skips unreadable sectors. */
static uint64_t skip_damage(const struct scan *scan, uint64_t offset)
{
    uint8_t window[ARCHIVE_BLOCK_SIZE];
    ssize_t size = pread(scan->fd, window, sizeof window, (off_t)offset), at = 1;
    while (at + ROW_START_SIZE <= size && !looks_like_row(window + at))
        at++;
    return offset + (size < 0 ? sizeof window : (uint64_t)at);
}

/* A row that does not decode would fail the listing of its whole folder. */
static bool is_usable(struct bytes row)
{
    struct bytes key = bytes_of(row.data + ARCHIVE_SIZES_SIZE, get_le32(row.data));
    return restore_row_decodes(key, bytes_skip(row, ARCHIVE_SIZES_SIZE + key.size));
}

static void scan_doubtful(struct scan *scan, uint64_t offset, uint64_t end)
{
    scan->follows_damage = true;
    while (offset < end) {
        if (read_doubtful_row(scan, offset, end)) {
            if (is_usable(buf_bytes(&scan->bytes)))
                archive_backend_add(scan->backend, offset, buf_bytes(&scan->bytes), ROW_DOUBTFUL);
            offset += scan->bytes.size;
        } else {
            offset = skip_damage(scan, offset);
        }
    }
}

/* Adds the rows of one segment: as verified if its checksum is right, and otherwise as doubtful. */
static void scan_segment(struct scan *scan, uint64_t offset, uint32_t size, uint32_t crc)
{
    uint64_t end = offset + size;
    bool is_intact = read_at(scan, offset, size) && crc32c(0, buf_bytes(&scan->bytes)) == crc;
    struct bytes rest = is_intact ? buf_bytes(&scan->bytes) : BYTES_EMPTY;
    while (rest.size >= ROW_START_SIZE && row_size(rest.data) <= rest.size) {
        struct bytes row = bytes_of(rest.data, row_size(rest.data));
        archive_backend_add(scan->backend, offset, row,
                            scan->follows_damage ? ROW_AFTER_DAMAGE : ROW_VERIFIED);
        scan->follows_damage = false;
        offset += row.size;
        rest = bytes_skip(rest, row.size);
    }
    if (offset < end)
        scan_doubtful(scan, offset, end);
}

enum err_code salvage_open_store(FILE *file, struct store **ret, struct err *err)
{
    struct scan scan = {.fd = fileno(file), .backend = archive_backend_new(file)};
    struct buf sums = {0};
    struct restore_summary header = {0};
    (void)archive_read_header(file, &header);
    off_t end = lseek(scan.fd, 0, SEEK_END);
    uint64_t offset = ARCHIVE_ROWS_OFFSET, size = end < 0 ? 0 : (uint64_t)end;
    archive_sums_read(scan.fd, size, &sums);
    if (!sums.size)
        scan_doubtful(&scan, offset, size);
    for (size_t at = 0; at < sums.size; at += ARCHIVE_SUM_SIZE) {
        scan_segment(&scan, offset, get_le32(sums.data + at), get_le32(sums.data + at + 4));
        offset += get_le32(sums.data + at);
    }
    buf_release(&sums);
    buf_release(&scan.bytes);
    archive_backend_sort(scan.backend);
    enum err_code code = archive_backend_rebuild(scan.backend, &header, err);
    if (code)
        backend_close(scan.backend);
    return code ? code : restore_open_read_only(scan.backend, ret, err);
}

/* ---- naming files ---- */

struct audit {
    struct view view;
    kv_rev revision;
    struct arena names, scratch;
    struct buf keys; /* of struct bytes, in names */
};

/* Appends the key that a row names. Returns false for a deletion, or a row that does not decode. */
static bool decode_key(struct view_iterator *rows, struct buf *ret)
{
    struct bytes row = view_iterator_key(rows);
    struct head head;
    if (row.data[0] == COLUMN_KEY)
        return index_key_decode(row, view_iterator_value(rows), ret, &head, NULL, NULL) == ERR_OK &&
               !head.is_tombstone;
    /* The row of a name has the column, the escaped directory, and the name (mvcc/FORMAT). */
    size_t taken = escape_decode(bytes_skip(row, 1), ret);
    buf_append(ret, bytes_skip(row, 1 + taken));
    return taken > 0;
}

/* Adds the keys outside the system range that the rows of column name. The versions of a key are
 * adjacent, and only the first row of each key is considered. */
static void collect_keys(struct audit *audit, uint8_t column)
{
    struct view_iterator *rows = view_iterator_new(&audit->view);
    struct buf key = {0}, previous = {0};
    for (view_iterator_seek(rows, bytes_of(&column, 1));
         view_iterator_valid(rows) && view_iterator_key(rows).data[0] == column;
         view_iterator_next(rows)) {
        buf_clear(&key);
        if (decode_key(rows, &key) && key.size && !system_is_inside(buf_bytes(&key)) &&
            !bytes_equal(buf_bytes(&key), buf_bytes(&previous))) {
            struct bytes copy = arena_copy(&audit->names, buf_bytes(&key));
            buf_append(&audit->keys, bytes_of(&copy, sizeof copy));
        }
        buf_assign(&previous, buf_bytes(&key));
    }
    buf_release(&key);
    buf_release(&previous);
    view_iterator_free(rows);
}

static bool can_read_chunks(struct audit *audit, const struct head *head)
{
    struct bytes list = {0}, chunk;
    struct piece_extent extent;
    struct arena arena = {0};
    enum err_code code = large_list(&audit->view, head, &audit->scratch, &list, NULL);
    struct piece_cursor cursor = {.list = cursor_of(list)};
    for (; !code && piece_cursor_next(&cursor, &extent); arena_clear(&arena))
        if (extent.id) /* otherwise it is a run of zeros */
            code = large_piece(&audit->view, head->mod.main, &extent, &arena, &chunk, NULL);
    arena_release(&arena);
    return !code;
}

static bool can_read_content(struct audit *audit, struct bytes key)
{
    struct head head;
    struct bytes value;
    enum err_code code =
        index_get(&audit->view, key, audit->revision, &audit->scratch, &head, NULL, NULL);
    if (code)
        return code == ERR_NOT_FOUND; /* as for a folder */
    return head.list_size
               ? can_read_chunks(audit, &head)
               : index_value(&audit->view, key, &head, &audit->scratch, &value, NULL) == ERR_OK;
}

/* Looks up key and the folders above it. */
static bool can_reach(struct audit *audit, struct bytes key)
{
    for (size_t size = key.size; size > 0 && names_covers(key); size--) {
        if (size < key.size && key.data[size] != '/')
            continue;
        struct kv_lookup lookup = kv_lookup_of(bytes_of(key.data, size));
        struct kv_name name;
        if (names_lookup(&audit->view, &lookup, &audit->scratch, &name, NULL) != ERR_OK)
            return false;
    }
    return true;
}

static bool is_verified(struct audit *audit, struct bytes key)
{
    uint64_t doubts = archive_backend_doubts(audit->view.backend);
    arena_clear(&audit->scratch);
    return can_reach(audit, key) && can_read_content(audit, key) &&
           archive_backend_doubts(audit->view.backend) == doubts;
}

/* The store's state has the revision at which all files are read. If that is doubtful, so is every
 * file. */
static bool is_state_verified(const struct audit *audit)
{
    struct restore_summary state;
    uint64_t doubts = archive_backend_doubts(audit->view.backend);
    (void)!restore_describe(&audit->view, &state, NULL);
    return archive_backend_doubts(audit->view.backend) == doubts;
}

size_t salvage_list_doubtful(struct store *store, void (*report)(struct bytes key))
{
    struct audit audit = {.view = view_open(store_backend(store)),
                          .revision = store_revision(store)};
    bool has_state = is_state_verified(&audit);
    collect_keys(&audit, COLUMN_NAMES); /* a file may have lost its row in either column */
    collect_keys(&audit, COLUMN_KEY);
    struct bytes *keys = (void *)audit.keys.data;
    size_t count = audit.keys.size / sizeof *keys, doubtful_count = 0;
    if (count)
        qsort(keys, count, sizeof *keys, bytes_compare_items);
    for (size_t i = 0; i < count; i++) {
        if ((i && bytes_equal(keys[i], keys[i - 1])) || (has_state && is_verified(&audit, keys[i])))
            continue;
        report(keys[i]);
        doubtful_count++;
    }
    buf_release(&audit.keys);
    arena_release(&audit.names);
    arena_release(&audit.scratch);
    view_release(&audit.view);
    return doubtful_count;
}
