/* mvcc/store/erase.c: the invariants of erase.h one by one, and what each kind of reader sees. */
#include "mvcc/history/source.h"
#include "mvcc/home/restore.h"
#include "proto/feed.h"
#include "tests/unit/mvcc/erase_fixture.h"
#include "tests/unit/mvcc/watch_fixture.h"

static int setup(void **state)
{
    *state = rig_new();
    return 0;
}

static int teardown(void **state)
{
    struct rig *rig = *state;
    fixture_validate(rig->member.store);
    walk_and_credit(rig);
    assert_quota_is_exact(rig);
    rig_free(rig);
    return 0;
}

/* Lists all versions of the keys that begin with prefix, whatever they are. */
static struct bytes list_all(struct rig *rig, const char *prefix)
{
    struct versions versions = read_versions(rig);
    struct buf list = {0};
    for (size_t i = 0; i < versions.count; i++)
        if (bytes_starts_with(versions.items[i].key, bytes_of_text(prefix)))
            list_version(&list, &versions.items[i]);
    return keep_buf(rig, &list);
}

/* Returns the bytes that the quota gets back. As the leader's own, it makes no revision. */
static uint64_t erase_at(struct rig *rig, const char *prefix, kv_rev revision)
{
    struct entry_request request = erasure_of(list_all(rig, prefix), revision);
    uint64_t used = quota_used(rig->member.store);
    assert_ok(rig_apply_as_it_is(rig, &request));
    return used - quota_used(rig->member.store);
}

static uint64_t erase(struct rig *rig, const char *prefix)
{
    return erase_at(rig, prefix, newest(rig));
}

static enum err_code try_read(struct rig *rig, const char *key, kv_rev revision)
{
    return read_at(rig, key, revision, &(struct bytes){0});
}

static struct bytes value_at(struct rig *rig, const char *key, kv_rev revision)
{
    struct bytes value;
    assert_ok(read_at(rig, key, revision, &value));
    return value;
}

static const char *piece_name(struct rig *rig, uint64_t id)
{
    char *name = arena_zalloc(&rig->arena, PIECE_KEY_SIZE + 1);
    memcpy(name, piece_key(id, &rig->arena).data, PIECE_KEY_SIZE);
    return name;
}

static size_t count_erased(struct rig *rig)
{
    struct versions versions = read_versions(rig);
    size_t count = 0;
    for (size_t i = 0; i < versions.count; i++)
        count += versions.items[i].head.is_erased;
    return count;
}

/* ---- what is erased ---- */

static void an_erased_version_keeps_all_but_its_value(void **state)
{
    struct rig *rig = *state;
    kv_rev small = put(rig, "/d/a", INLINE_SIZE), large = put(rig, "/d/a", ROW_SIZE);
    kv_rev other = put(rig, "/d/b", ROW_SIZE);
    put(rig, "/d/b", 1);
    kv_rev current = put(rig, "/d/a", 1);
    assert_ok(rig_apply(rig, erasure_of(list_all(rig, "/d/a"), current)));
    assert_true(rig->result.result.txn.succeeded);
    assert_int_equal(newest(rig), current + 1);
    member_reopen(&rig->member);
    assert_int_equal(store_erased_floor(rig->member.store), current);
    assert_int_equal(store_compact_revision(rig->member.store), 0);
    assert_err(try_read(rig, "/d/a", small), COMPACTED);
    assert_err(try_read(rig, "/d/a", large), COMPACTED);
    assert_int_equal(value_at(rig, "/d/a", current).size, 1);
    assert_int_equal(value_at(rig, "/d/b", other).size, ROW_SIZE);

    struct kv_lookup lookup = {.directory = B("/d/"), .name = B("a"), .revision = large};
    struct kv_name name;
    assert_ok(store_lookup(rig->member.store, &lookup, &rig->arena, &name, &(kv_rev){0}, NULL));
    assert_true(name.is_erased && name.size == ROW_SIZE && name.mod_revision == large);
    struct note note;
    assert_true(note_decode(value_at(rig, KV_NOTE_KEY, current + 1), &rig->arena, &note));
    assert_int_equal(note.action, HISTORY_ERASE);
}

