/* Random changes inside, outside and across the borders of the mirrored prefixes. */
#include <stdio.h>

#include "mvcc/index/index.h"
#include "proto/erasure.h"
#include "proto/history_edit.h"
#include "proto/meta.h"
#include "proto/piece_edit.h"
#include "proto/revision_set.h"
#include "tests/sim/mirror/source.h"

#define PIECE_LEASE 1 /* source_init grants it */
/* Its value is a run of OUTER_BYTE, so no change may move it into a prefix below "/p". */
#define SECRET_KEY "/p2/" OUTER_WORD ".key"

/* The first four are the mirrored folder "/p" and folders in it. The last two are outside, although
 * their names begin with "/p". */
static const char *const folders[] = {
    "/p", "/p/d", "/p/d/e", "/p/f", "/p2/" OUTER_WORD, "/p." OUTER_WORD};

struct change {
    struct source *source;
    struct arena arena;
};

static size_t below(struct change *change, size_t bound)
{
    return (size_t)rand_below(change->source->rand, bound);
}

static struct bytes joined(struct change *change, const char *left, struct bytes right)
{
    uint8_t *key = arena_alloc(&change->arena, strlen(left) + right.size);
    memcpy(mempcpy(key, left, strlen(left)), right.data, right.size);
    return bytes_of(key, strlen(left) + right.size);
}

static struct bytes any_folder(struct change *change)
{
    return bytes_of_text(folders[below(change, ARRAY_COUNT(folders))]);
}

static struct bytes any_file(struct change *change)
{
    const char name[] = {'/', (char)('a' + below(change, 4))};
    return joined(change, folders[below(change, ARRAY_COUNT(folders))],
                  bytes_of(name, sizeof name));
}

static struct bytes filled(struct change *change, int byte, size_t size)
{
    return bytes_of(memset(arena_alloc(&change->arena, size), byte, size), size);
}

static struct bytes any_value(struct change *change)
{
    static const size_t sizes[] = {0, 1, 20, 20, VALUE_INLINE_MAX + 1, 3000, 40000};
    return filled(change, 'A' + (int)below(change, 26), sizes[below(change, ARRAY_COUNT(sizes))]);
}

static void apply_ops(struct change *change, const struct kv_op *ops, size_t count)
{
    source_append(
        change->source,
        (struct entry_request){.kind = ENTRY_TXN, .txn = {.success = ops, .success_count = count}});
}

static void put(struct change *change, struct kv_put put)
{
    apply_ops(change, &(struct kv_op){.kind = KV_OP_PUT, .put = put}, 1);
}

static void move(struct change *change, struct kv_rename rename)
{
    apply_ops(change, &(struct kv_op){.kind = KV_OP_RENAME, .rename = rename}, 1);
}

/* Uploads a chunk that no file uses yet, and returns its id. */
static uint64_t put_piece(struct change *change, struct bytes value)
{
    uint64_t id = change->source->next_piece++;
    put(change, (struct kv_put){
                    .key = piece_key(id, &change->arena), .value = value, .lease = PIECE_LEASE});
    return id;
}

static struct kv_item read_item(struct change *change, struct bytes key)
{
    struct kv_range_result found;
    kv_rev revision;
    CHECK(store_range(change->source->newest.store,
                      &(struct kv_range){.key = key, .want_lists = true}, &change->arena, &found,
                      &revision, NULL) == ERR_OK);
    return found.count ? found.items[0] : (struct kv_item){0};
}

/* Keeps, cuts or drops the extents that the file has, and adds one. The new chunk ends with a run
 * of OUTER_BYTE that is outside of the extent, so a feed that sends whole chunks fails the check.
 * An extent with the id 0 has no chunk, and reads as zeros. */
static void put_large(struct change *change, struct bytes key)
{
    struct kv_item old = read_item(change, key);
    struct piece_cursor cursor = {.list = cursor_of(old.is_in_pieces ? old.value : BYTES_EMPTY)};
    struct piece_extent extent;
    struct buf list = {0}, piece = {0};
    uint64_t last_id = 0;
    while (piece_cursor_next(&cursor, &extent)) {
        size_t cut = below(change, 4) ? 0 : below(change, extent.size);
        extent.offset += extent.id ? cut : 0;
        extent.size -= cut;
        if (below(change, 4))
            piece_list_append(&list, &last_id, &extent);
    }
    buf_append(&piece, filled(change, 'A' + (int)below(change, 26), 1 + below(change, 70000)));
    extent = (struct piece_extent){.size = piece.size};
    buf_append(&piece, filled(change, OUTER_BYTE, 100));
    extent.id = below(change, 8) ? put_piece(change, buf_bytes(&piece)) : 0;
    piece_list_append(&list, &last_id, &extent);
    put(change, (struct kv_put){
                    .key = key, .value = buf_bytes(&list), .is_list = true, .to_all_links = true});
    buf_release(&list);
    buf_release(&piece);
}

