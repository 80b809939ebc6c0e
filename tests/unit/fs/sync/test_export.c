/* The export, which turns the keys below a prefix into a file set (fs/sync/export.h), over a
 * real store. The test plays the event loop and the worker thread, one step at a time. */
#include "tests/unit/fs/sync/sets_fixture.h"

#include "fs/sync/export.h"
#include "proto/acl.h"
#include "proto/pieces.h"
#include "tests/helpers/chance.h"
#include "tests/sim/door/kv_direct.h"

struct rig {
    struct kv_direct direct;
    char *folder;
    struct scope scope;
    struct export_options options;
    struct exporter *exporter;
    /* What the exporter waits for: nothing, a response of the store, or the worker. */
    enum { RIG_IDLE, RIG_READING, RIG_OFFLOADED } state;
    unsigned offloads; /* result: how often it has asked for the worker */
    char left_out[8];  /* result: the one path that it has reported as left out */
    struct err err;    /* result: of the last update */
};

static void on_offload(void *context)
{
    struct rig *rig = context;
    rig->state = RIG_OFFLOADED;
    rig->offloads++;
}

static void on_updated(void *context, const struct err *err)
{
    struct rig *rig = context;
    rig->state = RIG_IDLE;
    rig->err = err ? *err : (struct err){0};
}

static void on_left_out(void *context, const char *path)
{
    struct rig *rig = context;
    assert_string_equal(rig->left_out, "");
    snprintf(rig->left_out, sizeof rig->left_out, "%s", path);
}

static int open_rig(void **state)
{
    struct rig *rig = *state = mem_xzalloc(sizeof *rig);
    kv_direct_init(&rig->direct);
    rig->folder = test_folder_new();
    rig->options = (struct export_options){
        .kv = &rig->direct.kv,
        .layout = {.prefix = BYTES_LITERAL("/p/"), .file_mode = 0640, .directory_mode = 0750},
        .scope = &rig->scope,
        .objects = objects_open(rig->folder),
        .offload = on_offload,
        .updated = on_updated,
        .left_out = on_left_out,
        .context = rig};
    rig->exporter = export_new(&rig->options);
    return 0;
}

static int close_rig(void **state)
{
    struct rig *rig = *state;
    export_free(rig->exporter);
    digest_cache_free(rig->options.cache);
    file_set_unref(rig->options.previous);
    objects_close(rig->options.objects);
    scope_release(&rig->scope);
    kv_direct_release(&rig->direct);
    test_folder_remove(rig->folder);
    free(rig);
    return 0;
}

/* Begins an update, or makes one step of it. */
static void step(struct rig *rig)
{
    if (rig->state == RIG_READING) {
        assert_int_equal(kv_direct_turn(&rig->direct), 1);
    } else if (rig->state == RIG_IDLE) {
        export_update(rig->exporter);
        rig->state = RIG_READING;
    } else {
        rig->state = RIG_READING;
        export_work(rig->exporter);
        export_resume(rig->exporter);
    }
}

static enum err_code update(struct rig *rig)
{
    do
        step(rig);
    while (rig->state != RIG_IDLE);
    return rig->err.code;
}

static void assert_exports(struct rig *rig, const char *paths)
{
    assert_ok(update(rig));
    assert_paths(export_files(rig->exporter), paths);
}

static void assert_file(struct rig *rig, const char *path, mode_t mode, struct bytes expected)
{
    const struct file_entry *entry = file_set_find(export_files(rig->exporter), path);
    struct buf content = {0};
    CHECK(entry);
    assert_int_equal(entry->mode, mode);
    assert_int_equal(entry->size, expected.size);
    assert_ok(objects_read(rig->options.objects, entry, &content, NULL));
    assert_bytes_equal(buf_bytes(&content), expected);
    buf_release(&content);
}

