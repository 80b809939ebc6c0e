/* mvcc/store/erase.c among random changes: values of each form, renames, hard links, pins,
 * restores, undos and compactions. The lists are drawn from all rows of the store, so most of what
 * they name must stay. The reference is the content of each file, noted after every revision.
 *
 * A second store follows the log late. It walks its compactions at another pace, crashes, and is
 * attached again, and must pass through the same states. SEEDS sets the number of runs. */
#include "proto/base/hash.h"
#include "proto/base/rand.h"
#include "tests/unit/mvcc/erase_fixture.h"

enum { STEPS = 200, REVISIONS_MAX = 3 * STEPS + 2, PIN_COUNT = 2 };

static const char *const keys[] = {"/d/a", "/d/b", "/d/c", "/d/s/a"};
#define KEY_COUNT ARRAY_COUNT(keys)

struct image {
    uint64_t content[KEY_COUNT]; /* hashes; 0: the file does not exist */
};

/* How often the cases occurred that a run could pass without. */
struct reach {
    unsigned versions, pieces, copies, patched, shared, refusals, pending_walks, replays;
};

struct run {
    struct rig *rig;
    struct member follower;
    struct rand rand;
    struct image images[REVISIONS_MAX]; /* by revision */
    kv_rev noted;                       /* the last revision that has an image */
    struct {
        kv_rev revision, source; /* of the pin (0: unused), and of the state that it keeps */
    } pins[PIN_COUNT];
    struct reach *reach;
};

static size_t below(struct run *run, size_t bound)
{
    return (size_t)rand_below(&run->rand, bound);
}

static kv_rev lowest(struct run *run)
{
    kv_rev floor = store_compact_revision(run->rig->member.store);
    return floor ? floor : 1;
}

static kv_rev any_revision(struct run *run)
{
    return lowest(run) + (kv_rev)below(run, (size_t)(newest(run->rig) - lowest(run) + 1));
}

/* ---- content ---- */

static enum err_code read_hash(struct run *run, size_t i, kv_rev revision, uint64_t *ret)
{
    struct bytes value;
    enum err_code code = read_at(run->rig, keys[i], revision, &value);
    *ret = value.data ? hash_bytes(1, value) : 0;
    return code;
}

static void note_images(struct run *run)
{
    for (; run->noted < newest(run->rig); run->noted++)
        for (size_t i = 0; i < KEY_COUNT; i++)
            assert_ok(read_hash(run, i, run->noted + 1, &run->images[run->noted + 1].content[i]));
}

static void assert_images_equal(const struct image *left, const struct image *right)
{
    assert_memory_equal(left, right, sizeof *left);
}

/* Each file has the content of source, or is erased. Returns true if one is. */
static bool check_reads(struct run *run, kv_rev revision, kv_rev source)
{
    struct view view = view_open(store_backend(run->rig->member.store));
    bool has_erased = false;
    for (size_t i = 0; i < KEY_COUNT; i++) {
        struct head head;
        uint64_t hash;
        bool is_erased = false;
        if (!index_get(&view, bytes_of_text(keys[i]), revision, NULL, &head, NULL, NULL))
            assert_ok(large_is_erased(&view, &head, &is_erased, NULL));
        assert_int_equal(read_hash(run, i, revision, &hash), is_erased ? ERR_COMPACTED : ERR_OK);
        if (!is_erased)
            assert_int_equal(hash, run->images[source].content[i]);
        has_erased |= is_erased;
    }
    view_release(&view);
    assert_true(!has_erased || revision < store_erased_floor(run->rig->member.store));
    return has_erased;
}

static void check_what_is_in_use(struct run *run)
{
    assert_false(check_reads(run, newest(run->rig), newest(run->rig)));
    for (size_t i = 0; i < PIN_COUNT; i++)
        if (run->pins[i].revision)
            assert_false(check_reads(run, run->pins[i].revision, run->pins[i].source));
}

/* A log and a diff need no content. */
static void check_queries(struct run *run)
{
    struct history_scope scope = {HISTORY_TREE, B("/d")};
    const struct history_query queries[] = {
        {.kind = HISTORY_LOG, .scope = scope, .limit = 100, .want_notes = true},
        {.kind = HISTORY_LIST, .scope = scope, .revision = any_revision(run), .limit = 100},
        {.kind = HISTORY_DIFF,
         .scope = scope,
         .revision = any_revision(run),
         .other = any_revision(run),
         .limit = 100}};
    for (size_t i = 0; i < ARRAY_COUNT(queries); i++) {
        struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &queries[i]};
        enum err_code code = store_read(run->rig->member.store, &request, 0);
        if (code && !(code == ERR_NOT_FOUND && queries[i].kind == HISTORY_LIST))
            fail_msg("query %zu: %s", i, request.err.text);
        kv_request_release(&request);
    }
}