/* Appends to a file with an edit; sometimes so many extents that the store patches its list. */
static void put_edit(struct change *change, struct bytes key)
{
    struct kv_item old = read_item(change, key);
    struct buf base = {0}, patch = {0}, pieces = {0}, list = {0}, value = {0};
    struct piece_edit edit = {.base = old.size ? old.mod_revision : 0};
    if (old.is_in_pieces) {
        buf_append(&base, old.value);
    } else if (old.size) {
        edit.value_id = change->source->next_piece++;
        piece_list_append(&base, &(uint64_t){0},
                          &(struct piece_extent){.id = edit.value_id, .size = old.size});
    }
    struct piece_extent extent = {.id = change->source->next_piece++, .size = 1 + below(change, 9)};
    uint64_t last_id = 0;
    piece_edit_append_piece(&pieces, extent.id,
                            filled(change, 'A' + (int)below(change, 26), extent.size));
    /* The patch keeps all old bytes, and then has the new extent count times. */
    for (size_t i = 0, count = below(change, 4) ? 1 : 700; i < count; i++) {
        buf_append_varint(&patch, i ? 0 : old.size);
        piece_list_append(&patch, &last_id, &extent);
    }
    CHECK(piece_patch_apply(buf_bytes(&base), buf_bytes(&patch), &list));
    edit.list_hash = piece_list_hash(buf_bytes(&list));
    edit.patch = buf_bytes(&patch);
    edit.pieces = buf_bytes(&pieces);
    piece_edit_encode(&edit, &value);
    put(change, (struct kv_put){
                    .key = key, .value = buf_bytes(&value), .is_list = true, .to_all_links = true});
    buf_release(&base);
    buf_release(&patch);
    buf_release(&pieces);
    buf_release(&list);
    buf_release(&value);
}

/* Gives a folder, or a file that exists, a random mode and sometimes an extended attribute. */
static void put_record(struct change *change, bool is_folder)
{
    struct bytes key = is_folder ? any_folder(change) : any_file(change);
    struct meta_xattr xattr = {BYTES_LITERAL("user.x"), filled(change, 'x', 2000)};
    struct meta meta = {.type = is_folder ? META_DIRECTORY : META_FILE,
                        .has_mode = true,
                        .mode = (uint32_t)below(change, 0777),
                        .for_create = is_folder ? 0 : read_item(change, key).create_revision,
                        .xattrs = &xattr,
                        .xattr_count = below(change, 4) == 0};
    struct buf record = {0};
    meta_encode(&meta, &record);
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT,
         .put = {.key = joined(change, is_folder ? KV_DIR_PREFIX : KV_META_PREFIX, key),
                 .value = buf_bytes(&record)}},
        {.kind = KV_OP_PUT, .put.key = key}};
    /* A missing file is created together with its record, as a mount does. */
    apply_ops(change, ops, is_folder || meta.for_create ? 1 : 2);
    buf_release(&record);
}

/* Makes one revision that is too large for one message of the feed. */
static void put_many(struct change *change)
{
    struct kv_op ops[8];
    for (size_t i = 0; i < ARRAY_COUNT(ops); i++) {
        const char name[] = {'/', (char)('a' + i % 4)};
        ops[i] =
            (struct kv_op){.kind = KV_OP_PUT,
                           .put = {.key = joined(change, folders[i / 4], bytes_of(name, 2)),
                                   .value = filled(change, 'A' + (int)below(change, 26), 30000),
                                   .to_all_links = true}};
    }
    apply_ops(change, ops, ARRAY_COUNT(ops));
}

static void delete_range(struct change *change, struct bytes key, struct bytes end)
{
    apply_ops(change, &(struct kv_op){.kind = KV_OP_DELETE, .del = {.key = key, .range_end = end}},
              1);
}