static enum err_code write_ops(struct rig *rig, const struct kv_op *ops, size_t count)
{
    const struct kv_request request = {
        .kind = KV_TXN, .txn = {.success = ops, .success_count = count}, .privileged = true};
    struct store_result result = {0};
    kv_direct_apply(&rig->direct, kv_direct_encode_write(&rig->direct, &request), &result);
    arena_release(&result.arena);
    return result.code;
}

/* Writes the record of key, and its value unless that is NULL. */
static void put(struct rig *rig, const char *key, const char *value, struct meta meta)
{
    struct kv_request lookup = {.kind = KV_LOOKUP, .lookup = kv_lookup_of(bytes_of_text(key))};
    struct buf name = {0}, record = {0};
    bool is_folder = meta.type == META_DIRECTORY;
    if (!is_folder && store_read(rig->direct.store, &lookup, 0) == ERR_OK && lookup.name.has_value)
        meta.for_create = lookup.name.create_revision;
    buf_append_format(&name, "%s%s", is_folder ? KV_DIR_PREFIX : KV_META_PREFIX, key);
    meta_encode(&meta, &record);
    const struct kv_op ops[] = {
        {KV_OP_PUT, .put = {.key = bytes_of_text(key), .value = bytes_of_text(value ? value : "")}},
        {KV_OP_PUT, .put = {.key = buf_bytes(&name), .value = buf_bytes(&record)}}};
    assert_ok(value ? write_ops(rig, ops, 2) : write_ops(rig, ops + 1, 1));
    kv_request_release(&lookup);
    buf_release(&name);
    buf_release(&record);
}

static void names_and_modes_are_those_of_a_mount(void **state)
{
    static const char *const keys[] = {"/p/", "/p/../x", "/p/d", "/p/d/f", "/p/.f.swp", "/q"};
    struct rig *rig = *state;
    assert_exports(rig, "");
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++)
        kv_direct_other_put(&rig->direct, keys[i], keys[i]);
    put(rig, "/p/link", "d/f", (struct meta){.type = META_SYMLINK});
    put(rig, "/p/run", "", (struct meta){.has_mode = true, .mode = 06755});
    /* As in a mount, ".." is escaped, "%_" is the empty name, and "%@" is the value of a key
     * that is also a folder. */
    assert_exports(rig, "%2E%2E/ %2E%2E/x %_ d/ d/%@ d/f link@ run ");
    assert_file(rig, "d/%@", 0640, BYTES_LITERAL("/p/d"));
    assert_file(rig, "link", 0777, BYTES_LITERAL("d/f"));
    assert_file(rig, "run", 0755, BYTES_EMPTY);
    rig->direct.status.is_guarded = true;
    rig->direct.observer->reset(rig->direct.observer);
    assert_ok(update(rig));
    assert_file(rig, "d/f", 0600, BYTES_LITERAL("/p/d/f"));
}

/* The next exporter has the files and the cache of this one, and the objects are gone. */
static void restart(struct rig *rig)
{
    file_set_unref(rig->options.previous);
    rig->options.previous = file_set_ref(export_files(rig->exporter));
    export_free(rig->exporter);
    rig->exporter = export_new(&rig->options);
    assert_ok(objects_collect(rig->options.objects, NULL, 0, NULL));
}

