/* Random changes, restores, undos, publishes, pins and compactions. The reference is what lookups
 * show of each of a fixed set of keys, noted after every revision. SEEDS sets the number of runs.
 */
#include "proto/base/hash.h"
#include "proto/base/rand.h"
#include "proto/history_edit.h"
#include "proto/revision_set.h"
#include "tests/helpers/store.h"
#include "tests/unit/history/fixture.h"

enum { STEPS = 150, REVISIONS_MAX = 4 * STEPS + 4, PIN_COUNT = 3 };

/* A key may be a file and a folder at once. */
static const char *const folders[] = {"", "/d", "/d/s", "/e"};
static const char *const keys[] = {"/a",   "/d",     "/d.x",   "/d/a", "/d/b", "/d/c",
                                   "/d/s", "/d/s/a", "/d/s/b", "/e",   "/e/a", "/e/b"};
#define KEY_COUNT ARRAY_COUNT(keys)

/* What lookups show of each key at one revision. */
struct image {
    struct {
        bool is_file, is_folder;
        uint64_t file, folder;        /* hashes of content and attributes */
        uint64_t content, attributes; /* the parts of file, without the time */
        kv_time mtime;
        uint64_t id;
        uint32_t links;
    } at[KEY_COUNT];
};

struct run {
    struct tree *tree;
    struct rand rand;
    struct image images[REVISIONS_MAX]; /* by revision */
    kv_rev noted;                       /* the last revision that has an image */
    struct {
        kv_rev revision, source; /* of the pin (0: unused), and of the state that it keeps */
        const char *folder;
    } pins[PIN_COUNT];
};

static uint64_t attribute_hash(const struct meta *meta)
{
    uint64_t hash = hash_u64(meta->has_mode * 010000U + meta->mode);
    return meta->xattr_count ? hash_bytes(hash, meta->xattrs[0].value) : hash;
}

static struct image image_at(struct tree *tree, kv_rev revision)
{
    struct image image = {0};
    for (size_t i = 0; i < KEY_COUNT; i++) {
        struct kv_lookup lookup = kv_lookup_of(bytes_of_text(keys[i]));
        struct kv_name name;
        struct meta meta;
        kv_rev read;
        lookup.revision = revision;
        if (store_lookup(tree->store, &lookup, &tree->arena, &name, &read, NULL))
            continue;
        assert_ok(meta_decode(name.directory_record, &tree->arena, &meta));
        image.at[i].is_folder = name.is_directory;
        image.at[i].folder = name.is_directory ? attribute_hash(&meta) : 0;
        image.at[i].is_file = name.has_value || name.has_node;
        if (!image.at[i].is_file)
            continue;
        assert_ok(meta_decode(name.meta, &tree->arena, &meta));
        bool has_mtime =
            meta.has_mtime && meta_times_count(&meta, name.meta_mod_revision, name.mod_revision);
        image.at[i].mtime = has_mtime ? meta.mtime : name.mod_time;
        uint64_t hash = attribute_hash(&meta) + meta.type + hash_u64((uint64_t)image.at[i].mtime);
        image.at[i].file = hash_bytes(hash, value_at(tree, bytes_of_text(keys[i]), revision));
        image.at[i].content = hash_bytes(0, value_at(tree, bytes_of_text(keys[i]), revision));
        image.at[i].attributes = attribute_hash(&meta) + meta.type;
        image.at[i].id =
            meta_file_id(TREE_CLUSTER, bytes_of_text(keys[i]), name.create_revision, &meta);
        image.at[i].links = meta.links > 1 ? meta.links : 1;
    }
    return image;
}

static bool is_in(const char *folder, size_t i)
{
    struct history_scope scope = scope_of(folder);
    return history_scope_contains(&scope, bytes_of_text(keys[i]));
}

/* Checks that both have the same files and folders in folder, and that the same pairs of names are
 * hard links. The ids themselves may differ. */