static void a_second_erasure_changes_nothing(void **state)
{
    struct rig *rig = *state;
    put(rig, "/d/a", ROW_SIZE);
    kv_rev first = put(rig, "/d/a", 1);
    assert_int_equal(erase(rig, "/d/"), ROW_SIZE);
    kv_rev later = put(rig, "/d/b", 1);
    assert_ok(rig_apply(rig, erasure_of(list_all(rig, ""), later)));
    assert_false(rig->result.result.txn.succeeded);
    assert_int_equal(newest(rig), later);
    assert_int_equal(store_erased_floor(rig->member.store), first);
}

/* A reader may have the old value in the index in memory, or find its row for another owner. */
static void no_range_returns_an_erased_value(void **state)
{
    struct rig *rig = *state;
    struct kv_range range = {.key = B("/d/"), .range_end = B("/d0")};
    struct kv_range_result found;
    put(rig, "/d/a", ROW_SIZE);
    range.revision = put(rig, "/d/b", ROW_SIZE);
    for (int i = 0; i < 3; i++)
        assert_ok(store_range(rig->member.store, &range, &rig->arena, &found, &(kv_rev){0}, NULL));
    assert_ok(move(rig, "/d/a", "/d/c", false));
    assert_int_equal(erase(rig, "/d/a"), 0);
    assert_err(store_range(rig->member.store, &range, &rig->arena, &found, &(kv_rev){0}, NULL),
               COMPACTED);
    range.keys_only = true;
    assert_ok(store_range(rig->member.store, &range, &rig->arena, &found, &(kv_rev){0}, NULL));
    assert_int_equal(found.count, 2);
}

static void a_shared_value_goes_with_its_last_owner(void **state)
{
    struct rig *rig = *state;
    struct bytes value = value_at(rig, "/d/a", put(rig, "/d/a", ROW_SIZE));
    assert_ok(move(rig, "/d/a", "/d/b", false));
    assert_ok(move(rig, "/d/b", "/d/c", true));
    delete_file(rig, "/d/b");
    assert_int_equal(erase(rig, ""), 0);
    assert_int_equal(count_erased(rig), 2);
    assert_bytes_equal(value_at(rig, "/d/c", 0), value);
    delete_file(rig, "/d/c");
    assert_int_equal(erase(rig, ""), ROW_SIZE);
}

static void a_list_of_all_rows_spares_what_is_in_use(void **state)
{
    struct rig *rig = *state;
    static const char *const files[] = {"/d/inline", "/d/row", "/d/pieces", "/d/patched"};
    struct bytes pinned[ARRAY_COUNT(files)], current[ARRAY_COUNT(files)];
    put(rig, files[0], INLINE_SIZE);
    put(rig, files[1], ROW_SIZE);
    put_pieces(rig, files[2], 2);
    put_pieces(rig, files[3], MANY_EXTENTS);
    append_piece(rig, files[3]);
    assert_ok(pin(rig, "p", 0));
    kv_rev id = newest(rig);
    uint64_t unpublished = upload_piece(rig, ROW_SIZE);
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        pinned[i] = value_at(rig, files[i], id);
        current[i] = value_at(rig, files[i], append_piece(rig, files[i]));
    }
    erase(rig, "");
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        assert_err(try_read(rig, files[i], id), COMPACTED);
        assert_bytes_equal(value_at(rig, files[i], KV_PIN_BASE + id), pinned[i]);
        assert_bytes_equal(value_at(rig, files[i], 0), current[i]);
    }
    assert_int_equal(value_at(rig, piece_name(rig, unpublished), 0).size, ROW_SIZE);
    assert_ok(restore(rig, KV_PIN_BASE + id));
    for (size_t i = 0; i < ARRAY_COUNT(files); i++)
        assert_bytes_equal(value_at(rig, files[i], 0), pinned[i]);
}

static void a_value_that_only_a_pin_keeps_is_live_until_its_release(void **state)
{
    struct rig *rig = *state;
    put(rig, "/d/a", ROW_SIZE);
    assert_ok(pin(rig, "p", 0));
    delete_file(rig, "/d/a");
    uint64_t live = quota_get_parts(rig->member.store->quota).live;
    assert_int_equal(erase(rig, ""), 0);
    assert_int_equal(quota_get_parts(rig->member.store->quota).live, live + ROW_SIZE);
    assert_ok(unpin(rig, "p"));
    assert_int_equal(erase(rig, PIN_DATA_PREFIX), ROW_SIZE);
}