/* ---- changes ---- */

static void change_file(struct run *run)
{
    struct rig *rig = run->rig;
    size_t i = below(run, KEY_COUNT), other = below(run, KEY_COUNT), kind = below(run, 12);
    struct bytes value;
    assert_ok(read_at(rig, keys[i], 0, &value));
    if (kind < 4) {
        put(rig, keys[i], kind == 0 ? below(run, 2) * 20 : kind == 1 ? INLINE_SIZE : ROW_SIZE);
    } else if (kind == 4) {
        put_pieces(rig, keys[i], below(run, 2) ? 2 : MANY_EXTENTS);
    } else if (kind < 8 && value.size) {
        append_piece(rig, keys[i]);
    } else if (kind == 8) {
        delete_file(rig, keys[i]);
    } else if (kind > 8 && value.data && i != other) {
        enum err_code code = move(rig, keys[i], keys[other], kind == 9);
        assert_true(code == ERR_OK || code == ERR_EXISTS);
    }
}

/* A change that copies source has succeeded, or has needed erased content and written nothing. */
static bool has_succeeded(struct run *run, enum err_code code, kv_rev before, kv_rev source)
{
    if (code) {
        assert_err(code, COMPACTED);
        assert_int_equal(newest(run->rig), before);
        assert_true(check_reads(run, source, source));
        run->reach->refusals++;
    }
    note_images(run);
    return !code;
}

static void restore_and_check(struct run *run, kv_rev revision, kv_rev source)
{
    kv_rev before = newest(run->rig);
    enum err_code code = restore(run->rig, revision);
    assert_true(!code || !kv_is_pin(revision));
    if (has_succeeded(run, code, before, source))
        assert_images_equal(&run->images[run->noted], &run->images[source]);
}

/* An undo writes only content that a file has now, or had before the undone revision. */
static void undo_and_check(struct run *run)
{
    kv_rev before = newest(run->rig), undone = before - (kv_rev)below(run, 4);
    if (undone <= lowest(run))
        return;
    enum err_code code = undo(run->rig, undone);
    if (code == ERR_CONFLICT && undone < before)
        return;
    if (!has_succeeded(run, code, before, undone - 1))
        return;
    for (size_t i = 0; i < KEY_COUNT; i++) {
        uint64_t content = run->images[run->noted].content[i];
        bool is_known = !content;
        for (size_t k = 0; k < KEY_COUNT; k++)
            is_known |= content == run->images[before].content[k] ||
                        content == run->images[undone - 1].content[k];
        assert_true(is_known);
    }
    if (undone == before)
        assert_images_equal(&run->images[run->noted], &run->images[undone - 1]);
}

static void use_pin(struct run *run)
{
    size_t i = below(run, PIN_COUNT);
    const char name[] = {(char)('a' + i), 0};
    kv_rev before = newest(run->rig), source = below(run, 2) ? before : any_revision(run);
    if (run->pins[i].revision && below(run, 2)) {
        restore_and_check(run, run->pins[i].revision, run->pins[i].source);
    } else if (run->pins[i].revision) {
        assert_ok(unpin(run->rig, name));
        run->pins[i].revision = 0;
    } else if (has_succeeded(run, pin(run->rig, name, source), before, source)) {
        run->pins[i].revision = KV_PIN_BASE + newest(run->rig);
        run->pins[i].source = source;
        assert_false(check_reads(run, source, source));
    }
}

/* ---- erasures ---- */

static bool holds_content(struct bytes key)
{
    return piece_is_key(key) ||
           bytes_starts_with(pin_is_copy(key) ? pin_copied_key(key) : key, B("/d/"));
}

/* Returns true if the version at place is to be erased, should it be listed and not compacted. */
static bool is_erasable(const struct versions *versions, size_t place, kv_rev revision)
{
    const struct version *version = &versions->items[place];
    return place > 0 && bytes_equal(version[-1].key, version->key) &&
           version[-1].head.mod.main <= revision && holds_content(version->key) &&
           !version->head.is_tombstone && version->head.size;
}

/* Lists rows with the chance of one in odds. Some are listed twice, and some with a revision that
 * their key does not have. */
static struct bytes draw_list(struct run *run, const struct versions *versions, bool *is_listed)
{
    struct buf list = {0};
    size_t odds = 1 + below(run, 8);
    for (size_t i = 0, count = 0; i < versions->count && count + 2 <= ERASURE_VERSIONS_MAX; i++) {
        struct version version = versions->items[i];
        if (below(run, odds))
            continue;
        is_listed[i] = below(run, 10);
        version.head.mod.sub += is_listed[i] ? 0 : 100000;
        for (size_t times = 1 + !below(run, 10); times > 0; times--, count++)
            list_version(&list, &version);
    }
    return keep_buf(run->rig, &list);
}

