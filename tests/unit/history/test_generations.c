/* The generation of a file (proto/meta.h) through random changes. layout_extends is true only for a
 * version that begins with the older one, and changes that keep the content keep the generation.
 * SEEDS sets the number of runs. */
#include "proto/base/mem.h"
#include "proto/base/rand.h"
#include "proto/history_edit.h"
#include "proto/layout.h"
#include "tests/unit/history/fixture.h"

#define STEPS 100
#define FILE_COUNT 3

static const char *const keys[FILE_COUNT] = {"/d/a", "/d/b", "/d/c"};

struct version {
    bool exists;
    struct fs_file file;
    struct bytes content;
};

struct run {
    struct tree *tree;
    struct rand rand;
    struct arena arena;
    struct version versions[STEPS + 1][FILE_COUNT]; /* before each step */
    size_t step, target;                            /* target: the index of the key to change */
    kv_rev sources[STEPS + 1];                      /* revisions and pins that can be restored */
};

static size_t below(struct run *run, size_t bound)
{
    return (size_t)rand_below(&run->rand, bound);
}

static struct version version_at(struct run *run, size_t index, kv_rev revision)
{
    struct version version = {0};
    struct kv_name name;
    if (tree_lookup_at(run->tree, "/d/", keys[index] + 3, revision, &name) != ERR_OK)
        return version;
    version.exists = layout_file(&(struct layout){.cluster_id = TREE_CLUSTER}, B("/d/"), &name,
                                 false, 0, &run->arena, &version.file);
    version.content =
        arena_copy(&run->arena, value_at(run->tree, bytes_of_text(keys[index]), revision));
    return version;
}

/* ---- changes; each returns true if it keeps the generation of all files ---- */

/* Few letters, so that a file often gets the content of an older version again. */
static struct bytes letter(struct run *run)
{
    return below(run, 2) ? B("x") : B("y");
}

static const struct version *target(const struct run *run)
{
    return &run->versions[run->step][run->target];
}

/* Saves the target as a mount does. content may be NULL. */
static void save(struct run *run, const struct bytes *content, struct meta meta)
{
    struct buf key = {0}, record = {0};
    struct kv_op ops[2];
    size_t count = 0;
    meta.for_create = target(run)->file.create_revision;
    meta.mtime_for = content ? 0 : target(run)->file.mod_revision;
    meta_key(&key, bytes_of_text(keys[run->target]));
    meta_encode(&meta, &record);
    if (content)
        ops[count++] = (struct kv_op){.kind = KV_OP_PUT,
                                      .put = {.key = bytes_of_text(keys[run->target]),
                                              .value = *content,
                                              .to_all_links = true}};
    ops[count++] = (struct kv_op){.kind = KV_OP_PUT,
                                  .put = {.key = buf_bytes(&key), .value = buf_bytes(&record)}};
    assert_ok(tree_ops(run->tree, ops, count, NULL));
    buf_release(&key);
    buf_release(&record);
}

static bool rewrite(struct run *run)
{
    assert_ok(put_file(run->tree, keys[run->target], letter(run)));
    return false;
}

/* Checks what observers get for the last save, at once and after a restart. */
static void expect_one_event_per_name(struct tree *tree, size_t names)
{
    size_t count;
    struct history_query missed = {.kind = HISTORY_EVENTS,
                                   .revision = newest(tree) - 1,
                                   .other = newest(tree),
                                   .is_internal = true};
    struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &missed};
    const struct store_change *changes = store_changes(tree->store, &count);
    assert_ok(store_read(tree->store, &request, 0));
    assert_int_equal(count, names);
    assert_int_equal(request.history->count, names);
    for (size_t i = 0; i < names; i++)
        assert_true(changes[i].changes & request.history->events[i].changed.changes &
                    KV_CHANGED_VALUE);
    kv_request_release(&request);
}

static bool append(struct run *run)
{
    const struct version *old = target(run);
    struct meta meta = old->file.meta;
    struct buf content = {0};
    if (!old->exists)
        return rewrite(run);
    buf_append(&content, old->content);
    buf_append(&content, letter(run));
    meta_forget_value(&meta);
    meta.generation = old->file.generation;
    save(run, (struct bytes[]){buf_bytes(&content)}, meta);
    buf_release(&content);
    expect_one_event_per_name(run->tree, old->file.attr.st_nlink);
    return true;
}

static bool change_mode(struct run *run)
{
    const struct fs_file *file = &target(run)->file;
    struct meta meta = file->meta;
    if (!meta_times_count(&meta, file->meta_mod_revision, file->mod_revision))
        meta_forget_value(&meta);
    meta.has_mode = true;
    meta.mode = below(run, 2) ? 04755 : 0644;
    if (target(run)->exists)
        save(run, NULL, meta);
    return true;
}

/* This clears set-ID bits, and separates the name from its hard links. */
static bool put_by_client(struct run *run)
{
    struct kv_op op = {.kind = KV_OP_PUT,
                       .put = {.key = bytes_of_text(keys[run->target]), .value = letter(run)}};
    struct entry_request request = {
        .kind = ENTRY_TXN, .has_client = true, .txn = {.success = &op, .success_count = 1}};
    assert_ok(tree_apply(run->tree, &request, NULL));
    return false;
}