static void a_restart_reads_only_other_versions(void **state)
{
    static const char *const keys[] = {"/p/a", "/p/b", "/p/c", "/p/d/e", "/p/f"};
    const struct kv_op exchange = {
        KV_OP_RENAME,
        .rename = {.from = BYTES_LITERAL("/p/a"), .to = BYTES_LITERAL("/p/b"), .exchange = true}};
    struct rig *rig = *state;
    struct kv_op puts[ARRAY_COUNT(keys)];
    struct buf content = {0};
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++)
        puts[i] = (struct kv_op){
            KV_OP_PUT, .put = {.key = bytes_of_text(keys[i]), .value = bytes_of_text(keys[i])}};
    assert_ok(write_ops(rig, puts, ARRAY_COUNT(puts))); /* so they have one revision and time */
    rig->options.cache = digest_cache_open(rig->folder);
    restart(rig);
    assert_exports(rig, "a b c d/ d/e f ");
    assert_ok(write_ops(rig, &exchange, 1));
    put(rig, "/p/c", NULL, (struct meta){.has_mode = true, .mode = 0700});
    kv_direct_other_delete(&rig->direct, "/p/d/e");
    restart(rig);
    assert_exports(rig, "a b c f ");
    assert_file(rig, "a", 0640, BYTES_LITERAL("/p/b"));
    assert_file(rig, "b", 0640, BYTES_LITERAL("/p/a"));
    assert_file(rig, "c", 0700, BYTES_LITERAL("/p/c"));
    const struct file_entry *unread = file_set_find(export_files(rig->exporter), "f");
    assert_err(objects_read(rig->options.objects, unread, &content, NULL), CORRUPT);
    export_reset(rig->exporter);
    assert_ok(update(rig));
    assert_file(rig, "f", 0640, BYTES_LITERAL("/p/f"));
    buf_release(&content);
}

static void the_mask_of_an_acl_gives_the_group_nothing(void **state)
{
    /* u::rwx, u:9:rwx, g::r-x, m::rwx, o::--- */
    struct meta_xattr acl = {
        ACL_ACCESS, BYTES_LITERAL("\2\0\0\0\1\0\7\0\0\0\0\0\2\0\7\0\11\0\0\0\4\0\5\0\0\0\0\0"
                                  "\20\0\7\0\0\0\0\0\40\0\0\0\0\0\0\0")};
    struct meta meta = {.has_mode = true, .mode = 0660, .xattrs = &acl, .xattr_count = 1};
    struct rig *rig = *state;
    put(rig, "/p/f", "", meta);
    meta.type = META_DIRECTORY;
    meta.mode = 0770;
    put(rig, "/p/d", NULL, meta);
    assert_exports(rig, "d/ f ");
    assert_file(rig, "f", 0640, BYTES_EMPTY);
    assert_int_equal(file_set_find(export_files(rig->exporter), "d")->mode, 0750);
}

/* Checks that each update fails with text, until key is deleted. */
static void assert_rejects_until_deleted(struct rig *rig, const char *key, const char *text)
{
    for (int i = 0; i < 2; i++) {
        assert_err(update(rig), INVALID);
        assert_string_equal(rig->err.text, text);
    }
    kv_direct_other_delete(&rig->direct, key);
    assert_exports(rig, "d/ d/f ");
}

static void only_what_is_in_the_scope_rejects(void **state)
{
    struct rig *rig = *state;
    assert_ok(scope_add(&rig->scope, "/etc", "d/", NULL));
    kv_direct_other_put(&rig->direct, "/p/d/f", "");
    put(rig, "/p/pipe", NULL, (struct meta){.type = META_FIFO});
    put(rig, "/p/d/pipe", NULL, (struct meta){.type = META_FIFO});
    assert_rejects_until_deleted(rig, KV_META_PREFIX "/p/d/pipe",
                                 "cannot sync a device, pipe or socket: 'd/pipe'");
    put(rig, "/p/d/l", "", (struct meta){.type = META_SYMLINK});
    assert_rejects_until_deleted(rig, "/p/d/l", "cannot sync a link with an invalid target: 'd/l'");
    kv_direct_other_put(&rig->direct, "/p/d/.concordfs-sync", "");
    assert_rejects_until_deleted(rig, "/p/d/.concordfs-sync",
                                 "cannot sync a reserved name: 'd/.concordfs-sync'");
}