static void assert_equal_in(const char *folder, const struct image *left, const struct image *right)
{
    for (size_t i = 0; i < KEY_COUNT; i++) {
        if (!is_in(folder, i))
            continue;
        if (left->at[i].file != right->at[i].file || left->at[i].folder != right->at[i].folder ||
            left->at[i].is_folder != right->at[i].is_folder)
            fail_msg("%s differs", keys[i]);
        for (size_t k = 0; k < i && left->at[i].is_file; k++)
            if (is_in(folder, k))
                assert_int_equal(left->at[i].id == left->at[k].id,
                                 right->at[i].id == right->at[k].id);
    }
}

static size_t below(struct run *run, size_t bound)
{
    return (size_t)rand_below(&run->rand, bound);
}

static const char *any_key(struct run *run)
{
    return keys[below(run, KEY_COUNT)];
}

static const char *any_folder(struct run *run)
{
    return folders[below(run, ARRAY_COUNT(folders))];
}

static kv_rev lowest(struct run *run)
{
    kv_rev floor = store_compact_revision(run->tree->store);
    return floor ? floor : 1;
}

static kv_rev any_revision(struct run *run)
{
    return lowest(run) + (kv_rev)below(run, (size_t)(newest(run->tree) - lowest(run) + 1));
}

static void note_images(struct run *run)
{
    for (; run->noted < newest(run->tree); run->noted++)
        run->images[run->noted + 1] = image_at(run->tree, run->noted + 1);
}

/* ---- changes ---- */

static void set_attributes(struct run *run, const char *key)
{
    struct tree *tree = run->tree;
    struct kv_lookup lookup = kv_lookup_of(bytes_of_text(key));
    struct meta_xattr xattr = {B("user.x"), filled('x', below(run, 2) * 2000)};
    struct kv_name name = {0};
    struct meta meta;
    kv_rev read;
    if (store_lookup(tree->store, &lookup, &tree->arena, &name, &read, NULL))
        name = (struct kv_name){0};
    assert_ok(meta_decode(name.meta, &tree->arena, &meta));
    if (name.has_value)
        meta.for_create = name.create_revision;
    meta.type = name.has_value ? (enum meta_type)below(run, 2) : META_FIFO;
    meta.has_mode = true;
    meta.mode = 0600 + (uint32_t)below(run, 2);
    meta.xattrs = &xattr;
    meta.xattr_count = below(run, 2);
    tree_meta(tree, key, &meta);
}

static void delete_tree(struct run *run, const char *key)
{
    char record[64];
    snprintf(record, sizeof record, "%s%s", below(run, 2) ? KV_META_PREFIX : KV_DIR_PREFIX, key);
    tree_delete(run->tree, key);
    tree_delete(run->tree, record);
}

static bool is_file(struct run *run, const char *key)
{
    size_t i = 0;
    while (keys[i] != key)
        i++;
    return run->images[run->noted].at[i].is_file;
}

static bool is_fifo(struct run *run, const char *key)
{
    return is_file(run, key) && !value_at(run->tree, bytes_of_text(key), 0).data;
}

static void change_files(struct run *run)
{
    struct tree *tree = run->tree;
    const char *key = any_key(run), *other = any_key(run);
    struct bytes content = filled((int)below(run, 2), below(run, 2) ? 1 : 3000);
    size_t kind = below(run, 8);
    if (kind < 3 && is_fifo(run, key))
        return;
    if (kind < 2) {
        assert_ok(put_file(tree, key, content));
    } else if (kind == 2) {
        assert_ok(put_large(tree, key, content));
    } else if (kind == 3) {
        set_attributes(run, key);
    } else if (kind == 4) {
        delete_tree(run, key);
    } else if (kind == 5) {
        tree_record(tree, KV_DIR_PREFIX, folders[1 + below(run, 3)],
                    &(struct meta){.type = META_DIRECTORY, .has_mode = below(run, 2)});
    } else if (is_file(run, key) && key != other) {
        struct kv_rename rename = {.from = bytes_of_text(key),
                                   .to = bytes_of_text(other),
                                   .value_only = true,
                                   .replace = kind == 6 && !is_file(run, other),
                                   .is_link = kind == 7};
        enum err_code code = apply_op(tree, (struct kv_op){.kind = KV_OP_RENAME, .rename = rename});
        assert_true(code == ERR_OK || code == ERR_EXISTS);
    }
}