static void count_erased(struct reach *reach, const struct version *version)
{
    const struct head *head = &version->head;
    reach->versions++;
    reach->pieces += piece_is_key(version->key);
    reach->copies += pin_is_copy(version->key);
    reach->shared += revision_compare(head->place, head->mod) != 0;
    reach->patched += head->size >= MANY_EXTENTS * 16 && head->list_size < MANY_EXTENTS;
}

/* Compares the heads that are left with those before. Returns true if one was erased. */
static bool check_heads(struct run *run, const struct versions *before, const bool *is_listed,
                        kv_rev revision, kv_rev noted_at)
{
    struct view view = view_open(store_backend(run->rig->member.store));
    bool has_erased = false;
    for (size_t i = 0; i < before->count; i++) {
        const struct version *version = &before->items[i];
        struct head expected = version->head, head;
        uint8_t left[HEAD_SIZE_MAX], right[HEAD_SIZE_MAX];
        enum err_code code =
            index_get_row(&view, version->key, expected.mod, &run->rig->arena, &head, NULL, NULL);
        if (code == ERR_NOT_FOUND && expected.mod.main <= lowest(run))
            continue;
        assert_ok(code);
        if (is_listed[i] && !expected.is_erased && is_erasable(before, i, revision)) {
            has_erased = expected.is_erased = true;
            expected.is_inline = false;
            expected.erased_at = noted_at;
            count_erased(run->reach, version);
        }
        assert_bytes_equal(bytes_of(left, head_encode(left, &head)),
                           bytes_of(right, head_encode(right, &expected)));
    }
    view_release(&view);
    return has_erased;
}

/* An erasure without an author is the leader's own, and makes no revision. */
static void erase_and_check(struct run *run)
{
    struct rig *rig = run->rig;
    struct versions versions = read_versions(rig);
    bool *is_listed = arena_zalloc(&rig->arena, versions.count + 1);
    kv_rev before = newest(rig), floor = store_erased_floor(rig->member.store);
    kv_rev revision = below(run, 2) ? before : 1 + (kv_rev)below(run, (size_t)before + 2);
    struct entry_request request = erasure_of(draw_list(run, &versions, is_listed), revision);
    bool has_author = below(run, 3);
    request.author = has_author ? AUTHOR : BYTES_EMPTY;
    assert_int_equal(rig_apply_as_it_is(rig, &request), revision > before ? ERR_FUTURE : ERR_OK);
    bool has_erased = check_heads(run, &versions, is_listed, revision > before ? 0 : revision,
                                  has_author ? before + 1 : 0);
    assert_int_equal(newest(rig), before + (has_erased && has_author));
    assert_int_equal(store_erased_floor(rig->member.store),
                     has_erased && revision > floor ? revision : floor);
    note_images(run);
    assert_images_equal(&run->images[run->noted], &run->images[before]);
    check_what_is_in_use(run);
    fixture_validate(rig->member.store);
}

/* ---- the follower ---- */

/* Returns the place in the log of the first entry that store lacks. */
static size_t place_after(struct run *run, struct store *store)
{
    return (size_t)(store_applied(store) + 1 - run->rig->log[0].index);
}

static void follow_one_batch(struct run *run)
{
    struct store *store = run->follower.store;
    const struct rig *rig = run->rig;
    size_t first = place_after(run, store), end = first + 1 + below(run, 20);
    struct store_result result;
    struct err err = {0};
    store_begin(store);
    for (size_t i = first; i < end && i < rig->count; i++) {
        bool erases = entry_request_erases(blob_bytes(rig->log[i].payload));
        if (erases && i > first)
            break;
        run->reach->pending_walks += erases && store_compact_walks(store);
        if (store_apply(store, &rig->log[i], false, &result, &err))
            fail_msg("%s", err.text);
        assert_int_equal(result.hash, rig->hashes[i]);
        arena_release(&result.arena);
    }
    assert_ok(store_commit(store, NULL));
}

static void lose_batches(struct run *run)
{
    struct backend_memory *memory = run->follower.memory;
    uint64_t durable = backend_memory_durable(memory);
    backend_memory_crash(memory,
                         durable + below(run, backend_memory_batches(memory) - durable + 1));
}

/* The store loses a tail of its batches, and replays them as after a full disk. */
static void reattach(struct run *run)
{
    static const struct bytes configurations[LOG_ENTRIES_MAX];
    struct store *store = run->follower.store;
    struct store_replay replay = {run->rig->log, configurations, place_after(run, store)};
    struct store_options options = fixture_options;
    struct err err = {0};
    store_detach(store);
    lose_batches(run);
    options.backend = backend_memory_open(run->follower.memory);
    if (store_reattach(store, &options, &replay, &(bool){0}, &err))
        fail_msg("%s", err.text);
    run->reach->replays++;
}