static void an_unfinished_file_replaces_nothing(void **state)
{
    struct rig *rig = *state;
    kv_direct_other_put(&rig->direct, "/p/f", "old");
    assert_exports(rig, "f ");
    put(rig, "/p/f", "half", (struct meta){.is_unfinished = true});
    put(rig, "/p/g", "half", (struct meta){.is_unfinished = true});
    assert_exports(rig, "f ");
    export_reset(rig->exporter);
    assert_exports(rig, "f ");
    assert_file(rig, "f", 0640, BYTES_LITERAL("old"));
    assert_string_equal(rig->left_out, "g");
    kv_direct_other_put(&rig->direct, "/p/f", "new");
    put(rig, "/p/g", NULL, (struct meta){0});
    assert_exports(rig, "f g ");
    assert_file(rig, "f", 0640, BYTES_LITERAL("new"));
}

static void on_granted(struct kv_request *request, enum err_code code)
{
    assert_ok(code);
    kv_request_release(request);
}

static void a_large_file_passes_in_pieces(void **state)
{
    struct rig *rig = *state;
    struct arena arena = {0};
    struct buf piece = {0}, list = {0}, expected = {0};
    uint64_t last_id = 0;
    for (uint32_t i = 0; piece.size < PIECE_SIZE; i++)
        buf_append_le32(&piece, i);
    for (uint64_t offset = 0; offset < 8; offset++) {
        piece_list_append(&list, &last_id, &(struct piece_extent){1, offset, PIECE_SIZE - offset});
        piece_list_append(&list, &last_id, &(struct piece_extent){.size = 20000});
        buf_append(&expected, bytes_skip(buf_bytes(&piece), offset));
        memset(buf_extend(&expected, 20000), 0, 20000);
    }
    const struct kv_op ops[] = {
        {KV_OP_PUT, .put = {.key = piece_key(1, &arena), .value = buf_bytes(&piece), .lease = 1}},
        {KV_OP_PUT, .put = {BYTES_LITERAL("/p/f"), buf_bytes(&list), .is_list = true}}};
    struct kv_request grant = {KV_LEASE_GRANT, .lease = {.id = 1, .ttl_s = 60}, .done = on_granted};
    kv_submit(&rig->direct.kv, &grant);
    kv_direct_turn(&rig->direct);
    assert_ok(write_ops(rig, &ops[0], 1));
    assert_ok(write_ops(rig, &ops[1], 1));
    while (rig->offloads < 2)
        step(rig);
    rig->direct.refuse_reads = ERR_CLOSING;
    assert_err(update(rig), CLOSING);
    rig->direct.refuse_reads = ERR_OK;
    assert_exports(rig, "f ");
    assert_file(rig, "f", 0640, buf_bytes(&expected));
    buf_release(&piece);
    buf_release(&list);
    buf_release(&expected);
    arena_release(&arena);
}

static void an_update_reads_only_the_changes(void **state)
{
    const struct kv_op move = {KV_OP_RENAME,
                               .rename = {.from = BYTES_LITERAL("/p/d"), BYTES_LITERAL("/p/e")}};
    struct rig *rig = *state;
    for (int i = 0; i < 600; i++) {
        char *key = mem_xformat("/p/%s%d", i ? "" : "d/", i);
        kv_direct_other_put(&rig->direct, key, "v");
        free(key);
    }
    assert_ok(update(rig));
    assert_ok(write_ops(rig, &move, 1));
    rig->direct.requests = 0;
    assert_ok(update(rig));
    assert_int_equal(rig->direct.requests, 6); /* the top folder, d, d/0, e, e/0 and its value */
    assert_int_equal(file_set_count(export_files(rig->exporter)), 601);
    assert_file(rig, "e/0", 0640, BYTES_LITERAL("v"));
}

static char *draw_key(struct rand *rand)
{
    static const char *const names[] = {"a", "a", "a", "b", "b", "a.b", "", "..", "%@", ".a.swp"};
    struct buf key = {0};
    buf_append_format(&key, "/%c", rand_chance(rand, 1, 10) ? 'q' : 'p');
    for (uint64_t depth = 1 + rand_below(rand, 3); depth; depth--)
        buf_append_format(&key, "/%*s", rand_chance(rand, 1, 60) ? 600 : 0,
                          names[rand_below(rand, ARRAY_COUNT(names))]);
    buf_append_u8(&key, '\0');
    return (char *)key.data;
}