/* Returns true if two images have the same file at i, whatever its time. */
static bool is_same_file(const struct image *left, const struct image *right, size_t i)
{
    return left->at[i].is_file == right->at[i].is_file &&
           left->at[i].content == right->at[i].content &&
           left->at[i].attributes == right->at[i].attributes;
}

/* Returns source with the times of now, where a restore that sets new times may have left them: a
 * file has the time of the restore, or has not changed. */
static struct image with_new_times(const struct run *run, struct image source, kv_rev before)
{
    const struct image *now = &run->images[run->noted];
    for (size_t i = 0; i < KEY_COUNT; i++) {
        bool is_kept = now->at[i].file == run->images[before].at[i].file;
        bool has_its_time = is_kept || now->at[i].mtime == run->tree->clock;
        if (source.at[i].is_file)
            source.at[i].file = is_same_file(now, &source, i) && has_its_time ? now->at[i].file : 0;
    }
    return source;
}

static void restore_and_check(struct run *run, const char *folder, kv_rev revision, kv_rev source)
{
    struct tree *tree = run->tree;
    kv_rev before = newest(tree);
    struct history_change request = {.action = HISTORY_RESTORE,
                                     .scope = scope_of(folder),
                                     .revision = revision,
                                     .may_be_empty = true};
    struct history_query dry_run = {
        .kind = HISTORY_PLAN, .scope = request.scope, .revision = revision, .may_be_empty = true};
    struct history_result plan;
    enum err_code code = try_query(tree, dry_run, &plan);
    assert_int_equal(change(tree, request), code);
    if (code == ERR_EXISTS)
        return;
    assert_ok(code);
    assert_int_equal(newest(tree), before + (plan.count > 0));
    note_images(run);
    const struct image *now = &run->images[run->noted];
    struct image expected = run->images[source];
    if (tree->store->level >= LEVEL_RESTORE_TIMES)
        expected = with_new_times(run, expected, before);
    assert_equal_in(folder, now, &expected);
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (!is_in(folder, i))
            assert_int_equal(now->at[i].file, run->images[before].at[i].file);
    assert_int_equal(query(tree, dry_run).count, 0);
}

static bool has_links(const struct run *run, size_t i, kv_rev since)
{
    for (kv_rev revision = since; revision <= run->noted; revision++)
        if (run->images[revision].at[i].links > 1)
            return true;
    return false;
}

/* Undoes up to four consecutive revisions, from base + 1 to last. That may conflict only if there
 * are later ones. A file that they have not changed must stay, and one that nobody has changed
 * since must return to its state at base. */
static void undo_and_check(struct run *run)
{
    struct tree *tree = run->tree;
    kv_rev before = newest(tree), last = before - (kv_rev)(below(run, 2) * below(run, 8));
    kv_rev revisions[4], base = last - 1 - (kv_rev)below(run, ARRAY_COUNT(revisions));
    struct buf set = {0};
    if (base < lowest(run))
        return;
    for (kv_rev revision = base + 1; revision <= last; revision++)
        revisions[revision - base - 1] = revision;
    revision_set_encode(revisions, (size_t)(last - base), &set);
    enum err_code code =
        change(tree, (struct history_change){
                         .action = HISTORY_UNDO, .scope = scope_of(""), .undone = buf_bytes(&set)});
    buf_release(&set);
    note_images(run);
    validate(tree);
    assert_in_range(newest(tree), before, before + !code);
    if (code == ERR_CONFLICT && last < before)
        return;
    if (code)
        fail_msg("undo of %d to %d: %s", (int)base + 1, (int)last, tree->err.text);
    const struct image *old = &run->images[base], *result = &run->images[last];
    const struct image *current = &run->images[before], *now = &run->images[run->noted];
    for (size_t i = 0; i < KEY_COUNT; i++) {
        if (last < before && has_links(run, i, base))
            continue;
        if (is_same_file(old, result, i))
            assert_true(is_same_file(now, current, i));
        else if (is_same_file(result, current, i))
            assert_true(is_same_file(now, old, i));
        for (size_t k = 0; k < i && last == before && old->at[i].is_file; k++)
            assert_int_equal(now->at[i].id == now->at[k].id, old->at[i].id == old->at[k].id);
    }
}