static void records_notes_and_settings_stay(void **state)
{
    struct rig *rig = *state;
    for (uint32_t mode = 0600; mode < 0602; mode++) {
        struct buf record = {0};
        meta_encode(&(struct meta){.type = META_FIFO, .has_mode = true, .mode = mode}, &record);
        assert_ok(run_put(rig, (struct kv_put){.key = B(KV_META_PREFIX "/d/a"),
                                               .value = keep_buf(rig, &record)}));
        assert_ok(run_put(
            rig, (struct kv_put){.key = B(KV_CONFIG_PREFIX "quota"), .value = B("1048576")}));
        assert_ok(pin(rig, "p", 0));
        assert_ok(unpin(rig, "p"));
    }
    put(rig, "/d/empty", 0);
    delete_file(rig, "/d/empty");
    assert_int_equal(erase(rig, ""), 0);
    assert_int_equal(count_erased(rig), 0);
    assert_int_equal(store_erased_floor(rig->member.store), 0);
}

static struct bytes message_at(struct rig *rig, kv_rev revision)
{
    struct note note;
    assert_true(note_decode(value_at(rig, KV_NOTE_KEY, revision), &rig->arena, &note));
    return note.message;
}

static void an_old_note_loses_only_the_output_of_a_command(void **state)
{
    struct rig *rig = *state;
    struct buf text = {0};
    buf_append_format(&text, "web1: exit status 1: %0*d", 1003, 0); /* the note gets a value row */
    struct history_change noted = {.action = HISTORY_RESTORE, .message = keep_buf(rig, &text)};
    noted.revision = put(rig, "/d/a", 1);
    put(rig, "/d/a", 2);
    assert_ok(change(rig, noted));
    kv_rev old = newest(rig);
    put(rig, "/d/a", 3);
    assert_ok(change(rig, noted));
    assert_int_not_equal(erase(rig, KV_NOTE_KEY), 0);
    assert_int_equal(erase(rig, KV_NOTE_KEY), 0);
    member_reopen(&rig->member);
    assert_bytes_equal(message_at(rig, old), B("web1: exit status 1"));
    assert_bytes_equal(message_at(rig, newest(rig)), noted.message);
    assert_int_equal(count_erased(rig), 0);
}

static void only_what_the_revision_has_superseded_is_erased(void **state)
{
    struct rig *rig = *state;
    kv_rev first = put(rig, "/d/a", 10), second = put(rig, "/d/a", 20);
    put(rig, "/d/a", 30);
    assert_int_equal(erase_at(rig, "", first), 0);
    assert_int_equal(erase_at(rig, "", second), 10);
    assert_ok(try_read(rig, "/d/a", second));
}

/* ---- refusals ---- */

static void wrong_requests_erase_nothing(void **state)
{
    struct rig *rig = *state;
    struct buf list = {0};
    put(rig, "/d/a", 10);
    kv_rev revision = put(rig, "/d/a", 10);
    struct bytes right = list_all(rig, "/d/a");
    assert_err(rig_apply(rig, erasure_of(right, revision + 1)), FUTURE);
    assert_err(rig_apply(rig, erasure_of(right, KV_PIN_BASE + revision)), FUTURE);
    assert_err(rig_apply(rig, erasure_of(right, 0)), INVALID);
    buf_append(&list, right);
    buf_append_u8(&list, 7);
    assert_err(rig_apply(rig, erasure_of(keep_buf(rig, &list), revision)), INVALID);
    for (size_t i = 0; i <= ERASURE_VERSIONS_MAX / 2; i++)
        buf_append(&list, right);
    assert_err(rig_apply(rig, erasure_of(keep_buf(rig, &list), revision)), INVALID);
    struct entry_request request = erasure_of(right, revision);
    request.privileged = false;
    assert_err(rig_apply_as_it_is(rig, &request), DENIED);
    assert_int_equal(count_erased(rig), 0);
    assert_int_equal(newest(rig), revision);
}

static void an_erasure_needs_its_level(void **state)
{
    struct rig *rig = *state;
    apply_level(rig->member.store, LEVEL_ERASURES - 1);
    put(rig, "/d/a", 10);
    kv_rev revision = put(rig, "/d/a", 10);
    assert_err(rig_apply(rig, erasure_of(list_all(rig, ""), revision)), INVALID);
    assert_int_equal(count_erased(rig), 0);
    apply_level(rig->member.store, LEVEL_ERASURES);
    assert_int_equal(erase(rig, ""), 10);
}