/* Makes one revision that is larger than what a mirror keeps in memory: it writes 6 MiB outside of
 * all prefixes, and moves them in with one rename. Five of the six files are then deleted. */
static void move_huge(struct change *change)
{
    for (int i = 0; i < 6; i++) {
        const char name = (char)('a' + i);
        put(change, (struct kv_put){.key = joined(change, "0/", bytes_of(&name, 1)),
                                    .value = filled(change, name, MIB)});
    }
    move(change, (struct kv_rename){.from = BYTES_LITERAL("0"), .to = BYTES_LITERAL("/p/huge")});
    delete_range(change, BYTES_LITERAL("/p/huge/a"), BYTES_LITERAL("/p/huge/f"));
}

/* Returns the revision of one of the last 40 entries. */
static kv_rev any_revision(struct change *change)
{
    const struct source *source = change->source;
    size_t age = below(change, source->count < 40 ? source->count : 40);
    return source->log[source->count - 1 - age].revision;
}

static void change_history(struct change *change, enum history_action action)
{
    struct bytes key = bytes_of_text(folders[below(change, 4)]);
    struct history_change request = {.action = action,
                                     .scope = {HISTORY_TREE, key},
                                     .revision = any_revision(change),
                                     .name = BYTES_LITERAL(OUTER_WORD),
                                     .may_be_empty = true};
    source_append(change->source, (struct entry_request){.kind = ENTRY_HISTORY, .change = request});
}

/* Undoes two recent revisions. The entry changes nothing if a later change overlaps with them. */
static void undo(struct change *change)
{
    kv_rev last = store_revision(change->source->newest.store) - (kv_rev)below(change, 3);
    kv_rev revisions[] = {last - 1 - (kv_rev)below(change, 2), last};
    struct buf set = {0};
    if (revisions[0] <= 1)
        return;
    revision_set_encode(revisions, ARRAY_COUNT(revisions), &set);
    struct history_change request = {
        .action = HISTORY_UNDO,
        .scope = {HISTORY_TREE, bytes_of_text(folders[below(change, 4)])},
        .undone = buf_bytes(&set)};
    source_append(change->source, (struct entry_request){.kind = ENTRY_HISTORY, .change = request});
    buf_release(&set);
}

/* Appends a random kind of edit of key to the edits of a publish. */
static void add_edit(struct change *change, struct bytes key, struct buf *edits)
{
    struct history_edit edit = {.key = key, .kind = below(change, HISTORY_EDIT_LIST + 1)};
    struct bytes value = filled(change, 'A' + (int)below(change, 26), 2000 + below(change, 40000));
    struct buf record = {0}, list = {0};
    if (edit.kind == HISTORY_EDIT_ATTRIBUTES && !read_item(change, key).create_revision)
        return;
    if (edit.kind >= HISTORY_EDIT_PIECE)
        edit.piece = put_piece(change, value);
    piece_list_append(&list, &(uint64_t){0},
                      &(struct piece_extent){.id = edit.piece, .size = value.size});
    meta_encode(&(struct meta){.has_mode = true, .mode = (uint32_t)below(change, 0777)}, &record);
    edit.record = buf_bytes(&record);
    edit.data = edit.kind == HISTORY_EDIT_LIST ? buf_bytes(&list) : any_value(change);
    history_edit_append(&edit, edits);
    buf_release(&record);
    buf_release(&list);
}

/* Publishes edits of some files of one folder. Its message and an unused chunk have the markers of
 * source.h, because neither may reach a host. */
static void publish(struct change *change)
{
    const char *folder = folders[below(change, ARRAY_COUNT(folders))];
    struct buf edits = {0};
    for (char name[] = "/a"; name[1] <= 'd'; name[1]++)
        if (below(change, 2))
            add_edit(change, joined(change, folder, bytes_of_text(name)), &edits);
    put_piece(change, filled(change, OUTER_BYTE, 2000));
    struct history_change request = {.action = HISTORY_PUBLISH,
                                     .scope = {HISTORY_TREE, bytes_of_text(folder)},
                                     .unchanged_since =
                                         store_revision(change->source->newest.store),
                                     .message = BYTES_LITERAL(OUTER_WORD),
                                     .edits = buf_bytes(&edits)};
    source_append(change->source, (struct entry_request){.kind = ENTRY_HISTORY, .change = request});
    buf_release(&edits);
}