static void use_pin(struct run *run)
{
    size_t i = below(run, PIN_COUNT);
    const char name[] = {(char)('a' + i), 0};
    if (run->pins[i].revision && below(run, 3)) {
        restore_and_check(run, run->pins[i].folder, run->pins[i].revision, run->pins[i].source);
    } else if (run->pins[i].revision) {
        assert_ok(pin_action(run->tree, HISTORY_UNPIN, run->pins[i].folder, name));
        run->pins[i].revision = 0;
    } else {
        run->pins[i].folder = any_folder(run);
        run->pins[i].source = any_revision(run);
        struct history_change request = {.action = HISTORY_PIN,
                                         .scope = scope_of(run->pins[i].folder),
                                         .revision = run->pins[i].source,
                                         .name = bytes_of_text(name)};
        enum err_code code = change(run->tree, request);
        assert_true(code == ERR_OK || code == ERR_NOT_FOUND);
        run->pins[i].revision = code ? 0 : KV_PIN_BASE + newest(run->tree);
    }
}

/* ---- publishes ---- */

struct publish {
    struct buf edits;
    struct arena arena;
    struct kv_op pieces[KEY_COUNT + 1];
    size_t piece_count;
    struct {
        bool is_edited;
        struct bytes content; /* NULL: the file is deleted */
        uint32_t mode;
    } at[KEY_COUNT];
};

enum { STAGING_LEASE = PIECE_LEASE + 1 };

/* Returns the list of a new piece with this content. */
static struct bytes stage(struct run *run, struct publish *publish, struct bytes content,
                          uint64_t *ret_id)
{
    struct buf list = {0};
    *ret_id = (run->tree->index << 32) + publish->piece_count;
    publish->pieces[publish->piece_count++] = (struct kv_op){
        .kind = KV_OP_PUT,
        .put = {
            .key = piece_key(*ret_id, &publish->arena), .value = content, .lease = STAGING_LEASE}};
    piece_list_append(&list, &(uint64_t){0},
                      &(struct piece_extent){.id = *ret_id, .size = content.size});
    struct bytes copy = arena_copy(&publish->arena, buf_bytes(&list));
    buf_release(&list);
    return copy;
}

static void add_edit(struct run *run, struct publish *publish, size_t i)
{
    struct history_edit edit = {.key = bytes_of_text(keys[i]),
                                .kind = below(run, HISTORY_EDIT_LIST + 1)};
    struct bytes content = value_at(run->tree, edit.key, 0);
    struct meta meta = {.type = below(run, 2), .has_mode = true, .mode = 0640 + below(run, 8)};
    struct buf record = {0};
    if (edit.kind == HISTORY_EDIT_ATTRIBUTES && !content.data)
        return;
    if (edit.kind != HISTORY_EDIT_ATTRIBUTES)
        content =
            filled((int)below(run, 9), edit.kind == HISTORY_EDIT_PIECE || below(run, 2) ? 3000 : 1);
    content = arena_copy(&publish->arena, content);
    if (edit.kind >= HISTORY_EDIT_BYTES)
        edit.data =
            edit.kind == HISTORY_EDIT_BYTES ? content : stage(run, publish, content, &edit.piece);
    meta_encode(&meta, &record);
    edit.record = buf_bytes(&record);
    history_edit_append(&edit, &publish->edits);
    buf_release(&record);
    publish->at[i].is_edited = true;
    publish->at[i].content = edit.kind == HISTORY_EDIT_DELETE ? (struct bytes){0} : content;
    publish->at[i].mode = meta.mode;
}

