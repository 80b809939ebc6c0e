#include "mvcc/history/permissions.h"

#include "proto/acl.h"
#include "proto/xattr.h"

/* One version of a record. Without a record, it is all zero but for the revision. */
struct permission_record {
    kv_rev revision;
    kv_rev life; /* the create revision of the file's value */
    struct meta meta;
};

struct search {
    const struct history_source *source;
    struct bytes key, record_key;
    kv_rev latest;  /* of the changes; 0: none was found yet */
    kv_rev written; /* the last change of the content up to then */
    struct view_iterator *iterator;
    struct buf row_key;
    struct arena arena;
    struct kv_name *name;
};

/* Reads the version under the iterator and steps to the next older one. After the oldest, the
 * revision of ret is 0. */
static enum err_code read_record(struct search *search, struct permission_record *ret)
{
    const struct history_source *source = search->source;
    struct bytes rows = bytes_of(search->row_key.data, search->row_key.size - REVISION_SIZE), value;
    struct buf key = {0};
    struct head head;
    struct meta meta;
    *ret = (struct permission_record){0};
    if (!view_iterator_valid(search->iterator) ||
        !bytes_starts_with(view_iterator_key(search->iterator), rows))
        return view_iterator_status(search->iterator, source->err);
    enum err_code code =
        index_key_decode(view_iterator_key(search->iterator), view_iterator_value(search->iterator),
                         &key, &head, &value, source->err);
    buf_release(&key);
    if (code)
        return code;
    ret->revision = head.mod.main;
    if (!head.is_tombstone && head.is_inline)
        value = arena_copy(&search->arena, value);
    else if (!head.is_tombstone)
        code = index_value(source->view, search->record_key, &head, &search->arena, &value,
                           source->err);
    if (!code && !head.is_tombstone && meta_decode(value, &search->arena, &meta) == ERR_OK) {
        ret->life = meta.for_create ? meta.for_create : head.mod.main;
        ret->meta = meta;
    }
    view_iterator_next(search->iterator);
    return code;
}

/* Returns the encoding of only the permissions of meta. */
static struct bytes permissions_of(struct search *search, const struct meta *meta)
{
    struct meta_xattr acl = {ACL_ACCESS, xattr_get(meta, ACL_ACCESS)};
    struct buf encoded = {0};
    meta_encode(&(struct meta){.type = meta->type,
                               .has_mode = meta->has_mode,
                               .mode = meta->mode,
                               .has_owner = meta->has_owner,
                               .uid = meta->uid,
                               .gid = meta->gid,
                               .xattrs = &acl,
                               .xattr_count = acl.value.size != 0},
                &encoded);
    struct bytes result = arena_copy(&search->arena, buf_bytes(&encoded));
    buf_release(&encoded);
    return result;
}

static void add_change(struct search *search, struct bytes before, struct bytes after)
{
    struct arena *arena = search->source->arena;
    const struct kv_permission_change *first = search->name->permission_changes;
    for (const struct kv_permission_change *known = first; known; known = known->next)
        if (bytes_equal(known->before, before) && bytes_equal(known->after, after))
            return;
    struct kv_permission_change *change = ARENA_NEW(arena, struct kv_permission_change);
    *change =
        (struct kv_permission_change){first, arena_copy(arena, before), arena_copy(arena, after)};
    search->name->permission_changes = change;
}

/* Adds the change between two consecutive versions of the record, if it matters (permissions.h). A
 * record that was written together with the file's creation is no change. A file that gets its
 * first record later had the default permissions. */
static enum err_code compare_records(struct search *search, const struct permission_record *older,
                                     const struct permission_record *newer)
{
    if (!newer->life || newer->life >= newer->revision)
        return ERR_OK;
    struct bytes after = permissions_of(search, &newer->meta);
    struct bytes before =
        permissions_of(search, older->life == newer->life ? &older->meta : &(struct meta){0});
    if (bytes_equal(before, after))
        return ERR_OK;
    if (!search->latest) {
        struct head head;
        enum err_code code = index_newest(search->source->view, search->key, newer->revision, &head,
                                          search->source->err);
        if (code && code != ERR_NOT_FOUND)
            return code;
        search->latest = newer->revision;
        search->written = code ? 0 : head.mod.main;
    }
    if (newer->revision == search->latest || newer->revision < search->written)
        add_change(search, before, after);
    return ERR_OK;
}

enum err_code permissions_find_changes(const struct history_source *source, struct bytes key,
                                       enum kv_life kind, kv_rev since, kv_rev until,
                                       struct kv_name *name)
{
    if (kind == KV_LIFE_DIRECTORY || !since || since >= until)
        return ERR_OK;
    struct search search = {
        .source = source, .key = key, .iterator = view_iterator_new(source->view), .name = name};
    struct permission_record newer, older;
    search.record_key = part_key(PART_RECORD, key, &search.arena);
    index_key_append(&search.row_key, search.record_key,
                     (struct revision){until, REVISION_SUB_MAX});
    view_iterator_seek(search.iterator, buf_bytes(&search.row_key));
    enum err_code code = read_record(&search, &newer);
    for (size_t i = 0; !code && newer.revision > since && i < PERMISSION_RECORDS_MAX; i++) {
        code = read_record(&search, &older);
        if (code || older.revision == newer.revision) /* only a revision's last version is seen */
            continue;
        code = compare_records(&search, &older, &newer);
        newer = older;
    }
    view_iterator_free(search.iterator);
    buf_release(&search.row_key);
    arena_release(&search.arena);
    return code;
}