static void neither_the_quota_nor_an_alarm_refuses_an_erasure(void **state)
{
    struct rig *rig = *state;
    struct kv_put large = {.key = B("/d/a"), .value = new_content(rig, 600 * KIB)};
    for (int i = 0; i < 4; i++) /* beyond the ceiling */
        assert_ok(run_put(rig, large));
    assert_ok(
        run_put(rig, (struct kv_put){.key = B(KV_CONFIG_PREFIX "quota"), .value = B("1048576")}));
    assert_err(run_put(rig, (struct kv_put){.key = B("/d/b"), .value = B("1")}), NO_SPACE);
    assert_ok(rig_apply(rig, (struct entry_request){.kind = ENTRY_ALARM, .alarm_raised = true}));
    assert_ok(rig_apply(rig, erasure_of(list_all(rig, ""), newest(rig))));
    assert_int_equal(count_erased(rig), 3);
    assert_ok(rig_apply(rig, (struct entry_request){.kind = ENTRY_ALARM}));
    put(rig, "/d/b", 1);
}

/* ---- compactions ---- */

/* The first owner of the value is compacted, and would keep it where it is not yet walked. */
static void an_erasure_first_finishes_all_walks(void **state)
{
    struct rig *rig = *state;
    put(rig, "/d/a", ROW_SIZE);
    for (int i = 0; i < COMPACT_STEP_ROWS; i++)
        put(rig, "/d/c", 1);
    assert_ok(announce(rig, newest(rig)));
    assert_ok(move(rig, "/d/a", "/d/b", false));
    assert_ok(announce(rig, newest(rig)));
    delete_file(rig, "/d/b");
    assert_int_equal(store_compact_walks(rig->member.store), 2);
    assert_int_equal(erase(rig, "/d/b"), ROW_SIZE);
    assert_int_equal(store_compact_walks(rig->member.store), 0);
}

static void a_full_disk_during_the_walk_only_delays_the_erasure(void **state)
{
    struct rig *rig = *state;
    struct store *store = rig->member.store;
    struct store_options options = fixture_options;
    struct store_result result;
    put(rig, "/d/a", 10);
    assert_ok(announce(rig, put(rig, "/d/a", 20)));
    put(rig, "/d/a", 30);
    assert_ok(store_checkpoint(store, NULL));
    struct entry_request request = erasure_of(list_all(rig, ""), newest(rig));
    for (int has_walk = 1; has_walk >= 0; has_walk--) {
        backend_memory_fill(rig->member.memory, true);
        assert_err(fixture_apply(store, &request, &result, NULL), NO_SPACE);
        store_detach(store);
        backend_memory_fill(rig->member.memory, false);
        options.backend = backend_memory_open(rig->member.memory);
        assert_ok(store_reattach(store, &options, &(struct store_replay){0}, &(bool){0}, NULL));
        assert_int_equal(store_erased_floor(store), 0);
        assert_int_equal(store_compact_walks(store), has_walk);
        walk_and_credit(rig);
        assert_ok(store_checkpoint(store, NULL));
    }
    assert_int_equal(erase(rig, ""), 20);
}

/* ---- restores, undos and pins ---- */

static void assert_cannot_return(struct rig *rig, kv_rev old, kv_rev superseded)
{
    kv_rev before = newest(rig);
    assert_err(try_read(rig, "/d/a", old), COMPACTED);
    assert_err(restore(rig, old), COMPACTED);
    assert_non_null(strstr(rig->result.err.text, "\"/d/a\" was erased"));
    assert_err(undo(rig, superseded), COMPACTED);
    assert_err(pin(rig, "p", old), COMPACTED);
    assert_int_equal(newest(rig), before);
}

static void erased_content_is_never_written_again(void **state)
{
    struct rig *rig = *state;
    static const size_t sizes[] = {INLINE_SIZE, ROW_SIZE};
    for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
        kv_rev old = put(rig, "/d/a", sizes[i]), superseded = put(rig, "/d/a", sizes[i]);
        erase(rig, "/d/a");
        assert_cannot_return(rig, old, superseded);
    }
}

static void a_list_with_an_erased_piece_is_never_written_again(void **state)
{
    struct rig *rig = *state;
    for (uint64_t back = 0; back < 2; back++) {
        kv_rev old = put_pieces(rig, "/d/a", 2), deleted = delete_file(rig, "/d/a");
        assert_true(erase(rig, piece_name(rig, rig->piece_id - back)) > 0);
        assert_cannot_return(rig, old, deleted);
    }
}