/* The store may refuse this. */
static bool rename_or_link(struct run *run)
{
    size_t other = (run->target + 1 + below(run, FILE_COUNT - 1)) % FILE_COUNT;
    (void)move(run->tree, keys[run->target], keys[other], below(run, 3) != 0);
    return true;
}

static bool delete_name(struct run *run)
{
    tree_delete(run->tree, keys[run->target]);
    return true;
}

/* The edit has the record of the current version, with its generation. */
static bool publish(struct run *run)
{
    struct buf record = {0}, edits = {0};
    bool keeps_content = target(run)->exists && below(run, 2);
    meta_encode(&target(run)->file.meta, &record);
    history_edit_append(
        &(struct history_edit){.key = bytes_of_text(keys[run->target]),
                               .kind = keeps_content ? HISTORY_EDIT_ATTRIBUTES : HISTORY_EDIT_BYTES,
                               .record = buf_bytes(&record),
                               .data = keeps_content ? BYTES_EMPTY : letter(run)},
        &edits);
    assert_ok(change(run->tree, (struct history_change){.action = HISTORY_PUBLISH,
                                                        .scope = scope_of("/d"),
                                                        .unchanged_since = newest(run->tree),
                                                        .edits = buf_bytes(&edits)}));
    buf_release(&record);
    buf_release(&edits);
    return keeps_content;
}

static bool restore_earlier(struct run *run)
{
    size_t back = below(run, run->step < 10 ? run->step + 1 : 10);
    const char *scope = below(run, 2) ? "/d" : keys[run->target];
    enum err_code code = restore(run->tree, scope, run->sources[run->step - back]);
    assert_true(code == ERR_OK || code == ERR_NOT_FOUND);
    return false;
}

static bool pin_folder(struct run *run)
{
    char name[32];
    snprintf(name, sizeof name, "pin-%zu", run->step);
    run->sources[run->step] = pin(run->tree, "/d", name);
    for (size_t i = 0; i < FILE_COUNT; i++) {
        struct version pinned = version_at(run, i, run->sources[run->step]);
        if (run->tree->store->level >= LEVEL_GENERATIONS)
            assert_int_equal(pinned.file.generation, run->versions[run->step][i].file.generation);
        else
            assert_int_equal(pinned.file.meta.generation, 0);
    }
    return true;
}

/* ---- runs ---- */

static void check_version(const struct run *run, const struct version *now, bool keeps_generation)
{
    for (size_t step = 0; step <= run->step; step++) {
        for (size_t i = 0; i < FILE_COUNT; i++) {
            const struct version *old = &run->versions[step][i];
            if (!old->exists || old->file.attr.st_ino != now->file.attr.st_ino)
                continue;
            if (layout_extends(&now->file, &old->file))
                assert_true(bytes_starts_with(now->content, old->content));
            if (step == run->step && keeps_generation) {
                assert_int_equal(now->file.generation, old->file.generation);
                assert_true(layout_extends(&now->file, &old->file));
            }
        }
    }
}

static void take_step(struct run *run)
{
    /* A change that is listed more often is chosen more often. */
    static bool (*const changes[])(struct run *) = {
        append,      append,      append,         append,          rewrite,
        change_mode, publish,     rename_or_link, rename_or_link,  put_by_client,
        pin_folder,  delete_name, change_mode,    restore_earlier, restore_earlier};
    bool has_level = run->tree->store->level >= LEVEL_GENERATIONS;
    bool (*make_change)(struct run *) = changes[below(run, ARRAY_COUNT(changes))];
    kv_rev before = newest(run->tree);
    run->sources[run->step] = before;
    run->target = below(run, FILE_COUNT);
    bool keeps_generation = make_change(run) && has_level;
    for (size_t i = 0; i < FILE_COUNT; i++) {
        struct version *now = &run->versions[run->step + 1][i];
        *now = version_at(run, i, 0);
        if (now->exists)
            check_version(run, now, keeps_generation);
        /* append and change_mode write the record themselves. Any other new record is the work of
         * the store. */
        bool is_saved = i == run->target && (make_change == append || make_change == change_mode);
        if (!has_level && !is_saved && now->file.meta_mod_revision > before)
            assert_int_equal(now->file.meta.generation, 0);
    }
}

static void run_seeds(enum level level, uint64_t count)
{
    const char *seeds = getenv("SEEDS");
    if (seeds)
        count = strtoull(seeds, NULL, 10);
    for (uint64_t seed = 1; seed <= count; seed++) {
        struct run *run = mem_xzalloc(sizeof *run);
        run->tree = tree_new();
        tree_set_level(run->tree, level);
        run->tree->unchecked = true;
        rand_init(&run->rand, seed);
        tree_mkdir(run->tree, "/d");
        for (; run->step < STEPS; run->step++)
            take_step(run);
        validate(run->tree);
        tree_free(run->tree);
        arena_release(&run->arena);
        free(run);
    }
}

static void a_generation_counts_until_the_next_other_change(void **state)
{
    (void)state;
    run_seeds(LEVEL_KNOWN, 40);
}

/* Members of 0.3 drop the field when they encode a record again, and all must store equal bytes. */
static void below_its_level_the_store_writes_no_generation(void **state)
{
    (void)state;
    run_seeds(LEVEL_MOUNTS, 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_generation_counts_until_the_next_other_change),
        cmocka_unit_test(below_its_level_the_store_writes_no_generation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