static void change(struct rig *rig, struct rand *rand)
{
    char *key = draw_key(rand), *other = draw_key(rand), *end = mem_xformat("%s0", key);
    char *record = mem_xformat(KV_DIR_PREFIX "%s", key);
    char *record_end = mem_xformat("%s0", record);
    const char value[] = {(char)('0' + rand_below(rand, 10)), '\0'};
    struct bytes from = bytes_of_text(key), to = bytes_of_text(other);
    const struct kv_op ops[] = {
        {KV_OP_PUT, .put = {from, bytes_of_text(value), .to_all_links = true}},
        {KV_OP_DELETE, .del = {.key = from}},
        {KV_OP_DELETE, .del = {.key = from, .range_end = bytes_of_text(end)}},
        {KV_OP_DELETE, .del = {.key = bytes_of_text(record), bytes_of_text(record_end)}},
        {KV_OP_RENAME, .rename = {from, to, .replace = true}},
        {KV_OP_RENAME, .rename = {from, to, .exchange = true}},
        {KV_OP_RENAME, .rename = {from, to, .is_link = true}}};
    static const enum meta_type types[] = {META_FILE, META_FILE, META_SYMLINK, META_DIRECTORY};
    struct meta meta = {.type = types[rand_below(rand, ARRAY_COUNT(types))], .has_mode = true};
    meta.mode = (uint32_t)rand_below(rand, ALLPERMS);
    if (rand_chance(rand, 2, 3))
        write_ops(rig, &ops[rand_below(rand, ARRAY_COUNT(ops))], 1); /* a rename may be refused */
    else
        put(rig, key, meta.type == META_DIRECTORY || rand_chance(rand, 1, 3) ? NULL : value, meta);
    free(key);
    free(other);
    free(end);
    free(record);
    free(record_end);
}

/* Changes also come in the middle of updates. */
static void updates_equal_a_scan(void **state)
{
    struct rig *rig = *state;
    struct rand rand = seeded_rand();
    for (unsigned round = test_repetitions(300, 10000); round; round--) {
        for (uint64_t count = rand_below(&rand, 6); count; count--) {
            change(rig, &rand);
            while (rand_chance(&rand, 2, 3))
                step(rig);
        }
        assert_ok(update(rig));
        struct file_set *updated = file_set_ref(export_files(rig->exporter));
        export_free(rig->exporter);
        rig->exporter = export_new(&rig->options);
        assert_ok(update(rig));
        assert_true(file_set_equal(updated, export_files(rig->exporter)));
        file_set_unref(updated);
    }
}

static void updates_equal_a_scan_within_a_scope(void **state)
{
    struct rig *rig = *state;
    assert_ok(scope_add(&rig->scope, "/etc", "a/b/", NULL));
    assert_ok(scope_add(&rig->scope, "/etc", "b/%@", NULL));
    updates_equal_a_scan(state);
}

#define WITH_RIG(test) cmocka_unit_test_setup_teardown(test, open_rig, close_rig)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_RIG(names_and_modes_are_those_of_a_mount),
        WITH_RIG(only_what_is_in_the_scope_rejects),
        WITH_RIG(an_unfinished_file_replaces_nothing),
        WITH_RIG(a_large_file_passes_in_pieces),
        WITH_RIG(an_update_reads_only_the_changes),
        WITH_RIG(a_restart_reads_only_other_versions),
        WITH_RIG(updates_equal_a_scan),
        WITH_RIG(updates_equal_a_scan_within_a_scope),
        WITH_RIG(the_mask_of_an_acl_gives_the_group_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