static void a_patched_list_with_an_erased_base_is_never_written_again(void **state)
{
    struct rig *rig = *state;
    struct large_list list;
    struct head head;
    put_pieces(rig, "/d/a", MANY_EXTENTS);
    kv_rev old = append_piece(rig, "/d/a"), deleted = delete_file(rig, "/d/a");
    struct view view = view_open(store_backend(rig->member.store));
    assert_ok(index_get(&view, B("/d/a"), old, NULL, &head, NULL, NULL));
    assert_ok(large_list_read(&view, &head, &rig->arena, &list, NULL));
    view_release(&view);
    assert_int_not_equal(list.base_id, 0);
    erase(rig, piece_name(rig, list.base_id));
    assert_cannot_return(rig, old, deleted);
}

/* ---- transactions ---- */

static void a_transaction_that_reads_below_the_floor_writes_nothing(void **state)
{
    struct rig *rig = *state;
    kv_rev old = put(rig, "/d/a", 10), floor = put(rig, "/d/a", 20);
    struct kv_op ops[] = {{.kind = KV_OP_PUT, .put = {.key = B("/d/b"), .value = B("1")}},
                          {.kind = KV_OP_RANGE, .range = {.key = B("/d/a"), .revision = old}}};
    struct entry_request request = {.kind = ENTRY_TXN, .txn = {.success = ops, .success_count = 2}};
    struct entry_request compaction = {.kind = ENTRY_COMPACT,
                                       .compact = {.revision = floor, .for_clients = true}};
    erase(rig, "");
    assert_err(rig_apply(rig, request), COMPACTED);
    assert_int_equal(newest(rig), floor);
    assert_int_equal(store_client_floor(rig->member.store), floor);
    assert_err(rig_apply(rig, compaction), COMPACTED);
    ops[1].range.revision = floor;
    assert_ok(rig_apply(rig, request));
}

static void repeated_requests_are_applied_once(void **state)
{
    struct rig *rig = *state;
    struct kv_op op = {.kind = KV_OP_PUT,
                       .put = {.key = B("/d/a"), .value = B("new"), .want_previous = true}};
    put(rig, "/d/a", 10);
    assert_ok(rig_apply_as_it_is(rig, &(struct entry_request){.kind = ENTRY_SESSION_OPEN}));
    struct entry_request save = {.kind = ENTRY_TXN,
                                 .session = rig->result.session,
                                 .number = 1,
                                 .txn = {.success = &op, .success_count = 1}};
    assert_ok(rig_apply(rig, save));
    struct entry_request erasure = erasure_of(list_all(rig, ""), newest(rig));
    erasure.session = save.session;
    erasure.number = 2;
    assert_ok(rig_apply(rig, erasure));
    kv_rev revision = newest(rig);
    assert_ok(rig_apply(rig, erasure));
    assert_true(rig->result.repeated && rig->result.result.txn.succeeded);
    assert_err(rig_apply(rig, save), SESSION_LOST); /* its previous value is gone */
    assert_int_equal(newest(rig), revision);
}

/* ---- watches ---- */

static void watch_erasure(struct watched *watched, kv_rev main, kv_rev revision)
{
    struct buf list = {0};
    struct store_result result;
    erasure_list_append(&list, BYTES_EMPTY, &(struct erasure_version){B("/a"), main, 0});
    struct entry_request request = erasure_of(buf_bytes(&list), revision);
    assert_ok(fixture_apply(watched->store, &request, &result, NULL));
    assert_ok(result.code);
    watched_committed(watched);
    buf_release(&list);
}

static void listen_from(struct listener *listener, struct watched *watched, kv_rev start)
{
    listener_init(listener, watched, 'w', B("/a"), BYTES_EMPTY, start);
    listener->watch.want_previous = true;
    listen(listener);
    watched_turn(watched);
}