static void check_published(struct run *run, const struct publish *publish, kv_rev before)
{
    for (size_t i = 0; i < KEY_COUNT; i++) {
        const struct image *old = &run->images[before], *now = &run->images[run->noted];
        struct kv_lookup lookup = kv_lookup_of(bytes_of_text(keys[i]));
        struct kv_name name;
        struct meta meta;
        if (!publish->at[i].is_edited) {
            assert_int_equal(now->at[i].file, old->at[i].file);
            assert_int_equal(now->at[i].id, old->at[i].id);
        } else if (!publish->at[i].content.data) {
            assert_false(now->at[i].is_file);
        } else {
            assert_true(bytes_equal(value_at(run->tree, bytes_of_text(keys[i]), 0),
                                    publish->at[i].content));
            assert_ok(store_lookup(run->tree->store, &lookup, &run->tree->arena, &name,
                                   &(kv_rev){0}, NULL));
            assert_ok(meta_decode(name.meta, &run->tree->arena, &meta));
            assert_int_equal(meta.mode, publish->at[i].mode);
            assert_int_equal(now->at[i].links, 1);
        }
    }
}

static void publish_and_check(struct run *run, const char *folder)
{
    struct tree *tree = run->tree;
    struct publish publish = {0};
    struct entry_request lease = {.kind = ENTRY_LEASE_GRANT,
                                  .lease = {.id = STAGING_LEASE, .ttl_s = 60},
                                  .lease_owner = SOCKET_LEASE_STAGE_OWNER};
    struct history_change request = {.action = HISTORY_PUBLISH,
                                     .scope = scope_of(folder),
                                     .unchanged_since =
                                         below(run, 4) ? newest(tree) : any_revision(run)};
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (is_in(folder, i) && below(run, 2))
            add_edit(run, &publish, i);
    request.edits = buf_bytes(&publish.edits);
    request.are_edits_staged = publish.edits.size && below(run, 2);
    if (request.are_edits_staged)
        request.edits = stage(run, &publish, request.edits, &(uint64_t){0});
    struct kv_txn staging = {.success = publish.pieces, .success_count = publish.piece_count};
    assert_ok(apply(tree, lease, NULL));
    assert_ok(apply(tree, (struct entry_request){.kind = ENTRY_TXN, .txn = staging}, NULL));
    kv_rev before = newest(tree);
    enum err_code code = change(tree, request);
    assert_in_range(newest(tree), before, before + !code);
    lease.kind = ENTRY_LEASE_REVOKE;
    assert_ok(apply(tree, lease, NULL));
    note_images(run);
    if (code == ERR_OK) {
        assert_equal_in(folder, &run->images[request.unchanged_since], &run->images[before]);
        check_published(run, &publish, before);
    } else if (code != ERR_EXISTS) {
        assert_err(code, CONFLICT);
        assert_true(request.unchanged_since < before - (publish.piece_count > 0));
    }
    buf_release(&publish.edits);
    arena_release(&publish.arena);
}

/* ---- queries ---- */

static bool file_differs(const struct image *left, const struct image *right, size_t i)
{
    return left->at[i].file != right->at[i].file || left->at[i].links != right->at[i].links;
}

/* Compares the diff between from and to with the images. source is the revision of the image for
 * from, which differs from it for a pin. */