static void crash(struct run *run)
{
    store_close(run->follower.store);
    lose_batches(run);
    run->follower.store = fixture_open(backend_memory_open(run->follower.memory));
    assert_ok(store_forget_logs(run->follower.store, NULL));
}

static void step_follower(struct run *run)
{
    size_t kind = below(run, 12);
    struct store *store = run->follower.store;
    if (kind == 0)
        assert_ok(store_compact_step(store, &(bool){0}, &(kv_rev){0}, &(uint64_t){0}, NULL));
    else if (kind == 1)
        assert_ok(store_checkpoint(store, NULL));
    else if (kind == 2)
        reattach(run);
    else if (kind == 3)
        crash(run);
    else
        follow_one_batch(run);
}

static void assert_stores_equal(struct store *left, struct store *right)
{
    uint64_t hashes[2];
    assert_ok(store_hash(left, &hashes[0], NULL));
    assert_ok(store_hash(right, &hashes[1], NULL));
    assert_int_equal(hashes[0], hashes[1]);
    assert_int_equal(quota_used(left), quota_used(right));
    assert_int_equal(store_erased_floor(left), store_erased_floor(right));
    fixture_validate(left);
    fixture_validate(right);
}

static void check_all(struct run *run)
{
    while (place_after(run, run->follower.store) < run->rig->count)
        follow_one_batch(run);
    assert_stores_equal(run->rig->member.store, run->follower.store);
    for (kv_rev revision = lowest(run); revision <= run->noted; revision++)
        check_reads(run, revision, revision);
    check_what_is_in_use(run);
}

/* A store that was never walked gets the whole log at once, as in a repair. */
static void catch_up(struct run *run)
{
    static const struct bytes configurations[LOG_ENTRIES_MAX];
    struct store_replay replay = {run->rig->log, configurations, run->rig->count};
    struct store_options options = fixture_options;
    struct member other;
    struct err err = {0};
    member_begin(&other);
    store_close(other.store);
    options.backend = backend_memory_open(other.memory);
    if (store_catch_up(run->rig->member.store, &options, &replay, &err))
        fail_msg("%s", err.text);
    other.store = fixture_open(options.backend);
    assert_stores_equal(run->rig->member.store, other.store);
    member_end(&other);
}

/* ---- runs ---- */

static void take_step(struct run *run)
{
    size_t kind = below(run, 100);
    kv_rev revision = any_revision(run);
    if (kind < 42) {
        change_file(run);
    } else if (kind < 54) {
        erase_and_check(run);
    } else if (kind < 61) {
        restore_and_check(run, revision, revision);
    } else if (kind < 67) {
        undo_and_check(run);
    } else if (kind < 75) {
        use_pin(run);
    } else if (kind < 79 && revision > lowest(run)) {
        assert_ok(announce(run->rig, revision));
    } else if (kind < 82) {
        walk_and_credit(run->rig);
        assert_quota_is_exact(run->rig);
    } else if (kind < 85) {
        check_queries(run);
    } else if (kind < 87) {
        check_all(run);
    } else {
        step_follower(run);
    }
    note_images(run);
    arena_clear(&run->rig->arena);
}

static void run_seed(uint64_t seed, struct reach *reach)
{
    static struct run run;
    run = (struct run){.rig = rig_new(), .noted = 1, .reach = reach};
    rand_init(&run.rand, seed);
    member_begin(&run.follower);
    assert_ok(store_checkpoint(run.follower.store, NULL));
    for (int step = 0; step < STEPS; step++)
        take_step(&run);
    check_all(&run);
    catch_up(&run);
    assert_ok(announce(run.rig, put(run.rig, keys[0], 1)));
    note_images(&run);
    walk_and_credit(run.rig);
    assert_quota_is_exact(run.rig);
    check_all(&run);
    member_end(&run.follower);
    rig_free(run.rig);
}

static void erasures_take_only_old_content_and_stores_stay_equal(void **state)
{
    (void)state;
    const char *seeds = getenv("SEEDS");
    uint64_t count = seeds ? strtoull(seeds, NULL, 10) : test_repetitions(20, 300);
    struct reach reach = {0};
    for (uint64_t seed = 1; seed <= count; seed++)
        run_seed(seed, &reach);
    assert_true(reach.versions && reach.pieces && reach.copies && reach.patched && reach.shared);
    assert_true(reach.refusals && reach.pending_walks && reach.replays);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(erasures_take_only_old_content_and_stores_stay_equal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