static void watches_see_a_compaction(void **state)
{
    (void)state;
    struct watched watched;
    struct listener current, paused, below, at;
    watched_init(&watched);
    listen_from(&current, &watched, 0);
    listen_from(&paused, &watched, 0);
    watch_hub_pause(watched.hub, &paused.watch);
    watched_put(&watched, "/a", "secret");
    watched_put(&watched, "/a", "3");
    watch_erasure(&watched, 2, 3);
    watched_put(&watched, "/a", "4");
    watched_turn(&watched);
    if (!paused.has_ended)
        watch_hub_resume(watched.hub, &paused.watch);
    listen_from(&below, &watched, 2);
    listen_from(&at, &watched, 3);
    assert_heard(&current, "created 1 | 2: put /a=secret | 3: put /a=3 (secret) | 4: put /a=4 (3)");
    assert_heard(&paused, "created 1 | ended COMPACTED 3");
    assert_heard(&below, "created 4 | ended COMPACTED 3");
    assert_heard(&at, "created 4 | 3: put /a=3 | 4: put /a=4 (3)");
    watched_release(&watched);
    buf_release(&current.lines);
    buf_release(&at.lines);
}

/* The watch is admitted before the erasure, and its history is read afterwards. */
static void a_late_watch_is_overtaken(void **state)
{
    (void)state;
    struct watched watched;
    struct listener late;
    enum watch_work work = WATCH_AGAIN;
    watched_init(&watched);
    watched_put(&watched, "/a", "secret");
    watched_put(&watched, "/a", "3");
    listener_init(&late, &watched, 'w', B("/a"), BYTES_EMPTY, 2);
    listen(&late);
    while (work == WATCH_AGAIN)
        assert_ok(watch_hub_turn(watched.hub, false, &work, NULL));
    assert_int_equal(work, WATCH_READ);
    watch_erasure(&watched, 2, 3);
    watch_hub_read(watched.hub);
    assert_ok(watch_hub_read_done(watched.hub, NULL));
    watched_turn(&watched);
    assert_heard(&late, "created 3 | ended COMPACTED 3");
    watched_release(&watched);
}

/* ---- feeds ---- */

/* Reads at most so many pages, and moves cursor. */
static enum err_code read_feed(struct rig *rig, struct feed_cursor *cursor, int pages)
{
    enum err_code code = ERR_OK;
    while (!code && pages-- > 0 &&
           (cursor->phase != FEED_CURRENT || cursor->point.revision < newest(rig))) {
        struct feed_query feed = {.prefix = B("/d/"), .cursor = *cursor};
        struct history_query query = {.kind = HISTORY_FEED, .feed = &feed};
        struct kv_request request = {.kind = KV_HISTORY_QUERY, .query = &query};
        code = store_read(rig->member.store, &request, 0);
        if (!code) {
            *cursor = request.history->feed->next;
            cursor->key = arena_copy(&rig->arena, cursor->key);
        }
        kv_request_release(&request);
    }
    return code;
}

static void feeds_see_a_compaction(void **state)
{
    struct rig *rig = *state;
    struct feed_cursor behind = {.phase = FEED_UNSEEDED}, seeding = behind, fresh = behind;
    put(rig, "/d/a", 2 * FEED_MESSAGE_BYTES);
    put_pieces(rig, "/d/b", 2);
    assert_ok(read_feed(rig, &behind, 10));
    assert_ok(read_feed(rig, &seeding, 1));
    assert_int_equal(seeding.phase, FEED_SEEDING);
    append_piece(rig, "/d/b");
    put_pieces(rig, "/d/b", 2);
    struct feed_cursor current = behind;
    assert_ok(read_feed(rig, &current, 10));
    erase(rig, "");
    append_piece(rig, "/d/b");
    assert_err(read_feed(rig, &behind, 10), COMPACTED);
    assert_err(read_feed(rig, &seeding, 10), COMPACTED);
    assert_ok(read_feed(rig, &current, 10));
    assert_ok(read_feed(rig, &fresh, 10));
    assert_true(current.phase == FEED_CURRENT && current.point.revision == newest(rig));
    assert_true(fresh.phase == FEED_CURRENT && fresh.point.revision == newest(rig));
}

/* ---- scrubs, backups and recoveries ---- */

static void a_scrub_at_revision_1_has_the_erased_floor(void **state)
{
    struct rig *rig = *state;
    kv_rev old = put(rig, "/d/b", 10);
    put(rig, "/d/b", 10);
    put(rig, "/d/a", 10);
    kv_rev floor = put(rig, "/d/a", 10);
    erase(rig, "/d/a");
    assert_ok(rig_apply(rig, (struct entry_request){.kind = ENTRY_COMPACT,
                                                    .compact = {.revision = 1, .scrub = true}}));
    assert_int_equal(store_scrub_get(rig->member.store).requested.floor, floor);
    assert_ok(try_read(rig, "/d/b", old));
}