/* Renames, links or exchanges two files, or renames or exchanges two folders other than "/p". */
static void move_any(struct change *change)
{
    size_t kind = below(change, 6);
    if (kind < 4)
        move(change, (struct kv_rename){.from = any_file(change),
                                        .to = any_file(change),
                                        .value_only = true,
                                        .replace = kind < 2,
                                        .is_link = kind == 2,
                                        .exchange = kind == 3});
    else
        move(change, (struct kv_rename){.from = bytes_of_text(folders[1 + below(change, 5)]),
                                        .to = bytes_of_text(folders[1 + below(change, 5)]),
                                        .exchange = kind == 4});
}

void source_change(struct source *source, bool may_be_huge)
{
    struct change change = {.source = source};
    /* The width of each range of kind is the weight of that change. Only 39 reaches move_huge. */
    size_t kind = below(&change, 48);
    if (kind < 10)
        put(&change, (struct kv_put){.key = any_file(&change),
                                     .value = any_value(&change),
                                     .to_all_links = below(&change, 4)});
    else if (kind < 12)
        put(&change, (struct kv_put){.key = below(&change, 2) ? BYTES_LITERAL(SECRET_KEY)
                                                              : BYTES_LITERAL("/p"),
                                     .value = filled(&change, OUTER_BYTE, 100)});
    else if (kind < 16)
        put_large(&change, any_file(&change));
    else if (kind < 20)
        put_record(&change, kind < 18);
    else if (kind < 24)
        delete_range(&change, any_file(&change), BYTES_EMPTY);
    else if (kind == 24)
        delete_range(&change, joined(&change, KV_DIR_PREFIX, any_folder(&change)), BYTES_EMPTY);
    else if (kind == 25)
        delete_range(&change, BYTES_LITERAL("/p/d/"), BYTES_LITERAL("/p/z"));
    else if (kind < 34)
        move_any(&change);
    else if (kind == 34)
        put_many(&change);
    else if (kind == 35)
        undo(&change);
    else if (kind < 38)
        change_history(&change, kind < 37 ? HISTORY_RESTORE : HISTORY_PIN + below(&change, 2));
    else if (kind == 38)
        source_append(source, (struct entry_request){.kind = ENTRY_COMPACT,
                                                     .compact = {.revision = any_revision(&change),
                                                                 .scrub = source->count % 2}});
    else if (kind >= 43)
        put_edit(&change, any_file(&change));
    else if (kind >= 40)
        publish(&change);
    else if (may_be_huge)
        move_huge(&change);
    arena_release(&change.arena);
}

/* Lists each version with the chance of one in odds, as far as an entry takes them. */
static void list_versions(struct change *change, size_t odds, struct buf *list)
{
    struct view view = view_open(store_backend(change->source->newest.store));
    struct view_iterator *rows = view_iterator_new(&view);
    struct buf key = {0};
    struct head head;
    view_iterator_seek(rows, bytes_of(&(uint8_t){COLUMN_KEY}, 1));
    for (size_t count = 0; count < ERASURE_VERSIONS_MAX && view_iterator_valid(rows) &&
                           view_iterator_key(rows).data[0] == COLUMN_KEY;
         view_iterator_next(rows)) {
        if (below(change, odds))
            continue;
        buf_clear(&key);
        CHECK(index_key_decode(view_iterator_key(rows), view_iterator_value(rows), &key, &head,
                               NULL, NULL) == ERR_OK);
        erasure_list_append(
            list, BYTES_EMPTY,
            &(struct erasure_version){buf_bytes(&key), head.mod.main, head.mod.sub});
        count++;
    }
    buf_release(&key);
    view_iterator_free(rows);
    view_release(&view);
}

void source_erase(struct source *source)
{
    struct change change = {.source = source};
    struct buf list = {0};
    list_versions(&change, 1 + below(&change, 4), &list);
    struct history_change erasure = {.action = HISTORY_ERASE,
                                     .revision = below(&change, 2)
                                                     ? store_revision(source->newest.store)
                                                     : any_revision(&change),
                                     .edits = buf_bytes(&list)};
    source_append(source, (struct entry_request){.kind = ENTRY_HISTORY, .change = erasure});
    if (below(&change, 2))
        source_append(source, (struct entry_request){.kind = ENTRY_COMPACT,
                                                     .compact = {.revision = 1, .scrub = true}});
    buf_release(&list);
}