static void check_diff(struct run *run, const char *folder, kv_rev from, kv_rev source, kv_rev to)
{
    struct history_query diff = {
        .kind = HISTORY_DIFF, .scope = scope_of(folder), .revision = from, .other = to, .limit = 2};
    bool is_listed[KEY_COUNT] = {false};
    for (bool more = true; more; diff.has_after = true) {
        struct history_result page = query(run->tree, diff);
        for (size_t k = 0; k < page.count; k++) {
            const struct history_difference *difference = &page.differences[k];
            diff.after = difference->key;
            for (size_t i = 0; i < KEY_COUNT && !difference->is_directory; i++) {
                if (!bytes_equal(difference->key, bytes_of_text(keys[i])))
                    continue;
                assert_false(is_listed[i]);
                is_listed[i] = true;
            }
        }
        more = page.more;
    }
    for (size_t i = 0; i < KEY_COUNT; i++)
        assert_int_equal(is_listed[i], is_in(folder, i) &&
                                           file_differs(&run->images[source], &run->images[to], i));
}

static void check_log(struct run *run, const char *folder)
{
    struct history_query log = {
        .kind = HISTORY_LOG, .scope = scope_of(folder), .limit = 1 + (uint32_t)below(run, 5)};
    bool is_listed[REVISIONS_MAX] = {false};
    kv_rev last = INT64_MAX;
    do {
        struct history_result page = query(run->tree, log);
        for (size_t k = 0; k < page.count; k++) {
            assert_in_range(page.points[k].revision, lowest(run) + 1, last - 1);
            last = page.points[k].revision;
            is_listed[last] = true;
        }
        log.revision = page.next;
    } while (log.revision);
    for (kv_rev revision = lowest(run) + 1; revision <= run->noted; revision++)
        for (size_t i = 0; i < KEY_COUNT; i++)
            if (is_in(folder, i) &&
                file_differs(&run->images[revision - 1], &run->images[revision], i))
                assert_true(is_listed[revision]);
}

static void check_queries(struct run *run)
{
    kv_rev from = any_revision(run);
    check_diff(run, any_folder(run), from, from, any_revision(run));
    check_log(run, below(run, 2) ? any_folder(run) : any_key(run));
    for (size_t i = 0; i < PIN_COUNT; i++) {
        if (!run->pins[i].revision)
            continue;
        struct image pinned = image_at(run->tree, run->pins[i].revision);
        assert_equal_in(run->pins[i].folder, &pinned, &run->images[run->pins[i].source]);
        check_diff(run, run->pins[i].folder, run->pins[i].revision, run->pins[i].source,
                   any_revision(run));
    }
    validate(run->tree);
}

static void take_step(struct run *run)
{
    size_t kind = below(run, 25);
    kv_rev revision = any_revision(run);
    if (kind < 12)
        change_files(run);
    else if (kind < 15)
        restore_and_check(run, below(run, 2) ? any_folder(run) : any_key(run), revision, revision);
    else if (kind < 17)
        use_pin(run);
    else if (kind == 17 && revision > lowest(run))
        assert_ok(announce(run->tree, revision));
    else if (kind == 18)
        walk(run->tree, 1);
    else if (kind >= 22)
        undo_and_check(run);
    else if (kind >= 20)
        publish_and_check(run, any_folder(run));
    else
        check_queries(run);
    note_images(run);
}

static void restores_pins_and_queries_match_the_noted_states(void **state)
{
    static struct run run;
    const char *seeds = getenv("SEEDS");
    uint64_t count = seeds ? strtoull(seeds, NULL, 10) : test_repetitions(20, 60);
    for (uint64_t seed = 1; seed <= count; seed++) {
        run = (struct run){.noted = 1};
        rand_init(&run.rand, seed);
        setup(state);
        run.tree = *state;
        if (seed % 4 == 0) /* restores keep the old times */
            tree_set_level(run.tree, LEVEL_RESTORE_TIMES - 1);
        for (int step = 0; step < STEPS; step++)
            take_step(&run);
        walk(run.tree, SIZE_MAX);
        check_queries(&run);
        teardown(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(restores_pins_and_queries_match_the_noted_states),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