static unsigned backup_level(struct rig *rig)
{
    struct view view = view_open(store_backend(rig->member.store));
    struct restore_summary summary;
    assert_ok(restore_describe(&view, &summary, NULL));
    view_release(&view);
    return summary.level;
}

static void a_backup_needs_the_level_while_it_has_an_erased_version(void **state)
{
    struct rig *rig = *state;
    put(rig, "/d/a", 10);
    kv_rev floor = put(rig, "/d/a", 10);
    assert_true(rig->member.store->level >= LEVEL_HISTORY_SPACE); /* which no backup needs */
    assert_int_equal(backup_level(rig), LEVEL_RESTARTS);
    erase(rig, "");
    assert_int_equal(backup_level(rig), LEVEL_ERASURES);
    assert_ok(announce(rig, floor));
    assert_int_equal(count_erased(rig), 1);
    assert_int_equal(backup_level(rig), LEVEL_ERASURES);
    walk_and_credit(rig);
    assert_int_equal(backup_level(rig), LEVEL_RESTARTS);
    assert_ok(announce(rig, put(rig, "/d/a", 10)));
    assert_int_equal(backup_level(rig), LEVEL_RESTARTS);
}

static void a_backup_without_history_has_no_erased_version(void **state)
{
    struct rig *rig = *state;
    put_pieces(rig, "/d/a", 2);
    struct bytes value = value_at(rig, "/d/a", append_piece(rig, "/d/a"));
    erase(rig, "");
    assert_ok(store_checkpoint(rig->member.store, NULL));
    store_close(rig->member.store);
    struct backend *backend = backend_memory_open(rig->member.memory);
    assert_ok(restore_drop_history(backend, LEVEL_ERASURES, NULL));
    rig->member.store = fixture_open(backend);
    assert_int_equal(count_erased(rig), 0);
    assert_int_equal(backup_level(rig), LEVEL_RESTARTS);
    assert_bytes_equal(value_at(rig, "/d/a", 0), value);
}

static void a_recovered_store_keeps_its_erasures(void **state)
{
    struct rig *rig = *state;
    kv_rev old = put(rig, "/d/a", ROW_SIZE), floor = put(rig, "/d/a", 10);
    erase(rig, "");
    assert_ok(restore_succeed(rig->member.store, &fixture_options, NULL));
    member_reopen(&rig->member);
    assert_int_equal(store_erased_floor(rig->member.store), floor);
    assert_err(try_read(rig, "/d/a", old), COMPACTED);
    assert_err(restore(rig, old), COMPACTED);
}

#define TEST(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_erased_version_keeps_all_but_its_value),
        TEST(a_second_erasure_changes_nothing),
        TEST(no_range_returns_an_erased_value),
        TEST(a_shared_value_goes_with_its_last_owner),
        TEST(a_list_of_all_rows_spares_what_is_in_use),
        TEST(a_value_that_only_a_pin_keeps_is_live_until_its_release),
        TEST(records_notes_and_settings_stay),
        TEST(an_old_note_loses_only_the_output_of_a_command),
        TEST(only_what_the_revision_has_superseded_is_erased),
        TEST(wrong_requests_erase_nothing),
        TEST(an_erasure_needs_its_level),
        TEST(neither_the_quota_nor_an_alarm_refuses_an_erasure),
        TEST(an_erasure_first_finishes_all_walks),
        TEST(a_full_disk_during_the_walk_only_delays_the_erasure),
        TEST(erased_content_is_never_written_again),
        TEST(a_list_with_an_erased_piece_is_never_written_again),
        TEST(a_patched_list_with_an_erased_base_is_never_written_again),
        TEST(a_transaction_that_reads_below_the_floor_writes_nothing),
        TEST(repeated_requests_are_applied_once),
        TEST(watches_see_a_compaction),
        TEST(a_late_watch_is_overtaken),
        TEST(feeds_see_a_compaction),
        TEST(a_scrub_at_revision_1_has_the_erased_floor),
        TEST(a_backup_needs_the_level_while_it_has_an_erased_version),
        TEST(a_backup_without_history_has_no_erased_version),
        TEST(a_recovered_store_keeps_its_erasures),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
